// A state in memory whose processes are killed without regard to their copies. The promises
// (docs/internals/replication): the replicas ask for a forced recovery only for a state that is worth one; they report
// a state that has been emptied; and without a partition, they give up no write that a running replica has.

import { decodeGroupMessage, GroupMessage } from '../../../../../src/replication/consensus/messages.js'
import { waitFor } from '../availability.js'
import { Violation } from '../checker.js'
import type { Fact, Passed } from '../facts.js'
import { type Input, type Message, typeOf } from '../inputs.js'
import { commandsOf } from '../ledger.js'
import { votersOf } from '../modes.js'
import { endFaults, type Move } from '../moves.js'
import { ForkingHistory } from './scenario.js'

function reportsUsedState({ message, round }: Passed): boolean {
  const report = typeOf(message) === 'STATUS' ? decodeGroupMessage(message.bytes) : undefined
  const isOfView = report?.term.seq === round?.seq && report?.term.nodeId === round?.nodeId
  return report?.type === GroupMessage.STATUS && isOfView && report.remembers && !report.isUnused
}

export class Crashes extends ForkingHistory {
  /** The slots whose process has committed or received a state, and has not only read one from its disk. */
  readonly #current = new Set<number>()
  /** The slots whose process has heard of a state in use, and has had none since. */
  readonly #aware = new Set<number>()
  /** The slots whose process has then created an empty one, and has not reported a loss. */
  readonly #silent = new Set<number>()
  #isStarting = false
  #hasKilled = false
  #hasTransferred = false
  #wasPartitioned = false

  override start(): void {
    const { mode, slots } = this.setup
    if (mode.hasDisks) for (const slot of slots) this.cluster.launches[slot] = { directory: 'unsynced' }
    super.start()
    // A state that has no write yet.
    if (mode.service && this.cluster.running.length === 0 && this.prng.chance(0.5))
      waitFor(this.cluster, slots, ({ isReady }) => isReady)
  }

  override get faults(): readonly Move[] {
    return [...super.faults.filter(({ name }) => name.startsWith('ring')), ...this.unevenPartitions]
  }

  override get moves(): readonly (readonly Move[])[] {
    return [this.each('kill', 'faults', this.runs, slot => this.cluster.exit(slot))]
  }

  protected override onInput({ kind }: Input, slot: number): void {
    this.#isStarting = kind === 'start'
    this.#wasPartitioned ||= this.cluster.network.sides.length > 1
    if (kind !== 'kill') return
    this.#hasKilled = true
    this.#current.delete(slot)
    this.#aware.delete(slot)
  }

  protected override onSent(message: Message): void {
    this.#hasTransferred ||= typeOf(message) === 'MARKER'
  }

  protected override onFact(fact: Fact, slot: number): void {
    super.onFact(fact, slot)
    if (fact.kind === 'restored' && this.#current.has(slot) && !this.#wasPartitioned && !this.cluster.needsOperator) {
      if (commandsOf(fact.before).some(command => !commandsOf(fact.applied).includes(command)))
        throw new Violation(`needless loss: ${this.setup.names[slot]} goes from '${fact.before}' to '${fact.applied}'`)
    }
    if (fact.kind === 'passed' && reportsUsedState(fact)) this.#aware.add(slot)
    if (fact.kind === 'elected' && fact.base.length === 0 && this.#aware.has(slot)) this.#silent.add(slot)
    if (fact.kind === 'lost') this.#silent.delete(slot)
    if (fact.kind === 'elected' || fact.kind === 'restored') this.#aware.delete(slot)
    if (fact.kind === 'advanced' || (fact.kind === 'restored' && !this.#isStarting)) this.#current.add(slot)
  }

  /** A service drops a state that no voter has used. The only copy of a new state needs no operator either. */
  get #mayNeedOperator(): boolean {
    const { cluster } = this
    const { mode } = this.setup
    const isUsed = (slot: number) =>
      this.#current.has(slot) &&
      votersOf(mode).includes(mode.nodes[slot]!) &&
      commandsOf(cluster.summary(slot)!.applied).length > 0
    return this.#hasKilled && (mode.service ? cluster.running.some(isUsed) : this.#hasTransferred)
  }

  override finish(): void {
    const { cluster, setup } = this
    endFaults(cluster)
    waitFor(cluster, setup.slots, ({ isReady }) => isReady)
    cluster.needsOperator = this.#mayNeedOperator
    this.recover()
    for (const slot of this.#silent) throw new Violation(`silent loss: ${setup.names[slot]} has emptied a state in use`)
  }
}
