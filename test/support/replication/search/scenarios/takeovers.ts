// Replicas that follow the cluster's quorum, while disks fail or hang, nodes pause, and the quorum device moves its
// vote. The promises (docs/how-to/two-nodes.md): nothing is lost, nothing is committed without quorum, a voter that is
// ready can continue alone, and one sick disk stops no writes.

import { checkService } from '../availability.js'
import { Violation } from '../checker.js'
import type { Fact } from '../facts.js'
import { type Input, inputOf } from '../inputs.js'
import { votersOf } from '../modes.js'
import { fault, type Move, partitionsOf } from '../moves.js'
import { onlyIf, SingleHistory } from './scenario.js'
import { TakeoverCommits } from './takeover-commits.js'

const DISK_FAULTS = ['disk failure', 'disk hang'] as const

export class Takeovers extends SingleHistory {
  readonly #commits = new TakeoverCommits()
  readonly #sick = new Set<number>()
  /** By slot: the ring that its process knows, and the last decision that it has read for each ring. */
  readonly #rings: number[] = []
  readonly #decisions = new Map<string, boolean>()
  /** True after a fault that leaves a ready replica out of sync. */
  #mayBeOutOfSync = false
  /** A node still gathers its ring, and has not paused. */
  #isGathering = false
  /** The slots whose process has been ready. */
  readonly #wasReady = new Set<number>()
  /** The voter that is about to lose all its peers. */
  #survivor: number | undefined
  readonly #failoverShare = this.prng.pick([0, 0, 0.5])

