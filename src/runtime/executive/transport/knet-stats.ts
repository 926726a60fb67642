// The statistics of knet: stats.knet.* (spec: knet 12.3). In: the endpoint's counters. Out: keys in the statistics map,
// which are added and removed with hosts and links, with notifications to trackers.

import type { MapValue } from '../../../engine/config/map.js'
import type { KnetEndpointApi, KnetHandleStats, KnetLinkStats, KnetLinkView } from '../../../engine/knet/types.js'
import type { StatsMap } from '../../../engine/services/cmap/stats-map.js'

const U64_MAX = 2n ** 64n - 1n
const U32_MAX = 0xffffffff

/** The kinds of packet that are counted separately. */
const KINDS = ['data', 'ping', 'pong', 'pmtu'] as const
type Kind = (typeof KINDS)[number]
const WAYS = ['tx', 'rx'] as const
const AMOUNTS = ['packets', 'bytes'] as const

type Field = readonly [name: string, read: (link: KnetLinkView) => MapValue]

const counter = (name: keyof KnetLinkStats, type: (value: number) => MapValue): Field => [
  name,
  ({ stats }) => type(stats[name]),
]
const total = (name: string, of: (kind: Kind) => keyof KnetLinkStats): Field => [
  name,
  ({ stats }) => u64(KINDS.reduce((sum, kind) => sum + stats[of(kind)], 0)),
]

const FIELDS: readonly Field[] = [
  ['enabled', link => flag(link.enabled)],
  ['connected', link => flag(link.connected)],
  ['mtu', link => u32(link.mtu)],
  ...WAYS.flatMap(way =>
    AMOUNTS.flatMap(amount => [
      ...KINDS.map(kind => counter(`${way}_${kind}_${amount}`, u64)),
      total(`${way}_total_${amount}`, kind => `${way}_${kind}_${amount}`),
    ]),
  ),
  ...KINDS.flatMap(kind => [counter(`tx_${kind}_errors`, u32), counter(`tx_${kind}_retries`, u32)]),
  total('tx_total_errors', kind => `tx_${kind}_errors`),
  // Despite its name, this key counts send retries, as in the C daemon.
  total('rx_total_retries', kind => `tx_${kind}_retries`),
  counter('latency_min', u32),
  counter('latency_max', u32),
  counter('latency_ave', u32),
  counter('latency_samples', u32),
  counter('down_count', u32),
  counter('up_count', u32),
  // The C daemon does not have these two counters.
  counter('jitter', u32),
  counter('loss', u32),
]

export class KnetStats {
  readonly #map: StatsMap
  readonly #endpoint: Pick<KnetEndpointApi, 'hosts' | 'host'>
  /** The key prefixes of the links that are currently in the statistics map. */
  #shown: ReadonlySet<string> = new Set()

  constructor(map: StatsMap, endpoint: Pick<KnetEndpointApi, 'hosts' | 'host' | 'stats' | 'clearStats'>) {
    this.#map = map
    this.#endpoint = endpoint
    for (const name of Object.keys(endpoint.stats) as (keyof KnetHandleStats)[]) {
      map.define(`stats.knet.handle.${name}`, () => u64(endpoint.stats[name]))
    }
    map.onClear('knet', () => endpoint.clearStats())
    this.linksChanged()
  }

  /** Updates the keys after hosts or links were added or removed. */
  linksChanged(): void {
    const prefixes = new Set<string>()
    for (const host of this.#endpoint.hosts()) {
      for (const link of host.links) {
        const prefix = `stats.knet.node${host.nodeId}.link${link.link}.`
        prefixes.add(prefix)
        if (!this.#shown.has(prefix)) this.#define(prefix, host.nodeId, link)
      }
    }
    for (const prefix of this.#shown) {
      if (!prefixes.has(prefix)) for (const [name] of FIELDS) this.#map.remove(prefix + name)
    }
    this.#shown = prefixes
  }

  /** Keeps each link's last view: trackers receive a removed key's final value, when the link no longer exists. */
  #define(prefix: string, nodeId: number, link: KnetLinkView): void {
    let last = link
    for (const [name, read] of FIELDS) {
      const value = () => {
        last = this.#find(nodeId, link.link) ?? last
        return read(last)
      }
      this.#map.define(prefix + name, value, true)
    }
  }

  #find(nodeId: number, number: number): KnetLinkView | undefined {
    return this.#endpoint.host(nodeId)?.links.find(({ link }) => link === number)
  }
}

function flag(value: boolean): MapValue {
  return { type: 'u8', value: value ? 1 : 0 }
}

function u32(value: number): MapValue {
  return { type: 'u32', value: Math.min(Math.round(value), U32_MAX) }
}

/** Converts a counter to u64. Infinity, the minimum of no samples, becomes the largest u64. */
function u64(value: number): MapValue {
  return { type: 'u64', value: Number.isFinite(value) ? BigInt(Math.round(value)) : U64_MAX }
}
