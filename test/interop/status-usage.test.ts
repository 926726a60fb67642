// The user's data on the status page of embedded nodes and a daemon, in a real browser. With STATUS_PICTURES=FOLDER,
// screenshots are written there.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type Cluster, startNode } from '../../src/index.js'
import { READY, SingleDaemon } from '../support/daemon/single-daemon.js'
import { lockInSession } from '../support/health/sessions.js'
import { STEADY_RING } from '../support/library/loopback.js'
import { Child } from '../support/processes/child.js'
import { eventually } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { unless } from '../support/requirements.js'
import { Chromium } from '../support/tools/chromium.js'

const SERVICES = fileURLToPath(new URL('../../../bin/corosync-services', import.meta.url))
const WIDE = 1280
const PHONE = 390
/** The text of the elements whose content is wider than they are. */
const CLIPPED = `[...document.querySelectorAll('body *')].filter(e => e.clientWidth > 0 && e.scrollWidth > e.clientWidth + 1).map(e => e.innerText)`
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
    await browser.shows(
      /All 3 nodes are up, and one may be restarted.*\n0\s+map entries.*No lock is held.*No queue has.*No map has entries/s,
    )
    await fits('empty')
  })

  it('is shown between the nodes and the links', async () => {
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
      /invoice\/2041\s+node\s2.*scheduler\s+node\s3.*mail\s+124\s+0\s+4\s+2\s+0.*flags\s+7.*\nLinks\n/s,
    )
    await browser.shows(/worker-1.*Clients.*worker-3\s+billing\s+3\s+30\ss\s+locks/s)
    await browser.shows(/Returns one to the queue.*\ncorosync-services job retry mail ID/)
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

  it('shows the whole of a long label, and the members of a channel with a long name', async () => {
    const label = 'billing-worker-7d9f8b6c5d-x2k4q:1'
    await lockInSession(node(1), label, 'billing', 'ledger')
    await node(1).channel('c'.repeat(100))
    await browser.open(urls[0]!)
    await browser.shows(/x2k4q:1.*c{100}\s+1 member/s)
    for (const width of [WIDE, PHONE]) {
      await fits(`labels-${width}`, width, 2000)
      assert.deepEqual(await browser.evaluate(CLIPPED), [])
    }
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
    await browser.shows(
      /No majority.*Calls fail\. Start node 2 or 3\..*This data may be stale: (?!a new ring).*carts\s+412/s,
    )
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
    await browser.shows(/^(Degraded|Critical)\. .*the coordination server did not reply/m)
    server.kill('SIGKILL')
    await browser.shows(/may be stale: the coordination server is not running/)
    await fits('daemon')
  })
})

describe('the status page behind nginx', { skip: unless('chromium', 'nginx') }, () => {
  const cards = (selector: string) => `document.querySelectorAll('${selector}').length`
  let folder: string
  let nginx: Child
  let browser: Chromium
  let cluster: Cluster
  let start: () => Promise<Cluster>
  let url: string

  before(async () => {
    const [port, statusPort, proxyPort] = [await freePort(), await freePort(), await freePort()]
    const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port, ...STEADY_RING }
    start = () =>
      startNode({ config, status: { address: `127.0.0.1:${statusPort}` }, engine: 'dgram', memoryOnly: true })
    cluster = await start()
    folder = mkdtempSync(join(tmpdir(), 'corosync-nginx-'))
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path ${name};`)
    writeFileSync(
      join(folder, 'nginx.conf'),
      `daemon off; master_process off; pid nginx.pid; events {}
      http { access_log off; ${temporary.join(' ')}
        server { listen 127.0.0.1:${proxyPort}; location /cluster/ { proxy_pass http://127.0.0.1:${statusPort}/; } } }`,
    )
    nginx = new Child('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'])
    url = `http://127.0.0.1:${proxyPort}/cluster/`
    await eventually(
      () =>
        fetch(url).then(
          ({ ok }) => ok,
          () => false,
        ),
      () => nginx.stderr,
    )
    browser = await Chromium.start()
  })
  after(async () => {
    await browser?.close()
    await nginx?.stop()
    await cluster?.close()
    rmSync(folder, { recursive: true, force: true })
  })

  for (const width of [WIDE, PHONE]) {
    it(`marks all cards as stale while its node restarts, and then recovers, at ${width} px`, async () => {
      await browser.resize(width, 800)
      await browser.open(url)
      await browser.shows(/Healthy\./)
      await cluster.close()
      assert.equal((await fetch(url)).status, 502)
      await browser.shows(/No answer\. The node does not answer/)
      assert.equal(await browser.evaluate('document.title'), 'Node 1: No answer')
      assert.equal(await browser.evaluate(cards('section:not(.stale)')), 0)
      cluster = await start()
      await browser.shows(/Healthy\./)
      await eventually(async () => (await browser.evaluate(cards('.stale'))) === 0)
      assert.deepEqual([await browser.evaluate(CLIPPED), browser.complaints], [[], []])
    })
  }

  it('works in more tabs than a browser has connections', async () => {
    for (let i = 0; i < 7; i++) await browser.openTab(url)
    let titles: string[] = []
    const areHealthy = async () => {
      titles = await browser.titles()
      return titles.filter(title => title === 'Node 1: Healthy').length === 8
    }
    await eventually(areHealthy, () => titles.join())
  })
})
