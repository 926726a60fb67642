// The API of locks and elections. Each grant has a signal that aborts when it is lost. state.ts is the state machine
// that decides who holds what, and service.ts tracks the requests of this process.

// biome-ignore-all lint/complexity/noArguments: surplus arguments are reported, and must not appear in the signatures.

import { abortableWait } from '../../connection/core/abortable.js'
import { OwnershipLostError } from '../../connection/core/errors.js'
import { ArgumentError, checkBoolean } from '../../connection/core/validation/arguments.js'
import { type CallOptions, signalIn, trailingSignal } from '../../connection/core/validation/call-options.js'
import { checkOptions, unchecked } from '../../connection/core/validation/options.js'
import { checkSurplusArguments } from '../../connection/core/validation/surplus-arguments.js'
import { checkName } from '../../connection/core/validation/values.js'
import { checkTime, WAIT_CHECKS, type WaitOptions } from '../../connection/core/validation/wait-options.js'
import { ClaimSet, whenAborted } from '../claims/claim-set.js'
import { Holder } from '../queues/holder.js'
import { LockKind } from './kind.js'
import { encodeLeaderValue } from './leader-value.js'
import { claimLocks, type LockSet, lockNamesOf } from './lock-set.js'
import type { LockService } from './service.js'

const ELECTION_CHECKS = { ...WAIT_CHECKS, ttlMs: checkTime, value: unchecked }
const LOCK_CHECKS = { ...WAIT_CHECKS, ttlMs: checkTime, shared: checkBoolean }

/**
 * The options of `lock`. By default, it waits indefinitely for an exclusive lock that does not expire.
 *
 * With several names, the options apply to the whole call. It takes the locks in the byte order of their names, and
 * starts again if it loses one while it waits. If it fails, it releases those that it has taken.
 *
 * While grants are paused after a restart, `waitMs: 0` fails at once on a network client. An embedded node or a
 * daemon's client waits for the end of the pause, and then tries once.
 */
export interface LockOptions extends WaitOptions {
  /** Acquires the lock in shared mode, together with other shared holders. */
  readonly shared?: boolean
  /**
   * The lock expires this long after its grant, even if its holder hangs. Only `lock.renew()` restarts the time. By
   * default there is no limit. With several locks, it counts from the last grant.
   */
  readonly ttlMs?: number
}

/** The options of `elect`. By default, it waits indefinitely for a leadership that does not expire. */
export interface ElectionOptions extends WaitOptions {
  /** The leadership expires after this time, even if the leader hangs. `renew` restarts the time. */
  readonly ttlMs?: number
  // Figures: LEADER_VALUE_BYTES_MAX
  /** Published when this process becomes the leader, for example its URL. JSON of at most 4096 bytes. */
  readonly value?: unknown
}

/** The callback of `lock` or `elect`. The lock or leadership is released when it ends. A loss does not interrupt it. */
export type WhileHeld<Held, Result> = (held: Held) => Result | PromiseLike<Result>

/** A granted lock or leadership, valid until it is released or lost. */
class Ownership extends Holder {
  /** The name, or the first one if there are several locks. */
  readonly name: string
  readonly #service: LockService
  readonly #held: LockSet

  constructor(service: LockService, held: LockSet) {
    super(service.data, () => held.heldClaim())
    this.name = held.claims[0]!.request.name
    this.#service = service
    this.#held = held
  }

  /**
   * Aborts when the lock or leadership is lost; `signal.reason` gives the cause. Pass it to the work that must then
   * stop. A release does not abort it. A paused process is notified too late, so also protect writes with `map()` or
   * the fencing token.
   */
  get signal(): AbortSignal {
    return this.#held.signal
  }

  /**
   * False after a release, and as soon as this process knows of a loss. Use it as the condition of a loop.
   *
   * Use it instead of `signal` in synchronous code: it needs no timer to notice that `ttlMs` or a network client's
   * lease has expired. On an embedded node or a daemon's client, it can miss a partition that began while the event
   * loop was blocked, until the node has read its pending events. A pause can also begin right after the check.
   */
  get isHeld(): boolean {
    return this.#held.isHeld
  }

  protected get number(): number {
    return this.#held.last.ticket!.fence
  }

