// What the supervisor of a process decides: when to start it, warn it, kill it, start it again or end with it. In: life
// signs, exits, quorum, the time. Out: actions in order, the time of the next decision. Times are milliseconds of a
// clock that never goes back. Must not know: processes, signals by name, the configuration map.

/** What follows a failure: the end of the supervision, or a new process. */
export type RecoveryPolicy = 'quit' | 'restart'

/**
 * `exit`: the process ended while it was watched. `silence`: no life sign came in time. `quorum`: the node has lost
 * quorum.
 */
export type RecoveryReason = 'exit' | 'silence' | 'quorum'

/**
 * `finished`: the process ended after it had said so. `stopped`: the supervisor's program wanted it. `failed`: the
 * process said that a restart would not help. `restarts`: there were too many in a short time. The other reasons end a
 * supervision with the policy `quit`.
 */
export type SupervisionEndReason = RecoveryReason | 'finished' | 'stopped' | 'failed' | 'restarts'

/** As the key `state` names them in the configuration map. */
export type SupervisedState = 'stopped' | 'running' | 'waiting for quorum' | 'failed'

export type RecoveryAction =
  /** The reason is that of a restart. */
  | { readonly do: 'start'; readonly instance: number; readonly reason?: RecoveryReason }
  | { readonly do: 'warn'; readonly reason: RecoveryReason | 'stopped' }
  | { readonly do: 'kill' }
  | { readonly do: 'state'; readonly state: SupervisedState }
  /** The process may know that it is watched from now on. */
  | { readonly do: 'watch' }
  | { readonly do: 'end'; readonly reason: SupervisionEndReason }

export interface RecoveryRules {
  readonly policy: RecoveryPolicy
  readonly needsQuorum: boolean
  /** Longest time between life signs; 0 if none are expected. */
  readonly intervalMs: number
  /** From the start of the process to its first life sign. */
  readonly startupMs: number
  /** From the warning to the end by force. */
  readonly graceMs: number
  /** So many restarts are allowed in `withinMs`; those for want of quorum do not count. */
  readonly restarts: number
  readonly withinMs: number
  /**
   * As in C: the process starts without quorum, and is watched from when it asks for it. Otherwise it is watched from
   * the beginning, and starts when there is quorum.
   */
  readonly watchesOnRequest: boolean
}

/** `unwatched` may end as it likes; `asking` waits for quorum to be watched; `condemned` has been warned or killed. */
type Phase = 'waiting' | 'starting' | 'unwatched' | 'asking' | 'watched' | 'condemned' | 'over'

const NEVER = Number.POSITIVE_INFINITY

export class ProcessRecovery {
  readonly #rules: RecoveryRules
  #phase: Phase = 'waiting'
  #isQuorate = false
  /** The source of quorum has ended. */
  #isBlind = false
  #instance = 0
  /** When silence, or patience with a condemned process, ends. */
  #deadline = NEVER
  /** Why the process has to end. */
  #verdict: RecoveryReason | 'stopped' | 'failed' | undefined
  /** Of the restart that waits for quorum. */
  #restartReason: RecoveryReason | undefined
  /** Times of the latest restarts that count. */
  #restarts: number[] = []

  constructor(rules: RecoveryRules) {
    this.#rules = rules
  }

  /** When `expire` has something to decide. */
  get nextDeadline(): number {
    return this.#deadline
  }

  get isOver(): boolean {
    return this.#phase === 'over'
  }

  begin(now: number): RecoveryAction[] {
    return this.#launch(now)
  }

