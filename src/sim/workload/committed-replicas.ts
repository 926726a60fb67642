// Simulated replicas that acknowledge a command once it is committed. They run the library's majority core over safe
// delivery, and report applied entries and their clients' results to the checker of committed histories.

import { earlyKindOf, isDirectReceipt } from '../../base/wire/cpg-safety-ipc.js'
import { ClusterError } from '../../connection/core/errors.js'
import { toMember, toMemberChange } from '../../connection/core/events.js'
import type { CpgConnection, CpgListener, CpgMembershipChange } from '../../engine/services/cpg/types.js'
import type { RingIdentity } from '../../engine/totem/types.js'
import type { LogMachine, ReplicasChange } from '../../replication/machine/types.js'
import { MajorityReplica } from '../../replication/majority/replica.js'
import { type CommittedChecker, CommittedCopy, type HistoryPlace } from '../checker/committed.js'
import { Occurs } from '../fast-path-coverage.js'
import type { SimHost } from '../host.js'
import { SimDirectory } from '../replicas/disk.js'
import type { ReplicaPlan } from '../scenario.js'
import { hashText } from '../trace.js'
import { type Applied, AuditedMachine, type MachineName } from './machines.js'
import { ReplicaDisk } from './replica-disk.js'
import { ReplicaSender } from './replica-sender.js'
import { MAX_PENDING, type ReplicaKind, type SimReplica } from './replicas.js'
import type { WorkloadContext } from './types.js'

/** The fractions of client calls that are reads after a sync, and local reads. */
const SYNCED_READS = 0.1
const LOCAL_READS = 0.1
/** The interval at which a replica's timeouts fire. */
const TIMEOUT_MS = 500
/** The time after which a direct report counts as lost. */
const REPORT_TIMEOUT_MS = 25
/** The number of timeout intervals (TIMEOUT_MS) after which commands stop waiting for quorum. */
const QUORUM_TIMEOUTS = 6

class CommittedReplica implements CpgListener, SimReplica {
  readonly host: SimHost
  readonly pid: number
  readonly connection: CpgConnection
  readonly sender: ReplicaSender
  readonly copy: CommittedCopy
  readonly machine: HistoryMachine
  readonly core: MajorityReplica<Applied>
  readonly #context: WorkloadContext
  readonly #checker: CommittedChecker
  readonly #isAtRest: () => boolean
  readonly #disk: ReplicaDisk | undefined
  open = true
  /** The number of pending commands and reads. */
  waiting = 0
  #members: readonly string[] = []
  readonly #syncedReads: number
  readonly #onlyReads: boolean
  /** While a report of storage is delivered: what a write that it commits counts as. */
  #commitCounted: string | undefined
  /** The running report timer. Each start makes a new one. */
  #reportTimedOut: (() => void) | undefined
  #submitted = 0
  #reads = 0
  /** The number of consecutive intervals in which the replica was not active. */
  #stuck = 0

