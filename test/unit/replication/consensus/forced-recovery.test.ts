// A forced recovery against the nodes that it has abandoned, when those open terms of their own before they meet it.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { force } from '../../../support/mutants/edits.js'
import { mutate } from '../../../support/mutants/mutate.js'
import { loadCode, type ReplicaCode } from '../../../support/replication/search/code.js'
import { Ledger } from '../../../support/replication/search/ledger.js'
import { MODES } from '../../../support/replication/search/modes.js'
import { Script } from '../../../support/replication/search/script.js'

/** Node 2 has been recovered alone, and has committed a write. */
class RecoveredNode extends Script {
  readonly #recovered: string

  constructor(code: ReplicaCode, mode: string) {
    super([code], MODES[mode]!, 'running')
    this.cluster.checker = new Ledger()
    this.run('ring 13|2 safe').wait(3).forceRecovery(1).run('write 2')
    this.#recovered = this.appliedOn(1)
    assert.match(this.#recovered, /!.* b $/)
  }

  /** Returns true if all nodes have the state of node 2 after it has restarted among them. */
  wins(): boolean {
    this.run('ring 123 safe').run('start 2').wait(10)
    for (const slot of [0, 1, 2]) this.assertServing(slot)
    return [0, 1, 2].every(slot => this.appliedOn(slot) === this.#recovered)
  }
}

describe('a forced recovery of a service', () => {
  /** Node 3 learns of the recovery's era, but not of its state. It then opens a term of that era with node 1. */
  const play = (code: ReplicaCode, mode: string) =>
    new RecoveredNode(code, mode)
      .move('ring 23|1 safe')
      .until(/^2: OPEN/, 2)
      .run('kill 2', 'ring 13|2 lost')
      .wait(3)
      .wins()

  it('keeps its writes even if the abandoned nodes have opened a later term before they return', async () => {
    const code = await loadCode()
    for (const mode of ['maps', 'c-daemon']) assert.ok(play(code, mode), mode)
    const withoutRule = await loadCode(undefined, mutate(force('recovery-outranks-later-terms', false)))
    assert.ok(!play(withoutRule, 'maps'), 'the history needs the rule')
  })
})