  quorum(isQuorate: boolean, now: number): RecoveryAction[] {
    this.#isQuorate = isQuorate
    if (!this.#rules.needsQuorum) return []
    if (isQuorate) {
      if (this.#phase === 'waiting') return this.#launch(now)
      return this.#phase === 'asking' ? this.#watch(now) : []
    }
    return this.#phase === 'starting' || this.#phase === 'watched' ? this.#condemn('quorum', now) : []
  }

  /**
   * Nobody will say any more whether there is quorum: a process that is watched must not run, and no other one. One
   * that is on its own may end as it likes.
   */
  loseSight(now: number): RecoveryAction[] {
    this.#isBlind = true
    if (this.#phase === 'waiting') return this.#fail('quorum')
    const needsQuorum = this.#phase === 'starting' || this.#phase === 'asking' || this.#phase === 'watched'
    return needsQuorum ? this.#condemn('quorum', now) : []
  }

  /** The process asks to be watched. */
  register(now: number): RecoveryAction[] {
    if (this.#phase === 'watched') return [{ do: 'watch' }]
    if (this.#phase !== 'starting' && this.#phase !== 'unwatched') return []
    if (this.#isBlind) return this.#condemn('quorum', now)
    if (!this.#rules.needsQuorum || this.#isQuorate) return this.#watch(now)
    this.#enter('asking', NEVER)
    return [{ do: 'state', state: 'waiting for quorum' }]
  }

  /** A life sign. One that comes after the warning is too late. */
  alive(now: number): void {
    if (this.#phase === 'watched') this.#enter('watched', this.#silentFrom(now))
  }

  /** The process wants to be on its own, and to end when it likes. */
  release(): RecoveryAction[] {
    if (this.#phase === 'condemned' || this.#phase === 'unwatched') return []
    this.#enter('unwatched', NEVER)
    return [{ do: 'state', state: 'stopped' }]
  }

  /** The process says that it has failed for good. */
  fail(): RecoveryAction[] {
    this.#verdict = 'failed'
    this.#enter('condemned', NEVER)
    return [{ do: 'state', state: 'failed' }, { do: 'kill' }]
  }

  /** The program of the supervisor wants the end. */
  stop(now: number): RecoveryAction[] {
    if (this.#phase === 'over') return []
    if (this.#phase === 'waiting') return this.#end('stopped')
    if (this.#phase !== 'condemned') return this.#condemn('stopped', now)
    // It has been warned already, and must not come back.
    if (this.#verdict !== 'failed') this.#verdict = 'stopped'
    return []
  }

  /** The process has ended, or could not be started. */
  exited(now: number): RecoveryAction[] {
    const reason = this.#verdict ?? (this.#phase === 'unwatched' ? 'finished' : 'exit')
    this.#verdict = undefined
    if (reason === 'finished' || reason === 'stopped' || reason === 'failed') return this.#end(reason)
    if (this.#rules.policy === 'quit' || this.#isBlind) return this.#fail(reason)
    if (reason !== 'quorum' && !this.#mayRestart(now)) return this.#fail('restarts')
    this.#restartReason = reason
    return [{ do: 'state', state: 'stopped' }, ...this.#launch(now)]
  }

  expire(now: number): RecoveryAction[] {
    if (now < this.#deadline) return []
    if (this.#phase !== 'condemned') return this.#condemn('silence', now)
    this.#deadline = NEVER
    return [{ do: 'kill' }]
  }

  #launch(now: number): RecoveryAction[] {
    const { needsQuorum, watchesOnRequest, intervalMs, startupMs } = this.#rules
    if (needsQuorum && !watchesOnRequest && !this.#isQuorate) {
      this.#enter('waiting', NEVER)
      return [{ do: 'state', state: 'waiting for quorum' }]
    }
    const reason = this.#restartReason
    this.#restartReason = undefined
    const start: RecoveryAction = {
      do: 'start',
      instance: ++this.#instance,
      ...(reason === undefined ? {} : { reason }),
    }
    if (watchesOnRequest) this.#enter('unwatched', NEVER)
    else if (intervalMs > 0) this.#enter('starting', now + startupMs)
    else {
      // Nothing will be heard of it, perhaps.
      this.#enter('watched', NEVER)
      return [start, { do: 'state', state: 'running' }]
    }
    return [start]
  }

  #watch(now: number): RecoveryAction[] {
    this.#enter('watched', this.#silentFrom(now))
    return [{ do: 'state', state: 'running' }, { do: 'watch' }]
  }

  #condemn(reason: RecoveryReason | 'stopped', now: number): RecoveryAction[] {
    this.#verdict = reason
    this.#enter('condemned', now + this.#rules.graceMs)
    return [{ do: 'warn', reason }]
  }

  #fail(reason: RecoveryReason | 'restarts'): RecoveryAction[] {
    return [{ do: 'state', state: 'failed' }, ...this.#end(reason)]
  }

  #end(reason: SupervisionEndReason): RecoveryAction[] {
    this.#enter('over', NEVER)
    return [{ do: 'end', reason }]
  }

  #enter(phase: Phase, deadline: number): void {
    this.#phase = phase
    this.#deadline = deadline
  }

  #silentFrom(now: number): number {
    return this.#rules.intervalMs === 0 ? NEVER : now + this.#rules.intervalMs
  }

  /** Counts the restart if it may take place. */
  #mayRestart(now: number): boolean {
    const { restarts, withinMs } = this.#rules
    // Without a limit nothing is kept.
    if (restarts === NEVER) return true
    this.#restarts = this.#restarts.filter(time => now - time < withinMs)
    if (this.#restarts.length >= restarts) return false
    this.#restarts.push(now)
    return true
  }
}
