// Lets clients tell a busy server from a stuck one (spec: sessions 2). In: heartbeats in flight. Out: the event `busy`
// for a client whose heartbeat is late, as long as this server has a majority and works off what is ahead of it.

import type { CallSession } from '../../connection/call-protocol/session.js'
import { type ClusterContext, FeatureKey } from '../../connection/core/context.js'
import type { Timers } from '../../connection/core/timers.js'
import type { AnyServiceReplica } from '../service/service-replica.js'

const LATE_HEARTBEATS = new FeatureKey<LateHeartbeats>()
/** Two of these are shorter than the silence after which a client moves. */
const TICK_MS = 500

interface Heartbeat {
  readonly client: CallSession
  readonly replica: AnyServiceReplica
  /** The server's progress at the last tick. Undefined before the first. */
  progress: number | undefined
}

export class LateHeartbeats {
  readonly #timers: Timers
  readonly #pending = new Set<Heartbeat>()
  readonly #probes = new WeakMap<object, { returned: number; isInFlight: boolean }>()
  #publications = 0
  #isTicking = false

  static of(context: ClusterContext): LateHeartbeats {
    return context.feature(LATE_HEARTBEATS, () => new LateHeartbeats(context.timers))
  }

  private constructor(timers: Timers) {
    this.#timers = timers
  }

  async watch(client: CallSession, replica: AnyServiceReplica, work: Promise<unknown>): Promise<void> {
    const heartbeat = { client, replica, progress: undefined }
    this.#pending.add(heartbeat)
    this.#tickLater()
    try {
      await work
    } finally {
      this.#pending.delete(heartbeat)
    }
  }

  /** Counts the event of a channel, behind which the heartbeats of all services wait for the ring. */
  published(): void {
    this.#publications++
  }

  /** No other server is faster while a majority's disks are slow, so a ring that still works counts as progress. */
  #progressOf({ driver }: AnyServiceReplica): number {
    if (driver === undefined) return 0
    const probe = this.#probes.get(driver) ?? { returned: 0, isInFlight: false }
    this.#probes.set(driver, probe)
    const { control, blockingReason } = driver.algorithm
    const { length = 0, committed = 0 } = control?.logProgress ?? {}
    if (!probe.isInFlight && (blockingReason === undefined ? length > committed : blockingReason.kind === 'disk')) {
      probe.isInFlight = true
      driver.presence.reachAll().then(reached => {
        probe.isInFlight = false
        probe.returned += Number(reached !== undefined)
      })
    }
    return driver.commitLatency.counts.reduce((sum, count) => sum + count, probe.returned + this.#publications)
  }

  #tickLater(): void {
    if (this.#isTicking || this.#pending.size === 0) return
    this.#isTicking = true
    this.#timers.after(TICK_MS, () => this.#tick()).unref()
  }

  #tick(): void {
    // The event covers the whole connection, so a busy service must not hide a stuck one.
    const isBusy = new Map<CallSession, boolean>()
    const current = new Map<AnyServiceReplica, number>()
    for (const heartbeat of this.#pending) {
      const { client, replica, progress: earlier } = heartbeat
      if (!current.has(replica)) current.set(replica, this.#progressOf(replica))
      heartbeat.progress = current.get(replica)!
      if (earlier === undefined) continue
      isBusy.set(client, isBusy.get(client) !== false && replica.isActive && heartbeat.progress > earlier)
    }
    for (const [client, hasProgress] of isBusy) if (hasProgress) client.notify({ event: 'busy' })
    this.#isTicking = false
    this.#tickLater()
  }
}
