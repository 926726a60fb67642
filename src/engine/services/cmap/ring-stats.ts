// The statistics of the ring and of the packing of messages: stats.srp.* and stats.pg.* (spec: services 7.6, totem
// 4.16). In: the ring's counters. Out: keys of the map of statistics.

import type { MapValue } from '../../config/map.js'
import { CONTINUOUS_GATHER_MAX, clearTotemStats, type TotemStats } from '../../totem/events.js'
import type { StatsMap } from './stats-map.js'

/** The number of consecutive send failures after which a network fault is reported. */
export const SEND_FAILURES_MAX = 30

/** The ring data that the statistics are read from. */
export interface RingStatsSource {
  readonly stats: TotemStats
  /** The mean interval between recent tokens, in ms; 0 if there were none. */
  readonly meanTokenIntervalMs: number
  /** The mean number of messages still queued when recent tokens were forwarded. */
  readonly meanBacklog: number
  readonly isFastPathOn: boolean
  /** Returns the number of free slots in the send queue. */
  available(): number
}

export interface RingStatsOptions {
  readonly ring: RingStatsSource
  /** Returns the node's current time, in ms. */
  readonly now: () => number
  /** Returns the number of consecutive failed sends. */
  readonly sendFailures: () => number
}

const COUNTERS_U32 = ['continuous_gather'] as const satisfies readonly (keyof TotemStats)[]
/** The one field of TotemStats that is a timestamp, and so is not published as a counter. */
const TIME: keyof TotemStats = 'token_last_received'

export function defineRingStats(map: StatsMap, { ring, now, sendFailures }: RingStatsOptions): void {
  const { stats } = ring
  for (const name of Object.keys(stats) as (keyof TotemStats)[]) {
    if (name === TIME) continue
    const small = (COUNTERS_U32 as readonly string[]).includes(name)
    map.define(`stats.srp.${name}`, small ? () => u32(stats[name]) : () => u64(stats[name]))
  }
  map.define('stats.srp.time_since_token_last_received', () =>
    u64(stats.token_last_received === 0 ? 0 : Math.max(0, Math.round(now() - stats.token_last_received))),
  )
  map.define('stats.srp.mtt_rx_token', () => u32(ring.meanTokenIntervalMs))
  // The token workload is always 0, because the node's clock does not advance while it holds the token.
  map.define('stats.srp.avg_token_workload', () => u32(0))
  map.define('stats.srp.avg_backlog_calc', () => u32(ring.meanBacklog))
  map.define('stats.srp.continuous_sendmsg_failures', () => u32(sendFailures()))
  map.define('stats.srp.firewall_enabled_or_nic_failure', () => {
    const broken = stats.continuous_gather > CONTINUOUS_GATHER_MAX || sendFailures() > SEND_FAILURES_MAX
    return { type: 'u8', value: broken ? 1 : 0 }
  })
  map.defineUnlisted('stats.srp.fast_path_on', () => ({ type: 'u8', value: ring.isFastPathOn ? 1 : 0 }))
  map.define('stats.pg.msg_queue_avail', () => u32(Math.max(0, ring.available())))
  // The reserved count is always 0, because a client request is handled only when the send queue has room for its
  // messages.
  map.define('stats.pg.msg_reserved', () => u32(0))
  map.onClear('totem', () => clearTotemStats(stats))
}

function u32(value: number): MapValue {
  return { type: 'u32', value: Math.min(Math.round(value), 0xffffffff) }
}

function u64(value: number): MapValue {
  return { type: 'u64', value: BigInt(value) }
}
