// What the programs of a node have of the lock service of the SA Forum, one per cluster: opened resources, locks that
// are held or waited for. In: calls of ./lck.ts. Out: results, or an SaError; word of those that wait for a lock. The
// shared state decides (../../apps/lck.ts), not the messages: after each interruption, everything is looked up in it.

import { type Claim, type ClaimRequest, Claims } from '../../coordination/backend/claims.js'
import { ServiceReplica } from '../../coordination/backend/service-replica.js'
import { firstNumberOf } from '../../coordination/state/tickets.js'
import { CommandOutdatedError, ResultUnknownError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import {
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_INTERRUPT,
  SA_AIS_ERR_NO_RESOURCES,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_TRY_AGAIN,
} from '../common/ais.js'
import { SaError, within } from '../common/session.js'
import {
  closeLckCommand,
  type LckLockRequest,
  lockLckCommand,
  openLckCommand,
  purgeLckCommand,
  unlockLckCommand,
} from './commands.js'
import type { LckLock } from './locks.js'
import { type LckAnswer, LckTable } from './state.js'

const SERVICE = 'sa locks'
/** How long a lock is waited for on a node that is cut off. Commands wait as long (see `quorumTimeoutMs`). */
const CUT_OFF_MS = 10_000
/** After the commands that tidy up have failed. */
const TIDY_AGAIN_MS = 100

/** One initialization of the service. */
export interface LckUser {
  readonly connection: number
  readonly opened: Set<OpenedLck>
  /** Another lock waits for one that it holds. Undefined: it does not want to know. */
  readonly blocked: ((held: WantedLck, waiter: LckLock) => void) | undefined
}

/** A resource that a program has opened. */
export interface OpenedLck {
  readonly number: number
  readonly name: string
  readonly user: LckUser
  readonly locks: Set<WantedLck>
  /** The shared state has had it. */
  isOpen: boolean
}

export type LckWish = Pick<LckLockRequest, 'isExclusive' | 'isOrphanable' | 'isQueued' | 'signal'>

/** A lock that a program holds or waits for. */
export interface WantedLck extends ClaimRequest {
  readonly id: bigint
  readonly opened: OpenedLck
  readonly wish: LckWish
  readonly state: LckState
  /** Ends the waiting. */
  readonly control: AbortController
  /** In the shared state, once it was asked for. */
  number: number
  refusal: LckAnswer | undefined
  claim: Claim<WantedLck, LckLock> | undefined
}

/** All of this process, whatever its clusters: the calls of C name nothing else. */
const wanted = new Map<bigint, WantedLck>()
let lastId = 0

/** Throws NOT_EXIST for a lock that was unlocked, refused or lost. */
export function wantedLck(id: bigint): WantedLck {
  const lock = wanted.get(id)
  if (lock === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
  return lock
}

/** The node, then a number of 32 bits that begins again after the last one. */
function nextId(nodeId: number): bigint {
  for (;;) {
    lastId = (lastId + 1) >>> 0
    const id = (BigInt(nodeId) << 32n) | BigInt(lastId)
    if (!wanted.has(id)) return id
  }
}

export function lckStateOf(cluster: ClusterHandle): LckState {
  return cluster.context.feature(SERVICE, () => new LckState(cluster))
}

export class LckState {
  readonly replica: ServiceReplica<LckTable, LckAnswer>
  readonly #claims: Claims<WantedLck, LckLock>
  readonly #opened = new Map<number, OpenedLck>()
  /** By the number in the shared state. */
  readonly #locks = new Map<number, WantedLck>()
  #lastOpened = 0
  #lastConnection = firstNumberOf(process.pid)
  /** The last request, in the order of the shared state, of which holders were told. */
  #toldOf = 0
  #isActive = false
  #isTidying = false
  #cutOff: NodeJS.Timeout | undefined

  constructor(cluster: ClusterHandle) {
    this.replica = new ServiceReplica(cluster, SERVICE, () => this.#createTable(), {
      replaced: () => this.#replaced(),
      activeChanged: (isActive, reason) => this.#setActive(isActive, reason),
      ended: error => {
        this.#toldOf = 0
        this.#claims.close(error)
      },
    })
    this.#claims = new Claims({
      ask: (number, lock, mayWait) => this.#ask(number, lock, mayWait),
      find: number => {
        const lock = this.replica.machine.find(this.replica.self, number)
        return lock?.isGranted === false ? 'waiting' : lock
      },
      sync: () => this.replica.sync(),
      free: numbers => this.replica.submitIfOpen(unlockLckCommand(numbers)),
      nameOf: ({ opened }) => `the lock of '${opened.name}'`,
      missing: ({ opened }) => [`the lock of '${opened.name}' was not granted`],
    })
  }

  connect(blocked: LckUser['blocked']): LckUser {
    return { connection: ++this.#lastConnection, opened: new Set(), blocked }
  }

  /** `waitMs`: undefined for ever. */
  async open(user: LckUser, name: string, isCreating: boolean, waitMs: number | undefined): Promise<OpenedLck> {
    const opened: OpenedLck = { number: ++this.#lastOpened, name, user, locks: new Set(), isOpen: false }
    this.#opened.set(opened.number, opened)
    user.opened.add(opened)
    try {
      const answer = await within(waitMs, this.#submit(openCommand(opened, isCreating)))
      if (answer === 'absent') throw new SaError(SA_AIS_ERR_NOT_EXIST)
      if (!this.#opened.has(opened.number)) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
      opened.isOpen = true
      return opened
    } catch (error) {
      // If the shared state gets it later, it is closed again: see `openChanged`.
      this.#forgetOpened(opened)
      throw error
    }
  }

  /** With all locks. Resolves when others can have them; on a node that is cut off, they can without being told. */
  async close(closed: readonly OpenedLck[]): Promise<void> {
    if (closed.length === 0) return
    for (const opened of closed) this.#forgetOpened(opened)
    const command = closeLckCommand(closed.map(({ number }) => number))
    const closing = this.#isActive ? this.#submit(command) : Promise.reject(new SaError(SA_AIS_ERR_TRY_AGAIN))
    const locks = closed.flatMap(opened => [...opened.locks])
    const ended = locks.map(lock => {
      this.#forget(lock)
      if (lock.claim?.state === 'held') return this.#claims.finish(lock.claim, () => closing)
      return lock.control.abort(new SaError(SA_AIS_ERR_INTERRUPT))
    })
    // What fails now is done when the node is back.
    const results = await Promise.allSettled([closing, ...ended])
    if (results[0]!.status === 'rejected') this.#tidy()
  }

  /** To be waited for with `granted`. */
  want(opened: OpenedLck, wish: LckWish): WantedLck {
    const lock: WantedLck = {
      id: nextId(this.replica.self.nodeId),
      opened,
      wish,
      state: this,
      control: new AbortController(),
      number: 0,
      refusal: undefined,
      claim: undefined,
      ttlMs: 0,
    }
    wanted.set(lock.id, lock)
    opened.locks.add(lock)
    return lock
  }

  /** Resolves to 'granted', or to what it was refused by. */
  async granted(lock: WantedLck, waitMs: number | undefined): Promise<LckAnswer> {
    try {
      const { signal } = lock.control
      const claim = await this.#claims.claim(lock, waitMs === undefined ? { signal } : { signal, waitMs })
      lock.claim = claim
      if (claim.signal.aborted) this.#forget(lock)
      else claim.signal.addEventListener('abort', () => this.#forget(lock))
      return 'granted'
    } catch (error) {
      this.#forget(lock)
      if (lock.refusal === undefined) throw errorOf(error)
      return lock.refusal
    }
  }

  /** One that waits is given up. Resolves when others can have it. `waitMs`: undefined for ever. */
  unlock(lock: WantedLck, waitMs?: number): Promise<void> {
    return within(waitMs, this.#unlock(lock))
  }

  async #unlock(lock: WantedLck): Promise<void> {
    this.#forget(lock)
    if (lock.claim === undefined) {
      lock.control.abort(new SaError(SA_AIS_ERR_INTERRUPT))
      // A node that is cut off gives it up when it is back.
      if (this.#isActive) await this.#submit(unlockLckCommand([lock.number]))
    } else if (lock.claim.state === 'held') {
      const answer = await this.#claims.finish(lock.claim, () => this.#free(lock.number))
      if (answer === 'absent') throw new SaError(SA_AIS_ERR_NOT_EXIST)
    } else throw new SaError(SA_AIS_ERR_NOT_EXIST)
  }

  /** 'absent': the other nodes have freed it before. */
  async #free(number: number): Promise<LckAnswer> {
    const command = unlockLckCommand([number])
    try {
      return await this.replica.submit(command)
    } catch (error) {
      const answer = await this.#submit(command)
      return error instanceof ResultUnknownError ? 'done' : answer
    }
  }

  async purge(opened: OpenedLck): Promise<void> {
    await this.#submitOpened(opened, () => this.#submit(purgeLckCommand(opened.number)))
  }

  async #ask(number: number, lock: WantedLck, mayWait: boolean): Promise<boolean> {
    const { opened, wish } = lock
    lock.number = number
    this.#locks.set(number, lock)
    const command = lockLckCommand({ ...wish, number, open: opened.number, mayWait })
    const answer = await this.#submitOpened(opened, () => {
      // While the resource was opened again, the program may have given up. Nobody would end a request that waits.
      if (this.#locks.get(number) !== lock) throw new SaError(SA_AIS_ERR_INTERRUPT)
      return this.replica.submit(command)
    })
    if (answer === 'granted' || answer === 'waiting') return true
    if (answer === 'full') throw new SaError(SA_AIS_ERR_NO_RESOURCES)
    lock.refusal = answer
    return false
  }

  /** Opens the resource again if the other nodes have closed it while this one was cut off. */
  async #submitOpened(opened: OpenedLck, submit: () => Promise<LckAnswer>): Promise<LckAnswer> {
    for (;;) {
      const answer = await submit()
      if (answer !== 'absent') return answer
      if (!this.#opened.has(opened.number)) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
      await this.#submit(openCommand(opened, true))
    }
  }

  /** For commands that do the same when they are applied twice. */
  async #submit(command: Uint8Array): Promise<LckAnswer> {
    for (;;) {
      try {
        return await this.replica.submit(command)
      } catch (error) {
        // Without a majority, the next attempt is refused.
        if (!(error instanceof ResultUnknownError || error instanceof CommandOutdatedError)) throw errorOf(error)
      }
    }
  }

  #createTable(): LckTable {
    return new LckTable({
      changed: lock => {
        if (this.replica.isOwn(lock)) this.#claims.changed(lock.number)
      },
      openChanged: (open, isOpen) => {
        if (this.replica.isOwn(open) && this.#opened.has(open.number) !== isOpen) this.#tidy()
      },
      blocked: (holder, waiter) => {
        if (this.replica.isOwn(holder)) this.#tell(holder, waiter)
      },
    })
  }

  #tell(holder: LckLock, waiter: LckLock): void {
    this.#toldOf = Math.max(this.#toldOf, waiter.order)
    const held = this.#locks.get(holder.number)
    held?.opened.user.blocked?.(held, waiter)
  }

  #replaced(): void {
    this.#claims.replaced()
    const missed = [...this.replica.machine.blockedBy(this.replica.self, this.#toldOf)]
    for (const [holder, waiter] of missed) this.#tell(holder, waiter)
    this.#tidy()
  }

  #setActive(isActive: boolean, reason: string): void {
    this.#isActive = isActive
    clearTimeout(this.#cutOff)
    if (isActive) {
      this.#claims.resume()
      this.#tidy()
    } else {
      this.#claims.interrupt(reason)
      this.#cutOff = setTimeout(() => this.#giveUpWaiting(), CUT_OFF_MS).unref()
    }
  }

  #giveUpWaiting(): void {
    for (const { claim, control } of this.#locks.values()) {
      if (claim === undefined) control.abort(new SaError(SA_AIS_ERR_TRY_AGAIN))
    }
  }

  /** Makes the shared state have what programs have opened, and nothing else. */
  async #tidy(): Promise<void> {
    if (this.#isTidying || !this.#isActive) return
    this.#isTidying = true
    // What changes in the same moment goes together.
    await Promise.resolve()
    this.#isTidying = false
    const there = new Set(this.replica.machine.opensOf(this.replica.self).map(({ number }) => number))
    const unwanted = [...there].filter(number => !this.#opened.has(number))
    const missing = [...this.#opened.values()].filter(({ isOpen, number }) => isOpen && !there.has(number))
    const commands = missing.map(opened => openCommand(opened, true))
    if (unwanted.length > 0) commands.push(closeLckCommand(unwanted))
    try {
      await Promise.all(commands.map(command => this.replica.submitIfOpen(command)))
    } catch {
      setTimeout(() => this.#tidy(), TIDY_AGAIN_MS).unref()
    }
  }

  #forget(lock: WantedLck): void {
    wanted.delete(lock.id)
    lock.opened.locks.delete(lock)
    this.#locks.delete(lock.number)
  }

  #forgetOpened(opened: OpenedLck): void {
    this.#opened.delete(opened.number)
    opened.user.opened.delete(opened)
  }
}

function openCommand({ number, name, user }: OpenedLck, isCreating: boolean): Uint8Array {
  const { connection, blocked } = user
  return openLckCommand({ number, name, connection, isCreating, hasCallback: blocked !== undefined })
}

/** What the program can try again: the library undoes what may have been done. */
function errorOf(error: unknown): unknown {
  return error instanceof ResultUnknownError ? new SaError(SA_AIS_ERR_TRY_AGAIN) : error
}
