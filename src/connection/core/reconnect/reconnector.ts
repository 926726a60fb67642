// The `reconnect` option of a cluster handle. An outage starts when any connection to the daemon is lost. It ends when
// a handshake has succeeded and every interrupted subscription is active again. New calls wait until then; calls in
// flight have failed, and are never repeated. In: lost connections. Out: attempts, and the handle's two events.

import { CsError } from '../../../base/cs-errors.js'
import { ClusterError, ConnectionError, ConnectionLostError, withFate } from '../errors.js'
import { SYSTEM_TIMERS, type Timer, type Timers } from '../timers.js'
import { CallGate } from './call-gate.js'

/** The delay before the first attempt, and the longest one. An attempt costs one local connection. */
const ATTEMPT_MIN_MS = 50
const ATTEMPT_MAX_MS = 500

/** A subscription that has received nothing during an outage. */
export interface MissedEvents {
  /** `shutdown` is `cfg.trackShutdown`. The four kinds before it are `track` of that service. */
  readonly kind: 'group' | 'channel' | 'cmap' | 'stats' | 'quorum' | 'votequorum' | 'shutdown'
  /** The name of the group or channel, or the tracked key. Empty for the other kinds. */
  readonly name: string
  /**
   * The number of messages that this process sent last before the outage, and did not receive back. Other members may
   * or may not have them. They are not sent again.
   */
  readonly unconfirmedSends: number
}

/** The argument of the event `reconnect`: how long the daemon was away, and what may have been missed. */
export interface ReconnectEvent {
  /** The time since the `disconnect` event. */
  readonly downtimeMs: number
  /** The subscriptions that continue after a gap. */
  readonly missed: readonly MissedEvents[]
}

/** A subscription whose connection was lost. */
export interface Resumable {
  /** Subscribes at the new daemon. It is called again after an error that may be temporary. */
  resume(): Promise<void>
  /** Ends the subscription, because `resume` has failed for good. */
  fail(error: Error): void
  /** Called once when the outage is over. */
  /** Undefined for a subscription that the library holds for itself. */
  missed(): MissedEvents | undefined
}

export interface OutageListener {
  disconnected(cause: Error): void
  /** An attempt has failed for another reason than the previous one. */
  retrying(error: Error): void
  reconnected(event: ReconnectEvent): void
}

/** The codes of a connection to a daemon that is absent or starting. */
const ABSENT: readonly number[] = [CsError.LIBRARY, CsError.NOT_EXIST, CsError.TRY_AGAIN]
/** The codes of a failed connection, a busy ring or missing quorum, and an earlier membership that has not left yet. */
const TEMPORARY: readonly number[] = [CsError.LIBRARY, CsError.TRY_AGAIN, CsError.EXIST]

/** True if the error means that the daemon or the coordination server has exited, or is not ready yet. */
export function isOutageError(error: unknown): boolean {
  return error instanceof ConnectionLostError || (error instanceof ConnectionError && ABSENT.includes(error.number))
}

/** True if an attempt to resume after an outage may succeed when it is repeated. */
export function isTemporaryError(error: unknown): boolean {
  return isOutageError(error) || (error instanceof ClusterError && TEMPORARY.includes(error.number))
}

export class Reconnector {
  /** Called at the start of each outage, before the application is notified. */
  readonly beforeDisconnect = new Set<(cause: Error) => void>()
  /** Connects to the daemon and checks its identity. Set by the connection, which ends the handle on a fatal error. */
  handshake: () => Promise<void> = async () => {}
  listener: OutageListener | undefined
  readonly #timeoutMs: number
  readonly #timers: Timers
  readonly #gate: CallGate
  #cause: Error | undefined
  #end: Error | undefined
  /** The number of lost connections so far. An attempt is void if it changes meanwhile. */
  #losses = 0
  /** The subscriptions of this outage, and whether each is active again. */
  readonly #interrupted = new Map<Resumable, boolean>()
  /** The wake-ups of `pause` and `connected`. */
  readonly #sleepers = new Set<() => void>()

  /** `timeoutMs` limits how long a call waits, and how long a running daemon may refuse a subscription. */
  constructor(timeoutMs: number, timers = SYSTEM_TIMERS) {
    this.#timeoutMs = timeoutMs
    this.#timers = timers
    this.#gate = this.createGate()
  }

  /** The error that started the current outage. Undefined while connected. */
  get cause(): Error | undefined {
    return this.#cause
  }

  /** The number of lost connections so far. */
  get losses(): number {
    return this.#losses
  }

  /** Why the handle has closed. Nothing reconnects after that. */
  get end(): Error | undefined {
    return this.#end
  }

  /** True if a new call must `wait` before it is sent. */
  get mustWait(): boolean {
    return this.#gate.reason !== undefined
  }

