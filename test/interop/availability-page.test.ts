// The page of applications in a real browser, for a cluster that is made up. With STATUS_PICTURES=FOLDER a picture is
// written there; that of docs/ was made so.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { StatusServer } from '../../src/daemon/status-server.js'
import { availabilityReport } from '../../src/library/availability/agent/report.js'
import { shopComponent, shopWorld } from '../support/availability/amf-shop.js'
import { freeTcpPort } from '../support/processes/free-port.js'
import { Chromium, chromiumMissing } from '../support/tools/chromium.js'
import { SNAPSHOT } from '../support/tools/snapshot.js'

const PHONE = 375
const HOSTILE = '<img src=x onerror="window.broken=1">'

const skip = chromiumMissing ? 'chromium is not installed' : false

describe('the page of applications', { skip, timeout: 120_000 }, () => {
  let world = shopWorld(HOSTILE)
  let isActive = true
  let server: StatusServer
  let page: Chromium
  let address: string
  before(async () => {
    const port = await freeTcpPort()
    address = `http://127.0.0.1:${port}`
    server = await new Promise<StatusServer>(resolve => {
      const made: StatusServer = new StatusServer({
        address: '127.0.0.1',
        port,
        log: () => resolve(made),
        snapshot: async () => SNAPSHOT,
        stalls: () => 0,
        availability: async () => availabilityReport({ manager: world.manager, isActive }),
      })
      made.listen()
    })
    page = await Chromium.start({ width: 820, height: 1000 })
    await page.open(`${address}/`)
  })
  after(async () => {
    await page?.close()
    server?.close()
  })

  it('is linked from the status page, and takes names as text', async () => {
    await page.shows(/Applications that fail over/)
    await page.open(await page.evaluate(`document.getElementById('applications').href`))
    await page.shows(/Everything is done, and others are ready to take over\./)
    await page.shows(/<img src=x/)
    assert.equal(await page.evaluate('window.broken ?? 0'), 0)
  })

  it('tells a failure while it happens, with the next step', async () => {
    world = shopWorld()
    await page.shows(/web\s+active on tokyo \(web-1\)\s+ready: osaka \(web-2\)/)
    const component = shopComponent('web-1')
    const reason = 'process 4711 was ended by SIGSEGV'
    world.submit({ do: 'error', component, recovery: 'component_failover', reason })
    world.run(120_000)
    world.cutOff('osaka')
    world.run(1000)
    await page.shows(/Nobody does the work of orders, web\.|Nobody does the work of web, orders\./)
    await page.shows(/takes over when unit \S+ has certainly stopped/)
    world.run(9000)
    await page.shows(/web\s+active on \w+ \(web-\d\)/)
    await page.shows(
      /has failed: process 4711 was ended by SIGSEGV[\s\S]*is active for instance web, after \S+ m?s without one/,
    )
    const folder = process.env.STATUS_PICTURES
    if (folder !== undefined) writeFileSync(join(folder, 'availability.png'), await page.picture())
  })

  it('says that it may be old on a node that is cut off', async () => {
    isActive = false
    await page.shows(/This node is cut off from the majority/)
  })

  it('fits on a phone, in the dark', async () => {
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
