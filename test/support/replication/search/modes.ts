// The ways to commit that the search covers. Each names its replicas and their options.

import type { Prng } from '../../../../src/sim/prng.js'
import type { Setup } from './cluster.js'
import type { Start } from './moves.js'
import type { Scenario } from './scenarios/scenario.js'

export interface Mode {
  /** The node of each replica. */
  readonly nodes: readonly number[]
  /** The node of a service that has no vote. */
  readonly nonVoter?: number
  /** Each replica has a directory with `fsync`. */
  readonly hasDisks?: boolean
  /** The node whose replica has none, in spite of `hasDisks`. */
  readonly diskless?: number
  /** Set for a coordination service. */
  readonly service?: { readonly commitsInMemory?: boolean; readonly followsQuorum?: boolean }
  /** The nodes with agreed delivery only, as behind a C daemon. */
  readonly agreed?: readonly number[]
  /** The node whose replica is a witness. */
  readonly witness?: number
  /** One replica may start with an empty directory, and with its earlier one again. */
  readonly swapsDirectories?: boolean
  /** All replicas may write at the same time, which counts as one call. */
  readonly writesAtOnce?: boolean
  /** Restricts the faults to those with such names, so that a search goes deeper in the same time. */
  readonly faults?: RegExp | undefined
  /** All replicas may close at once, as one fault, and the last one closes too. */
  readonly closesAll?: boolean
  /** Applications also add and remove voters. */
  readonly changesVoters?: boolean
  /** Replicas report their storage outside the order of the ring. */
  readonly usesDirectReports?: boolean
  /** Adds faults and verdicts, which only random schedules have. The fields below need one. */
  readonly scenario?: new (
    setup: Setup,
    prng: Prng,
  ) => Scenario
  /** Restricts the starts. */
  readonly starts?: readonly Start[]
  /** Every side of a partition has the cluster's quorum, as with `two_node`. */
  readonly splits?: boolean
  /** Replicas read the host reports, or the pauses of the ring, from the statistics of their daemon. */
  readonly reads?: 'hosts' | 'pauses'
}

const nodes = [1, 2, 3]
const everywhere = [1, 2, 3, 4, 5]

const NAMED = {
  memory: { nodes },
  durable: { nodes, hasDisks: true },
  maps: { nodes, hasDisks: true, service: {} },
  locks: { nodes, hasDisks: true, service: { commitsInMemory: true } },
  'c-daemon': { nodes, hasDisks: true, service: {}, agreed: everywhere },
  quorum: { nodes, hasDisks: true, service: { followsQuorum: true } },
  witness: { nodes, witness: 3 },
  voters: { nodes, hasDisks: true, changesVoters: true },
  siblings: { nodes: [1, 2, 2, 3] },
  // Combinations of the above.
  'new-disk': { nodes, hasDisks: true, service: {}, swapsDirectories: true },
  'two-nodes': { nodes, nonVoter: 3, hasDisks: true, service: { followsQuorum: true } },
  'two-node-locks': { nodes: [1, 2], hasDisks: true, service: { followsQuorum: true, commitsInMemory: true } },
  'mixed-daemons': { nodes, agreed: [1, 3] },
  'c-siblings': { nodes: [1, 2, 2, 3], agreed: everywhere },
  concurrent: { nodes, writesAtOnce: true },
  'memory-voters': { nodes, changesVoters: true },
  'first-witness': { nodes, witness: 1 },
  'closing-locks': { nodes, hasDisks: true, service: { commitsInMemory: true }, closesAll: true },
  // With direct reports.
  'direct-maps': { nodes, hasDisks: true, service: {}, usesDirectReports: true },
  'direct-locks': { nodes, hasDisks: true, service: { commitsInMemory: true }, usesDirectReports: true },
  'direct-quorum': { nodes, hasDisks: true, service: { followsQuorum: true }, usesDirectReports: true },
  'direct-two-nodes': { nodes, nonVoter: 3, hasDisks: true, service: { followsQuorum: true }, usesDirectReports: true },
  'direct-voters': { nodes, hasDisks: true, changesVoters: true, usesDirectReports: true },
  'direct-new-disk': { nodes, hasDisks: true, service: {}, swapsDirectories: true, usesDirectReports: true },
} satisfies Record<string, Mode>

export const MODES: Readonly<Record<string, Mode> & Record<keyof typeof NAMED, Mode>> = NAMED

/** The same mode with more nodes. With every kind of actor, only four nodes fit the 32 bits of a set of actors. */
export function onFiveNodes(mode: Mode): Mode {
  const all = mode.usesDirectReports && mode.service?.followsQuorum ? everywhere.slice(0, 4) : everywhere
  return { ...mode, nodes: [...mode.nodes, ...all.filter(node => !mode.nodes.includes(node))] }
}

/** The name of a replica in histories: its node, with a letter for a second replica there. */
export function nameOf({ nodes }: Mode, slot: number): string {
  return `${nodes[slot]}${nodes.indexOf(nodes[slot]!) === slot ? '' : 'b'}`
}

export function isWitness({ nodes, witness }: Mode, slot: number): boolean {
  return nodes[slot] === witness
}

export function isAgreed({ nodes, agreed }: Mode, slot: number): boolean {
  return agreed?.includes(nodes[slot]!) ?? false
}

/** The voters of a new state. */
export function votersOf({ nodes, nonVoter }: Mode): readonly number[] {
  return [...new Set(nodes)].filter(node => node !== nonVoter)
}