  /** Resolves when a call may be sent. Rejects like `CallGate.pass`, or with the reason why the handle has closed. */
  wait(bytes = 0): Promise<void> {
    return this.#gate.pass(bytes)
  }

  createGate(): CallGate {
    return new CallGate(this.#timers, this.#timeoutMs)
  }

  /** Resolves after `ms`, or when the handle closes. */
  pause(ms: number): Promise<void> {
    return this.#sleep(() => this.#end !== undefined, ms)
  }

  /** Resolves when there is no outage, or when the handle closes. */
  connected(): Promise<void> {
    return this.#sleep(() => this.#cause === undefined || this.#end !== undefined)
  }

  /** Reports a lost connection. Returns false if the handle has closed, so that the loss is final. */
  lost(cause: Error): boolean {
    if (this.#end !== undefined) return false
    this.#losses++
    if (this.#cause === undefined) {
      this.#cause = cause
      this.#gate.reason = cause.message
      this.#reconnect()
      for (const interrupt of this.beforeDisconnect) interrupt(cause)
      this.listener?.disconnected(cause)
    }
    return this.#end === undefined
  }

  /** Resumes the subscription before the current outage ends. Call `lost` first. */
  add(subscription: Resumable): void {
    this.#interrupted.set(subscription, false)
  }

  /** The application has stopped the subscription. */
  delete(subscription: Resumable): void {
    this.#interrupted.delete(subscription)
  }

  /** Stops reconnecting, and rejects the waiting calls. */
  close(error: Error): void {
    this.#end ??= error
    this.#gate.open(withFate(this.#end, 'no'))
    this.#interrupted.clear()
    this.#wake()
  }

  async #reconnect(): Promise<void> {
    const start = this.#timers.now()
    let handshake = { losses: -1, at: start }
    for (let delayMs = ATTEMPT_MIN_MS; ; delayMs = Math.min(delayMs * 2, ATTEMPT_MAX_MS)) {
      await this.pause(delayMs)
      if (this.#end !== undefined) return
      const losses = this.#losses
      try {
        if (handshake.losses !== losses) {
          await this.handshake()
          handshake = { losses, at: this.#timers.now() }
        }
        if (losses === this.#losses) await this.#resumeAll(handshake.at + this.#timeoutMs, losses)
      } catch (error) {
        this.#attemptFailed(error as Error)
        continue
      }
      // Continue in a new turn of the event loop, so that no new call runs between the waiting ones.
      await this.pause(0)
      if (this.#end !== undefined) return
      if (losses === this.#losses) break
    }
    this.#finish(Math.round(this.#timers.now() - start))
  }

  #attemptFailed(error: Error): void {
    if (this.#end !== undefined || error.message === this.#gate.reason) return
    this.#gate.reason = error.message
    this.listener?.retrying(error)
  }

  /** Rejects if a subscription needs another attempt. From `until` on, a running daemon's refusal is final. */
  async #resumeAll(until: number, losses: number): Promise<void> {
    let failure: Error | undefined
    const resume = async (subscription: Resumable): Promise<void> => {
      // Marked first, because another loss may reset the mark before `resume` has returned.
      this.#interrupted.set(subscription, true)
      try {
        await subscription.resume()
      } catch (error) {
        if (!this.#interrupted.has(subscription)) return
        if (losses !== this.#losses || (isTemporaryError(error) && this.#timers.now() < until)) {
          this.#interrupted.set(subscription, false)
          failure = error as Error
        } else {
          this.#interrupted.delete(subscription)
          subscription.fail(error as Error)
        }
      }
    }
    await Promise.all([...this.#interrupted].flatMap(([each, isActive]) => (isActive ? [] : [resume(each)])))
    if (failure !== undefined) throw failure
  }

  #finish(downtimeMs: number): void {
    const missed = [...this.#interrupted.keys()].flatMap(subscription => subscription.missed() ?? [])
    this.#interrupted.clear()
    this.#cause = undefined
    // The gate opens after the event, so that the calls of listeners follow the waiting ones.
    this.listener?.reconnected({ downtimeMs, missed })
    if (this.#cause === undefined) this.#gate.open()
    this.#wake()
  }

  #sleep(isOver: () => boolean, ms?: number): Promise<void> {
    return new Promise(resolve => {
      const finish = (): void => {
        timer?.cancel()
        this.#sleepers.delete(review)
        resolve()
      }
      const review = (): void => {
        if (isOver()) finish()
      }
      const timer: Timer | undefined = ms === undefined ? undefined : this.#timers.after(ms, finish)
      this.#sleepers.add(review)
      review()
    })
  }

  #wake(): void {
    for (const review of this.#sleepers) review()
  }
}
