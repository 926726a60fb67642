// The credentials that this node accepts: those of its file, plus the additions and minus the revocations of
// credential-sources.ts. In: the file, changes. Out: credentials by hash, and whether that view is recent.
//
// A server relies on a linearizable read for TRUST_MS from its sending, and a revocation is acknowledged only after
// that time. From then on, no server starts a call of that credential, even if it is partitioned or was frozen.

import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import { invokeSoon } from '../../connection/core/callbacks.js'
import { FeatureKey } from '../../connection/core/context.js'
import { conditionOf, quorumFailureOf } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer, Timers } from '../../connection/core/timers.js'
import type { StateFollower } from '../../coordination/service/served-clients.js'
import { batchDelayMs, HEARTBEAT_BATCH_MS, isPreferredBatch } from '../../coordination/sessions/protocol.js'
import {
  CredentialSources,
  isInterruptedByRing,
  parseStoredCredentials,
  type StoredCredentials,
  validCredentials,
} from './credential-sources.js'
import type { HashedCredential } from './credentials.js'
import type { ConnectionRefusal } from './refusals.js'

const STORE = new FeatureKey<CredentialStore>()
const TRUST_MS = 2000
/** Allows for clocks that run at different rates. */
const TRUST_MARGIN_MS = 100
/** Every second tick reads, even if it fires early. */
const REFRESH_MS = 1.5 * HEARTBEAT_BATCH_MS

type Source = 'locks' | 'maps'

interface Waiter {
  /** Only a read with a higher number confirms it. */
  readonly lastRead: number
  readonly deadline: number
  readonly settle: (problem: ConnectionRefusal | undefined) => void
}

/** The other servers may have a majority. */
function withoutMajority(lack: string): ConnectionRefusal {
  return { kind: 'unconfirmed', reason: `${ERROR_SENTENCES.no_majority}: ${lack}`, condition: 'no_majority' }
}

