// The main thread's view of the engine of its process, in the daemon and in an embedded node. In: snapshots on
// request, membership records, stalls. Out: the facts for metrics, health checks and the status page. It requests at
// most a few snapshots per second, plus one for each membership change.

import { availableMemory, residentMemory } from '../../base/sys/available-memory.js'
import { departureOf } from './departure.js'
import { Fresh } from './fresh.js'
import { LoopDelay } from './loop-delay.js'
import type { MembershipRecord } from './membership-record.js'
import { changeReason, type DepartureCounts, type ProcessFacts } from './metrics.js'
import type { NodeSnapshot } from './snapshot.js'

const RECORDS_KEPT = 50
/** Departures are counted for at most this many node ids. Beyond it, the id that left longest ago is dropped. */
export const DEPARTED_NODES_MAX = 1024
/** The reported start time follows only clock steps of at least this size. Smaller changes would look like restarts. */
const CLOCK_STEP_MS = 1000

export interface MonitoredEngine {
  readonly snapshot: () => Promise<NodeSnapshot>
  /** The stalls of the ring's thread. Undefined until they are watched, and for an engine without its own thread. */
  readonly stalls: () => { readonly count: number; readonly stalledMs: number } | undefined
  /** Why the ring id file cannot be written. */
  readonly ringIdProblem?: () => string | undefined
}

export class NodeMonitor {
  /** Called after each membership change. */
  onChange: (() => void) | undefined
  readonly #engine: MonitoredEngine
  readonly #snapshot: Fresh<NodeSnapshot>
  readonly #records: MembershipRecord[] = []
  readonly #changes = new Map<string, number>()
  readonly #departures = new Map<number, DepartureCounts>()
  /** Created at the first scrape, because its timer would wake an idle application 50 times per second. */
  #delay: LoopDelay | undefined
  #isClosed = false
  #startedAt = startTime()

  constructor(engine: MonitoredEngine) {
    this.#engine = engine
    this.#snapshot = new Fresh(engine.snapshot)
  }

  /** The latest membership changes, newest first. */
  get records(): readonly MembershipRecord[] {
    return this.#records
  }

  /** How long the ring's thread has been stalled; 0 while it runs. */
  get stalledMs(): number {
    return this.#engine.stalls()?.stalledMs ?? 0
  }

  get ringIdProblem(): string | undefined {
    return this.#engine.ringIdProblem?.()
  }

  snapshot(): Promise<NodeSnapshot> {
    return this.#snapshot.get()
  }

  membershipChanged(record: MembershipRecord): void {
    const reason = changeReason(record)
    this.#changes.set(reason, (this.#changes.get(reason) ?? 0) + 1)
    for (const nodeId of record.left) this.#countDeparture(record, nodeId)
    this.#records.unshift(record)
    if (this.#records.length > RECORDS_KEPT) this.#records.pop()
    this.#snapshot.expire()
    this.onChange?.()
  }

  facts(): ProcessFacts {
    if (!this.#isClosed) this.#delay ??= new LoopDelay()
    const startedAt = startTime()
    if (Math.abs(startedAt - this.#startedAt) >= CLOCK_STEP_MS) this.#startedAt = startedAt
    return {
      residentBytes: residentMemory(),
      memoryLimitBytes: availableMemory(),
      loopDelayP99: (this.#delay?.p99Ms ?? 0) / 1000,
      stalls: this.#engine.stalls()?.count ?? 0,
      changes: this.#changes,
      departures: this.#departures,
      startedAt: this.#startedAt,
    }
  }

  close(): void {
    this.#isClosed = true
    this.#delay?.close()
  }

  #countDeparture(record: MembershipRecord, nodeId: number): void {
    const departures = this.#departures
    const counts = departures.get(nodeId) ?? { stopped: 0, lost: 0 }
    const hasStopped = ['left', 'ended', 'restarted', 'killed', 'removed'].includes(departureOf(record, nodeId))
    counts[hasStopped ? 'stopped' : 'lost']++
    departures.delete(nodeId)
    departures.set(nodeId, counts)
    if (departures.size > DEPARTED_NODES_MAX) departures.delete(departures.keys().next().value!)
  }
}

/** The start time of the process, according to the current wall clock. */
function startTime(): number {
  return Date.now() - process.uptime() * 1000
}
