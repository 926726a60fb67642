// The reserve of ring ids, on a real file whose background writes can be held up.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { DiskCall } from '../../../../src/base/sys/disk-calls.js'
import { diskThreads } from '../../../../src/base/sys/disk-threads.js'
import { RESERVED_SEQUENCES, sequenceOfClock } from '../../../../src/runtime/executive/ring-id-reserve.js'
import { RingIdWriter } from '../../../../src/runtime/executive/ring-id-writer.js'
import { type ExecutiveSetup, openRingIdStore } from '../../../../src/runtime/executive/setup.js'
import { eventually } from '../../../support/processes/eventually.js'

async function start(t: TestContext) {
  const stateDir = mkdtempSync(join(tmpdir(), 'corosync-ring-id-'))
  const path = join(stateDir, 'ringid_1')
  const writer = new RingIdWriter(path, () => {})
  t.after(() => writer.close().then(() => rmSync(stateDir, { recursive: true })))
  await writer.read()
  await writer.write(5)
  return { writer, stateDir, stored: () => Number(readFileSync(path).readBigUInt64LE()) }
}

/** Returns the function that ends the hang. */
function hang(t: TestContext) {
  const held: (() => Promise<unknown>)[] = []
  const { mock } = t.mock.method(diskThreads, 'run', (call: DiskCall) => {
    const sent = structuredClone(call)
    return new Promise(resolve => held.push(() => diskThreads.run(sent).then(resolve)))
  })
  return () => {
    mock.restore()
    return Promise.all(held.map(run => run()))
  }
}

describe('the range of ring ids that is reserved on disk in advance', () => {
  it('lets new rings form while the disk hangs, and the disk is reported once the range is used up', async t => {
    const { writer, stored } = await start(t)
    t.mock.timers.enable({ apis: ['setInterval'] })
    const thaw = hang(t)
    assert.equal(stored(), 5 + RESERVED_SEQUENCES)
    for (const sequence of [9, 13, stored()]) assert.equal(writer.write(sequence), undefined)
    const waiting = writer.write(stored() + 1)
    await nextTurn()
    for (let i = 0; i < 5; i++) t.mock.timers.tick(1000)
    assert.match(writer.problem!, /ringid_1 hangs/)
    assert.equal(await Promise.race([waiting, 'waits']), 'waits')
    await Promise.all([thaw(), waiting])
    assert.deepEqual([stored(), writer.problem], [6 + 2 * RESERVED_SEQUENCES, undefined])
  })

  it('is not lowered by a background write that completes after a newer write of the ring thread', async t => {
    const { writer, stored, stateDir } = await start(t)
    const ring = openRingIdStore({ stateDir, nodeId: 1 } as ExecutiveSetup, writer.reserve, () => writer.refill())
    const thaw = hang(t)
    ring.write(9)
    await nextTurn()
    assert.equal(stored(), 5 + RESERVED_SEQUENCES)
    ring.write(1000)
    assert.equal(stored(), 1000 + RESERVED_SEQUENCES)
    await thaw()
    assert.equal(stored(), 1000 + RESERVED_SEQUENCES)
    ring.close()
  })

  it('stays usable after a failed write, until it is used up', async t => {
    const { writer } = await start(t)
    const { mock } = t.mock.method(diskThreads, 'run', () => Promise.reject(new Error('EIO')))
    assert.equal(writer.write(9), undefined)
    await eventually(() => /EIO/.test(`${writer.problem}`))
    await assert.rejects(writer.write(1000)!, { code: 'RING_ID_FILE' })
    mock.restore()
  })

  it('is released when the node stops cleanly', async t => {
    const { writer, stored } = await start(t)
    writer.write(9)
    await writer.close()
    assert.equal(stored(), 9)
  })

  it('stays reserved if the node stops while the disk hangs, so that the node need not wait', async t => {
    const { writer, stored } = await start(t)
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const thaw = hang(t)
    const closing = writer.close()
    await nextTurn()
    t.mock.timers.tick(2000)
    await closing
    await thaw()
    assert.ok(stored() > 5 + 2 * RESERVED_SEQUENCES)
  })

  it('does not extend beyond the sequence number derived from the clock', async t => {
    const { writer, stored } = await start(t)
    const sequence = sequenceOfClock() + 10_000
    await writer.write(sequence)
    assert.equal(stored(), sequence)
  })
})
