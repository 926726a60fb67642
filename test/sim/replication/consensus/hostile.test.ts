// A member of the group may send anything. A replica must not fail over it, whatever state it is in.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ConfirmedDelivery } from '../../../../src/replication/consensus/confirmed/delivery.js'
import { ConsensusCore } from '../../../../src/replication/consensus/core.js'
import { Prng } from '../../../../src/sim/prng.js'
import { CommitChecker } from '../../../../src/sim/replicas/checker.js'
import { CommittingProgram } from '../../../../src/sim/replicas/replica.js'
import { runReplicaHistory } from '../../../../src/sim/replicas/run.js'

const HISTORIES = 8
/** The fraction of messages that are preceded by a corrupted copy. */
const FORGED = 0.05

/** Replaces a method during a test. `t.mock` would record a stack trace for each of the many calls. */
function replace<T extends object>(t: TestContext, target: T, name: keyof T, method: unknown): void {
  const original = target[name]
  Object.assign(target, { [name]: method })
  t.after(() => Object.assign(target, { [name]: original }))
}

/** A message with up to three of its 32-bit words replaced by small, large or random numbers, sometimes cut short. */
function forge(prng: Prng, message: Uint8Array): Uint8Array {
  const forged = message.slice(0, prng.chance(0.1) ? prng.int(message.length) : message.length)
  const view = new DataView(forged.buffer)
  for (let i = prng.int(4); i > 0 && forged.length >= 12; i--) {
    view.setUint32(8 + prng.int(forged.length - 11), prng.pick([0, 1, prng.int(10), 0xffffffff, prng.u32()]), true)
  }
  return forged
}

/** Each kind of replica has messages of its own. */
const KINDS = [
  { words: 'that uses Totem safe delivery', receiver: ConsensusCore.prototype, deliveries: ['direct'] },
  {
    words: 'that uses explicit delivery confirmations',
    receiver: ConfirmedDelivery.prototype,
    deliveries: ['safe', 'agreed'],
  },
] as const

for (const { words, receiver, deliveries } of KINDS) {
  describe(`a replica ${words}`, () => {
    it('does not throw when it receives forged messages', t => {
      const prng = new Prng(1, 'forged')
      const { deliver } = receiver
      let count = 0
      replace(t, receiver, 'deliver', function (this: typeof receiver, ...[from, bytes]: Parameters<typeof deliver>) {
        if (prng.chance(FORGED)) {
          count++
          deliver.call(this as never, from, forge(prng, bytes))
        }
        deliver.call(this as never, from, bytes)
      })
      // Replicas may commit different entries, because a lying member cannot be detected. Disable those checks so that
      // the run continues.
      for (const method of ['committed', 'restored', 'refused', 'claimed', 'synced'] as const) {
        replace(t, CommitChecker.prototype, method, () => {})
      }
      replace(t, CommittingProgram.prototype, 'differed', () => {})
      for (let seed = 1; seed <= HISTORIES; seed++) runReplicaHistory(seed, undefined, deliveries)
      assert.ok(count > 100 * HISTORIES, `${count} forged messages`)
    })
  })
}
