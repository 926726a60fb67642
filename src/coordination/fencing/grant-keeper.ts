// Keeps the gate of a lock service (./grant-gate.ts) open: it renews the ceiling of fencing tokens in the
// background, and ends the pause after a recovery. Every replica runs one; repeated commands have no effect. It sends
// nothing before the first request, because a state without commands counts as unused and may be replaced.
// In: the gate, the ring, the wall clocks. Out: commands of the gate.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { includesMember, nodesInWords } from '../../connection/core/members.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import { SYSTEM_TIMERS, type Timers } from '../../connection/core/timers.js'
import { submitCommand } from '../../replication/commands.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { LEASE_MARGIN_MS, LeaseLength } from '../leases/lease.js'
import { announcedLeaseMs } from '../sessions/session-terms.js'
import type { SessionTable } from '../sessions/state.js'
import { gateCommand } from '../state-machine/envelope.js'
import { clock } from '../time/clock.js'
import { lowerMedian, upperMedian } from '../time/clock-offsets.js'
import { silentClocksError, type WallClocks } from '../time/wall-clocks.js'
import {
  AHEAD_MICROS,
  type GateCommand,
  type GrantGate,
  GrantsPausedError,
  RESTORE_LEAD_MICROS,
  ROOM_MIN,
} from './grant-gate.js'

/** How often an idle replica compares the ceiling with its clock. */
const REVIEW_MS = 30_000
/** The delay before a failed command or flush is retried. */
const RETRY_MS = 100
/** A paused request is repeated at least this often, so that it fails like any other when the quorum is lost. */
const REPEAT_MS = 1000

const keepers = new WeakMap<GrantGate, GrantKeeper>()

/** Runs until the replica closes. Does nothing for a service without locks. Only tokens need `clocks`. */
export function keepGrants(
  cluster: ClusterHandle,
  gate: GrantGate | undefined,
  driver: ReplicaDriver<unknown>,
  clocks?: WallClocks,
  sessions?: SessionTable,
): void {
  if (gate !== undefined) new GrantKeeper(cluster, gate, driver, clocks, sessions).run()
}

/**
 * How much longer grants wait for the leases of earlier holders. It is an upper bound, because a replica that has seen
 * the pause for longer ends it sooner. It is 0 in a pause that the next request ends.
 */
export function grantPauseMs(gate: GrantGate | undefined): number {
  return (gate && keepers.get(gate)?.remainingPauseMs) ?? 0
}

/** Resolves when a request that failed with this error may be repeated. */
export async function grantsResumed(error: unknown, timers = SYSTEM_TIMERS): Promise<void> {
  if (!(error instanceof GrantsPausedError)) return
  const { gate } = error
  await untilGate(timers, gate, () => !gate.state.isPaused, REPEAT_MS)
}

/** Resolves when the condition holds after a notification of the gate or a ring change, or at the timeout. */
function untilGate(
  timers: Timers,
  gate: GrantGate,
  isMet: () => boolean,
  timeoutMs: number,
  cluster?: ClusterHandle,
): Promise<void> {
  return new Promise(resolve => {
    const end = (): void => {
      timer.cancel()
      gate.listeners.delete(review)
      cluster?.off('ring', review)
      resolve()
    }
    const review = (): void => {
      if (isMet()) end()
    }
    const timer = timers.after(timeoutMs, end).unref()
    gate.listeners.add(review)
    cluster?.on('ring', review)
    review()
  })
}

class GrantKeeper {
  readonly #cluster: ClusterHandle
  readonly #timers: Timers
  readonly #gate: GrantGate
  readonly #driver: ReplicaDriver<unknown>
  /** The latest pause, when this replica first saw it while it was active, and what it is known to wait for. */
  #pause = { key: '', sinceMs: 0, announcedMs: 0, absenceMs: 0 }
  readonly #clocks: WallClocks | undefined
  readonly #sessions: SessionTable | undefined
  /** The median of the wall clocks at the last poll, minus that of this node. */
  #skewMicros = 0
  /** A time after the tokens have last jumped, by a recovery or a `raise`. */
  #jumpedAtMs = 0
  /** The pause in which this replica has raised the tokens. */
  #raisedIn = ''

  constructor(
    cluster: ClusterHandle,
    gate: GrantGate,
    driver: ReplicaDriver<unknown>,
    clocks: WallClocks | undefined,
    sessions: SessionTable | undefined,
  ) {
    this.#sessions = sessions
    this.#clocks = clocks
    this.#cluster = cluster
    this.#timers = cluster.context.timers
    this.#gate = gate
    this.#driver = driver
    keepers.set(gate, this)
  }

