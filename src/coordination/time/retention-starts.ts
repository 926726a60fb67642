// Records when retention periods began, for state machines whose snapshots lack that (`starts` in
// ../state-machine/connections.ts). In: the start and end of each retention, the service time. Out: deadlines in
// service time. A retention that begins at an unknown time, such as at a membership change, starts at the next time
// stamp.

import { recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import type { SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { HeapViews, ViewedMap } from '../state-machine/heap-views.js'
import { eachOf, encodedView, stepsOf } from '../state-machine/steps.js'

const MICROSECONDS_PER_MS = 1000
const START = recordOf({ id: U53, since: U53 })

export class RetentionStarts {
  #views = new HeapViews()
  /**
   * The start of each retention in microseconds, by id: service time from feature level 4 on, wall-clock time before.
   */
  since = new ViewedMap<number, number>(this.#views)
  /** Retentions that may be missing from `since`, each with the time of day of its beginning, or 0. */
  #unstarted = new Map<number, number>()
  #isTimed = false
  /** The service time of the current change; 0 if it is not known. */
  #time = 0
  #latest = 0
  /** True if the next call of `advance` carries the time of a snapshot, not of a command. */
  #isRestored = false

  /** Returns the end of a retention in service time, or undefined if it is not known yet. */
  expiresAt(id: number, ttlMs: number): number | undefined {
    const since = this.#isTimed ? this.since.get(id) : undefined
    return since === undefined ? undefined : since + ttlMs * MICROSECONDS_PER_MS
  }

  /** Starts a retention period. `timeOfDay` is 0 if unknown, and matters only for retentions from feature level 1. */
  begin(id: number, timeOfDay: number): void {
    // rule: retention-starts-in-service-time
    if (this.#time > 0) this.since.set(id, this.#time)
    else if (!this.since.has(id)) this.#unstarted.set(id, timeOfDay)
  }

  /** Starts a retention period. At feature level 1 it starts at `timeOfDay`, as older replicas expect. */
  beginStored(id: number, timeOfDay: number): void {
    if (!this.#isTimed && timeOfDay > 0) this.since.set(id, timeOfDay)
    else this.begin(id, timeOfDay)
  }

  end(id: number): void {
    this.since.delete(id)
    this.#unstarted.delete(id)
  }

  featureLevelChanged(level: number): void {
    const isTimed = hasRule(level, 'serviceTime')
    // rule: retention-from-before-the-switch
    if (isTimed && !this.#isTimed) this.#adoptTimesOfDay()
    this.#isTimed = isTimed
  }

  advance(timeMicros: number): void {
    // rule: old-time-starts-no-retention
    const isNew = !this.#isRestored && timeMicros > this.#latest
    this.#isRestored = false
    this.#time = timeMicros
    this.#latest = Math.max(this.#latest, timeMicros)
    if (!isNew || this.#unstarted.size === 0) return
    for (const id of this.#unstarted.keys()) if (!this.since.has(id)) this.since.set(id, timeMicros)
    this.#unstarted.clear()
  }

  openSnapshot(): SnapshotView {
    const { since } = this
    const view = this.#views.open()
    return encodedView(U32.minBytes + since.size * START.minBytes, view, fields => {
      fields.u32(since.sizeIn(view))
      return eachOf(since.entries(view), ([id, micros]) => START.write(fields, { id, since: micros }))
    })
  }

  /** Fills a new object from a snapshot. The state machine then calls `begin` for each retention that it restores. */
  decode(input: SnapshotInput): Generator<void, void> {
    return input.list(START.read, ({ id, since }) => this.since.set(id, since))
  }

  /** A snapshot may have the starts of deleted items, because those are ended in the background. */
  keepOnly(exists: (id: number) => boolean): Generator<void, void> {
    return stepsOf(eachOf(this.since.entries(), ([id]) => exists(id) || this.end(id)))
  }

  /** Replaces all retentions by those of a restored state. */
  reset(restored = new RetentionStarts()): void {
    this.#views = restored.#views
    this.since = restored.since
    this.#unstarted = restored.#unstarted
    this.#time = 0
    this.#latest = 0
    this.#isRestored = this.#isTimed
  }

  /** Prepares a state restored from a backup, whose owners are about to leave. */
  prepareRestore(): void {
    if (this.#latest === 0) this.#adoptTimesOfDay()
    // rule: restore-starts-retention-later
    this.#time = 0
  }

  /**
   * Uses the wall-clock starts of earlier retentions as service times, which is valid because the service time starts
   * from the wall clock.
   */
  #adoptTimesOfDay(): void {
    for (const [id, timeOfDay] of this.#unstarted)
      if (timeOfDay > 0 && !this.since.has(id)) this.since.set(id, timeOfDay)
  }
}