  /**
   * Restarts the time to live (`ttlMs`). Without that option, there is nothing to renew.
   *
   * @throws {@link OwnershipLostError} if the lock or leadership is lost or released.
   */
  renew(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  renew(): Promise<void>
  async renew(): Promise<void> {
    const advice = 'It restarts the ttlMs that was passed to lock or elect.'
    const signal = trailingSignal('renew', arguments, [], this.#service.access.cluster.context, advice)
    await this.#held.renew(signal)
  }

  protected setValue(value: unknown, options?: CallOptions): Promise<void> {
    const { context } = this.#service.data
    const bytes = encodeLeaderValue(this.name, value, context)
    return this.#service.publish(this.#held.last, bytes, signalIn(options, 'lead.publish', context))
  }

  protected async free(options?: CallOptions): Promise<void> {
    const signal = signalIn(options, 'release', this.#service.data.context)
    await abortableWait(
      signal,
      this.afterCalls(signal, () => this.#held.release()),
    )
  }

  /** Releases the lock or leadership at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.free()
  }
}

/**
 * A granted distributed lock, from `lock()`.
 *
 * **It can be lost without a release**: in a network partition, after `ttlMs`, or when its lease ends. `signal` then
 * aborts, and `isHeld` becomes false. A loss is final, so request the lock again. A paused holder learns of the loss
 * too late, so write through `map()` and `queue()`, and pass `fence` to outside resources.
 */
export class Lock extends Ownership {
  /** The names of all its locks, in the order in which they were acquired. */
  readonly names: readonly string[]

  constructor(service: LockService, held: LockSet) {
    super(service, held)
    this.names = held.claims.map(({ request }) => request.name)
    // The holder need not release what it has lost. Its own listeners of the signal run first.
    // rule: lost-set-holds-nothing
    if (held.claims.length > 1) whenAborted(held.signal, () => queueMicrotask(() => held.release()))
  }

  /**
   * The fencing token, which is higher than that of every earlier holder of any lock. Pass it to the protected
   * resource. A resource that rejects lower tokens than it has seen is safe from a holder that has lost the lock
   * without noticing. Several locks have one token, which is valid for each of them.
   */
  get fence(): number {
    return this.number
  }

  /** Releases the lock. Resolves when other clients can acquire it. */
  release(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  release(): Promise<void>
  release(options?: CallOptions): Promise<void> {
    return this.free(options)
  }
}

/**
 * The leadership of an election, from `elect()`.
 *
 * **It can be lost without `resign`**, like a {@link Lock}. `signal` then aborts, and `isHeld` becomes false. A loss is
 * final, so call `elect` again. A paused leader learns of the loss too late, so write through `map()` and `queue()`,
 * and pass `term` to outside resources.
 */
export class Lead extends Ownership {
  /** The fencing token of this leadership, higher than that of every earlier leader. */
  get term(): number {
    return this.number
  }

  // Figures: LEADER_VALUE_BYTES_MAX
  /**
   * Replaces the value that `leader` and `followLeader` show. It is JSON of at most 4096 bytes.
   *
   * @throws {@link OwnershipLostError} if the leadership is lost or resigned.
   */
  publish(value: unknown, options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  publish(value: unknown): Promise<void>
  async publish(value: unknown, options?: CallOptions): Promise<void> {
    await this.setValue(value, options)
  }

  /** Gives up the leadership. Resolves when another client can become the leader. */
  resign(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  resign(): Promise<void>
  resign(options?: CallOptions): Promise<void> {
    return this.free(options)
  }
}

/** Implements `lock(name, options?, callback?)`. `rest` has the arguments after the name. */
export async function acquireLock(service: LockService, name: unknown, ...rest: unknown[]): Promise<unknown> {
  const names = lockNamesOf('name', name)
  const { options, callback } = argumentsOf<LockOptions, Lock>('lock', service, name, rest)
  checkOptions(options, LOCK_CHECKS, 'lock', service.access.cluster.context)
  const request = { kind: LockKind.LOCK, ttlMs: options.ttlMs ?? 0, isShared: options.shared === true }
  const held = await claimLocks(service, names, request, options)
  const lock = new Lock(service, held)
  if (callback === undefined) return lock
  try {
    held.checkNotLost()
    const result = await callback(lock)
    held.checkNotLost()
    return result
  } catch (error) {
    throw failureOfCallback(error)
  } finally {
    await lock.release()
  }
}

/** Implements `elect` in the same way. A loss is the normal end of a leader's loop, and so is no error. */
export async function acquireLead(service: LockService, name: string, ...rest: unknown[]): Promise<unknown> {
  const { context } = service.access.cluster
  checkName('name', name)
  const { options, callback } = argumentsOf<ElectionOptions, Lead>('elect', service, name, rest)
  checkOptions(options, ELECTION_CHECKS, 'elect', context)
  const value = options.value === undefined ? undefined : encodeLeaderValue(name, options.value, context)
  const request = { kind: LockKind.ELECTION, name, ttlMs: options.ttlMs ?? 0, isShared: false, value }
  const lead = new Lead(service, new ClaimSet(service, [await service.claim(request, options)]))
  if (callback === undefined) return lead
  try {
    return await callback(lead)
  } catch (error) {
    throw failureOfCallback(error)
  } finally {
    await lead.resign()
  }
}

/** The refusal of one write says nothing about the callback's earlier ones, which a retry would apply again. */
function failureOfCallback(error: unknown): unknown {
  if (!(error instanceof OwnershipLostError) || error.applied !== 'no') return error
  return Object.assign(new OwnershipLostError(error.message), { cause: error })
}

function argumentsOf<Options, Held>(
  call: string,
  service: LockService,
  name: unknown,
  rest: readonly unknown[],
): { readonly options: Options; readonly callback: WhileHeld<Held, unknown> | undefined } {
  const [options = {}, callback, surplus] = typeof rest[0] === 'function' ? [undefined, ...rest] : rest
  if (typeof callback === 'function') {
    if (surplus !== undefined) throw new ArgumentError(`the callback must be last: ${call}(name, options, callback)`)
    return { options: options as Options, callback: callback as WhileHeld<Held, unknown> }
  }
  const { context } = service.access.cluster
  checkSurplusArguments(call, [name, ...rest], ['name', 'options'], context, 'A callback must be a function.')
  return { options: options as Options, callback: undefined }
}
