import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { bytesOf, STEP_BYTES } from '../../../../src/connection/codecs/snapshot-view.js'
import { HANG_MS } from '../../../../src/replication/application/call-watch.js'
import { SNAPSHOT_STALL_MS } from '../../../../src/replication/application/chunks.js'
import { ApplicationMachine } from '../../../../src/replication/application/machine.js'
import { decodeSnapshot } from '../../../../src/replication/application/snapshot-format.js'
import type { Snapshot, StateMachine } from '../../../../src/replication/application/types.js'
import { levelWithVersion } from '../../../../src/replication/consensus/feature-rules.js'

const META = { nodeId: 1, pid: 1, index: 1, own: true }

function adapt(functions: Partial<StateMachine<unknown, Snapshot>>, version = 1) {
  const site = { now: 0, turns: 0, log: [] as string[], timers: [] as (() => void)[] }
  const timer = { cancel: () => {}, unref: () => timer }
  const machine = new ApplicationMachine(
    { supportedVersion: 1, apply: () => {}, snapshot: () => '', restore: () => {}, ...functions },
    {
      timers: { now: () => site.now, after: (_, act) => (site.timers.push(act) && timer) || timer },
      nextTurn: () => {
        site.turns++
        return nextTurn()
      },
      log: (_, text) => site.log.push(text),
    },
  )
  machine.featureLevelChanged(levelWithVersion(version))
  const pass = (ms: number): void => {
    site.now += ms
    for (const act of site.timers.splice(0)) act()
  }
  return { machine, site, pass, take: async () => bytesOf(await machine.openSnapshot()) }
}

describe("an application's snapshot", () => {
  it('is its own bytes at version 0', async () => {
    assert.deepEqual(await adapt({ snapshot: () => Uint8Array.of(1, 2) }, 0).take(), Uint8Array.of(1, 2))
  })

  for (const sizes of [[], [0], [3, 0, STEP_BYTES - 3, 1, 3 * STEP_BYTES, 7]]) {
    it(`comes back in its ${sizes.length} chunks, even if their buffer is reused`, async () => {
      const buffer = new Uint8Array(3 * STEP_BYTES)
      const restored: Uint8Array[] = []
      const { machine, take } = adapt({
        *snapshot() {
          for (const [i, size] of sizes.entries()) yield buffer.fill(i).subarray(0, size)
        },
        async restore(whole, { chunks }) {
          for await (const chunk of chunks) restored.push(chunk)
          assert.ok(Buffer.concat(restored).equals(whole))
        },
      })
      await machine.restore(await take())
      assert.deepEqual(
        restored,
        sizes.map((size, i) => new Uint8Array(size).fill(i)),
      )
    })
  }

  it('lets the event loop run between slow chunks, in both directions', async () => {
    const { machine, site, pass, take } = adapt({
      *snapshot() {
        for (let i = 0; i < 10; i++) yield String(pass(20))
      },
      async restore(_, { chunks }) {
        for await (const _chunk of chunks) site.now += 20
      },
    })
    const bytes = await take()
    assert.equal(site.turns, 10)
    assert.equal(machine.calls.snapshotTimes.sumMs, 200)
    await machine.restore(bytes)
    assert.equal(site.turns, 20)
  })

  it('is refused if it is truncated, or of another version', async () => {
    const bytes = await adapt({ snapshot: () => ['ab', 'c'] }).take()
    for (let length = 0; length < bytes.length; length++)
      assert.throws(() => decodeSnapshot(bytes.subarray(0, length), 1), RangeError)
    assert.throws(() => decodeSnapshot(bytes, 2), RangeError)
  })

  it('fails with a chunk that is no bytes, and is logged once', async () => {
    const { machine, site, take } = adapt({ snapshot: () => [7 as never] })
    for (let i = 0; i < 2; i++) await assert.rejects(take(), /snapshot\(\) has failed: a chunk of snapshot must be/)
    assert.equal(site.log.length, 1)
    assert.ok(machine.calls.snapshotError)
  })

  it('fails if its chunks never end', async () => {
    class Large extends Uint8Array {
      override get length(): number {
        return 2 ** 28
      }
    }
    function* snapshot(): Generator<Uint8Array> {
      for (;;) yield new Large()
    }
    await assert.rejects(adapt({ snapshot }).take(), /exceed 1 GiB/)
  })

  it('fails if it hangs after release()', async () => {
    const { pass, take } = adapt({ snapshot: ({ release }) => new Promise<string>(() => release()) })
    const taken = take()
    await nextTurn()
    pass(SNAPSHOT_STALL_MS)
    await assert.rejects(taken, /no progress for 60 s/)
  })

  it('cannot be in chunks at version 0', async () => {
    await assert.rejects(adapt({ snapshot: () => ['a'] }, 0).take(), /chunks need supportedVersion/)
    const { machine } = adapt({ snapshot: () => ['a'], supportedVersion: undefined as never }, 0)
    await assert.rejects(machine.checkSnapshot(), /chunks need supportedVersion/)
  })

  it('is not restored at version 0 by code that could not store it again', async () => {
    const { machine } = adapt({ snapshot: () => ['a'] }, 0)
    await machine.checkSnapshot()
    assert.throws(() => machine.stateBegan(0), /returns the whole state at version 0/)
  })
})

describe("a call of an application's state machine", () => {
  it('hangs after 10 s, which is logged, until it returns', async () => {
    let finish = (): void => {}
    const { machine, site, pass } = adapt({ apply: () => new Promise<void>(resolve => (finish = resolve)) })
    const applied = machine.apply(new Uint8Array(), META)
    pass(HANG_MS - 1)
    assert.deepEqual([machine.calls.hang, site.log], [undefined, []])
    pass(1)
    assert.deepEqual(site.log, ['applies no commands: its apply() has been pending for 10 s'])
    finish()
    await applied
    assert.deepEqual([machine.calls.hang, site.log.length, machine.calls.applyTimes.sumMs], [undefined, 2, HANG_MS])
  })

  it('does not hang while it yields chunks', async () => {
    const { site, pass, take } = adapt({
      *snapshot() {
        for (let i = 0; i < 4; i++) yield String(pass(HANG_MS / 2))
      },
    })
    await take()
    assert.deepEqual(site.log, [])
  })

  it('is timed if it throws', () => {
    const { machine, pass } = adapt({ apply: () => assert.fail(String(pass(3))) })
    assert.throws(() => machine.apply(new Uint8Array(), META))
    assert.equal(machine.calls.applyTimes.sumMs, 3)
  })
})
