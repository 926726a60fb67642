// Ties the checkpoint changes of one process to its locks (docs/internals/replication/locks.md, "Locks and
// checkpoints"). A holder reads the checkpoints' epoch, then confirms its locks, and sends its changes with that epoch.
// If the epoch has changed, it confirms them again and repeats the changes. In: changes and releases. Out: the same, in
// their order.
//
// The confirmation marks the locks in their log. If a mark outlasts its lock, the next holder starts a new epoch, which
// refuses the changes that are still in flight. A crash can lose marks, so each departure of a replica ends the epoch
// too.

import { Fifo } from '../../base/fifo.js'
import type { Timer, Timers } from '../../connection/core/timers.js'
import { SA_AIS_ERR_LIBRARY, SA_AIS_ERR_TRY_AGAIN, type SaAisErrorT } from '../common/ais.js'
import { SaError } from '../common/session.js'
import type { LockLedger } from './ledger.js'

/** Group commit: an extensible change starts this long after the previous deferred one, or when a step follows it. */
const COMMIT_INTERVAL_MS = 10

/** The locks of the process on one cluster handle or connection. */
export interface GuardedLocks {
  isConfirmedIn(epoch: number): boolean
  /** Resolves if the locks were held at some time after the call. Otherwise the ledger knows of the loss. */
  confirm(epoch: number): Promise<void>
}

export interface GuardedChange<Answer> {
  /** See `LockLedger.refusalOf`. */
  readonly losses: number
  readEpoch(): Promise<number>
  /** Resolves with undefined if the change must be repeated, as after a change of epoch. */
  send(epoch: number | undefined): Promise<Answer | undefined>
}

/** A change whose caller has already got OK. */
export interface DeferredChange extends GuardedChange<unknown> {
  readonly timers: Timers
  /** Resolves with false if the change must fail instead. */
  waitForRetry(rc: SaAisErrorT): Promise<boolean>
  failed(error: unknown): void
}

interface WaitingChange {
  /** The same as `change`, if that is deferred. */
  readonly deferred?: DeferredChange
  readonly number: number
  readonly change: GuardedChange<unknown>
  readonly resolve: (answer: unknown) => void
  readonly reject: (error: unknown) => void
}

/** Starts a release or a read. It must not reject. */
type Barrier = () => Promise<void>

export class ChangeGuard {
  /** The members that hold at least one lock. */
  readonly holders = new Set<GuardedLocks>()
  /** Counts the changes that have failed, and may still take effect. */
  failures = 0
  /** The sessions whose deferred changes have failed, until their finalization reports that. */
  readonly failedSessions = new Set<object>()
  /** The deferred changes that have no result yet. */
  deferredCount = 0
  /** The last step, if it is a deferred change that is neither confirmed nor sent. More may be merged into it. */
  extensible: DeferredChange | undefined
  readonly #ledger: LockLedger
  readonly #steps = new Fifo<WaitingChange | Barrier>()
  /** The changes whose epoch had ended, latest first. They precede `#steps`. */
  readonly #refused: WaitingChange[] = []
  #inFlight = 0
  #isBusy = false
  #interval: Timer | undefined
  #epoch: number | undefined
  #lastNumber = 0
  /** The changes up to this number were made before the last confirmation. */
  #confirmedUpTo = 0
  /** The changes up to this number were waiting when a deferred one failed. */
  #droppedUpTo = 0

  constructor(ledger: LockLedger) {
    this.#ledger = ledger
  }

  get isIdle(): boolean {
    return !this.#isBusy && this.#inFlight + this.#refused.length + this.#steps.length === 0
  }

  /** Starts a call that changes nothing, without overtaking a change that is delayed or repeated. */
  inOrder<Result>(call: () => Promise<Result>): Promise<Result> {
    return this.isIdle ? call() : new Promise(resolve => this.barrier(async () => resolve(call())))
  }

  /** The error for a new change; see `LockLedger.refusalOf`. */
  refusalOf(losses: number): SaAisErrorT | undefined {
    // rule: failed-write-refuses-new-changes
    if (this.failedSessions.size > 0) return SA_AIS_ERR_LIBRARY
    return this.#ledger.refusalOf(losses)
  }

