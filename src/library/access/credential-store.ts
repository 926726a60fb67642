// The credentials that this node accepts: those of its file, plus the additions and minus the revocations in one
// entry of the maps service. In: the file, changes. Out: credentials by hash, and whether that view is recent.
//
// A server relies on a linearizable read for TRUST_MS from its sending, and a revocation is acknowledged only after
// that time. From then on, no server starts a call of that credential, even if it is partitioned or was frozen.

import { CsError } from '../../base/cs-errors.js'
import {
  batchDelayMs,
  HEARTBEAT_BATCH_MS,
  isPreferredBatch,
  NO_MAJORITY,
} from '../coordination/common/session-protocol.js'
import { CREDENTIALS_MAP } from '../coordination/maps/commands.js'
import type { VersionedValue } from '../coordination/maps/history.js'
import { type MapReplica, mapsOf } from '../coordination/maps/replica.js'
import type { MapTable } from '../coordination/maps/state.js'
import type { StateFollower } from '../coordination/replica/served-clients.js'
import { invokeSoon } from '../core/callbacks.js'
import { FeatureKey } from '../core/context.js'
import { ClusterError, CommandOutdatedError, quorumFailureOf, ResultUnknownError } from '../core/errors.js'
import type { ClusterHandle } from '../core/handle.js'
import type { Timer, Timers } from '../core/timers.js'
import { checkedCredentials, type HashedCredential } from './credentials.js'

const STORE = new FeatureKey<CredentialStore>()
const KEY = 'list'
const TRUST_MS = 2000
/** Allows for clocks that run at different rates. */
const TRUST_MARGIN_MS = 100
/** Every second tick reads, even if it fires early. */
const REFRESH_MS = 1.5 * HEARTBEAT_BATCH_MS

export interface StoredCredentials {
  readonly credentials: readonly HashedCredential[]
  /** The hashes of revoked credentials of the file. Added ones are deleted instead. */
  readonly revoked: readonly string[]
}

interface Waiter {
  readonly deadline: number
  readonly settle: (problem: string | undefined) => void
}

function storedIn(entry: VersionedValue | undefined): StoredCredentials {
  if (entry === undefined) return { credentials: [], revoked: [] }
  try {
    const { credentials, revoked } = JSON.parse(new TextDecoder().decode(entry.value))
    return { credentials: checkedCredentials(credentials), revoked: revoked.map(String) }
  } catch (cause) {
    throw new ClusterError(CsError.LIBRARY, `the map '${CREDENTIALS_MAP}' has an invalid entry`, { cause })
  }
}

