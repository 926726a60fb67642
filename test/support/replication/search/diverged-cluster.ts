// A cluster of the search whose logs are made to differ. It records what the checker would reject: the halts, and the
// acknowledged writes of each side. Nodes are named by their ids, so it needs a mode with one replica on each.

import assert from 'node:assert/strict'
import type { ReplicaCode } from './code.js'
import { DEPART, inputOf, typeOf } from './inputs.js'
import { commandsOf, Ledger } from './ledger.js'
import type { Mode } from './modes.js'
import type { Start } from './moves.js'
import { Script } from './script.js'

/** Longer than any exchange that needs timers. */
const SETTLE_SECONDS = 8

export class DivergedCluster extends Script {
  readonly #ledger = new Ledger()

  constructor(releases: readonly ReplicaCode[], mode: Mode, start: Start = 'running') {
    super(releases, mode, start)
    this.cluster.checker = this.#ledger
  }

  get acknowledged(): string {
    return this.#ledger.acknowledged.map(applied => commandsOf(applied).at(-1)).join('')
  }

  /** The commands that a node has applied; undefined if it does not run. */
  stateOf(node: number): string | undefined {
    const summary = this.cluster.summary(node - 1)
    return summary && commandsOf(summary.applied).join('')
  }

  /** `serves STATE`, `halted`, `stopped`, or `waits for KIND`. */
  outcomeOf(node: number): string {
    const summary = this.cluster.summary(node - 1)
    if (summary?.isServing) return `serves ${this.stateOf(node)}`
    if (summary !== undefined) return summary.reason.replace(/^.*; /, '')
    const error = this.#ledger.halts.get(node - 1)
    if (error === undefined) return 'stopped'
    return /committed history differs/.test(error) ? 'halted' : error
  }

  assertOutcomes(...expected: readonly string[]): this {
    const outcomes = this.cluster.setup.mode.nodes.map(node => this.outcomeOf(node))
    assert.deepEqual(outcomes, expected)
    return this
  }

  settle(): this {
    this.cluster.run()
    for (let second = 0; second < SETTLE_SECONDS; second++) this.cluster.passSecond()
    return this
  }

  /** Submits each letter as a command, and runs until no actor has work. */
  write(node: number, commands: string): this {
    for (const command of commands) {
      this.cluster.input(node - 1, inputOf({ kind: 'write', command }))
      this.cluster.run()
    }
    return this
  }

  /** Submits a command that the replica on `loser` never receives. */
  writeWithout(loser: number, node: number, command: string): this {
    const { cluster } = this
    cluster.input(node - 1, inputOf({ kind: 'write', command }))
    for (;;) {
      const next = cluster.network.nextEvent(loser - 1)
      if (next?.kind === 'message' && typeOf(next) === 'COMMAND') break
      cluster.step(cluster.nextActor()!)
    }
    cluster.network.takeEvent(loser - 1)
    return this.run()
  }

  /** Starts the nodes one after the other. */
  start(nodes: readonly number[], release = 0): this {
    for (const node of nodes) {
      this.#ledger.halts.delete(node - 1)
      this.cluster.start(node - 1, release)
      this.settle()
    }
    return this
  }

  /** Stops the nodes at once. Only after `close` does a disk have the exact commit index. */
  stop(nodes: readonly number[], how: 'close' | 'kill' = 'close'): this {
    const running = () => this.cluster.running.filter(slot => nodes.includes(slot + 1))
    for (const slot of how === 'close' ? running() : []) this.cluster.input(slot, DEPART)
    if (how === 'close') this.cluster.run()
    for (const slot of running()) this.cluster.exit(slot)
    return this.run()
  }

  newRing(): this {
    this.cluster.reform(this.cluster.network.sides, 'safe')
    return this.settle()
  }

  takeDisk(node: number, from: DivergedCluster): this {
    this.cluster.takeDisk(node - 1, from.cluster)
    return this
  }

  /** The state in the directory of a stopped node, from a replica that joins no group. */
  storedStateOf(node: number, release = 0): string {
    const copy = this.cluster.copy()
    copy.input(node - 1, inputOf({ kind: 'start', release }))
    return commandsOf(copy.summary(node - 1)!.applied).join('')
  }
}
