// Clean restarts, one at a time and as fast as the replicas allow, while rings change and steps are delayed. The
// promise (docs/internals/replication/elections.md#departures): no write or lock is lost, and no recovery is needed.

import { DEPART, type Input, typeOf } from '../inputs.js'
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

  protected mayClose(slot: number): boolean {
    const { cluster } = this
    const { network } = cluster
    const summary = cluster.summary(slot)
    if (summary === undefined) return false
    if (summary.isServing) this.#wasReady.add(slot)
    // One at a time: the previous replica has left, and this one knows.
    if (cluster.running.some(each => cluster.summary(each)!.isDeparting) || this.#hasUnread(slot, /LEAVE/)) return false
    // The assumption: an operator stops no replica that is still starting.
    if (!this.#wasReady.has(slot)) return false
    if (this.setup.mode.service && cluster.running.some(each => this.#lags(each, summary.committed))) return false
    if (summary.mayDepart || this.setup.mode.hasDisks) return summary.mayDepart
    // The last copy in memory waits only for replicas that it does not know of.
    const areAllPresent = network.sides.length === 1 && this.setup.slots.every(each => network.isCurrent(each))
    return areAllPresent && network.nextEvent(slot) === undefined && summary.isLastCopy
  }

  #hasUnread(slot: number, types: RegExp): boolean {
    return this.cluster.network.unreadEvents(slot).some(event => event.kind === 'message' && types.test(typeOf(event)))
  }

  /**
   * The assumption for a service, whose voters may change: the others have learned of the commits of a replica that
   * closes. Otherwise the next ring may leave them with an uncommitted change that needs a forced recovery.
   */
  #lags(slot: number, committed: number): boolean {
    const { nodes, nonVoter } = this.setup.mode
    const { network } = this.cluster
    const summary = this.cluster.summary(slot)!
    // A non-voter follows a takeover that it has yet to read, unless the previous voter is still a member for it.
    const isLeaving =
      nodes.some(node => network.hasQueued(node)) || network.unreadEvents(slot).some(({ kind }) => kind === 'members')
    const willFollow =
      nodes[slot] === nonVoter && network.isCurrent(slot) && !isLeaving && this.#hasUnread(slot, /OPEN/)
    return (summary.keepsState && summary.committed < committed && !willFollow) || this.#hasUnread(slot, /ENTRY|CHUNK/)
  }

  protected override onInput({ kind }: Input, slot: number): void {
    if (kind === 'kill') this.#wasReady.delete(slot)
  }

  protected close(slot: number): void {
    this.cluster.input(slot, DEPART)
  }

  /** A ring of the same nodes, or one without a node whose replica has left. */
  override get faults(): readonly Move[] {
    const { cluster } = this
    const { network } = cluster
    const { nodes, service } = this.setup.mode
    const leave = (slot: number, end: (typeof RING_ENDS)[number]) => {
      const others = network.sides.filter(side => !side.includes(nodes[slot]!))
      const rest = network.sideOf(nodes[slot]!).filter(node => node !== nodes[slot])
      cluster.reform([rest, ...others, [nodes[slot]!]], end)
    }
    // The assumption: the others have read a takeover before its node leaves. They would otherwise report a loss.
    const mayLeave = (slot: number) =>
      !this.runs(slot) &&
      network.sideOf(nodes[slot]!).length > 1 &&
      !(service?.followsQuorum && cluster.running.some(each => this.#hasUnread(each, /OPEN/)))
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
    const { cluster } = this
    // The assumption: a takeover has left no other replica with an uncommitted change, which would bar a new disk.
    const isChanging = (each: number) => each !== slot && cluster.summary(each)!.votersMayChange
    const mustWait = this.setup.mode.service!.followsQuorum && cluster.running.some(isChanging)
    return cluster.retired.size === 0 && super.mayClose(slot) && !mustWait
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
