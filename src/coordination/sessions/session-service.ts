// What the session clients of one service share in a server, so that thousands of them cost neither a timer each nor
// work for each command. In: heartbeats, and the replica's status. Out: batched renewals, and notifications.

import { ConnectionLostError } from '../../connection/core/errors.js'
import type { Timer } from '../../connection/core/timers.js'
import { GrantsPausedError } from '../fencing/grant-gate.js'
import { grantsResumed } from '../fencing/grant-keeper.js'
import type { LocalReplica } from '../service/local-replica.js'
import type { StateFollower } from '../service/served-clients.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { SessionCommand } from './commands.js'
import { batchDelayMs, isPreferredBatch } from './protocol.js'
import { announcedLeaseMs } from './session-terms.js'

/** Clients are not notified of a shorter interruption, such as an ordinary membership change. */
const BLOCKED_MS = 500
/** After this many resumes in quick succession, further ones are sent in batches. */
const SINGLE_RESUMES_MAX = 16
const RESUME_BATCH_MS = 100

type Renewal = SessionCommand<'renew'>['sessions'][number]

interface Heartbeat {
  readonly renewal: Renewal | undefined
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

export interface SessionMember {
  replaced(): void
  blocked(reason: string): void
  lost(message: string): void
}

const services = new WeakMap<LocalReplica<unknown>, SessionService>()

/** Lives as long as one replica. */
export class SessionService implements StateFollower {
  readonly members = new Set<SessionMember>()
  readonly backend: LocalReplica<unknown>
  readonly #replica: AnyServiceReplica
  #heartbeats: Heartbeat[] = []
  #batchTimer: Timer | undefined
  readonly #resumes = { count: 0, lastAt: Number.NEGATIVE_INFINITY, batch: undefined as Promise<void> | undefined }
  #blockedTimer: Timer | undefined
  #flush: { readonly key: string; readonly isDone: Promise<boolean> } | undefined

  /** Resolves when the server has a state, which may be stale. */
  static async of(replica: AnyServiceReplica): Promise<SessionService> {
    replica.keepRunning()
    await replica.open()
    const backend = replica.clients.replica
    if (backend === undefined) throw new ConnectionLostError('the replica of this server has closed')
    if (!services.has(backend)) services.set(backend, new SessionService(replica, backend))
    return services.get(backend)!
  }

  private constructor(replica: AnyServiceReplica, backend: LocalReplica<unknown>) {
    this.#replica = replica
    this.backend = backend
    replica.clients.add(this)
  }

  /** Resolves when a majority has confirmed the renewal or, without one, that this replica is up to date. */
  heartbeat(renewal: Renewal | undefined, mayWait: boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      const heartbeat = { renewal, resolve, reject }
      if (!mayWait) this.#send([heartbeat])
      else if (this.#heartbeats.push(heartbeat) === 1 && this.#batchTimer === undefined) this.#sendBatch()
    })
  }

  #sendBatch(): void {
    const heartbeats = this.#heartbeats
    const { timers } = this.#replica
    this.#batchTimer = undefined
    if (heartbeats.length === 0 && isPreferredBatch(timers.timeOfDay())) return
    this.#heartbeats = []
    this.#batchTimer = timers.after(batchDelayMs(timers.timeOfDay()), () => this.#sendBatch()).unref()
    if (heartbeats.length > 0) this.#send(heartbeats)
  }

  async #send(heartbeats: readonly Heartbeat[]): Promise<void> {
    const { backend } = this
    const renewing = heartbeats.filter(({ renewal }) => renewal !== undefined)
    const sessions = renewing.map(({ renewal }) => renewal!)
    try {
      if (sessions.length === 0) await backend.sync(true)
      else {
        for (const index of (await backend.submitForSessions({ kind: 'renew', sessions })) as readonly number[])
          renewing[index]!.reject(backend.sessions.refusalOf(sessions[index]!))
      }
      for (const { resolve } of heartbeats) resolve()
    } catch (error) {
      for (const { reject } of heartbeats) reject(error)
    }
  }

  /**
   * Resolves when a session may be resumed. When thousands of clients reconnect, a commit for each would take the CPU
   * time that their handshakes need. The batches follow the time of day, so that all servers share a token rotation.
   */
  resumeTurn(): Promise<void> | undefined {
    const { timers } = this.#replica
    const resumes = this.#resumes
    resumes.count = timers.now() - resumes.lastAt < 2 * RESUME_BATCH_MS ? resumes.count + 1 : 1
    resumes.lastAt = timers.now()
    if (resumes.count <= SINGLE_RESUMES_MAX) return undefined
    resumes.batch ??= new Promise(resolve =>
      timers.after(Math.ceil(RESUME_BATCH_MS - (timers.timeOfDay() % RESUME_BATCH_MS)), () => {
        resumes.batch = undefined
        resolve()
      }),
    )
    return resumes.batch
  }

  /** A pause that no earlier session needs ends before the first one opens, or it would last for that one's lease. */
  async passShortPause(): Promise<void> {
    const { backend } = this
    const { gate, sessions } = backend
    if (gate === undefined || sessions.maxLeaseMs > 0) return
    await backend.sync()
    while (gate.state.isPaused && sessions.maxLeaseMs === 0) {
      if ((await announcedLeaseMs(this.#replica.cluster)) > 0) return
      // A state without any command stays paused.
      await backend.submitForSessions({ kind: 'renew', sessions: [] })
      gate.review()
      await grantsResumed(new GrantsPausedError(gate), this.#replica.timers)
    }
  }

  /** Locks are committed in memory, but a restarted cluster must find the longest lease in its state. */
  async storeMaxLease(): Promise<void> {
    const { driver, gate, sessions } = this.backend
    const { stateId, isDurable } = driver.status
    if (!isDurable) return
    const key = `${stateId} ${gate?.state.epoch} ${gate?.state.isPaused} ${sessions.maxLeaseMs}`
    if (this.#flush?.key !== key) this.#flush = { key, isDone: driver.flush() }
    if (await this.#flush.isDone) return
    this.#flush = undefined
    throw new ConnectionLostError('the state was replaced before the session was stored')
  }

  replaced(): void {
    for (const member of this.members) member.replaced()
  }

  activeChanged(): void {
    if (this.#replica.isActive) {
      this.#blockedTimer?.cancel()
      this.#blockedTimer = undefined
    } else this.#blockedTimer ??= this.#replica.timers.after(BLOCKED_MS, () => this.#reportBlocked()).unref()
  }

  lost(message: string): void {
    for (const member of this.members) member.lost(message)
  }

  ended(): void {
    this.#blockedTimer?.cancel()
    this.#reportBlocked()
  }

  #reportBlocked(): void {
    const reason = this.#replica.blockingReason ?? 'the replica of this server has closed'
    for (const member of this.members) member.blocked(reason)
  }
}