  constructor(
    context: WorkloadContext,
    plan: ReplicaPlan,
    host: SimHost,
    pid: number,
    disk: ReplicaDisk | undefined,
    isAtRest: () => boolean,
  ) {
    const { committed } = context.replicas
    this.#context = context
    this.#isAtRest = isAtRest
    this.#disk = disk
    this.#onlyReads = host.index < (plan.readers ?? 0)
    this.#syncedReads = this.#onlyReads ? 1 : (plan.reads ?? SYNCED_READS)
    this.#checker = committed
    this.host = host
    this.pid = pid
    const copy = new CommittedCopy(`${host.nodeId}:${pid}`, context.processOf(host))
    this.copy = copy
    this.machine = new HistoryMachine(plan.machine, (words, repeated) => {
      context.hash.addText(words)
      context.tell(host.now, host, () => `replica ${pid} has ${this.machine.place.count}: ${words}`)
      committed.told(copy, words, this.machine.place, repeated)
    })
    this.core = new MajorityReplica<Applied>({
      self: { nodeId: host.nodeId, pid },
      incarnation: pid,
      machine: {
        apply: bytes => this.machine.apply(bytes),
        membersChanged: change => this.machine.membersChanged(change),
        snapshot: () => this.machine.snapshot(),
        restore: state => {
          this.machine.restore(state)
          const { place } = this.machine
          context.tell(host.now, host, () => `replica ${pid} gets the state after ${place.count}`)
          committed.takesOver(copy, place, this.machine.digest())
        },
      },
      configured: context.hosts.map(({ nodeId }) => nodeId),
      chunkBytes: plan.chunkBytes,
      directory: disk,
      output: {
        wake: () => this.sender.wake(),
        reportTimer: {
          start: timedOut => this.#startReportTimer(timedOut, host.now),
          stop: () => {
            this.#reportTimedOut = undefined
          },
        },
        changed: () => context.tell(host.now, host, () => `replica ${pid} is ${this.#standing}`),
        discarded: () => context.fail('R4', host, `replica ${pid} gives up commands`),
        failed: error => context.fail('R4', host, `replica ${pid} cannot continue: ${error}`),
      },
    })
    this.connection = host.node!.cpg!.connect(this)
    if (host.index < (plan.agreed ?? 0)) this.core.confirmByMessage()
    else {
      this.connection.deliverSafely(true, true)
      this.core.useDirectReceipts()
    }
    this.sender = new ReplicaSender(context, this)
    committed.started(copy)
    this.#watch(host.now)
  }

