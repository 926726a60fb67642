// The applications page and the colours of the status page in a real browser, for a fake cluster. With
// STATUS_PICTURES=FOLDER, a screenshot is written there.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { availabilityReport } from '../../src/failover/agent/reporting/report.js'
import { overviewOfAmf } from '../../src/failover/manager/explanations/overview.js'
import type { NodeSnapshot } from '../../src/runtime/observe/snapshot.js'
import { shopComponent, shopWorld } from '../support/availability/amf-shop.js'
import { freePort } from '../support/processes/free-port.js'
import { unless } from '../support/requirements.js'
import { Chromium } from '../support/tools/chromium.js'
import { SNAPSHOT } from '../support/tools/snapshot.js'
import { serveStatus } from '../support/tools/status-server.js'

const PHONE = 375
const HOSTILE = '<img src=x onerror="window.broken=1">'

const FORMING = { lastingMs: 4000 } as NodeSnapshot['forming']
/** How many elements have the green border of the light theme. */
const GREEN = `[...document.querySelectorAll('*')].filter(e => getComputedStyle(e).borderTopColor === 'rgb(21, 128, 61)').length`
const HEALTHY: NodeSnapshot = {
  ...SNAPSHOT,
  nodes: SNAPSHOT.nodes.map(node => ({ ...node, member: true })),
  links: SNAPSHOT.links.map(link => ({ ...link, connected: true })),
  quorum: { ...SNAPSHOT.quorum, total: 3 },
}

const skip = unless('chromium')

describe("the availability manager's web page", { skip, timeout: 120_000 }, () => {
  let world = shopWorld(HOSTILE)
  let isActive = true
  let snapshot = HEALTHY
  let isAnswering = true
  let server: Awaited<ReturnType<typeof serveStatus>>
  let page: Chromium
  let address: string
  before(async () => {
    const port = await freePort()
    address = `http://127.0.0.1:${port}`
    server = await serveStatus({
      port,
      snapshot: async () => snapshot,
      availability: async () => {
        if (!isAnswering) throw new Error('the agent of this node is not responding')
        return availabilityReport({ manager: world.manager, isActive })
      },
    })
    page = await Chromium.start({ width: 820, height: 1000 })
    await page.open(`${address}/`)
  })
  after(async () => {
    await page?.close()
    server?.close()
  })

  it('is accompanied by a cluster status page that is green only if all nodes, links and votes are present', async () => {
    const [first, ...links] = HEALTHY.links
    const device = { name: 'Qdevice', votes: 1, registered: true, alive: true, castsVote: false }
    const withDevice = (state: object) => ({ quorum: { ...HEALTHY.quorum, device: { ...device, ...state } } })
    const cases: readonly (readonly [Partial<NodeSnapshot>, RegExp, number])[] = [
      [{ nodes: SNAPSHOT.nodes }, /needed\. Node 3 is absent\.$/m, 0],
      [{ links: [{ ...first!, connected: false }, ...links] }, /needed\. Link 0 to node 2 is down\.$/m, 0],
      [{ rings: [{ number: 1, address: '10.0.1.1', faulty: true, status: '' }] }, /Ring 1 is faulty\./, 0],
      [{ quorum: SNAPSHOT.quorum }, /2 of 3 votes are here, 2 are needed\.$/m, 0],
      [withDevice({ registered: false, alive: false }), /The quorum device is not connected to this node\./, 0],
      [withDevice({ alive: false }), /The quorum device does not respond\..*NOT VOTING, votes 1/s, 0],
      [withDevice({}), /The quorum device does not vote for this partition\./, 0],
      [withDevice({ castsVote: true }), /Quorum device\s+voting, votes 1/, 1],
      [{}, /3 of 3 votes are here, 2 are needed\.$/m, 1],
    ]
    for (const [change, text, green] of cases) {
      snapshot = { ...HEALTHY, ...change }
      await page.shows(text)
      assert.equal(await page.evaluate(GREEN), green, String(text))
    }
  })

  it('is linked from the status page, and escapes HTML in names', async () => {
    await page.shows(/Applications that fail over/)
    await page.open(await page.evaluate(`document.getElementById('applications').href`))
    await page.shows(/Running, with standbys\./)
    await page.shows(/<img src=x/)
    assert.equal(await page.evaluate('window.broken ?? 0'), 0)
  })

  it('shows no green status while its data may be stale', async () => {
    const colours = async (text: RegExp) => {
      await page.shows(text)
      return page.evaluate<number>(GREEN)
    }
    snapshot = { ...HEALTHY, forming: FORMING }
    assert.equal(await colours(/A new ring is forming/), 0)
    snapshot = HEALTHY
    isActive = false
    assert.equal(await colours(/This node is cut off from the majority/), 0)
    isActive = true
    assert.ok((await colours(/^Running, with standbys/m)) > 1)
    assert.equal(await page.evaluate(`lost(); ${GREEN}`), 0)
    isAnswering = false
    assert.equal(await colours(/Nothing is known here/), 0)
    isAnswering = true
  })

  it('shows a failure in progress, and the next recovery step', async () => {
    world = shopWorld()
    await page.shows(/web\s+active on tokyo \(web-1\)\s+ready: osaka \(web-2\)/)
    const component = shopComponent('web-1')
    const reason = 'process 4711 was ended by SIGSEGV'
    world.submit({ do: 'error', component, recovery: 'component_failover', reason })
    world.run(120_000)
    world.cutOff('osaka')
    world.run(1000)
    await page.shows(/No active unit: orders, web\.|No active unit: web, orders\./)
    await page.shows(/takes over when unit \S+ is confirmed to have stopped/)
    world.run(9000)
    await page.shows(/web\s+active on \w+ \(web-\d\)/)
    await page.shows(
      /is active for instance web, after an outage of \S+ m?s from its detection[\s\S]*has failed: process 4711 was ended by SIGSEGV/,
    )
    await page.shows(/Unavailable nodes: osaka\./)
    const listed = await page.evaluate(`[...document.querySelectorAll('#events span')].map(each => each.textContent)`)
    const { events } = overviewOfAmf(world.manager.state!)
    assert.deepEqual(listed, events.map(({ text }) => text).reverse())
    const folder = process.env.STATUS_PICTURES
    if (folder !== undefined) writeFileSync(join(folder, 'availability.png'), await page.picture())
  })

  it('fits a phone screen in dark mode', async () => {
    const phone = await Chromium.start({ width: PHONE, height: 700, dark: true })
    try {
      await phone.open(`${address}/availability`)
      await phone.evaluate(`new Promise(done => setInterval(() => document.querySelector('details') && done(0), 20))`)
      await phone.evaluate(`document.querySelectorAll('details').forEach(each => { each.open = true })`)
      assert.ok((await phone.evaluate<number>('document.documentElement.scrollWidth')) <= PHONE)
      assert.deepEqual([...phone.complaints, ...page.complaints], [])
    } finally {
      await phone.close()
    }
  })
})
