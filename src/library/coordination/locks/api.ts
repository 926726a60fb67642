// The API of locks and elections. Each grant has a signal that aborts when it is lost. state.ts is the state machine
// that decides who holds what, and service.ts tracks the requests of this process.

// biome-ignore-all lint/complexity/noArguments: surplus arguments are reported, and must not appear in the signatures.

import { checkBoolean } from '../../core/arguments.js'
import { checkOptions } from '../../core/options.js'
import { checkSurplusArguments } from '../../core/surplus-arguments.js'
import { checkName } from '../../core/values.js'
import { checkTime, WAIT_CHECKS, type WaitOptions } from '../../core/wait-options.js'
import { LockKind } from './kind.js'
import type { LockClaim, LockService } from './service.js'

const ELECTION_CHECKS = { ...WAIT_CHECKS, ttlMs: checkTime }
const LOCK_CHECKS = { ...ELECTION_CHECKS, shared: checkBoolean }

export interface LockOptions extends WaitOptions {
  /** Acquires the lock in shared mode, together with other shared holders. */
  readonly shared?: boolean
  /** The lock expires after this time, even if its holder hangs. `renew` restarts the time. */
  readonly ttlMs?: number
}

export interface ElectionOptions extends WaitOptions {
  /** The leadership expires after this time, even if the leader hangs. `renew` restarts the time. */
  readonly ttlMs?: number
}

/** A granted lock or leadership, valid until it is released or lost. */
class Ownership {
  readonly name: string
  readonly #service: LockService
  readonly #claim: LockClaim

  constructor(service: LockService, claim: LockClaim) {
    this.name = claim.request.name
    this.#service = service
    this.#claim = claim
  }

  /** Aborts when the lock or leadership is lost; `signal.reason` gives the cause. */
  get signal(): AbortSignal {
    return this.#claim.signal
  }

  protected get number(): number {
    return this.#claim.ticket!.fence
  }

  /** Restarts the time to live (`ttlMs`). Rejects with OwnershipLostError if the lock or leadership is lost. */
  async renew(): Promise<void> {
    const advice = 'It restarts the ttlMs that was passed to lock or elect.'
    checkSurplusArguments('renew', arguments, [], this.#service.access.cluster.context, advice)
    await this.#service.renew(this.#claim)
  }

  protected free(): Promise<void> {
    return this.#service.release(this.#claim)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.free()
  }
}

export class Lock extends Ownership {
  /**
   * The fencing token, which is higher than that of every earlier holder of any lock. Pass it to the protected
   * resource. A resource that rejects lower tokens than it has seen is safe from a holder that has lost the lock
   * without noticing.
   */
  get fence(): number {
    return this.number
  }

  /** Releases the lock. Resolves when other clients can acquire it. */
  release(): Promise<void> {
    return this.free()
  }
}

export class Lead extends Ownership {
  /** The term of this leadership, higher than that of every earlier leader. */
  get term(): number {
    return this.number
  }

  /** Gives up the leadership. Resolves when another client can become the leader. */
  resign(): Promise<void> {
    return this.free()
  }
}

export async function acquireLock(service: LockService, name: string, options: LockOptions = {}): Promise<Lock> {
  checkName('name', name)
  checkOptions(options, LOCK_CHECKS, 'lock', service.access.cluster.context)
  const request = { kind: LockKind.LOCK, name, ttlMs: options.ttlMs ?? 0, isShared: options.shared === true }
  return new Lock(service, await service.claim(request, options))
}

export async function acquireLead(service: LockService, name: string, options: ElectionOptions = {}): Promise<Lead> {
  checkName('name', name)
  checkOptions(options, ELECTION_CHECKS, 'elect', service.access.cluster.context)
  const request = { kind: LockKind.ELECTION, name, ttlMs: options.ttlMs ?? 0, isShared: false }
  return new Lead(service, await service.claim(request, options))
}