  get #voters(): readonly number[] {
    const { mode, slots } = this.setup
    return slots.filter(slot => votersOf(mode).includes(mode.nodes[slot]!))
  }

  override get faults(): readonly Move[] {
    const { cluster } = this
    const { nodes, hasDisks, service } = this.setup.mode
    const { network } = cluster
    const sicken = (slot: number, kind: (typeof DISK_FAULTS)[number]) => {
      cluster.countChange()
      this.#mayBeOutOfSync = true
      this.#sick.add(slot)
      // The end of the ring may leave a takeover only in the log of the sick replica. The locks then recover.
      if (service!.commitsInMemory && cluster.checker.recoveries === 'none')
        cluster.checker = cluster.checker.withRecoveries('complete')
      cluster.input(slot, inputOf({ kind }))
    }
    const isHealthy = (slot: number) => this.runs(slot) && !this.#sick.has(slot)
    const lacksVote = (slot: number) => !this.#mayBeOutOfSync && !network.quorateSide.includes(nodes[slot]!)
    const mayChangeRings = () => {
      this.#isGathering &&= network.sides.length > 1
      return !this.#isGathering
    }
    const changesRings = ({ name }: Move) => /^(ring|cut)/.test(name)
    const isWhole = () => network.sides.length === 1
    const isolations = partitionsOf(this.setup)
      .slice(1)
      .map(sides => fault(`isolate ${sides[1]!.join('')}`, isWhole, () => this.#isolate(sides)))
    return [
      ...super.faults.filter(move => !changesRings(move)),
      ...onlyIf(mayChangeRings, super.faults.filter(changesRings)),
      ...(hasDisks ? DISK_FAULTS : []).flatMap(kind =>
        this.each(kind, 'faults', isHealthy, slot => sicken(slot, kind)),
      ),
      ...this.each('vote for', 'faults', lacksVote, slot => network.moveQuorum(nodes[slot]!)),
      ...onlyIf(mayChangeRings, isolations),
    ]
  }

  /** One side forms a ring, of which the other learns nothing. Unless that has paused, its next ring has all nodes. */
  #isolate(sides: readonly (readonly number[])[]): void {
    const { cluster } = this
    const { nodes, reads } = this.setup.mode
    this.#isGathering = reads !== 'pauses'
    this.#mayBeOutOfSync = true
    for (const slot of this.#isGathering ? [] : cluster.running)
      if (sides[1]!.includes(nodes[slot]!)) cluster.input(slot, inputOf({ kind: 'pause' }))
    cluster.reform(sides, 'safe', true)
  }

  #repair(slot: number): void {
    this.#sick.delete(slot)
    this.cluster.input(slot, inputOf({ kind: 'disk repair' }))
  }

  override get moves(): readonly (readonly Move[])[] {
    const pauses =
      this.setup.mode.reads === 'pauses' ? this.faults.filter(({ name }) => name.startsWith('isolate')) : []
    return [
      this.each(
        'repair disk',
        undefined,
        slot => this.#sick.has(slot),
        slot => this.#repair(slot),
      ),
      pauses,
    ]
  }

  protected override onInput(input: Input, slot: number): void {
    if (input.kind === 'kill') for (const slots of [this.#sick, this.#wasReady]) slots.delete(slot)
    if (input.kind === 'ring') this.#rings[slot] = input.ring.seq
    if (input.kind === 'quorum') this.#decisions.set(`${slot} ${input.ringSeq}`, input.isQuorate)
  }

  protected override onFact(fact: Fact, slot: number): void {
    super.onFact(fact, slot)
    this.#commits.check(fact, slot, this.cluster.checker)
    if (fact.kind === 'advanced' && this.#decisions.get(`${slot} ${this.#rings[slot]}`) === false)
      throw new Violation(`quorum: ${this.setup.names[slot]} commits in a ring that it knows to be inquorate`)
    // The worst time for a failover is when a replica has just become ready.
    if (this.#failoverShare === 0 || this.#wasReady.has(slot) || !this.cluster.summary(slot)?.isServing) return
    this.#wasReady.add(slot)
    if (!this.cluster.past.isFounded || this.isOver || !this.prng.chance(this.#failoverShare)) return
    this.#survivor = slot
    this.isOver = true
  }

  #checkFailover(slot: number): void {
    const { cluster, setup } = this
    const { network } = cluster
    const { nodes } = setup.mode
    const isIdle = network.isCurrent(slot) && network.nextEvent(slot) === undefined && cluster.isHealthy(slot)
    if (this.#mayBeOutOfSync || !isIdle || !this.#voters.includes(slot) || !cluster.summary(slot)!.isServing) return
    setup.trace?.(`cut the power of all nodes but ${nodes[slot]}`)
    cluster.countChange()
    cluster.countChange()
    const others = nodes.filter(node => node !== nodes[slot])
    this.stop(setup.slots.filter(each => each !== slot))
    for (const node of others) network.dropQueue(node)
    cluster.reform([[nodes[slot]!], others], 'safe')
    checkService(cluster, [slot], 'no failover')
  }

  #checkSickDisk(): void {
    const { cluster, setup, prng } = this
    const [sick, ...healthy] = prng.shuffled(this.#voters)
    const kind = prng.pick(DISK_FAULTS)
    setup.trace?.(`${kind} ${setup.names[sick!]}`)
    cluster.input(sick!, inputOf({ kind }))
    cluster.write(healthy[0]!)
    checkService(cluster, healthy, 'outage by one disk')
  }

  override finish(): void {
    this.isOver = true
    if (this.#survivor !== undefined && this.runs(this.#survivor)) this.#checkFailover(this.#survivor)
    for (const slot of this.#sick) this.#repair(slot)
    this.recover()
    if (this.setup.mode.hasDisks && this.prng.chance(0.1)) this.#checkSickDisk()
  }
}

/**
 * One node loses its disk, perhaps with the only copy of a write. The others may wait, but never continue without it.
 */
export class LostDisk extends SingleHistory {
  readonly #slot = this.prng.pick(this.setup.slots)

  override get moves(): readonly (readonly Move[])[] {
    return [
      this.each(
        'replace disk',
        'faults',
        slot => slot === this.#slot,
        slot => this.changeDisk(slot, 'replace'),
      ),
    ]
  }

  override finish(): void {
    this.tryToWrite()
    const { cluster } = this
    for (let second = 0; second < 5; second++) cluster.passSecond()
    const blocked = cluster.running.find(slot => cluster.summary(slot)!.reason.endsWith('waits for disk'))
    if (blocked !== undefined) throw new Violation(`outage: ${this.setup.names[blocked]} waits for healthy disks`)
  }
}