  get #standing(): string {
    const { state, blockingReason } = this.core
    return blockingReason === undefined ? state : `${state}: ${blockingReason.text}`
  }

  get isStored(): boolean {
    return this.#disk?.isIdle ?? true
  }

  submit(): boolean {
    if (this.waiting >= MAX_PENDING) return false
    const { prng } = this.#context
    const kind = prng.float()
    if (kind < this.#syncedReads) this.#read()
    else if (kind < this.#syncedReads + LOCAL_READS) {
      this.#checker.looked(this.copy, this.machine.place, this.machine.digest())
    } else this.#command()
    return true
  }

  #command(): void {
    const { audited } = this.machine
    const { name, command, bytes } = audited.propose(this.#context.prng, this.pid, this.#submitted++)
    const call = this.#checker.called(name, command, this.pid, this.copy)
    this.waiting++
    this.core.submit(
      bytes,
      ({ result }) => {
        this.waiting--
        if (this.#commitCounted !== undefined) this.#context.counts?.add(this.#commitCounted)
        this.#checker.answeredCommand(this.copy, call, result)
      },
      error => {
        this.waiting--
        const applied = error instanceof ClusterError ? error.applied : undefined
        if (applied === 'no') this.#checker.wasRefused(this.copy, name)
        else if (applied === 'yes') this.#checker.wasClaimed(this.copy, name)
      },
    )
  }

  #read(): void {
    const { audited } = this.machine
    const command = audited.proposeRead(this.#context.prng)
    // Reads use a separate client id, because a replica's reads and commands may overtake each other.
    const call = this.#checker.called(`read ${this.#reads++} of ${this.pid}`, command, -this.pid, this.copy)
    this.waiting++
    const { rounds, ordered } = this.sender.barriers
    const resolve = (): void => {
      this.waiting--
      const { barriers } = this.sender
      if (barriers.ordered > ordered) this.#context.counts?.add(Occurs.orderedRead)
      else if (barriers.rounds > rounds) this.#context.counts?.add(Occurs.readByRound)
      this.#checker.answeredRead(this.copy, call, audited.read(command))
    }
    const reject = (): void => {
      this.waiting--
    }
    if ((this.#reads % 2 === 0 && !this.#onlyReads) || this.core.state !== 'active') this.core.sync(resolve, reject)
    else this.core.read(resolve, reject)
  }

  leave(): boolean {
    if (!this.sender.leave()) return false
    // Report the exit now, because other replicas may see the leave first.
    this.#checker.ended(this.copy)
    return true
  }

  end(): void {
    if (!this.open) return
    this.open = false
    this.#checker.ended(this.copy)
    this.core.close(new Error('ended'))
    this.#disk?.close()
  }

  #startReportTimer(timedOut: () => void, now: number): void {
    const timer = (): void => timedOut()
    this.#reportTimedOut = timer
    this.#context.queue.pushAction(now + REPORT_TIMEOUT_MS, at => {
      if (!this.open || this.#reportTimedOut !== timer) return
      if (this.host.state !== 'running') {
        this.#startReportTimer(timedOut, at)
        return
      }
      this.#reportTimedOut = undefined
      this.host.advance(at)
      this.#context.counts?.add(Occurs.reportTimeout)
      timedOut()
      this.host.touched()
    })
  }

  /** Fires the core's timeouts periodically, since the core has no clock. */
  #watch(now: number): void {
    this.#context.queue.pushAction(now + TIMEOUT_MS, at => {
      if (!this.open) return
      if (this.host.state === 'running' && !this.#isAtRest()) {
        this.host.advance(at)
        this.#stuck = this.core.state === 'active' ? 0 : this.#stuck + 1
        if (this.core.awaitsReplies) this.core.repliesTimedOut()
        this.core.confirmationsTimedOut()
        if (this.#stuck >= QUORUM_TIMEOUTS) this.core.quorumTimedOut()
        this.host.touched()
      }
      this.#watch(at)
    })
  }

  // Passes a delivered group message to the replica's core.

  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    if (!this.#lives()) return
    this.#context.hash.add(pid ^ Math.imul(this.pid, 31))
    this.#context.hash.add(len)
    const wasBlank = this.core.isBlank
    if (earlyKindOf(buf, off, len) === 'receipt') {
      this.#commitCounted = isDirectReceipt(buf, off, len) ? Occurs.directCommit : Occurs.orderedCommit
    }
    this.core.messageDelivered({ nodeId, pid }, buf.slice(off, off + len))
    this.#commitCounted = undefined
    if (wasBlank && !this.core.isBlank) this.#checker.sawState(this.#members)
  }

  deliverPartial(): void {
    this.#context.fail('API', this.host, 'a partial message was delivered to a replica, none was sent')
  }

  membershipChanged({ members, left, joined }: CpgMembershipChange): void {
    if (!this.#lives()) return
    this.#members = members.map(({ nodeId, pid }) => `${nodeId}:${pid}`)
    this.core.membershipChanged(members.map(toMember), left.map(toMemberChange), joined.map(toMemberChange))
    // The connection is closed later, not from within the service's callback.
    if (left.some(({ nodeId, pid }) => nodeId === this.host.nodeId && pid === this.pid)) this.end()
  }

  // Ring events keep arriving after the leave, until the connection is closed.

  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    if (this.open) this.core.ringChanged(ring, members)
  }

  uncertain(nodes: readonly number[]): void {
    if (this.open) this.core.uncertain(nodes, false)
  }

  torn(): void {
    if (this.open) this.core.uncertain([], true)
  }

  #lives(): boolean {
    if (this.open && this.host.state !== 'down') return true
    this.#context.fail('B4', this.host, `replica ${this.pid} received an event after it exited`)
    return false
  }
}

export class CommittedReplicas implements ReplicaKind<CommittedReplica> {
  readonly #context: WorkloadContext
  readonly #plan: ReplicaPlan
  /** The directory of each host, which outlives its replicas. */
  readonly #directories: SimDirectory[] = []
  #isAtRest = false

  constructor(context: WorkloadContext, plan: ReplicaPlan) {
    this.#context = context
    this.#plan = plan
    context.replicas.committed.isDurable = plan.diskMs !== undefined
  }