  #refusalFor({ number, change }: WaitingChange): SaAisErrorT | undefined {
    return number <= this.#droppedUpTo ? SA_AIS_ERR_LIBRARY : this.#ledger.refusalOf(change.losses)
  }

  change<Answer>(change: GuardedChange<Answer>): Promise<Answer> {
    const refusal = this.refusalOf(change.losses)
    if (refusal !== undefined) return Promise.reject(new SaError(refusal))
    if (this.holders.size === 0 && this.isIdle) return change.send(undefined) as Promise<Answer>
    // rule: change-ends-batch
    this.extensible = undefined
    const answer = new Promise((resolve, reject) => {
      this.#steps.push({ number: ++this.#lastNumber, change, resolve, reject })
    })
    this.#advance()
    return answer as Promise<Answer>
  }

  /** Queues a change that `refusalOf` allows. No later step starts before it has a result. */
  defer(change: DeferredChange): void {
    const resolve = (): void => {
      this.deferredCount--
    }
    const reject = (error: unknown): void => {
      this.deferredCount--
      // rule: failed-write-drops-later-changes
      this.#droppedUpTo = this.#lastNumber
      this.extensible = undefined
      change.failed(error)
    }
    this.deferredCount++
    this.extensible = change
    this.#steps.push({ deferred: change, number: ++this.#lastNumber, change, resolve, reject })
    this.#advance()
  }

  /** Resolves when the deferred changes so far have a result. Undefined if there are none. */
  flush(): Promise<void> | undefined {
    return this.deferredCount === 0 ? undefined : this.inOrder(() => Promise.resolve())
  }

  /** Runs `step` when all earlier changes have a result. Later ones wait until it resolves. */
  barrier(step: Barrier): void {
    this.extensible = undefined
    this.#steps.push(step)
    this.#advance()
  }

  get #next(): WaitingChange | Barrier | undefined {
    return this.#refused.at(-1) ?? this.#steps.peek()
  }

  #dropNext(): void {
    if (this.#refused.pop() === undefined) this.#steps.shift()
  }

  #advance(): void {
    for (let step = this.#next; step !== undefined && !this.#isBusy; step = this.#next) {
      if (typeof step === 'function') {
        // Otherwise a change could be committed after the next holder has read the checkpoint.
        // rule: release-follows-changes
        if (this.#inFlight > 0) return
        this.#dropNext()
        this.#runAlone(step)
      } else if (this.#isDecided(step)) {
        // An earlier change may still have to be repeated.
        if (step.deferred && this.#inFlight > 0) return
        if (step.change === this.extensible && this.#interval !== undefined) return
        this.#dropNext()
        if (step.deferred) this.#sendDeferred(step, step.deferred)
        else this.#send(step)
      } else if (this.#inFlight > 0) return
      else this.#runAlone(this.#confirm.bind(this, step))
    }
  }

  #sendDeferred(step: WaitingChange, change: DeferredChange): void {
    // rule: sent-batch-is-closed
    if (change === this.extensible) this.extensible = undefined
    this.#interval?.cancel()
    this.#interval = change.timers.after(COMMIT_INTERVAL_MS, () => {
      this.#interval = undefined
      this.#advance()
    })
    // rule: batch-runs-alone
    this.#runAlone(() => this.#send(step))
  }

  #isDecided(step: WaitingChange): boolean {
    if (step.number <= this.#confirmedUpTo || this.#refusalFor(step) !== undefined) return true
    for (const locks of this.holders) if (this.#epoch === undefined || !locks.isConfirmedIn(this.#epoch)) return false
    return true
  }

  async #runAlone(step: () => Promise<void>): Promise<void> {
    this.#isBusy = true
    await step()
    this.#isBusy = false
    this.#advance()
  }

  async #confirm({ change, deferred }: WaitingChange): Promise<void> {
    this.#refused.sort((a, b) => b.number - a.number)
    try {
      const epoch = await change.readEpoch()
      const upTo = this.#lastNumber
      this.extensible = undefined
      // Otherwise a process that resumes could learn the new epoch before the loss of its lock, and write.
      // rule: confirm-locks-in-epoch
      await Promise.all([...this.holders].map(locks => locks.confirm(epoch)))
      this.#epoch = epoch
      this.#confirmedUpTo = upTo
    } catch (error) {
      const rc = error instanceof SaError ? error.rc : SA_AIS_ERR_TRY_AGAIN
      if (deferred && (await deferred.waitForRetry(rc))) return
      // None of the waiting changes was applied. Each would otherwise wait for a timeout of its own.
      for (let step = this.#next; typeof step === 'object'; step = this.#next) {
        if (step.deferred && !deferred) return
        this.#dropNext()
        step.reject(new SaError(this.#refusalFor(step) ?? rc))
      }
    }
  }

  async #send(step: WaitingChange): Promise<void> {
    const refusal = this.#refusalFor(step)
    // rule: lost-lock-ends-changes
    if (refusal !== undefined) return step.reject(new SaError(refusal))
    this.#inFlight++
    try {
      const answer = await step.change.send(this.holders.size > 0 ? this.#epoch : undefined)
      if (answer !== undefined) step.resolve(answer)
      else {
        this.#forgetEpoch()
        this.#refused.push(step)
      }
    } catch (error) {
      this.failures++
      this.#forgetEpoch()
      step.reject(error)
    }
    this.#inFlight--
    this.#advance()
  }

  #forgetEpoch(): void {
    this.#epoch = undefined
    this.#confirmedUpTo = 0
  }
}
