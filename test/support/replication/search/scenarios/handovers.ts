// Clean restarts, one at a time and as fast as the replicas allow, while rings change and steps are delayed. The
// promise (docs/internals/replication/elections.md#departures): no write or lock is lost, and no recovery is needed.

import { DEPART } from '../inputs.js'
import { endFaults, type Move } from '../moves.js'
import { RING_ENDS } from '../network.js'
import { SingleHistory } from './scenario.js'

export class Handovers extends SingleHistory {
  readonly #wasReady = new Set<number>()

  override start(): void {
    this.cluster.permitsRecoveries = false
    super.start()
  }

  /** The assumption: no replica is delayed for so long that a view excludes it. */
  override get timers(): readonly Move[] {
    return []
  }

  /**
   * The assumptions: the previous replica has left, this one has been ready since it has started, and the others have
   * read what it has read. Otherwise the next ring may leave them with an uncommitted change of voters.
   */
  protected mayClose(slot: number): boolean {
    const { cluster } = this
    const isBusy = (each: number) =>
      cluster.summary(each)!.isDeparting ||
      cluster.network.unreadEvents(each).some(({ kind }) => kind === 'message') ||
      (!this.setup.mode.hasDisks && cluster.network.nextDecision(each) !== undefined)
    if (!this.runs(slot)) return false
    if (cluster.summary(slot)!.isServing) this.#wasReady.add(slot)
    return this.#wasReady.has(slot) && !cluster.running.some(isBusy) && cluster.summary(slot)!.mayDepart
  }

  protected close(slot: number): void {
    this.#wasReady.delete(slot)
    this.cluster.input(slot, DEPART)
  }

  /** A ring of the same nodes, or one without a node whose replica has left. */
  override get faults(): readonly Move[] {
    const { cluster } = this
    const { network } = cluster
    const { nodes } = this.setup.mode
    const leave = (slot: number, end: (typeof RING_ENDS)[number]) => {
      const others = network.sides.filter(side => !side.includes(nodes[slot]!))
      const rest = network.sideOf(nodes[slot]!).filter(node => node !== nodes[slot])
      cluster.reform([rest, ...others, [nodes[slot]!]], end)
    }
    const mayLeave = (slot: number) => !this.runs(slot) && network.sideOf(nodes[slot]!).length > 1
    return [
      ...this.wholeRings,
      ...RING_ENDS.flatMap(end => this.each(`stop (${end}) node`, 'faults', mayLeave, slot => leave(slot, end))),
    ]
  }

  override get moves(): readonly (readonly Move[])[] {
    const close = this.each(
      'close',
      'faults',
      slot => this.mayClose(slot),
      slot => this.close(slot),
    )
    return [close, close, this.faults.filter(({ name }) => name.startsWith('stop'))]
  }

  override finish(): void {
    this.recover()
  }
}

/** The same, and each replica returns with an empty disk. The operator goes on as soon as it has started. */
export class DiskReplacements extends Handovers {
  protected override mayClose(slot: number): boolean {
    return this.cluster.retired.size === 0 && super.mayClose(slot)
  }

  protected override close(slot: number): void {
    this.cluster.retired.add(slot)
    super.close(slot)
  }

  #restart(slot: number): void {
    this.changeDisk(slot, 'replace')
    this.cluster.retired.delete(slot)
    this.cluster.start(slot)
  }

  override get moves(): readonly (readonly Move[])[] {
    const restart = this.each(
      'start with a new disk',
      undefined,
      slot => !this.runs(slot),
      slot => this.#restart(slot),
    )
    return [...super.moves, restart, restart, restart]
  }

  override finish(): void {
    endFaults(this.cluster)
    this.cluster.run()
    for (const slot of this.cluster.retired) this.#restart(slot)
    super.finish()
  }
}
