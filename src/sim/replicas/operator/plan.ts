// Chooses, from the seed, the configuration of the cluster on which administrative operations are simulated.

import type { Prng } from '../../prng.js'
import type { QuorumKind } from './quorum.js'

/**
 * The cluster setups. `memory`: no directories. `durable`: maps and queues on disk. `locks`: commits do not wait for
 * the disk. `upgrade`: all replicas start at feature level 8. `device` and `both sides`: the replicas follow the
 * cluster's quorum.
 */
export const SETUPS = ['memory', 'durable', 'locks', 'upgrade', 'device', 'both sides'] as const
export type Setup = (typeof SETUPS)[number]

export interface ClusterPlan {
  readonly setup: Setup
  readonly nodes: readonly number[]
  readonly voters: readonly number[]
  /** The nodes that have a data directory once they run this release. */
  readonly onDisk: readonly number[]
  /** If true, a node stops together with its replica. Otherwise its daemon stays in the ring. */
  readonly isEmbedded: boolean
  /** Whether the nodes offer safe delivery. C daemons do not. */
  readonly hasSafeDelivery: boolean
  /** With safe delivery: replicas report their storage outside the order of the ring. */
  readonly usesDirectReports?: boolean
  readonly commitsInMemory: boolean
  readonly quorum: QuorumKind | undefined
  readonly chunkBytes: number
  /** If set, snapshots and backlogs are handled in steps of this size, a few in each turn. */
  readonly stepBytes?: number
  /** The probability that a client makes a call in a turn. */
  readonly load: number
}

/** One entry, or a small part of a snapshot. */
export const TINY_STEP_BYTES = 16

const VOTER_COUNTS = [2, 3, 3, 3, 3, 4, 5] as const
const FOLLOWING_VOTER_COUNTS = [2, 2, 2, 3] as const
const LOADS = [0.03, 0.1, 0.3] as const

export function planCluster(prng: Prng, setup: Setup): ClusterPlan {
  const quorum = setup === 'device' || setup === 'both sides' ? setup : undefined
  const count = prng.pick(quorum === undefined ? VOTER_COUNTS : FOLLOWING_VOTER_COUNTS)
  const nodes = Array.from(
    { length: count + prng.pick(quorum === undefined ? [0, 0, 1, 2] : [0, 0, 0, 1]) },
    (_, i) => i + 1,
  )
  const voters = prng
    .shuffled(nodes)
    .slice(0, count)
    .sort((a, b) => a - b)
  // If even one voter has no data directory, the replicated state is kept in memory only.
  const diskless = setup === 'memory' ? (prng.chance(0.7) ? nodes : [prng.pick(voters)]) : []
  const hasVariants = setup === 'upgrade' || quorum !== undefined
  const isInMemory = hasVariants && prng.chance(0.25)
  const hasDisk = (node: number) => !diskless.includes(node) && (voters.includes(node) || prng.chance(0.5))
  const isEmbedded = prng.chance(0.5)
  return {
    setup,
    nodes,
    voters,
    onDisk: isInMemory ? [] : nodes.filter(hasDisk),
    isEmbedded,
    hasSafeDelivery: isEmbedded || prng.chance(0.7),
    commitsInMemory: setup === 'locks' || (hasVariants && prng.chance(0.25)),
    quorum,
    chunkBytes: prng.pick([200, 2000]),
    load: prng.pick(LOADS),
  }
}
