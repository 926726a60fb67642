// The status page of one of three daemons, in a real browser on its host: while healthy, and while one node is
// partitioned. With STATUS_PICTURES=FOLDER, a screenshot is written there.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { quickLinks } from '../support/testbed/knet-ring.js'
import { SERVICE_TIMERS, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'
import { Chromium } from '../support/tools/chromium.js'

const TESTCPG = fileURLToPath(new URL('../../../bin/testcpg', import.meta.url))
const LISTEN = '127.0.0.1:9644'
const SEEN_MS = 15_000
const PHONE = 390

describe('the status page', { skip: interopSkip() }, () => {
  let cluster: ServiceCluster
  let browser: Chromium
  before(async () => {
    cluster = await ServiceCluster.form(
      ['ours', 'ours', 'ours'],
      {
        transport: 'knet',
        totem: SERVICE_TIMERS + quickLinks(2),
        more: `system {\n  status_listen: ${LISTEN}\n}\n`,
      },
      { links: 2 },
    )
    for (const node of cluster.nodes) {
      await cluster.links(node, ...[1, 2].map(() => cluster.nodes.map(other => (other === node ? 'n' : '3')).join('')))
    }
    for (const node of cluster.nodes) cluster.host(node).spawn(process.execPath, [TESTCPG, 'orders'])
    browser = await Chromium.start({ width: 1280, height: 760, host: cluster.host(1) })
    await browser.open(`http://${LISTEN}/`)
  })
  after(async () => {
    await browser?.close()
    await cluster?.down()
  })

  const picture = async (name: string) => {
    const folder = process.env.STATUS_PICTURES
    if (folder !== undefined) writeFileSync(join(folder, name), await browser.picture())
  }

  it('shows the quorum, the member nodes and the groups', async () => {
    await browser.shows(
      /Healthy\. All 3 nodes are up, and one may be restarted\..*3 of 3 votes are here, 2 are needed/s,
    )
    await browser.shows(/Node 3 n3\s+member/)
    await browser.shows(/orders\s+3/)
    assert.equal(await browser.evaluate(`document.getElementById('verdict').className`), 'ok')
    assert.equal(await browser.evaluate('document.title'), 'Node 1 (n1): Healthy')
  })

  it('shows a partition, and explains why the membership has changed', async () => {
    cluster.partition([1, 2], [3])
    await browser.shows(/2 of 3 votes are here/)
    await browser.shows(/DOWN\s+-\s+100\.0 %/)
    await browser.shows(/Node 3 n3\s+ABSENT/i)
    await browser.shows(/ABSENT.*node 3 stopped sending, but its host answers.*\nLinks\n/s)
    await browser.shows(/Degraded\. Node 3 \(n3\) is missing\./)
    await browser.shows(/orders\s+2/)
    await browser.shows(/3\s+0\s+DOWN.*\n3\s+1\s+DOWN/)
    await browser.shows(/needed\. Ring \S+\. The (ring|token)/)
    await picture('status-partition.png')
  })

  it('fits the width of a phone', async () => {
    const phone = await Chromium.start({ width: PHONE, height: 700, host: cluster.host(1) })
    try {
      await phone.open(`http://${LISTEN}/`)
      await phone.shows(/2 of 3 votes are here/)
      assert.ok((await phone.evaluate<number>('document.documentElement.scrollWidth')) <= PHONE)
    } finally {
      await phone.close()
    }
  })

  it('preserves the selection, the focus and expanded sections across updates', async () => {
    const summary = await browser.evaluate<string>(`document.getElementById('summary').innerText`)
    assert.match(summary, /^Degraded/)
    const told = `document.getElementById('about').textContent`
    const before = await browser.evaluate<string>(`
      getSelection().selectAllChildren(document.getElementById('summary'))
      document.querySelector('summary').focus()
      document.querySelector('summary').click()
      ${told}`)
    await until('the next event', SEEN_MS, async () => (await browser.evaluate(told)) !== before || undefined)
    const kept = '[String(getSelection()), document.activeElement.tagName, document.querySelector("details").open]'
    assert.deepEqual(await browser.evaluate(kept), [summary, 'SUMMARY', true])
  })

  it('marks its data as stale while the daemon is frozen', async () => {
    cluster.daemon(1).signal('SIGSTOP')
    await browser.shows(/The node does not answer\. The data below is from/)
    cluster.daemon(1).signal('SIGCONT')
    await browser.shows(/^(?!.*The node does not answer)/s)
  })

  it('is not green beside a crash loop, although all nodes are up', async () => {
    cluster.heal()
    await cluster.settled()
    for (let i = 0; i < 3; i++) {
      await cluster.stop(3, 'SIGKILL')
      await cluster.settled([1, 2])
      cluster.start(3)
      await cluster.settled()
    }
    await browser.shows(/Degraded\..*crash loop.*\nNodes\n.*3 of 3 votes/s)
  })
})
