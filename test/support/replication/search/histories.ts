// Schedules in which a replica joins a view. Each names the moves of the search and the messages to wait for, so it
// fails if the replicas no longer reach its ordering.

import assert from 'node:assert/strict'
import { type Cluster, Setup } from './cluster.js'
import type { ReplicaCode } from './code.js'
import { describeInput, inputOf } from './inputs.js'
import { MODES, type Mode, onFiveNodes } from './modes.js'
import { allMovesOf, finish, type Start, startCluster } from './moves.js'

class Script {
  readonly #cluster: Cluster
  /** The messages since the last `until`, each as `NODE: MESSAGE`. */
  #sent: string[] = []

  constructor(code: ReplicaCode, mode: Mode, start: Start) {
    const setup = new Setup(mode, [code], false)
    this.#cluster = startCluster(setup, start)
    setup.onSent = message => this.#sent.push(`${message.from.nodeId}: ${describeInput(message)}`)
  }

  /** Makes these moves without a step between them. */
  move(...names: readonly string[]): this {
    const moves = allMovesOf(this.#cluster.setup)
    for (const name of names) {
      const move = moves.find(each => each.name === name)
      assert.ok(move?.isPossible(this.#cluster), `'${name}' is not possible`)
      move!.apply(this.#cluster)
    }
    return this
  }

  /** Makes these moves, and runs until no actor has work. */
  run(...names: readonly string[]): this {
    this.move(...names).#cluster.run()
    return this
  }

  /** Runs until `count` messages that match have been sent. */
  until(pattern: RegExp, count = 1): this {
    while (this.#sent.filter(text => pattern.test(text)).length < count) {
      const actor = this.#cluster.nextActor()
      assert.ok(actor !== undefined, `${pattern} is not sent: ${this.#sent.join(', ')}`)
      this.#cluster.step(actor)
    }
    this.#sent = []
    return this
  }

  forceRecovery(slot: number): this {
    this.#cluster.input(slot, inputOf({ kind: 'recover' }))
    return this.run()
  }

  assertServing(slot: number): void {
    const { isServing, reason } = this.#cluster.summary(slot)!
    assert.ok(isServing, `the replica is ${reason}`)
  }

  finish(): void {
    finish(this.#cluster)
    assert.ok(!this.#cluster.needsOperator)
  }
}

const { durable, memory, siblings } = MODES as Record<'durable' | 'memory' | 'siblings', Mode>

export const JOINING_HISTORIES = {
  'a replica that joins an open term and hears an old report has the write of that term': (code: ReplicaCode) =>
    new Script(code, durable, 'restarted')
      .run('start 1', 'write 1')
      .move('start 3')
      // The second report says that its promise is on disk.
      .until(/^3: STATUS/, 2)
      .move('stall 3')
      .until(/^1: COMMAND/)
      .move('start 2')
      .until(/^1: VIEW.*extended/)
      .run('stall 1')
      .run('timeout 3', 'timeout 2')
      .finish(),

  'a replica that returns after an overflow follows no OPEN that was sent before': (code: ReplicaCode) =>
    new Script(code, durable, 'restarted')
      .move('start all')
      .until(/^1: VIEW.*new: 1 2 3/)
      .run('stall 1')
      // Node 2 decides to open the term, but does not send that yet. Node 1 then opens it.
      .run('pause send 2', 'timeout 2', 'stall 2', 'stall 3')
      .move('wake 1')
      .until(/^1: OPEN/)
      .run('write 1')
      .move('overflow 3', 'wake 3')
      .until(/^1: VIEW.*extended/)
      .run('stall 1')
      .move('wake 2', 'resume send 2')
      .until(/^2: OPEN/)
      .run()
      .finish(),

  'a forced recovery succeeds if the replica with the best log has joined last': (code: ReplicaCode) =>
    new Script(code, onFiveNodes(durable), 'restarted').run('start 2').run('start 1').forceRecovery(0).assertServing(0),

  'a replica that has joined creates the state after one timeout for an absent voter': (code: ReplicaCode) =>
    new Script(code, memory, 'new').run('start 2').run('start 1').run('timeout 1').assertServing(0),

  'a process that arrives during the new view of a replica does not block the first state': (code: ReplicaCode) =>
    new Script(code, memory, 'new')
      .run('start 2')
      .run('start 1')
      .run('start 3', 'stall 3')
      .run('timeout 1')
      .assertServing(0),

  'a replica keeps its state while a second one on its node is in a view without a term': (code: ReplicaCode) =>
    new Script(code, siblings, 'running')
      .run('kill 1', 'kill 2b')
      .move('stall 2', 'stall 3', 'start 2b')
      .run()
      .move('wait')
      .until(/^2: VIEW.*new: 2\)/)
      .finish(),
} as const
