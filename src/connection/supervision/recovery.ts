// The supervisor's decisions: when to start, warn, kill or restart the process, or give up. In: heartbeats, exits,
// quorum, the time. Out: ordered actions, and the next deadline. Times are milliseconds of a monotonic clock. Must not
// know: processes, signal names, the configuration map.

/** The response to a failure: end the supervision, or restart the process. */
export type RecoveryPolicy = 'quit' | 'restart'

/**
 * `exit`: the process exited while it was watched. `silence`: a heartbeat timed out. `quorum`: the node has lost
 * quorum.
 */
export type RecoveryReason = 'exit' | 'silence' | 'quorum'

/**
 * `finished`: the process exited after announcing it. `stopped`: the application called `stop`. `failed`: the process
 * reported a permanent failure. `restarts`: the restart limit was exceeded. The other reasons end a supervision with
 * the policy `quit`.
 */
export type SupervisionEndReason = RecoveryReason | 'finished' | 'stopped' | 'failed' | 'restarts'

/** The values of the `state` key in the configuration map. */
export type SupervisedState = 'stopped' | 'running' | 'waiting for quorum' | 'failed'

export type RecoveryAction =
  /** Starts the process. `reason` is set for a restart. */
  | { readonly do: 'start'; readonly instance: number; readonly reason?: RecoveryReason }
  | { readonly do: 'warn'; readonly reason: RecoveryReason | 'stopped' }
  | { readonly do: 'kill' }
  | { readonly do: 'state'; readonly state: SupervisedState }
  /** Confirms to the process that it is being watched from now on. */
  | { readonly do: 'watch' }
  | { readonly do: 'end'; readonly reason: SupervisionEndReason }

export interface RecoveryRules {
  readonly policy: RecoveryPolicy
  readonly needsQuorum: boolean
  /** The maximum time between heartbeats; 0 if none are expected. */
  readonly intervalMs: number
  /** The maximum time from the start of the process to its first heartbeat. */
  readonly startupMs: number
  /** The time from the warning signal to SIGKILL. */
  readonly graceMs: number
  /** The maximum number of restarts within `withinMs`. Restarts after a loss of quorum do not count. */
  readonly restarts: number
  readonly withinMs: number
  /**
   * If true, as in C, the process starts without quorum, and is watched once it requests that. Otherwise it starts only
   * with quorum, and is watched from the start.
   */
  readonly watchesOnRequest: boolean
}

/**
 * `unwatched`: the process may exit freely. `asking`: it waits for quorum to be watched. `condemned`: it has been
 * warned or killed.
 */
type Phase = 'waiting' | 'starting' | 'unwatched' | 'asking' | 'watched' | 'condemned' | 'over'

const NEVER = Number.POSITIVE_INFINITY

export class ProcessRecovery {
  readonly #rules: RecoveryRules
  #phase: Phase = 'waiting'
  #isQuorate = false
  /** True once quorum tracking has stopped, so the quorum state is unknown. */
  #isBlind = false
  #instance = 0
  /** The deadline for the next heartbeat, or the end of the grace period after a warning. */
  #deadline = NEVER
  /** The reason why the process is being terminated. */
  #verdict: RecoveryReason | 'stopped' | 'failed' | undefined
  /** The reason for a restart that is waiting for quorum. */
  #restartReason: RecoveryReason | undefined
  /** The times of the recent restarts that count towards the limit. */
  #restarts: number[] = []

  constructor(rules: RecoveryRules) {
    this.#rules = rules
  }

  /** The time at which to call `expire` next. */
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
   * Called when quorum tracking stops. A watched process is terminated and not restarted; an unwatched one may exit
   * freely.
   */
  loseSight(now: number): RecoveryAction[] {
    this.#isBlind = true
    if (this.#phase === 'waiting') return this.#fail('quorum')
    const needsQuorum = this.#phase === 'starting' || this.#phase === 'asking' || this.#phase === 'watched'
    return needsQuorum ? this.#condemn('quorum', now) : []
  }

  /** Called when the process requests to be watched. */
  register(now: number): RecoveryAction[] {
    if (this.#phase === 'watched') return [{ do: 'watch' }]
    if (this.#phase !== 'starting' && this.#phase !== 'unwatched') return []
    if (this.#isBlind) return this.#condemn('quorum', now)
    if (!this.#rules.needsQuorum || this.#isQuorate) return this.#watch(now)
    this.#enter('asking', NEVER)
    return [{ do: 'state', state: 'waiting for quorum' }]
  }

  /** Records a heartbeat. One that arrives after the warning is ignored. */
  alive(now: number): void {
    if (this.#phase === 'watched') this.#enter('watched', this.#silentFrom(now))
  }

  /** Stops watching the process, which may then exit freely. */
  release(): RecoveryAction[] {
    if (this.#phase === 'condemned' || this.#phase === 'unwatched') return []
    this.#enter('unwatched', NEVER)
    return [{ do: 'state', state: 'stopped' }]
  }

  /** Called when the process reports a permanent failure. */
  fail(): RecoveryAction[] {
    this.#verdict = 'failed'
    this.#enter('condemned', NEVER)
    return [{ do: 'state', state: 'failed' }, { do: 'kill' }]
  }

  /** Called when the application stops the supervision. */
  stop(now: number): RecoveryAction[] {
    if (this.#phase === 'over') return []
    if (this.#phase === 'waiting') return this.#end('stopped')
    if (this.#phase !== 'condemned') return this.#condemn('stopped', now)
    // The process has already been warned, so only prevent its restart.
    if (this.#verdict !== 'failed') this.#verdict = 'stopped'
    return []
  }

  /** Called when the process has exited, or could not be started. */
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
      // Without heartbeats the process may never register, so treat it as running now.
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

  /** Returns true, and counts the restart, if the limit allows one. */
  #mayRestart(now: number): boolean {
    const { restarts, withinMs } = this.#rules
    // Without a limit there is no need to record restart times.
    if (restarts === NEVER) return true
    this.#restarts = this.#restarts.filter(time => now - time < withinMs)
    if (this.#restarts.length >= restarts) return false
    this.#restarts.push(now)
    return true
  }
}
