// Creates and updates the link and endpoint counters, which types.ts documents.

import type { KnetHandleStats, KnetLinkStats } from './types.js'

/** The initial value of a minimum with no samples: the largest value of its type, as in libknet. */
const NOTHING_U32 = 0xffffffff
const NOTHING_U64 = Number.POSITIVE_INFINITY

const LINK_STATS: Readonly<KnetLinkStats> = {
  tx_data_packets: 0,
  rx_data_packets: 0,
  tx_data_bytes: 0,
  rx_data_bytes: 0,
  tx_ping_packets: 0,
  rx_ping_packets: 0,
  tx_ping_bytes: 0,
  rx_ping_bytes: 0,
  tx_pong_packets: 0,
  rx_pong_packets: 0,
  tx_pong_bytes: 0,
  rx_pong_bytes: 0,
  tx_pmtu_packets: 0,
  rx_pmtu_packets: 0,
  tx_pmtu_bytes: 0,
  rx_pmtu_bytes: 0,
  tx_data_errors: 0,
  tx_data_retries: 0,
  tx_pmtu_errors: 0,
  tx_pmtu_retries: 0,
  tx_ping_errors: 0,
  tx_ping_retries: 0,
  tx_pong_errors: 0,
  tx_pong_retries: 0,
  latency_min: NOTHING_U32,
  latency_max: 0,
  latency_ave: 0,
  latency_samples: 0,
  down_count: 0,
  up_count: 0,
  jitter: 0,
  loss: 0,
  loss_between_outages: 0,
}

const HANDLE_STATS: Readonly<KnetHandleStats> = {
  tx_uncompressed_packets: 0,
  tx_compressed_packets: 0,
  tx_compressed_original_bytes: 0,
  tx_compressed_size_bytes: 0,
  tx_compress_time_min: NOTHING_U64,
  tx_compress_time_max: 0,
  tx_compress_time_ave: 0,
  rx_compressed_packets: 0,
  rx_compressed_original_bytes: 0,
  rx_compressed_size_bytes: 0,
  rx_compress_time_min: NOTHING_U64,
  rx_compress_time_max: 0,
  rx_compress_time_ave: 0,
  tx_crypt_packets: 0,
  tx_crypt_byte_overhead: 0,
  tx_crypt_time_min: NOTHING_U64,
  tx_crypt_time_max: 0,
  tx_crypt_time_ave: 0,
  rx_crypt_packets: 0,
  rx_crypt_time_min: NOTHING_U64,
  rx_crypt_time_max: 0,
  rx_crypt_time_ave: 0,
}

export function createLinkStats(): KnetLinkStats {
  return { ...LINK_STATS }
}

export function clearLinkStats(stats: KnetLinkStats): void {
  Object.assign(stats, LINK_STATS)
}

export function createHandleStats(): KnetHandleStats {
  return { ...HANDLE_STATS }
}

export function clearHandleStats(stats: KnetHandleStats): void {
  Object.assign(stats, HANDLE_STATS)
}

/** The operations whose duration is measured. */
export type Timed = 'tx_compress' | 'rx_compress' | 'tx_crypt' | 'rx_crypt'

/** Only one packet in this many is timed, because reading the clock costs as much as processing a small packet. */
const PACKETS_PER_SAMPLE = 64

/** Whether to sample the processing time of the next packet. `count` is the number of earlier packets. */
export function isTimed(count: number): boolean {
  return count % PACKETS_PER_SAMPLE === 0
}

/** Adds a duration in nanoseconds to the minimum, maximum and mean. `count` is the number of earlier packets. */
export function addTime(stats: KnetHandleStats, what: Timed, count: number, sample: number): void {
  const [min, max, mean] = [`${what}_time_min`, `${what}_time_max`, `${what}_time_ave`] as const
  if (sample < stats[min]) stats[min] = sample
  if (sample > stats[max]) stats[max] = sample
  stats[mean] += (sample - stats[mean]) / (1 + Math.floor(count / PACKETS_PER_SAMPLE))
}
