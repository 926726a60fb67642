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

const PHONE = 390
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
  let serve: () => Promise<typeof server>
  let page: Chromium
  let address: string
  before(async () => {
    const port = await freePort()
    address = `http://127.0.0.1:${port}`
    serve = () =>
      serveStatus({
        port,
        snapshot: async () => snapshot,
        availability: async () => {
          if (!isAnswering) throw new Error('the agent of this node is not responding')
          return availabilityReport({ manager: world.manager, isActive })
        },
      })
    server = await serve()
    page = await Chromium.start({ width: 1280, height: 1000 })
    await page.open(`${address}/`)
  })
  after(async () => {
    await page?.close()
    server?.close()
  })

  it('is accompanied by a status page that shows the quorum device, and is not green if the check fails', async () => {
    for (const [castsVote, text] of [
      [false, /Quorum device\s+NOT VOTING, votes 1/],
      [true, /Quorum device\s+voting, votes 1/],
    ] as const) {
      const device = { name: 'Qdevice', votes: 1, registered: true, alive: true, castsVote }
      snapshot = { ...HEALTHY, quorum: { ...HEALTHY.quorum, device } }
      await page.shows(text)
      await page.shows(/Unknown\. The check has failed/)
      assert.equal(await page.evaluate(GREEN), 0)
    }
    snapshot = HEALTHY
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

  it('keeps a long name within its card', async () => {
    world = shopWorld('w'.repeat(60))
    await page.shows(/w{60}/)
    for (const width of [PHONE, 1280]) {
      await page.resize(width, 1000)
      const overflowing = `[...document.querySelectorAll('html, .card')].filter(e => e.scrollWidth > e.clientWidth).length`
      assert.equal(await page.evaluate(overflowing), 0)
    }
  })

  it('recovers by itself after its server has restarted', async () => {
    server.close()
    await page.shows(/The daemon does not answer/)
    assert.match(await page.evaluate('document.title'), /No answer$/)
    server = await serve()
    await page.shows(/^(?!.*does not answer)/s)
    assert.ok((await page.evaluate<number>(GREEN)) > 1)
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