export class CredentialStore {
  /** Called when `find` may give other results. */
  onChange: () => void = () => {}
  /** While this returns true, the view is confirmed in the background, so that calls need not wait. */
  isNeeded: () => boolean = () => false
  readonly #maps: MapReplica
  readonly #timers: Timers
  /** The callers that the read in flight will confirm, and those that have arrived since it was sent. */
  readonly #waiters = { current: new Set<Waiter>(), next: new Set<Waiter>() }
  #file: readonly HashedCredential[] = []
  #view: { readonly table: MapTable; version: number; readonly stored: StoredCredentials } | undefined
  #byHash = new Map<string, HashedCredential>()
  #confirmedAt = Number.NEGATIVE_INFINITY
  #isReading = false
  #isCheckDue = false
  #timer: Timer | undefined
  readonly #follower: StateFollower = {
    applied: () => this.#checkSoon(),
    // The versions of two states are not comparable.
    replaced: () => {
      if (this.#view !== undefined) this.#view.version = -1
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
    this.#maps = mapsOf(cluster)
    this.#timers = cluster.context.timers
  }

  useFile(credentials: readonly HashedCredential[]): void {
    this.#file = credentials
    this.#index()
  }

  get isFresh(): boolean {
    return this.#timers.now() - this.#confirmedAt < TRUST_MS
  }

  /** Looks in this node's copy, which may be stale. Without a copy, nothing is found: anything may be revoked. */
  find(sha256: string): HashedCredential | undefined {
    const { replica } = this.#maps
    const isNotOlder = this.#view === undefined || this.#view.table === replica.machine
    if (isNotOlder && replica.driver?.algorithm.state === 'readonly') this.#tryAdopt(replica.machine)
    return this.#byHash.get(sha256)
  }

  /** Brings the view up to date with a read that starts after this call. Resolves with the reason if that fails. */
  confirm(waitMs: number): Promise<string | undefined> {
    return new Promise(settle => {
      this.#waiters.next.add({ deadline: this.#timers.now() + waitMs, settle })
      this.#timer ??= this.#nextTick()
      this.#read()
    })
  }

  /** Resolves when no server relies on a read from before this call. */
  outlastViews(): Promise<void> {
    return new Promise(resolve => this.#timers.after(TRUST_MS + TRUST_MARGIN_MS, resolve))
  }

  async readStored(): Promise<StoredCredentials> {
    return storedIn((await this.#maps.replica.sync()).find(CREDENTIALS_MAP, KEY))
  }

  /** Commits the result of `next`, which is called again after a conflict. */
  async change(next: (stored: StoredCredentials) => StoredCredentials): Promise<void> {
    const decide = (entry: VersionedValue | undefined): { value: Uint8Array } => ({
      value: Buffer.from(JSON.stringify(next(storedIn(entry)))),
    })
    await this.#maps.service.modify(CREDENTIALS_MAP, KEY, decide, {})
  }

  validWith({ credentials, revoked }: StoredCredentials): readonly HashedCredential[] {
    return [...this.#file.filter(({ sha256 }) => !revoked.includes(sha256)), ...credentials]
  }

  async #read(): Promise<void> {
    if (this.#isReading) return
    this.#isReading = true
    const { current, next } = this.#waiters
    for (const waiter of next) current.add(waiter)
    next.clear()
    const { replica } = this.#maps
    const sentAt = this.#timers.now()
    let problem: string | undefined
    try {
      // Every call depends on this read, so it must not wait behind a flood of writes.
      this.#adopt(await replica.sync(true))
      this.#confirmedAt = sentAt
      // A replica that restarts forgets its followers.
      replica.clients.add(this.#follower)
    } catch (error) {
      // A membership change has interrupted the read. The next tick repeats it.
      if (error instanceof ResultUnknownError || error instanceof CommandOutdatedError) return
      const lack = quorumFailureOf(error)
      problem = lack ? `${NO_MAJORITY}: ${lack}` : `this server cannot check credentials: ${(error as Error).message}`
    } finally {
      this.#isReading = false
    }
    for (const { settle } of current) settle(problem)
    current.clear()
    if (next.size > 0) this.#read()
  }

  /** A read that leaves with the sessions' heartbeats does not wake an idle ring again. */
  #nextTick(): Timer {
    return this.#timers.after(batchDelayMs(this.#timers.timeOfDay()), () => this.#tick()).unref()
  }

  #tick(): void {
    const now = this.#timers.now()
    let isAwaited = false
    for (const waiters of Object.values(this.#waiters)) {
      for (const waiter of waiters) {
        if (now < waiter.deadline) continue
        waiters.delete(waiter)
        waiter.settle(`${NO_MAJORITY}: ${this.#maps.replica.blockingReason ?? 'the voters have not replied in time'}`)
      }
      isAwaited ||= waiters.size > 0
    }
    this.#timer = undefined
    if (!isAwaited && !this.isNeeded()) return
    this.#timer = this.#nextTick()
    const isDue = now - this.#confirmedAt >= REFRESH_MS || isPreferredBatch(this.#timers.timeOfDay())
    if (isAwaited || isDue) this.#read()
  }

  /** Looks at the entry once after a batch of commands. */
  #checkSoon(): void {
    if (this.#isCheckDue) return
    this.#isCheckDue = true
    invokeSoon(() => {
      this.#isCheckDue = false
      const { machine, isActive } = this.#maps.replica
      // The state of a restarted replica may be older than the view.
      if (isActive && machine === this.#view?.table) this.#tryAdopt(machine)
    })
  }

  /** After a failure, the next read reports the error. */
  #tryAdopt(table: MapTable): void {
    try {
      this.#adopt(table)
    } catch {
      this.#confirmedAt = Number.NEGATIVE_INFINITY
    }
  }

  #adopt(table: MapTable): void {
    const entry = table.store.find(CREDENTIALS_MAP, KEY)
    const version = entry?.version ?? 0
    if (table === this.#view?.table && version === this.#view.version) return
    this.#view = { table, version, stored: storedIn(entry) }
    this.#index()
  }

  #index(): void {
    if (this.#view === undefined) return
    this.#byHash = new Map(this.validWith(this.#view.stored).map(credential => [credential.sha256, credential]))
    this.onChange()
  }
}
