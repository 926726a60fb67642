// What the maps of one process share: their watches, and the order of their updates. In: keys and bytes, and the status
// of the service. Out: reads and writes on the store.

import { RateLimitedLog } from '../../base/log-rate-limit.js'
import { abortable, abortedWriteError } from '../../connection/core/abortable.js'
import { stoppedIfUnreachable } from '../../connection/core/event-stream.js'
import type { CallOptions } from '../../connection/core/validation/call-options.js'
import type { Strictness } from '../../connection/core/validation/ignored-input.js'
import type { HeldLease } from '../leases/lease.js'
import type { VersionedValue } from './history.js'
import { KeyTurns } from './key-turns.js'
import type { EntryOptions } from './options.js'
import type { EntryReader, MapAccess, MapCalls, MapStore } from './store.js'
import type { DisposableMapTracking, WatchRequest } from './watchers.js'
import { MapWatchers } from './watchers.js'

/** The delay before suspended watches try again to catch up. */
const RESUME_RETRY_MS = 100

/** The new value of an entry, or undefined to leave it unchanged. */
type Decide = (entry: VersionedValue | undefined) => { readonly value: Uint8Array | undefined } | undefined

/** The interval between warnings about values that watches cannot read grows to this. */
const WARNING_INTERVAL_MS = 60_000

export class MapService {
  /** @internal */
  readonly warnOfUnreadable: (error: Error) => void
  readonly access: MapAccess
  readonly watchers = new MapWatchers()
  #isResuming = false
  /** Renewed while a watch requires a quorum. It detects a frozen daemon, which reports no membership change. */
  readonly #lease: HeldLease
  readonly #turns = new KeyTurns()

  constructor(access: MapAccess) {
    const { cluster } = access
    this.access = access
    this.watchers.onInterrupted = () => this.#resumeWatches()
    const warnings = new RateLimitedLog(
      (level, _, line) => cluster.context.alert(level, line),
      'warning',
      'CPG',
      WARNING_INTERVAL_MS,
    )
    this.warnOfUnreadable = ({ message }) => {
      const now = cluster.context.timers.now()
      if (warnings.ready(now)) warnings.write(now, `A watch reports a key as absent: ${message}.`)
    }
    this.#lease = access.createLease({
      heartbeat: () => this.access.sync(),
      isNeeded: () => this.watchers.requiresQuorum,
      changed: isValid => {
        if (!isValid) this.watchers.quorumLost(this.access.blockingReason ?? 'the daemon or the server does not reply')
      },
    })
  }

  get strictness(): Strictness {
    return this.access.cluster.context
  }

  async watch<Value>(
    request: WatchRequest<Value>,
    calls: MapCalls = this.access,
  ): Promise<DisposableMapTracking<Value>> {
    const watch = await calls.read(store => store.watch(request))
    if (request.requireQuorum === true) this.monitorQuorum()
    const { entries, revision, unreadable } = watch
    return Object.assign(stoppedIfUnreachable(watch), { entries, revision, unreadable })
  }

  /** Call this after a read, when a watch that requires a quorum has been added. */
  monitorQuorum(): void {
    this.#lease.confirm(this.access.timers.now())
    this.#lease.keep()
  }

  /**
   * Runs a compare-and-set loop, keeping the expiry and owner unless options change them. False if `decide` declines to
   * write.
   */
  modify(
    map: string,
    key: string,
    decide: Decide,
    options: EntryOptions & CallOptions,
    calls: MapCalls = this.access,
  ): Promise<boolean> {
    const { access } = this
    const { ttlMs, ephemeral } = options
    const terms = { signal: options.signal ?? undefined, period: access.period }
    let isWriting = false
    const id = `${map.length}:${map}${key}`
    const newTtlMs = ttlMs === Number.POSITIVE_INFINITY ? 0 : ttlMs
    /** The store that was up to date after this call began. */
    let source: MapStore
    let readEntry: EntryReader
    const prepare = (): Promise<void> =>
      calls.read(async store => {
        readEntry = await store.beginUpdate(map, key, this.#turns.callsOf(id) > 1)
        source = store
      })
    const attempt = async (): Promise<boolean> => {
      for (;;) {
        const entry = await access.read(async store => (store === source ? readEntry() : undefined))
        // The service has restarted in this process.
        if (source !== access.store) {
          await prepare()
          continue
        }
        terms.signal?.throwIfAborted()
        const decision = decide(entry)
        if (decision === undefined) return false
        const { value } = decision
        if (entry === undefined && value === undefined) return true
        const swap = { map, key, version: entry?.version ?? 0, value, ttlMs: newTtlMs, ephemeral }
        isWriting = true
        if ((await calls.write('map.swap', swap, terms)).succeeded) return true
        isWriting = false
        if (terms.signal?.aborted) throw abortedWriteError(terms.signal, false)
      }
    }
    const errorOf = (signal: AbortSignal): unknown => (isWriting ? undefined : abortedWriteError(signal, false))
    const modifying = abortable(terms.signal, () => this.#turns.run(id, prepare, attempt), errorOf)
    return calls.track?.(modifying) ?? modifying
  }

  activeChanged(isActive: boolean, reason: string, keepsOwnership: boolean): void {
    if (isActive) queueMicrotask(() => this.#resumeWatches())
    // Deferred: if the service closes, the watches end with that cause.
    else if (!keepsOwnership) queueMicrotask(() => this.watchers.quorumLost(reason))
  }

  async #resumeWatches(): Promise<void> {
    const { access, watchers } = this
    if (this.#isResuming) return
    this.#isResuming = true
    while (watchers.needsResume && access.isActive) {
      try {
        await access.read(store => store.resumeWatches())
      } catch {
        await new Promise<void>(resolve => access.timers.after(RESUME_RETRY_MS, resolve).unref())
      }
    }
    this.#isResuming = false
  }
}