  get remainingPauseMs(): number {
    const { key, sinceMs, announcedMs, absenceMs } = this.#pause
    if (!this.#gate.state.isPaused || key !== this.#pauseKey || this.#hasNoHolder) return 0
    const leaseMs = Math.max(announcedMs, this.#sessions?.maxLeaseMs ?? 0)
    const lengthMs = Math.max(absenceMs, leaseMs === 0 ? 0 : leaseMs + LEASE_MARGIN_MS)
    return Math.max(0, Math.ceil(sinceMs + lengthMs - this.#timers.now()))
  }

  /** Runs until the replica closes. Never rejects. */
  async run(): Promise<void> {
    const gate = this.#gate
    while (this.#driver.algorithm.state !== 'closed') {
      try {
        await this.#driver.active()
        this.#notePause()
        if (!this.#isUsed)
          await untilGate(this.#timers, gate, () => this.#isUsed || this.#pause.key !== this.#pauseKey, REVIEW_MS)
        else if (this.#mustRaise) await this.#raise()
        else if (this.#nextCeiling() !== undefined) await this.#renew()
        else if (gate.state.isPaused) await this.#resume()
        else
          await untilGate(this.#timers, gate, () => gate.state.isPaused || this.#nextCeiling() !== undefined, REVIEW_MS)
      } catch {
        await untilGate(this.#timers, gate, () => false, RETRY_MS)
      }
    }
  }

  get #isUsed(): boolean {
    return this.#driver.algorithm.index > 0
  }

  get #hasNoHolder(): boolean {
    return this.#gate.hasNoHolder(this.#driver.algorithm.control?.completeRecovery)
  }

  get #pauseKey(): string {
    return `${this.#driver.status.stateId} ${this.#gate.state.epoch}`
  }

  #notePause(): void {
    if (this.#pause.key === this.#pauseKey) return
    this.#jumpedAtMs = this.#timers.now()
    this.#pause = { key: this.#pauseKey, sinceMs: this.#jumpedAtMs, announcedMs: 0, absenceMs: 0 }
    // Only to report the pause before the first request.
    if (this.#gate.state.isPaused && this.#sessions !== undefined) this.#readAnnouncedMs().catch(() => {})
  }

  async #readAnnouncedMs(): Promise<number> {
    const pause = this.#pause
    pause.announcedMs = await announcedLeaseMs(this.#cluster)
    return pause.announcedMs
  }

  get #mustRaise(): boolean {
    if (!this.#gate.canRaise || this.#clocks === undefined) return false
    if (this.#gate.awaitsFirstCeiling) return false
    // rule: recovery-raises-tokens
    if (this.#gate.state.reserved > 0) return this.#raisedIn !== this.#pauseKey
    // rule: restored-cluster-raises-tokens
    return this.#driver.status.restoredAt > 0
  }

  async #raise(): Promise<void> {
    const gate = this.#gate
    const key = this.#pauseKey
    const { epoch, reserved } = gate.state
    const isRestore = reserved === 0
    const isObsolete = (): boolean => !gate.canRaise || (isRestore && gate.state.reserved > 0)
    const poll = await this.#clocks!.poll({ isObsolete })
    if (isObsolete()) return
    const clocks = [...poll.readings.values()]
    const isEnough = isRestore ? poll.isConfirmed : clocks.length >= this.#clocks!.needed
    if (!isEnough && poll.silent.length > 0) throw silentClocksError(poll)
    // Otherwise a second restore on a node whose clock is behind would repeat the tokens of the first.
    // rule: raise-by-median-clock
    const micros = upperMedian(clocks)
    const floor = isRestore ? micros + RESTORE_LEAD_MICROS : lowerMedian(clocks) + AHEAD_MICROS
    await this.#submit({ kind: 'raise', epoch, floor })
    this.#raisedIn = key
    this.#jumpedAtMs = this.#timers.now()
  }

  #ceilingForClock(): number | undefined {
    return this.#gate.ceilingForClock(clock(this.#timers) + this.#skewMicros)
  }

  #nextCeiling(): number | undefined {
    const forTokens = this.#gate.ceilingForTokens((this.#timers.now() - this.#jumpedAtMs) * 1000)
    const ceiling = Math.max(this.#ceilingForClock() ?? 0, forTokens ?? 0)
    return ceiling > 0 && this.#driver.status.isDurable ? ceiling : undefined
  }

  async #compareClocks(): Promise<void> {
    if (this.#clocks === undefined) return
    const poll = await this.#clocks.poll()
    if (poll.readings.size < this.#clocks.needed && poll.silent.length > 0) throw silentClocksError(poll)
    // Otherwise one clock that is a year ahead would move all later tokens.
    // rule: ceiling-by-median-clock
    this.#skewMicros = lowerMedian([...poll.readings.values()]) - clock(this.#timers)
  }

  async #renew(): Promise<void> {
    const { epoch, isPaused } = this.#gate.state
    if (this.#ceilingForClock() !== undefined) await this.#compareClocks()
    const ceiling = this.#nextCeiling()
    if (ceiling === undefined || this.#pause.key !== this.#pauseKey || this.#mustRaise) return
    // Even in a crash loop, a ceiling that the tokens push ahead must not grow faster than the clock.
    const earlyMs = Math.ceil(this.#jumpedAtMs + ROOM_MIN / 1000 - this.#timers.now())
    if (isPaused && earlyMs > 0 && ceiling > (this.#ceilingForClock() ?? 0))
      return untilGate(this.#timers, this.#gate, () => false, earlyMs)
    await this.#submit({ kind: 'reserve', ceiling })
    // rule: ceiling-on-disk-first
    if (await this.#driver.flush()) await this.#submit({ kind: 'confirm', epoch, ceiling })
    else await untilGate(this.#timers, this.#gate, () => false, RETRY_MS)
  }

  /** Resumes grants. If a node is absent, first waits one lease, so that holders on that node notice their loss. */
  async #resume(): Promise<void> {
    const cluster = this.#cluster
    const gate = this.#gate
    const { epoch } = gate.state
    const configured = await ConfiguredNodes.of(cluster)
    // The replica may learn of a new ring before the cluster handle does.
    const isInRing = (id: number): boolean =>
      this.#driver.algorithm.members.some(({ nodeId }) => nodeId === id) || cluster.members.includes(id)
    // A coordination server that is excluded from the term may be frozen while its clients still run.
    const hasSilentReplica = (id: number): boolean =>
      (this.#driver.presence.members ?? []).some(
        member => member.nodeId === id && !includesMember(this.#driver.algorithm.members, member),
      )
    // rule: pause-waits-for-silent-replicas
    const isPresent = (id: number): boolean => isInRing(id) && !hasSilentReplica(id)
    const absent = (): readonly number[] => (configured.lists?.nodes ?? cluster.nodes).filter(id => !isPresent(id))
    // A primary component does not know all nodes that it has left behind.
    const mayBeAbsent = (): boolean => this.#driver.algorithm.control?.primary !== undefined || absent().length > 0
    const isOver = (): boolean => !gate.state.isPaused || this.#pause.key !== this.#pauseKey
    // rule: clean-stop-ends-pause
    const needsWait = (): boolean => !isOver() && !this.#hasNoHolder
    // A listener may announce a longer lease meanwhile.
    // rule: pause-waits-for-sessions
    while (needsWait() && (await this.#awaitSessions(needsWait)));
    const changeMs = !mayBeAbsent() ? 0 : (await LeaseLength.of(cluster).read()) + LEASE_MARGIN_MS
    const ms = Math.ceil(this.#pause.sinceMs + changeMs - this.#timers.now())
    this.#pause.absenceMs = changeMs
    // rule: first-grant-waits
    if (ms > 0 && mayBeAbsent() && needsWait()) {
      const reason = `a client on ${absent().length > 0 ? nodesInWords(absent()) : 'an absent node'} may still hold one`
      cluster.context.log('info', `The replicas '${this.#driver.name}' grant no lock for ${ms} ms: ${reason}.`)
      await this.#waitWhile(() => needsWait() && mayBeAbsent(), ms)
    }
    if (isOver() || this.#mustRaise || this.#nextCeiling() !== undefined) return
    if (this.#hasNoHolder) {
      const reason = 'all voters have stopped cleanly, without a holder or a session'
      cluster.context.log('notice', `The replicas '${this.#driver.name}' grant locks at once: ${reason}.`)
    }
    await this.#submit({ kind: 'resume', epoch })
  }

  /** Polls, because no event reports the return of a replica, or its report of a clean stop. */
  async #waitWhile(isNeeded: () => boolean, limitMs: number): Promise<void> {
    const until = this.#timers.now() + limitMs
    const isWaiting = (): boolean => isNeeded() && this.#timers.now() < until
    while (isWaiting()) {
      const ms = Math.min(RETRY_MS, Math.ceil(until - this.#timers.now()))
      await untilGate(this.#timers, this.#gate, () => !isWaiting(), ms, this.#cluster)
    }
  }

  /** A client keeps its session's locks without a connection, until its lease ends. Returns true after a wait. */
  async #awaitSessions(needsWait: () => boolean): Promise<boolean> {
    if (this.#sessions === undefined) return false
    const leaseMs = Math.max(await this.#readAnnouncedMs(), this.#sessions.maxLeaseMs)
    const ms = Math.ceil(this.#pause.sinceMs + leaseMs + LEASE_MARGIN_MS - this.#timers.now())
    if (leaseMs === 0 || ms <= 0) return false
    const when = 'after a first start, a restart of a majority, a restore or a forced recovery'
    const option = this.#cluster.context.wording.nameOf('maxLeaseMs')
    const reason = `${when}, a client may still rely on an earlier one for ${leaseMs} ms (${option})`
    this.#cluster.context.log('notice', `The replicas '${this.#driver.name}' grant no lock for ${ms} ms: ${reason}.`)
    await this.#waitWhile(needsWait, ms)
    return true
  }

  async #submit(command: GateCommand): Promise<void> {
    await submitCommand(this.#driver, gateCommand(command))
  }
}
