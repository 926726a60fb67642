// Forms one ring per engine, each in its own bridged namespaces, ready for a load. Without root or the C engine, it
// forms only a ring of the embedded engine on loopback addresses.

import { join } from 'node:path'
import { createLoopback } from '../test/support/daemon/loopback.js'
import { type Crypto, cryptoLines, writeKey } from '../test/support/testbed/knet-ring.js'
import { converged, createCluster, type Peer } from '../test/support/testbed/peers.js'
import { interopSkipReason } from '../test/support/testbed/testbed.js'
import type { LoadedRing } from './load-table.js'
import { delayRoutes } from './network.js'

const FORMATION_MS = 30_000

/** `c` and `daemon` serve clients of the stock C library, and `portable` those of ours; `ours` is embedded. */
export type BenchEngine = 'daemon' | 'portable' | 'ours' | 'c'

export interface BenchRing {
  readonly nodes: number
  readonly transport: 'udpu' | 'knet'
  /** Segmentation offload of the network. */
  readonly offload: boolean
  readonly crypto: Crypto
  /** Further lines of the totem section. */
  readonly totem?: string
  /** The one-way delay between the nodes. */
  readonly delayMs?: number | undefined
}

/** The reason why namespaces are unavailable and rings must use loopback, if any. */
export const loopbackReason = interopSkipReason()

interface RunningRing extends LoadedRing<BenchEngine> {
  down(): Promise<void>
}

async function createRing(engine: BenchEngine, ring: BenchRing): Promise<RunningRing> {
  if (loopbackReason) {
    const { peers, down } = createLoopback(ring.nodes)
    return { engine, peers, down }
  }
  const kinds = Array.from({ length: ring.nodes }, () => engine)
  const { testbed, peers } = await createCluster(kinds, { offload: ring.offload, record: false })
  const crypto = cryptoLines(ring.crypto, writeKey(join(testbed.directory, 'authkey'), 1))
  testbed.configure({ transport: ring.transport, totem: `${crypto}${ring.totem ?? ''}` })
  if (ring.delayMs !== undefined) await delayRoutes(testbed, testbed.hosts, ring.delayMs)
  return { engine, peers, down: () => testbed.down() }
}

/** Calls `use` with one such ring of each engine. */
export async function withRings<T>(
  engines: readonly BenchEngine[],
  ring: BenchRing,
  use: (rings: readonly LoadedRing<BenchEngine>[]) => Promise<T>,
): Promise<T> {
  const rings: RunningRing[] = []
  try {
    for (const engine of engines) rings.push(await createRing(engine, ring))
    const peers: readonly Peer[] = rings.flatMap(each => each.peers)
    for (const peer of peers) peer.start()
    const members = Array.from({ length: ring.nodes }, (_, i) => i + 1)
    for (const each of rings) await converged(each.peers, members, FORMATION_MS)
    return await use(rings)
  } finally {
    await Promise.all(rings.map(each => each.down()))
  }
}