  begin(host: SimHost, pid: number): CommittedReplica {
    return new CommittedReplica(this.#context, this.#plan, host, pid, this.#diskOf(host, pid), () => this.#isAtRest)
  }

  #diskOf(host: SimHost, pid: number): ReplicaDisk | undefined {
    const { diskMs } = this.#plan
    if (diskMs === undefined) return undefined
    this.#directories[host.index] ??= new SimDirectory({ nodeId: host.nodeId, pid, incarnation: pid })
    return new ReplicaDisk(this.#context, host, this.#directories[host.index]!, diskMs)
  }

  /**
   * Whether the replicas are idle. Two consecutive calls must find them so, because a replica still announces its last
   * disk write.
   */
  isDrained(living: readonly CommittedReplica[]): boolean {
    const wasAtRest = this.#isAtRest
    const isIdle = living.every(({ waiting, isStored }) => waiting === 0 && isStored)
    this.#isAtRest = isIdle && (living.every(isActive) || this.#mayWait(living))
    return this.#isAtRest && wasAtRest
  }

  /**
   * Whether the replicas may stay blocked after the faults: either too few nodes are up, or a majority has lost its
   * state, so that no replica knows which commands were acknowledged. The checker tracks which replicas exited and what
   * the others hold.
   */
  #mayWait(living: readonly CommittedReplica[]): boolean {
    const nodes = this.#context.hosts.length
    const { histories, remembering } = this.#context.replicas.committed
    if (histories === 0 && living.length < nodes) return true
    // A replica that first started after the founding, and never got the state, cannot stand in for an absent one.
    const informed = remembering.filter(({ place, since }) => place.count > 0 || since < histories)
    if (living.length < nodes && 2 * informed.length <= nodes) return true
    return 2 * living.length <= nodes || 2 * remembering.length <= nodes
  }

  finish(living: readonly CommittedReplica[]): void {
    const digests = new Map(living.map(({ copy, machine }) => [copy, () => machine.digest()]))
    this.#context.replicas.committed.finish(!living.every(isActive), copy => digests.get(copy)?.() ?? 0)
  }
}

function isActive({ core }: CommittedReplica): boolean {
  return core.state === 'active'
}

// The state machine of simulated replicas that acknowledge on commit. It wraps a machine from machines.ts and counts
// the applied entries, so that each state includes its position in the history. Input: commands and membership changes.
// Must not depend on replicas, groups or time.

const encoder = new TextEncoder()
const decoder = new TextDecoder()

class HistoryMachine implements LogMachine<Applied> {
  readonly audited: AuditedMachine
  /** Called for every applied command or membership change. */
  readonly #told: (words: string, repeated: boolean) => void
  place: HistoryPlace = { origin: '', count: 0 }
  /** The current members according to the history. */
  #members = ''

  constructor(name: MachineName, told: (words: string, repeated: boolean) => void) {
    this.audited = new AuditedMachine(name)
    this.#told = told
  }

  apply(bytes: Uint8Array): Applied {
    const applied = this.audited.apply(bytes)
    this.#take(applied.command, applied.repeated)
    return applied
  }

  membersChanged({ members, left, joined }: ReplicasChange): void {
    const [all, gone, come] = [members, left, joined].map(list => list.map(({ nodeId, pid }) => `${nodeId}:${pid}`))
    this.#members = all!.join(' ')
    this.#take(`members ${this.#members}, left ${gone!.join(' ')}, joined ${come!.join(' ')}`, false)
  }

  #take(words: string, repeated: boolean): void {
    const { origin, count } = this.place
    this.place = { origin: count === 0 ? words : origin, count: count + 1 }
    this.#told(words, repeated)
  }

  snapshot(): Uint8Array {
    return encoder.encode(JSON.stringify([this.place, this.#members, decoder.decode(this.audited.snapshot())]))
  }

  restore(bytes: Uint8Array): void {
    const [place, members, state] = JSON.parse(decoder.decode(bytes)) as [HistoryPlace, string, string]
    this.place = place
    this.#members = members
    this.audited.restore(encoder.encode(state))
  }

  /** A digest of the whole state. */
  digest(): number {
    return (Math.imul(this.audited.digest(), 31) ^ hashText(this.#members)) >>> 0
  }
}
