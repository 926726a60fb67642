// The maps of one process: its copy of the state if it has one, the expiry of entries, and its watches. Retained events
// use another instance. In: keys and bytes. Out: commands for the replica, and reads that see no expired entry.

import { CsError } from '../../../base/cs-errors.js'
import { RateLimitedLog } from '../../../base/log-rate-limit.js'
import { ClusterError, CommandOutdatedError, ResultUnknownError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import type { Strictness } from '../../core/ignored-input.js'
import { includesMember } from '../../core/members.js'
import { isBaseLevel } from '../../replication/consensus/features.js'
import type { ServerCaller } from '../client/server-caller.js'
import { clock } from '../common/clock.js'
import type { ScanTurn } from '../common/event-sink.js'
import { ExpiryWatch } from '../common/expiry.js'
import { Lease } from '../common/lease.js'
import { ServiceReplica } from '../service/service-replica.js'
import type { Owner } from '../state/tickets.js'
import { entryIdOf } from './catch-up.js'
import {
  changeCommand,
  clearCommand,
  type Expected,
  expireEntriesCommand,
  incrementCommand,
  type MapWriteRequest,
  transactCommand,
} from './commands.js'
import type { VersionedValue } from './history.js'
import { KeyTurns } from './key-turns.js'
import { commandTtlOf, type EntryOptions } from './options.js'
import { type MapAnswer, MapTable, type SharedEntry } from './state.js'
import { ThinWatches } from './thin-watches.js'
import { type KeyedValue, type MapTracking, MapWatchers, type WatchRequest, withPrefix } from './watchers.js'

/** The client that set an entry expires it. Others wait this much longer, in case that client is gone. */
const OWNER_FIRST_MS = 1000
/** A read deletes at most this many expired entries. Its command advances the service time, which hides the rest. */
const READ_EXPIRES_MAX = 10_000

/** The delay before suspended watches try again to catch up. */
const RESUME_RETRY_MS = 100

type EntrySelector = (table: MapTable) => Iterable<SharedEntry | undefined>
/** The new value of an entry, or undefined to leave it unchanged. */
type Decide = (entry: VersionedValue | undefined) => { readonly value: Uint8Array | undefined } | undefined

/** The interval between warnings about values that watches skip grows to this. */
const WARNING_INTERVAL_MS = 60_000

export class MapService {
  /** @internal */
  readonly warnOfUnreadable: (error: Error) => void
  readonly replica: ServiceReplica<MapTable, MapAnswer>
  readonly watchers = new MapWatchers()
  readonly #thinWatches = new ThinWatches(this.watchers, () => this.#resumeWatches())
  readonly #isForEvents: boolean
  #isResuming = false
  readonly #expiry: ExpiryWatch<SharedEntry>
  /** Renewed while a watch requires a quorum. It detects a frozen daemon, which reports no membership change. */
  readonly #lease: Lease
  readonly #turns = new KeyTurns()
  /** Pending while the entries that expired during a stop of all nodes are deleted. */
  #purging: Promise<void> | undefined

  constructor(cluster: ClusterHandle, kind: string) {
    const warnings = new RateLimitedLog(
      (level, _, line) => cluster.context.alert(level, line),
      'warning',
      'CPG',
      WARNING_INTERVAL_MS,
    )
    this.warnOfUnreadable = ({ message }) => {
      const now = cluster.context.timers.now()
      if (warnings.ready(now)) warnings.write(now, `A watch skips a value: ${message}.`)
    }
    this.#isForEvents = kind === 'events'
    this.#expiry = new ExpiryWatch(
      entries => this.#expireInBackground(entries),
      () => this.replica.now(),
      cluster.context.timers,
    )
    this.#lease = new Lease(cluster, {
      heartbeat: () => this.replica.sync(),
      isNeeded: () => this.watchers.requiresQuorum,
      changed: isValid => {
        if (!isValid) this.watchers.quorumLost(this.replica.blockingReason ?? 'the daemon or the server does not reply')
      },
    })
    const options = {
      restarted: (replicas: readonly Owner[]) => this.#restarted(replicas),
      observer: this.watchers,
      // Retained events have no watches.
      ...(this.#isForEvents && { historyChanges: 0 }),
    }
    const create = (): MapTable => new MapTable((before, after) => this.#changed(before, after), options)
    this.replica = new ServiceReplica(cluster, kind, create, {
      replaced: () => {},
      activeChanged: (isActive, reason, keepsOwnership) => {
        // Deferred: if the service closes, the watches end with that cause.
        if (!isActive && !keepsOwnership) queueMicrotask(() => this.watchers.quorumLost(reason))
        // Any command assigns deadlines to entries written before feature level 4.
        if (isActive && this.replica.machine.lacksDeadlines) queueMicrotask(() => this.#expireInBackground([]))
        if (isActive) queueMicrotask(() => this.#resumeWatches())
      },
      closed: (error, willRestart) => {
        this.#expiry.clear()
        if (willRestart) this.watchers.suspend(this.replica.machine, error.message)
        else this.watchers.end(error)
      },
    })
  }

  get strictness(): Strictness {
    return this.replica.cluster.context
  }

  /** Returns the up-to-date state. With `isLocal`, returns the local copy, which may be stale. */
  async table(isLocal = false): Promise<MapTable> {
    if (isLocal) return this.replica.checkCopy(await this.replica.open())
    const table = this.replica.checkCopy(await this.replica.sync())
    if (this.#purging !== undefined) await this.#purging
    return table
  }

  /**
   * Returns the state for a read of the selected entries. If one of them is past its deadline, the expiry is committed
   * first: otherwise a node whose clock is a little behind could still renew an entry that this read has reported as
   * absent.
   */
  async settled(select: EntrySelector, isLocal = false, turn?: ScanTurn): Promise<MapTable> {
    const table = await this.table(isLocal)
    if (turn !== undefined) await turn()
    const expiring = isLocal ? undefined : this.#commitExpiry(table, select)
    if (expiring === undefined) return table
    await expiring
    return table === this.replica.machine ? table : this.settled(select)
  }

  /** False for an entry that a read must not return. */
  isVisible(table: MapTable, entry: SharedEntry, isLocal = false): boolean {
    // rule: reads-hide-expired-entries
    if (table.hasExpired(entry)) return false
    return !isLocal || entry.expiresAt === 0 || entry.expiresAt > (this.replica.now() ?? 0)
  }

  /** The entries with that key prefix that have not expired, in insertion order. */
  entries(map: string, prefix = '', isLocal = false, turn?: ScanTurn): Promise<readonly KeyedValue[]> {
    const [call, args] = this.#isForEvents
      ? ['service.retained', { channel: map }]
      : ['map.entries', { map, prefix, local: isLocal }]
    return this.replica.query(
      async server => (await server.list<{ entries: readonly KeyedValue[] }>(call, args)).entries,
      async () => {
        const table = await this.settled(table => withPrefix(table, map, prefix), isLocal, turn)
        return withPrefix(table, map, prefix).filter(entry => this.isVisible(table, entry, isLocal))
      },
    )
  }

  async watch<Value>(request: WatchRequest<Value>): Promise<MapTracking<Value>> {
    const watch = await this.replica.query(
      server => this.#thinWatches.open(server, request),
      () => this.#watchCopy(request),
    )
    if (request.requireQuorum === true) this.monitorQuorum()
    return watch
  }

  async #watchCopy<Value>(request: WatchRequest<Value>): Promise<MapTracking<Value>> {
    const table = await this.settled(table => withPrefix(table, request.map, request.prefix))
    request.signal?.throwIfAborted()
    if (request.afterRevision !== undefined) this.checkLevel('watch with afterRevision')
    const watch = this.watchers.open(table, request)
    // An outage may have started since the table was read.
    if (this.replica.restarter?.isRestarting) this.watchers.suspend(table, this.replica.blockingReason ?? '')
    return watch
  }

  /** Call this after a read, when a watch that requires a quorum has been added. */
  monitorQuorum(): void {
    this.#lease.confirm(this.replica.timers.now())
    this.#lease.keep()
  }

  checkLevel(operation: string): void {
    if (isBaseLevel(this.replica.level)) throw this.replica.unsupported(operation)
  }

  /** `connection` is the client of a coordination server that owns an ephemeral entry. */
  set(map: string, key: string, value: Uint8Array, options: EntryOptions, connection?: number): Promise<unknown> {
    const { ttlMs } = options
    const ephemeral = options.ephemeral === true
    if (ttlMs !== 'keep') return this.change(map, key, value, 'any', { ttlMs, ephemeral }, connection)
    const command = transactCommand(map, [], [{ key, value, isEphemeral: ephemeral, ttlMs }])
    return this.submitTimed("ttlMs: 'keep'", command, connection)
  }

  async increment(map: string, key: string, by: number, ttlMs: number | undefined): Promise<number> {
    const { isDone, count } = await this.submitTimed('increment', incrementCommand(map, key, by, commandTtlOf(ttlMs)))
    if (isDone) return count!
    const reason = count === undefined ? 'its value is not a safe integer' : `${count} + ${by} is not a safe integer`
    const error = new ClusterError(
      CsError.INVALID_PARAM,
      `the entry '${key}' of the map '${map}' cannot be incremented: ${reason}`,
    )
    error.applied = 'no'
    throw error
  }

  /** Replaces an entry, including its expiry. Resolves with false if its version is not the expected one. */
  async change(
    map: string,
    key: string,
    value: Uint8Array | undefined,
    expected: Expected,
    { ttlMs, ephemeral }: { readonly ttlMs?: number | undefined; readonly ephemeral?: boolean } = {},
    connection?: number,
  ): Promise<boolean> {
    const isEphemeral = ephemeral === true
    const request = { map, key, value, expected, isEphemeral, ttlMs: commandTtlOf(ttlMs), clock: this.#clock() }
    return (await this.replica.submit(changeCommand(request), undefined, connection)).isDone
  }

  async clear(map: string): Promise<void> {
    await this.replica.submit(clearCommand(map))
  }

  /** Submits a command of feature level 4. `operation` names it in the error below that level. */
  submitTimed(operation: string, command: Uint8Array, connection?: number): Promise<MapAnswer> {
    const source = (level: number): Uint8Array => {
      if (isBaseLevel(level)) throw this.replica.unsupported(operation)
      return command
    }
    return this.replica.submit(source, undefined, connection)
  }

  /**
   * Runs a compare-and-set loop, keeping the expiry and owner unless options change them. False if `decide` declines to
   * write.
   */
  modify(map: string, key: string, decide: Decide, { ttlMs, ephemeral }: EntryOptions): Promise<boolean> {
    const { replica } = this
    const id = entryIdOf(map, key)
    /** The state that was up to date after this call began. */
    let source: MapTable | ServerCaller
    /** The entry as that read returned it, which saves a thin client a call unless it must wait for its turn. */
    let fetched: Partial<VersionedValue> | undefined
    const syncServer = async (server: ServerCaller): Promise<ServerCaller> => {
      if (this.#turns.callsOf(id) > 1) await server.call('service.sync')
      else fetched = await server.call('map.get', { map, key })
      return server
    }
    const prepare = async (): Promise<void> => {
      fetched = undefined
      source = await replica.query<MapTable | ServerCaller>(syncServer, () => this.table())
    }
    const fetch = async (server: ServerCaller): Promise<VersionedValue | undefined> => {
      const { value, version = 0 } =
        fetched ?? (await server.call<Partial<VersionedValue>>('service.entry', { map, key }))
      fetched = undefined
      return value && { value, version }
    }
    return this.#turns.run(id, prepare, async () => {
      for (;;) {
        const entry = await (source instanceof MapTable
          ? this.entryToModify(source, map, key)
          : replica.query(fetch, async () => undefined))
        // The service has restarted in this process.
        if (source !== (replica.thin?.server ?? replica.machine)) {
          await prepare()
          continue
        }
        const decision = decide(entry)
        if (decision === undefined) return false
        const { value } = decision
        if (entry === undefined && value === undefined) return true
        const write = { key, value, isEphemeral: ephemeral ?? 'keep', ttlMs: commandTtlOf(ttlMs ?? 'keep') } as const
        const answer = await this.replica.submit(level => this.#swapCommand(level, map, entry, write, ttlMs === 'keep'))
        // After a conflict, this node's copy already has the newer entry.
        if (answer.isDone) return true
      }
    })
  }

  /** The entry in `table`, unless it has expired. It does not bring the table up to date. */
  async entryToModify(table: MapTable, map: string, key: string): Promise<VersionedValue | undefined> {
    await this.#purging
    await this.#commitExpiry(table, () => [table.find(map, key)])
    const entry = table.find(map, key)
    return entry && this.isVisible(table, entry) ? entry : undefined
  }

  /**
   * Builds a compare-and-set command. At feature level 1, it cannot keep the TTL or owner, and throws if `mustKeep`.
   */
  #swapCommand(
    level: number,
    map: string,
    entry: VersionedValue | undefined,
    write: MapWriteRequest,
    mustKeep: boolean,
  ): Uint8Array {
    const { key, value, isEphemeral, ttlMs } = write
    const version = entry?.version ?? 0
    if (!isBaseLevel(level)) return transactCommand(map, [{ key, version }], [write])
    if (mustKeep) throw this.replica.unsupported("ttlMs: 'keep'")
    const lifetime = { isEphemeral: isEphemeral === true, ttlMs: ttlMs === 'keep' ? 0 : ttlMs }
    return changeCommand({ map, key, value, expected: version, ...lifetime, clock: this.#clock() })
  }

  async #resumeWatches(): Promise<void> {
    const { replica, watchers } = this
    if (this.#isResuming) return
    this.#isResuming = true
    while ((watchers.hasSuspended || this.#thinWatches.hasInterrupted) && replica.isActive) {
      try {
        await (replica.thin === undefined ? this.#resumeOnCopy() : this.#thinWatches.resume(replica.thin.server))
      } catch {
        await new Promise<void>(resolve => replica.timers.after(RESUME_RETRY_MS, resolve).unref())
      }
    }
    this.#isResuming = false
  }

  /** Reads first, because a replica that has just started may be behind the table that the watches have seen. */
  async #resumeOnCopy(): Promise<void> {
    const table = await this.table()
    if (table !== this.replica.machine || !this.replica.isActive) return
    this.watchers.resume(table)
    this.#thinWatches.resumeOnCopy(table)
  }

  #clock(): number {
    return clock(this.replica.timers)
  }

  /** Commits the expiry of selected entries whose deadline has passed. Returns undefined if there are none. */
  #commitExpiry(table: MapTable, select: EntrySelector): Promise<unknown> | undefined {
    const now = this.replica.now() ?? 0
    const overdue: SharedEntry[] = []
    for (const entry of select(table)) {
      if (entry === undefined || entry.expiresAt === 0 || entry.expiresAt > now) continue
      if (overdue.push(entry) === READ_EXPIRES_MAX) break
    }
    // rule: read-commits-expiry
    if (overdue.length > 0 || table.lacksDeadlines) return this.#expireForRead(overdue)
    return undefined
  }

  /** Commits an expiry, retrying the idempotent command so that a membership change does not fail the read. */
  async #expireForRead(entries: readonly SharedEntry[]): Promise<void> {
    for (;;) {
      try {
        await this.replica.submit(expireEntriesCommand(entries))
        return
      } catch (error) {
        if (!(error instanceof ResultUnknownError || error instanceof CommandOutdatedError)) throw error
        // This rejects, and ends the loop, if the service does not recover.
        await this.replica.sync()
      }
    }
  }

  #expireInBackground(entries: readonly SharedEntry[]): Promise<void> {
    return this.replica.submitIfOpen(expireEntriesCommand(entries)).catch(() => {})
  }

  async #restarted(replicas: readonly Owner[]): Promise<void> {
    // Ignore a restart that this replica was not part of: it is an earlier one, replayed from the log on disk.
    if (!includesMember(replicas, this.replica.self)) return
    // rule: maps-count-downtime
    const purging = this.#expiry.countDowntime(({ version }) => version)
    this.#purging = purging
    await purging
    if (this.#purging === purging) this.#purging = undefined
  }

  #changed(before: SharedEntry | undefined, after: SharedEntry | undefined): void {
    if (before !== undefined) this.#expiry.delete(before)
    if (after !== undefined) this.#expiry.add(after, this.replica.isInCharge(after) ? 0 : OWNER_FIRST_MS)
  }
}
