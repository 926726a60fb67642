import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { SYSTEM_TIMERS } from '../../../../src/connection/core/timers.js'
import { DiskWatch } from '../../../../src/replication/storage/disk-watch.js'
import { Prng } from '../../../../src/sim/prng.js'
import { SimulatedFiles } from '../../../support/replication/simulated-files.js'
import { open, settle } from '../../../support/replication/stored-writer.js'

const STEP_MS = 250
const HUNG = Number.POSITIVE_INFINITY

function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const files = new SimulatedFiles()
  const prng = new Prng(1, 'disk')
  const events: string[] = []
  const options = {
    neighbours: new Set<DiskWatch>(),
    timers: { ...SYSTEM_TIMERS, now: () => Date.now() },
    log: (level: string) => events.push(level),
  }
  const pass = async (ms: number, syncMs: number, act = (): unknown => undefined): Promise<void> => {
    for (let at = 0; at < ms; at += STEP_MS) {
      act()
      t.mock.timers.tick(STEP_MS)
      files.work(prng, 1, syncMs / STEP_MS)
      await settle()
    }
  }
  const start = async () => {
    const [{ writer }] = await Promise.all([open(files.mount(), options), pass(10_000, 0)])
    const { directory } = writer.begin()
    const diskStalled = (error: Error | undefined) => events.push(error ? 'error' : 'recovered')
    directory.watch.attach({ diskStalled }, () => directory.promise(writer.term))
    await pass(10_000, 0)
    return writer
  }
  return { files, options, events, pass, start }
}

describe('a state directory on a failing disk', () => {
  for (const syncMs of [HUNG, 1500]) {
    it(`reports a warning and then an error if a sync ${syncMs === HUNG ? 'hangs' : 'is very slow'}, and later recovers`, async t => {
      const { events, pass, start } = setUp(t)
      const writer = await start()
      await pass(9000, syncMs, () => writer.append('a'))
      assert.deepEqual(events, ['warning'])
      await pass(30_000, syncMs, () => writer.append('a'))
      assert.deepEqual([events, writer.storedLength > 0], [['warning', 'error'], syncMs !== HUNG])
      await pass(5000, 0)
      assert.deepEqual([events.at(-1), writer.storedLength], ['recovered', writer.log.point.length])
    })
  }

  it('warns without an error if every sync takes 750 ms', async t => {
    const { events, pass, start } = setUp(t)
    const writer = await start()
    // A call completes one step after its time has passed.
    await pass(30_000, 750 - STEP_MS, () => writer.append('a'))
    assert.deepEqual(events, ['warning'])
  })

  it('shares its disk error with an idle directory, which recovers even after the failing one is closed', async t => {
    const { files, options, pass, start } = setUp(t)
    const { directory } = (await start()).append('a')
    const idle = new DiskWatch(files.mount(), options)
    const reports: boolean[] = []
    const probe = async () => (await idle.files.open('probe')).sync()
    idle.attach({ diskStalled: error => reports.push(error !== undefined) }, probe)
    await pass(11_000, HUNG)
    await Promise.all([directory.close(), pass(5000, HUNG)])
    assert.deepEqual(reports, [true])
    await pass(10_000, 0)
    assert.deepEqual(reports, [true, false])
  })

  it('can be closed, but keeps its lock while a write may still complete', async t => {
    const { pass, start } = setUp(t)
    const { directory } = (await start()).append('a')
    const { mock } = t.mock.method(directory.watch.files, 'unlock')
    await Promise.all([directory.close(), pass(5000, HUNG)])
    assert.equal(mock.callCount(), 0)
    await pass(5000, 0)
    assert.equal(mock.callCount(), 1)
  })

  it('reports a hang while it is opening, and opens once the disk works', async t => {
    const { files, options, events, pass } = setUp(t)
    const opening = open(files.mount(), { ...options, onOpeningStalled: () => events.push('stalled') })
    await pass(15_000, HUNG)
    assert.deepEqual(events, ['warning', 'stalled'])
    await Promise.all([opening, pass(10_000, 0)])
  })

  it('stops trying to open when its node is closed', async t => {
    const { files, options, pass } = setUp(t)
    const opening = open(files.mount(), { ...options, isCancelled: () => true })
    await Promise.all([assert.rejects(opening, /the disk hangs/), pass(5000, HUNG)])
  })
})
