// Sends recent revisions to the watches whose keys do not change, so that they can still resume when the history has
// moved on. In: the delivered revisions of each map. Out: replies without events. Each costs a round trip, so the
// watches take turns, at the pace at which the history is replaced.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { mapsOf } from '../maps/replica.js'
import type { MapWatcher } from '../maps/watchers.js'
import type { CallStream } from './streams.js'

export const PROGRESS_MS = 250
/** The watches that get their turn in each interval. */
export const PROGRESS_WATCHES = { min: 16, max: 2048 } as const
/** The turns of each watch while a change passes through the history. */
const TURNS_PER_HISTORY = 8

const WATCH_PROGRESS = new FeatureKey<WatchProgress>()

type ServedWatcher = MapWatcher<unknown, CallStream>

interface WatchedMap {
  readonly name: string
  readonly watchers: Set<ServedWatcher>
  revision: number
}

export class WatchProgress {
  readonly #cluster: ClusterHandle
  readonly #maps = new Map<string, WatchedMap>()
  readonly #changed = new Set<WatchedMap>()
  /** Defined while the timer runs. */
  #round: Generator<void, void> | undefined
  #count = 0
  #dueTurns = 0

  static of(cluster: ClusterHandle): WatchProgress {
    return cluster.context.feature(WATCH_PROGRESS, () => new WatchProgress(cluster))
  }

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
    mapsOf(cluster).service.watchers.backlog.onDelivered = (name, revision) => {
      const map = this.#maps.get(name)
      if (map === undefined) return
      map.revision = revision
      this.#changed.add(map)
      if (this.#round === undefined) this.#schedule()
    }
  }

  /** Takes a new watch, and the current revision of its map. */
  add(watcher: ServedWatcher, revision: number): void {
    const { map: name, afterRevision } = watcher.request
    if (watcher.advance(revision) && afterRevision !== undefined) watcher.stream.progress(revision)
    const map = this.#maps.get(name) ?? { name, watchers: new Set(), revision: 0 }
    this.#maps.set(name, map)
    map.watchers.add(watcher)
    this.#count++
    watcher.stream.onClose = () => {
      if (!map.watchers.delete(watcher)) return
      this.#count--
      if (map.watchers.size === 0) this.#maps.delete(name)
    }
  }

  get #turnover(): number {
    return mapsOf(this.#cluster).replica.machine.historyTurnover
  }

  #schedule(): void {
    const start = this.#turnover
    this.#round ??= this.#turns()
    // A restore resets the turnover.
    this.#cluster.context.timers.after(PROGRESS_MS, () => this.#tick(Math.abs(this.#turnover - start))).unref()
  }

  #tick(turnover: number): void {
    // The current round and the next one reach every watch.
    this.#dueTurns = Math.min(this.#dueTurns + turnover * TURNS_PER_HISTORY * this.#count, 2 * this.#count)
    const turns = Math.min(Math.max(this.#dueTurns, PROGRESS_WATCHES.min), PROGRESS_WATCHES.max)
    for (let turn = 0; turn < turns && this.#round !== undefined; turn++) {
      if (this.#round.next().done) this.#round = undefined
      else this.#dueTurns = Math.max(0, this.#dueTurns - 1)
    }
    if (this.#round !== undefined || this.#changed.size > 0) this.#schedule()
  }

  *#turns(): Generator<void, void> {
    const { watchers } = mapsOf(this.#cluster).service
    for (const map of [...this.#changed]) {
      this.#changed.delete(map)
      for (const watcher of [...map.watchers]) {
        // A queued report may be a gap, which voids the revision. A suspended watch has missed changes.
        if (watchers.backlog.has(map.name) || watchers.needsResume) this.#changed.add(map)
        else if (watcher.advance(map.revision)) watcher.stream.progress(map.revision)
        yield
      }
    }
  }
}