export class CredentialStore {
  /** Called when `find` may give other results. */
  onChange: () => void = () => {}
  /** While this returns true, the view is confirmed in the background, so that calls need not wait. */
  isNeeded: () => boolean = () => false
  readonly #sources: CredentialSources
  readonly #timers: Timers
  /** Oldest first. */
  readonly #waiters = new Set<Waiter>()
  /** The reads in flight. `isOutdated`: another must follow at once. */
  readonly #reads = new Map<Source, { isOutdated: boolean }>()
  /** Reads are numbered when they are sent. */
  #lastRead = 0
  #file: readonly HashedCredential[] = []
  #view: { read: number; readonly json: string; readonly stored: StoredCredentials } | undefined
  #byHash = new Map<string, HashedCredential>()
  #confirmedAt = Number.NEGATIVE_INFINITY
  #localVersion = 0
  #isCheckDue = false
  #timer: Timer | undefined
  readonly #follower: StateFollower = {
    applied: () => this.#checkSoon(),
    // The versions of two states are not comparable.
    replaced: () => {
      this.#localVersion = -1
      this.#checkSoon()
    },
    activeChanged: () => this.#checkSoon(),
    lost: () => {},
    ended: () => {},
  }

  static of(cluster: ClusterHandle): CredentialStore {
    return cluster.context.feature(STORE, () => new CredentialStore(cluster))
  }

  private constructor(cluster: ClusterHandle) {
    this.#sources = new CredentialSources(cluster)
    this.#timers = cluster.context.timers
  }

  useFile(credentials: readonly HashedCredential[]): void {
    this.#file = credentials
    this.#index()
  }

  /** The time since the sending of the last successful read. */
  get ageMs(): number {
    return this.#timers.now() - this.#confirmedAt
  }

  get isFresh(): boolean {
    return this.ageMs < TRUST_MS
  }

  /** Maps without data fail no readiness check while they need a forced recovery, but new connections wait for them. */
  get problem(): string | undefined {
    const { maps, hasCopy } = this.#sources
    if (hasCopy || !maps.driver?.algorithm.blockingReason?.isUnused) return undefined
    return `this server cannot check credentials without the maps: ${maps.blockingReason}`
  }

  /** Looks in this node's copy, which may be stale. Without a copy, nothing is found: anything may be revoked. */
  find(sha256: string): HashedCredential | undefined {
    if (this.#view !== undefined) return this.#byHash.get(sha256)
    if (this.#sources.maps.driver?.algorithm.state !== 'readonly') return undefined
    try {
      return this.validWith(parseStoredCredentials(this.#sources.local)).find(each => each.sha256 === sha256)
    } catch {
      // The next read reports the error.
      return undefined
    }
  }

  /** Brings the view up to date with a read that starts after this call. Resolves with the reason if that fails. */
  confirm(waitMs: number): Promise<ConnectionRefusal | undefined> {
    return new Promise(settle => {
      this.#waiters.add({ lastRead: this.#lastRead, deadline: this.#timers.now() + waitMs, settle })
      this.#timer ??= this.#nextTick()
      this.#refresh()
    })
  }

  /** Resolves when no server relies on a read from before this call. */
  outlastViews(): Promise<void> {
    return new Promise(resolve => this.#timers.after(TRUST_MS + TRUST_MARGIN_MS, resolve))
  }

  async readStored(): Promise<StoredCredentials> {
    return parseStoredCredentials(await this.#sources.readOriginal())
  }

  /** Commits the result of `next`, which is called again after a conflict. */
  change(next: (stored: StoredCredentials) => StoredCredentials): Promise<void> {
    return this.#sources.change(next)
  }

  /** Completes the changes whose callers have got an error. */
  async completeChanges(): Promise<void> {
    await this.#sources.confirmCopy()
    await this.outlastViews()
  }

  validWith(stored: StoredCredentials): readonly HashedCredential[] {
    return validCredentials(this.#file, stored)
  }

  /** Starts to copy the list to the locks, unless they have it. */
  ensureCopy(): void {
    if (!this.#sources.hasCopy) this.#read('maps')
  }

  /** Reads both services, so that neither one's clients depend on the other. */
  #refresh(): void {
    if (this.#sources.hasCopy) this.#read('locks')
    this.#read('maps')
  }

  async #read(source: Source): Promise<void> {
    const earlier = this.#reads.get(source)
    if (earlier !== undefined) {
      earlier.isOutdated = true
      return
    }
    const sources = this.#sources
    const state = { isOutdated: false }
    const read = ++this.#lastRead
    const sentAt = this.#timers.now()
    this.#reads.set(source, state)
    try {
      const json = await (source === 'maps' ? sources.readOriginal() : sources.readCopy())
      if (json === undefined) return
      this.#adopt(json, read, sentAt)
      this.#settle(read, undefined)
      // A replica that restarts forgets its followers.
      sources.maps.clients.add(this.#follower)
      if (source === 'maps') {
        this.#localVersion = sources.localVersion
        sources.repairCopy(json)
      }
    } catch (error) {
      // The next tick repeats the read, unless the other service confirms the view first.
      if (isInterruptedByRing(error) || source === 'locks' || sources.hasCopy) return
      const lack = quorumFailureOf(error)
      const reason = `this server cannot check credentials: ${(error as Error).message}`
      const halt = conditionOf(error) === 'halted' && { condition: 'halted' as const }
      this.#settle(read, lack ? withoutMajority(lack) : { kind: 'unconfirmed', reason, ...halt })
    } finally {
      this.#reads.delete(source)
    }
    if (state.isOutdated) this.#read(source)
  }

  #settle(read: number, problem: ConnectionRefusal | undefined): void {
    for (const waiter of this.#waiters) {
      if (waiter.lastRead >= read) return
      this.#waiters.delete(waiter)
      waiter.settle(problem)
    }
  }

  /** A read that leaves with the sessions' heartbeats does not wake an idle ring again. */
  #nextTick(): Timer {
    return this.#timers.after(batchDelayMs(this.#timers.timeOfDay()), () => this.#tick()).unref()
  }

  #tick(): void {
    const now = this.#timers.now()
    for (const waiter of this.#waiters) {
      if (now < waiter.deadline) continue
      this.#waiters.delete(waiter)
      waiter.settle(withoutMajority(this.#sources.maps.blockingReason ?? 'the voters have not replied in time'))
    }
    const isAwaited = this.#waiters.size > 0
    this.#timer = undefined
    if (!isAwaited && !this.isNeeded()) return
    this.#timer = this.#nextTick()
    const isDue = now - this.#confirmedAt >= REFRESH_MS || isPreferredBatch(this.#timers.timeOfDay())
    if (isAwaited || isDue) this.#refresh()
  }

  /** Looks at the entry once after a batch of commands. */
  #checkSoon(): void {
    if (this.#isCheckDue) return
    this.#isCheckDue = true
    invokeSoon(() => {
      this.#isCheckDue = false
      const { maps, localVersion } = this.#sources
      if (!maps.isActive || localVersion === this.#localVersion) return
      // The local entry cannot be adopted: it may be older than a view from the locks.
      this.#localVersion = localVersion
      this.#confirmedAt = Number.NEGATIVE_INFINITY
      this.#refresh()
    })
  }

  #adopt(json: string, read: number, sentAt: number): void {
    // The reply of a slow service may lack a revocation that a later read has seen.
    if (read < (this.#view?.read ?? 0)) return
    if (json === this.#view?.json) this.#view.read = read
    else {
      this.#view = { read, json, stored: parseStoredCredentials(json) }
      this.#index()
    }
    this.#confirmedAt = sentAt
  }

  #index(): void {
    if (this.#view === undefined) return
    this.#byHash = new Map(this.validWith(this.#view.stored).map(credential => [credential.sha256, credential]))
    this.onChange()
  }
}
