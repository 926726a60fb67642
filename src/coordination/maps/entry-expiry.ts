// The background work for the maps or retained events in this process's copy of the state: it deletes expired entries,
// and frees deleted ones. In: the deadline index. Out: commands that expire entries.
//
// An entry expires at its deadline in the service time. One from an old log gets that deadline with the first command;
// until then, its time counts from when this host stored it.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Timer } from '../../connection/core/timers.js'
import type { ServiceReplica } from '../service/service-replica.js'
import { ENTRY_WORK_PER_STEP, entryWork } from '../state-machine/entry-work.js'
import { expireEntriesCommand } from './commands.js'
import type { SharedEntry } from './entry-record.js'
import { DeadlineClock, type EntryStore, type IndexedDeadline } from './entry-store.js'
import { type MapAnswer, type MapObserver, MapTable } from './state.js'

/** The client that set an entry expires it. Others wait this much longer, in case that client is gone. */
const OWNER_FIRST_MS = 1000
/** The longest interval between sweeps, because the service time may jump. A failed sweep is repeated after it. */
const SWEEP_MS = 1000
/** The shortest interval, so that entries expire in batches. */
const TOGETHER_MS = 50
/** One command is in flight at a time. It deletes this much more than writers have added since the previous one. */
const BATCH_WORK = 2 * ENTRY_WORK_PER_STEP
const BATCH_ENTRIES_MAX = 5000
const MICROS_PER_MS = 1000
const NEVER = Number.POSITIVE_INFINITY

export class EntryExpiry {
  readonly #replica: ServiceReplica<MapTable, MapAnswer>
  /** Undefined while the replica is closed. Work on any other store stops at its next step. */
  #store: EntryStore | undefined
  #tidied: EntryStore | undefined
  #swept: EntryStore | undefined
  #timer: Timer | undefined
  #nextSweepMs = NEVER
  #earliestSweepMs = 0
  /** The sum over all writes with a TTL. */
  #writtenWork = 0
  /** A service time of the state, and when this host first saw it. */
  #seen = { micros: 0, atMs: 0 }

  constructor(replica: ServiceReplica<MapTable, MapAnswer>) {
    this.#replica = replica
  }

  /** Creates a state machine whose entries this object expires. */
  createTable(options: { readonly observer?: MapObserver; readonly historyChanges?: number }): MapTable {
    const table: MapTable = new MapTable(entry => this.#wake(table.store, entry), {
      ...options,
      localMs: () => this.#replica.timers.now(),
    })
    return table
  }

  activeChanged(isActive: boolean): void {
    // Any command assigns deadlines to entries written before feature level 4.
    if (isActive && this.#replica.machine.lacksDeadlines) queueMicrotask(() => this.#expire([]))
  }

  closed(): void {
    this.#store = undefined
    this.#timer?.cancel()
    this.#nextSweepMs = NEVER
  }

  #wake(store: EntryStore, entry: SharedEntry | undefined): void {
    this.#store = store
    if (entry === undefined) this.#tidy(store)
    else this.#writtenWork += entryWork(entry)
    this.#sweepIn(entry?.ttlMs ?? 0)
  }

  async #tidy(store: EntryStore): Promise<void> {
    if (this.#tidied === store) return
    this.#tidied = store
    do await nextTurn()
    while (store === this.#store && store.tidy(ENTRY_WORK_PER_STEP))
    if (this.#tidied === store) this.#tidied = undefined
  }

  #sweepIn(delayMs: number): void {
    if (!this.#store?.totals.withTtl) return
    const { timers } = this.#replica
    const now = timers.now()
    const next = Math.max(this.#earliestSweepMs, now + Math.min(delayMs, SWEEP_MS))
    if (next >= this.#nextSweepMs) return
    this.#timer?.cancel()
    this.#nextSweepMs = next
    this.#timer = timers.after(Math.max(1, Math.ceil(next - now)), () => this.#sweep()).unref()
  }

  async #sweep(): Promise<void> {
    const store = this.#store!
    this.#nextSweepMs = NEVER
    this.#earliestSweepMs = this.#replica.timers.now() + TOGETHER_MS
    if (this.#swept === store) return this.#sweepIn(0)
    this.#swept = store
    const delaysMs = await Promise.all(Object.values(DeadlineClock).map(each => this.#expireDue(store, each)))
    if (this.#swept === store) this.#swept = undefined
    this.#sweepIn(Math.min(...delaysMs))
  }

  /** Returns the time until the next entry is due. */
  async #expireDue(store: EntryStore, kind: DeadlineClock): Promise<number> {
    let delayMs = NEVER
    let previous: IndexedDeadline | undefined
    let written = this.#writtenWork
    while (store === this.#store) {
      const [now, unit] =
        kind === DeadlineClock.LOCAL ? [this.#replica.timers.now(), 1] : [this.#serviceTime(), MICROS_PER_MS]
      const due: SharedEntry[] = []
      const workMax = BATCH_WORK + this.#writtenWork - written
      written = this.#writtenWork
      let work = 0
      for (
        let next = store.deadlineAfter(kind, previous);
        next && work < workMax && due.length < BATCH_ENTRIES_MAX;
        next = store.deadlineAfter(kind, next)
      ) {
        const leftMs = (next.deadline - now) / unit
        const graceMs = leftMs > 0 || this.#replica.isInCharge({ owner: next.owner, number: 0 }) ? 0 : OWNER_FIRST_MS
        if (leftMs + graceMs > 0) delayMs = Math.min(delayMs, leftMs + graceMs)
        if (leftMs > 0) break
        const entry = leftMs + graceMs > 0 ? undefined : store.at(next.mapId, next.position)
        // Once an entry has a deadline in the service time, its local one is void.
        if (entry !== undefined && (kind === DeadlineClock.SERVICE || entry.expiresAt === 0)) due.push(entry)
        work += entryWork(entry)
        previous = next
      }
      const [first] = due
      if (first !== undefined) {
        await this.#expire(due)
        if (store.find(first.map, first.key)?.version === first.version) return SWEEP_MS
      }
      if (work < BATCH_WORK) break
      await nextTurn()
    }
    return delayMs
  }

  /** Without a clock, a lower bound. */
  #serviceTime(): number {
    const nowMs = this.#replica.timers.now()
    const micros = this.#replica.machine.timeMicros
    if (micros !== this.#seen.micros) this.#seen = { micros, atMs: nowMs }
    return this.#replica.now() ?? micros + (nowMs - this.#seen.atMs) * MICROS_PER_MS
  }

  #expire(entries: readonly SharedEntry[]): Promise<void> {
    return this.#replica.submitIfOpen(expireEntriesCommand(entries)).catch(() => {})
  }
}
