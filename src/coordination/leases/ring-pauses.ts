// Detects that this node's ring has stood still for longer than the token timeout, so that the other nodes may have
// continued without it. In: the engine's record of scheduling delays, and this process's clocks. Out: a count of
// pauses, and a log line for each.
//
// A process that is busy beside a running ring is not paused: it later reads all that has happened, in order.

import type { ConfigurationMap } from '../../connection/core/cmap.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { RING_TIMER_KEYS } from '../../connection/core/ring-change-time.js'
import type { Timer, Timers } from '../../connection/core/timers.js'
import { SCHEDULE_MISSES_MAX } from '../../engine/services/cmap/schedule-misses.js'
import type { PauseSource } from '../../replication/consensus/context.js'

const RING_PAUSES = new FeatureKey<RingPauses>()

/** Regular checks let a replica get back in sync after a pause that has not ended its ring. */
const CHECKS_PER_TOKEN = 3
/** Used until the token timeout has been read. It is the default of an embedded node. */
const DEFAULT_TOKEN_MS = 1000

export interface RingPausesOptions {
  readonly timers: Timers
  readonly cmap: Pick<ConfigurationMap, 'get'>
  /** Undefined if the ring runs on this thread, and so stops whenever this process does. */
  readonly stats: Pick<ConfigurationMap, 'get'> | undefined
  readonly log: (message: string) => void
}

interface Reading {
  readonly now: number
  readonly timeOfDay: number
}

export class RingPauses implements PauseSource {
  count = 0
  readonly #options: RingPausesOptions
  readonly #waiting: (() => void)[] = []
  #isChecking = false
  #watchers = 0
  #timer: Timer | undefined
  #tokenMs = DEFAULT_TOKEN_MS
  /** The clocks at the end of the last check. */
  #last: Reading | undefined
  /** The timestamp of the newest scheduling delay that has been read. */
  #newestDelay: unknown

  constructor(options: RingPausesOptions) {
    this.#options = options
  }

  static of({ context, cmap, engine, replicaStats }: ClusterHandle): RingPauses {
    const stats = engine === 'dgram' && !context.hasRingThread ? undefined : replicaStats
    const log = (message: string): void => context.log('notice', message)
    return context.feature(RING_PAUSES, () => new RingPauses({ timers: context.timers, cmap, stats, log }))
  }

  /** Checks regularly, until the returned function is called. */
  watch(): () => void {
    if (this.#watchers++ === 0) this.#last = undefined
    this.refresh(() => {})
    let isWatching = true
    return () => {
      if (isWatching && --this.#watchers === 0) this.#timer?.cancel()
      isWatching = false
    }
  }

  refresh(done: () => void): void {
    this.#waiting.push(done)
    if (!this.#isChecking) this.#serveWaiting()
  }

  /** The ring has waited for its disk. No clock of this thread shows that. */
  held(ms: number): void {
    if (this.#watchers > 0 && ms > this.#tokenMs) this.#paused(`This node waited ${Math.round(ms)} ms for its disk`)
  }

  async #serveWaiting(): Promise<void> {
    this.#isChecking = true
    this.#timer?.cancel()
    // A check that is under way may have read the record before a pause, so later callers get another one.
    while (this.#waiting.length > 0) {
      const callers = this.#waiting.splice(0)
      await this.#check()
      for (const done of callers) done()
    }
    this.#isChecking = false
    if (this.#watchers === 0) return
    this.#timer = this.#options.timers.after(this.#tokenMs / CHECKS_PER_TOKEN, () => this.refresh(() => {})).unref()
  }

  async #check(): Promise<void> {
    const { timers, cmap } = this.#options
    const [token, recordedMs] = await Promise.all([
      cmap.get(`${RING_TIMER_KEYS}token`).catch(() => undefined),
      this.#readLongestNewDelay().catch(() => undefined),
    ])
    this.#tokenMs = Number(token?.value) || this.#tokenMs
    const last = this.#last
    this.#last = { now: timers.now(), timeOfDay: timers.timeOfDay() }
    if (last === undefined) return
    const elapsedMs = this.#last.now - last.now
    // Without the engine's record, any long time between its answers counts, even if this process was only busy.
    const stoppedMs = /* rule: engine-reports-pause */ recordedMs ?? /* rule: gap-is-pause */ elapsedMs
    // Monotonic clocks, the engine's too, stop while the host is suspended.
    // rule: suspend-is-pause
    const suspendedMs = this.#last.timeOfDay - last.timeOfDay - elapsedMs
    if (stoppedMs > this.#tokenMs) this.#paused(`This node was paused for ${Math.round(stoppedMs)} ms`)
    else if (suspendedMs > this.#tokenMs) {
      this.#paused(`This host was suspended, or its clock was set forward, by ${Math.round(suspendedMs)} ms`)
    }
  }

  /** The longest scheduling delay since the last call, in ms. The engine lists the last ten, newest first. */
  async #readLongestNewDelay(): Promise<number | undefined> {
    const { stats } = this.#options
    if (stats === undefined) return undefined
    const read = async (index: number, field: string): Promise<unknown> =>
      (await stats.get(`stats.schedmiss.${index}.${field}`))?.value
    const newest = await read(0, 'timestamp')
    let longestMs = 0
    for (
      let i = 0, at = newest;
      at !== undefined && at !== this.#newestDelay && i < SCHEDULE_MISSES_MAX;
      at = await read(++i, 'timestamp')
    ) {
      longestMs = Math.max(longestMs, Number((await read(i, 'delay')) ?? 0))
    }
    this.#newestDelay = newest
    return longestMs
  }

  #paused(what: string): void {
    this.count++
    this.#options.log(`${what}. Services that follow the quorum do not take over until they are in sync again.`)
  }
}
