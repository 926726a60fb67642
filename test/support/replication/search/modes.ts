// The ways to commit that the search covers. Each names its replicas and their options.

export interface Mode {
  /** The node of each replica. Every node is a voter at first. */
  readonly nodes: readonly number[]
  /** Each replica has a directory with `fsync`. */
  readonly hasDisks?: boolean
  /** Set for a coordination service. */
  readonly service?: { readonly commitsInMemory?: boolean; readonly followsQuorum?: boolean }
  /** The group has agreed delivery only, as behind a C daemon. */
  readonly isAgreed?: boolean
  /** The last replica is a witness. */
  readonly hasWitness?: boolean
  /** Applications also add and remove voters. */
  readonly changesVoters?: boolean
}

const nodes = [1, 2, 3]

const NAMED = {
  memory: { nodes },
  durable: { nodes, hasDisks: true },
  maps: { nodes, hasDisks: true, service: {} },
  locks: { nodes, hasDisks: true, service: { commitsInMemory: true } },
  'c-daemon': { nodes, hasDisks: true, service: {}, isAgreed: true },
  quorum: { nodes, hasDisks: true, service: { followsQuorum: true } },
  witness: { nodes, hasWitness: true },
  voters: { nodes, hasDisks: true, changesVoters: true },
  siblings: { nodes: [1, 2, 2, 3] },
} satisfies Record<string, Mode>

export const MODES: Readonly<Record<string, Mode> & Record<keyof typeof NAMED, Mode>> = NAMED

/** The same mode with two more nodes. */
export function onFiveNodes(mode: Mode): Mode {
  return { ...mode, nodes: [...mode.nodes, 4, 5] }
}

/** The name of a replica in histories: its node, with a letter for a second replica there. */
export function nameOf({ nodes }: Mode, slot: number): string {
  return `${nodes[slot]}${nodes.indexOf(nodes[slot]!) === slot ? '' : 'b'}`
}

export function isWitness({ nodes, hasWitness }: Mode, slot: number): boolean {
  return hasWitness === true && slot === nodes.length - 1
}
