// The locks that one lock session holds, as the checkpoint guard needs them (../fencing/guard.ts). In: grants, losses
// and releases. Out: entries in the ledger, reports of the lease to the client, and commands that mark locks as those
// of a writer, or clear that mark.

import { LEASE_MARGIN_MS } from '../../coordination/leases/lease.js'
import { SA_AIS_ERR_FAILED_OPERATION, SA_AIS_ERR_NOT_EXIST, SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { SaError, type SaSession } from '../common/session.js'
import { warn } from '../common/warnings.js'
import type { GuardedLocks } from '../fencing/guard.js'
import type { LockChange } from '../fencing/ledger.js'
import type { SaProcess } from '../fencing/process.js'
import { clearLckCommands, markLckCommand } from './commands.js'
import type { LckState, WantedLck } from './replica.js'

/** A client waits this long beyond the lease: a running server reports the loss sooner, and a successor comes later. */
const CLIENT_MARGIN_MS = 0.75 * LEASE_MARGIN_MS
const REPORTS_PER_LEASE = 8

export class HeldLocks implements GuardedLocks {
  readonly #session: SaSession
  readonly #state: LckState
  readonly #process: SaProcess
  /** Each lock with the guard's `failures` when it was first marked; undefined if it never was. */
  readonly #held = new Map<WantedLck, number | undefined>()
  #unconfirmed = new Set<WantedLck>()
  #epoch: number | undefined
  #isReporting = false
  #hasRequested = false

  constructor(session: SaSession, state: LckState, process: SaProcess) {
    this.#session = session
    this.#state = state
    this.#process = process
    process.count('locks', session)
    process.ledger.add(session)
    session.onFinalize(() => process.ledger.delete(session))
  }

  requested({ opened }: WantedLck): void {
    this.#process.ledger.requested(opened.name)
    // The client compares the clocks now, because it may be paused when the grant arrives.
    if (!this.#hasRequested) this.#notify('sa.lease')
    this.#hasRequested = true
  }

  add(lock: WantedLck): void {
    this.#held.set(lock, undefined)
    this.#unconfirmed.add(lock)
    this.#process.guard.holders.add(this)
    this.#record(lock, 'granted')
    if (!this.#isReporting) this.#scheduleReport()
  }

  get #validMs(): number {
    const { lease, replica } = this.#state
    return this.#held.size === 0 ? 0 : Math.max(0, Math.floor(lease.end - replica.timers.now())) + CLIENT_MARGIN_MS
  }

  #notify(event: string, change?: LockChange): void {
    const sentAtMs = Math.floor(this.#state.replica.timers.now())
    this.#session.notify?.({ event, handle: this.#session.handle, ...change, sentAtMs, validMs: this.#validMs })
  }

  #scheduleReport(): void {
    this.#isReporting = this.#held.size > 0 && this.#session.notify !== undefined
    if (!this.#isReporting) return
    const report = (): void => {
      this.#notify('sa.lease')
      this.#scheduleReport()
    }
    this.#state.replica.timers.after(Math.ceil(this.#validMs / REPORTS_PER_LEASE), report).unref()
  }

  lose(lock: WantedLck, cause?: Error): void {
    if (!this.#delete(lock)) return
    this.#record(lock, 'lost')
    if (cause === undefined || this.#process.sessions.checkpoints === 0) return
    const pid = this.#state.client?.pid ?? process.pid
    warn(`Process ${pid} cannot change checkpoints until it calls saLckFinalize or regains its lock: ${cause.message}`)
  }

  isConfirmedIn(epoch: number): boolean {
    return epoch === this.#epoch && this.#unconfirmed.size === 0
  }

  async confirm(epoch: number): Promise<void> {
    const { owner, revoker } = this.#state
    if (epoch !== this.#epoch) this.#unconfirmed = new Set(this.#held.keys())
    // A late reply must not confirm the locks for a later epoch.
    const unconfirmed = this.#unconfirmed
    const locks = [...unconfirmed]
    if (locks.length === 0) return
    this.#epoch = epoch
    for (const lock of locks) this.#held.set(lock, this.#held.get(lock) ?? this.#process.guard.failures)
    const answer = await owner.submit(markLckCommand(locks.map(({ number }) => number)))
    if (answer !== 'done') throw new SaError(SA_AIS_ERR_TRY_AGAIN)
    for (const lock of locks) unconfirmed.delete(lock)
    revoker.limitEntries()
  }

  /** Calls `submit`, which releases `locks()`, after the earlier checkpoint changes of the process. */
  release(locks: () => readonly WantedLck[], submit: () => Promise<void>): Promise<void> {
    const { guard, sessions } = this.#process
    const state = this.#state
    if (state.client?.exited.aborted) for (const lock of locks()) this.lose(lock)
    const mayWrite = sessions.checkpoints > 0 || !guard.isIdle
    if (!mayWrite) return this.#releaseNow(locks(), submit)
    if (!locks().some(lock => this.#held.has(lock))) {
      const released = this.#releaseNow(locks(), submit)
      // The caller may not know yet that it has lost its lock, and with it some writes.
      return Promise.all([released, guard.flush()]).then(() => this.#reportingWrites(released))
    }
    const started = state.beginRelease()
    const releasing = new Promise<void>(resolve => {
      const start = async (): Promise<void> => {
        // After a pause, the process may be releasing a lock that it has already lost.
        if (!state.lease.hasTimeLeft) await this.#catchUp(locks())
        resolve(this.#reportingWrites(this.#releaseNow(locks(), submit)))
        started()
      }
      if (state.client === undefined) guard.barrier(start)
      else this.#process.received(state.client).then(() => guard.barrier(start))
    })
    return this.#session.background(releasing)
  }

  /** The next holder may miss acknowledged writes. LIBRARY would say that the lock handle is broken. */
  #reportingWrites(released: Promise<void>): Promise<void> {
    // rule: release-reports-failed-write
    if (this.#process.guard.failedSessions.size === 0) return released
    return released.then(() => Promise.reject(new SaError(SA_AIS_ERR_FAILED_OPERATION)))
  }

  async #catchUp(locks: readonly WantedLck[]): Promise<void> {
    try {
      if (locks.some(lock => this.#held.has(lock))) await this.#state.replica.sync()
    } catch (error) {
      for (const lock of locks) this.lose(lock, error as Error)
    }
  }

  async #releaseNow(locks: readonly WantedLck[], submit: () => Promise<void>): Promise<void> {
    const { owner } = this.#state
    // rule: failed-change-keeps-mark
    const settled = locks.filter(lock => this.#held.get(lock) === this.#process.guard.failures)
    const writers = settled.map(({ number, opened }) => ({ owner: owner.self, number, name: opened.name }))
    // If this fails, the next holder revokes needlessly.
    for (const command of clearLckCommands(writers)) owner.submitIfOpen(command).catch(() => {})
    const held = locks.filter(lock => this.#delete(lock))
    let change: LockChange['change'] = 'released'
    try {
      await submit()
    } catch (error) {
      if (error instanceof SaError && error.rc === SA_AIS_ERR_NOT_EXIST) change = 'lost'
      throw error
    } finally {
      for (const lock of held) this.#record(lock, change)
    }
  }

  #delete(lock: WantedLck): boolean {
    const wasHeld = this.#held.delete(lock)
    this.#unconfirmed.delete(lock)
    if (this.#held.size === 0) this.#process.guard.holders.delete(this)
    return wasHeld
  }

  #record({ opened, wish }: WantedLck, change: LockChange['change']): void {
    const entry = { resource: opened.name, exclusive: wish.isExclusive, change }
    this.#notify('sa.lock', entry)
    this.#process.ledger.record(this.#session, entry)
  }
}
