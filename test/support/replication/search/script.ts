// Runs one schedule of the search by the names of its moves, and by the messages to wait for.

import assert from 'node:assert/strict'
import { type Cluster, Setup } from './cluster.js'
import type { ReplicaCode } from './code.js'
import { describeInput, RECOVER } from './inputs.js'
import type { Mode } from './modes.js'
import { allMovesOf, finish, type Start, startCluster } from './moves.js'

export class Script {
  protected readonly cluster: Cluster
  /** The messages since the last `until`, each as `NODE: MESSAGE`. */
  #sent: string[] = []

  constructor(releases: readonly ReplicaCode[], mode: Mode, start: Start) {
    const setup = new Setup(mode, releases, false)
    this.cluster = startCluster(setup, start)
    setup.onSent = message => this.#sent.push(`${message.from.nodeId}: ${describeInput(message)}`)
  }

  /** Makes these moves without a step between them. */
  move(...names: readonly string[]): this {
    const moves = allMovesOf(this.cluster.setup)
    for (const name of names) {
      const move = moves.find(each => each.name === name)
      assert.ok(move?.isPossible(this.cluster), `'${name}' is not possible`)
      move!.apply(this.cluster)
    }
    return this
  }

  /** Makes these moves, and runs until no actor has work. */
  run(...names: readonly string[]): this {
    this.move(...names)
    this.cluster.run()
    return this
  }

  /** Runs until `count` messages that match have been sent. */
  until(pattern: RegExp, count = 1): this {
    while (this.#sent.filter(text => pattern.test(text)).length < count) {
      const actor = this.cluster.nextActor()
      assert.ok(actor !== undefined, `${pattern} is not sent: ${this.#sent.join(', ')}`)
      this.cluster.step(actor)
    }
    this.#sent = []
    return this
  }

  wait(seconds: number): this {
    for (let second = 0; second < seconds; second++) this.cluster.passSecond()
    return this
  }

  /** Asserts that no such message has been sent since the last `until`. */
  assertUnsent(pattern: RegExp): this {
    assert.deepEqual(
      this.#sent.filter(text => pattern.test(text)),
      [],
    )
    return this
  }

  requestRecovery(slot: number): this {
    this.cluster.input(slot, RECOVER)
    return this
  }

  forceRecovery(slot: number): this {
    return this.requestRecovery(slot).run()
  }

  appliedOn(slot: number): string {
    return this.cluster.summary(slot)!.applied
  }

  assertServing(slot: number): void {
    const { isServing, reason } = this.cluster.summary(slot)!
    assert.ok(isServing, `the replica is ${reason}`)
  }

  finish(): void {
    finish(this.cluster)
    assert.ok(!this.cluster.needsOperator)
  }
}
