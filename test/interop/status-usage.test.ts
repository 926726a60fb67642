// The user's data on the status page of embedded nodes and a daemon, in a real browser. With STATUS_PICTURES=FOLDER,
// screenshots are written there.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type Cluster, startNode } from '../../src/index.js'
import { READY, SingleDaemon } from '../support/daemon/single-daemon.js'
import { lockInSession } from '../support/health/sessions.js'
import { STEADY_RING } from '../support/library/loopback.js'
import { Child } from '../support/processes/child.js'
import { freePort } from '../support/processes/free-port.js'
import { unless } from '../support/requirements.js'
import { Chromium } from '../support/tools/chromium.js'

const SERVICES = fileURLToPath(new URL('../../../bin/corosync-services', import.meta.url))
const WIDE = 1200
const PHONE = 375
const MARKUP = '<img src=x onerror=console.error(1)></script>'

describe("the status page's section on locks, queues and maps", { skip: unless('chromium') }, () => {
  const clusters: Cluster[] = []
  const urls: string[] = []
  let browser: Chromium
  const node = (id: number) => clusters[id - 1]!
  const times = (count: number, call: (i: number) => Promise<unknown>) =>
    Promise.all(Array.from({ length: count }, (_, i) => call(i)))
  const pending = (claim: Promise<unknown>) => void claim.catch(() => {})

  async function start(nodeId: number, port: number) {
    const nodes = [1, 2, 3].map(id => ({ nodeId: id, address: `127.0.0.${id}` }))
    const status = { address: `127.0.0.1:${await freePort()}`, showNames: nodeId === 1 }
    const config = { nodeId, nodes, port, clusterName: 'shop', ...STEADY_RING }
    clusters.push(await startNode({ config, status, engine: 'dgram', memoryOnly: true, handOverMs: 200 }))
    urls.push(`http://${status.address}/`)
  }

  async function fits(name: string, width = WIDE, height = 1000) {
    await browser.resize(width, height)
    const folder = process.env.STATUS_PICTURES
    if (folder !== undefined) writeFileSync(join(folder, `${name}.png`), await browser.picture())
    assert.ok((await browser.evaluate<number>('document.documentElement.scrollWidth')) <= width)
    assert.deepEqual(browser.complaints, [])
  }

  before(async () => {
    browser = await Chromium.start()
  })
  after(async () => {
    await browser?.close()
    await Promise.all(clusters.map(cluster => cluster.close()))
  })

  it('distinguishes an unknown state from an empty state', async () => {
    const port = await freePort()
    await start(1, port)
    await browser.open(urls[0]!)
    await browser.shows(/No majority.*Locks\s+Unknown/s)
    for (const nodeId of [2, 3]) await start(nodeId, port)
    await Promise.all(clusters.map(cluster => cluster.ready()))
    await browser.shows(/3 of 3 nodes.*\n0\s+map entries.*No lock is held.*No queue has.*No map has entries/s)
    await fits('empty')
  })

  it('is shown above the details of the ring', async () => {
    await node(2).lock('invoice/2041')
    await browser.shows(/\n1\s+lock holder\n/)
    for (const id of [1, 3]) await lockInSession(node(id), `worker-${id}`, 'billing', 'invoice/2041')
    await lockInSession(node(2), 'cron', '', 'backup')
    for (const id of [1, 2]) await node(id).lock('catalog', { shared: true })
    await node(3).elect('scheduler')
    for (const id of [1, 2]) pending(node(id).elect('scheduler'))
    await node(1).elect('billing')
    const mail = node(1).queue('mail')
    await times(130, () => mail.put('secret', { maxAttempts: 1 }))
    await times(2, async () => (await mail.take()).fail(new Error('secret')))
    await times(4, () => mail.take())
    await times(12, () => node(1).queue('reports').put('secret', { delayMs: 600_000 }))
    for (const id of [2, 3]) pending(node(id).queue('thumbnails').take())
    for (const [name, count] of Object.entries({ carts: 412, prices: 96, flags: 7 }))
      await times(count, i => node(1).map(name).set(`secret${i}`, 'secret'))
    await browser.shows(
      /invoice\/2041\s+node\s2.*scheduler\s+node\s3.*mail\s+124\s+0\s+4\s+2\s+0.*flags\s+7.*\nRing\n/s,
    )
    await browser.shows(/worker-1.*Clients.*worker-3\s+billing\s+3\s+30\ss\s+locks/s)
    await browser.shows(/\nGroups\nnone\n/)
    await fits('status', WIDE, 1320)
    await fits('narrow', PHONE, 1700)
  })

  it('hides their names by default, and never shows stored values', async () => {
    await node(2).channel('news')
    const all = async (url: string) =>
      (
        await Promise.all(['usage.json', 'status.json', 'metrics'].map(async path => (await fetch(url + path)).text()))
      ).join()
    await browser.open(urls[1]!)
    await browser.shows(/Names are hidden.*client, pid\s7.*hidden\s+124.*job retry QUEUE ID.*channel \(hidden\)/s)
    assert.doesNotMatch(await all(urls[0]!), /secret/)
    assert.doesNotMatch(await all(urls[1]!), /secret|invoice|scheduler|mail|carts|worker-|billing/)
    await fits('hidden')
  })

  it('shows long names and markup as text, and reports what it omits', async () => {
    for (const name of [MARKUP, 'W'.repeat(5000), '\u202eשלום 😀']) {
      await Promise.all([
        node(1).lock(name),
        node(1).elect(name),
        node(1).queue(name).put(1),
        node(1).map(name).set('k', 1),
      ])
      await lockInSession(node(1), name, name.slice(0, 64), name)
      await (await node(1).queue(name).take()).fail('secret', { retry: false })
    }
    await times(60, i => node(1).lock(`order/${i}`))
    await browser.open(urls[0]!)
    await browser.shows(/<img src=x.*W{200}….*Showing 50 of 6\d/s)
    await browser.shows(/job list --state dead '[^\n]*<img src=x/)
    assert.equal(await browser.evaluate('document.images.length'), 0)
    await fits('long')
    await fits('long-narrow', PHONE, 2100)
  })

  it('is marked as stale without a majority', async () => {
    for (const id of [3, 2]) await node(id).close()
    await browser.shows(/No majority.*This data may be stale: (?!a new ring).*carts\s+412/s)
    await fits('stale')
  })

  it("gets its data from a daemon's coordination server, and is stale while the server is frozen or dead", async t => {
    const address = `127.0.0.1:${await freePort()}`
    const daemon = await SingleDaemon.start(`status-usage-${process.pid}-`, {
      more: `system {\nstatus_listen: ${address}\n}`,
    })
    t.after(() => daemon.end())
    await daemon.child.until(READY)
    const server = new Child(process.execPath, [SERVICES, 'serve', '--memory-only'], { env: daemon.environment })
    t.after(() => void server.kill('SIGKILL'))
    await browser.open(`http://${address}/`)
    await browser.shows(/Names are hidden.*No lock is held.*Connections to this node: \d/s)
    server.kill('SIGSTOP')
    await browser.shows(/^(?!.*does not answer).*may be stale: the coordination server did not reply/s)
    await browser.shows(/Do not restart a node now: the coordination server did not reply/)
    assert.equal(await browser.evaluate(`document.getElementById('verdict').className`), 'half')
    server.kill('SIGKILL')
    await browser.shows(/may be stale: the coordination server is not running/)
    await fits('daemon')
  })
})
