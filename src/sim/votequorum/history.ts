// A votequorum history as plain data: a configuration and a list of steps. Both the idealised cluster (cluster.ts) and
// the reference model (model.ts) execute it.

export interface ClusterConfig {
  /** The votes of each node in the nodelist, by node id. */
  readonly votes: Readonly<Record<number, number>>
  /** quorum.expected_votes; undefined when not given. */
  readonly expectedVotes?: number | undefined
  readonly twoNode?: boolean
  readonly waitForAll?: boolean | undefined
  readonly lastManStanding?: boolean
  readonly lastManStandingWindowMs?: number
  readonly tieBreaker?: 'lowest' | 'highest' | readonly number[] | undefined
  readonly allowDownscale?: boolean
  readonly expectedVotesTracking?: boolean
  readonly device?: DeviceConfig | undefined
}

export interface DeviceConfig {
  /** The device's votes, or undefined if not configured. */
  readonly votes?: number | undefined
  readonly timeoutMs: number
  readonly syncTimeoutMs: number
}

/** A client request to a node. A poll names the current ring unless `stale` is set. */
export type Request =
  | { readonly ask: 'expected'; readonly node: number; readonly votes: number }
  | { readonly ask: 'votes'; readonly node: number; readonly of: number; readonly votes: number }
  | { readonly ask: 'cancel'; readonly node: number }
  | { readonly ask: 'register'; readonly node: number }
  | { readonly ask: 'unregister'; readonly node: number }
  | { readonly ask: 'poll'; readonly node: number; readonly castVote: boolean; readonly stale?: boolean }
  | { readonly ask: 'master'; readonly node: number; readonly allow: boolean }

export type Step =
  /** A node starts, alone on a ring of its own. */
  | { readonly do: 'start'; readonly node: number }
  /**
   * New rings form. Each lists its members in the order in which they send their synchronisation messages. With
   * `shares`, only that many nodes per ring send them before the next ring change.
   */
  | { readonly do: 'rings'; readonly rings: readonly (readonly number[])[]; readonly shares?: number }
  /** Nodes crash. A `rings` step follows. */
  | { readonly do: 'kill'; readonly nodes: readonly number[] }
  /** A node shuts down cleanly. A `rings` step follows. */
  | { readonly do: 'stop'; readonly node: number }
  /** Clients make requests, all before any resulting message is delivered. */
  | { readonly do: 'ask'; readonly requests: readonly Request[] }
  /** These nodes reload their configuration. */
  | { readonly do: 'reload'; readonly nodes: readonly number[]; readonly config: ClusterConfig }
  | { readonly do: 'wait'; readonly ms: number }

export interface VoteHistory {
  readonly seed: number
  readonly config: ClusterConfig
  readonly steps: readonly Step[]
}

/** The observable state of a node at one point in a history. */
export interface NodeAnswer {
  readonly quorate: boolean
  readonly expected: number
  readonly highest: number
  readonly total: number
  readonly quorum: number
  readonly twoNode: boolean
  readonly waitForAll: boolean
  readonly waiting: boolean
  readonly lastManStanding: boolean
  /** The quorum state last reported to the quorum service. */
  readonly reported: boolean
  /** The known nodes in list order, each as id:state:votes. */
  readonly nodes: readonly string[]
  /** The device's flags (Registered, Alive, casting its Vote, Master wins), followed by its votes. */
  readonly device: string
  readonly barrier: number
  readonly tracked: number
  /** The lowest and highest node id of the last quorate membership. */
  readonly lowest: number
  readonly highestId: number
  /** Results of the requests of this step, in order. */
  readonly results: readonly number[]
  /** The expected votes reported to trackers in this step. */
  readonly told: readonly number[]
}

export function showAnswer(answer: NodeAnswer): string {
  const { expected, total, quorum, quorate } = answer
  const flags = [
    answer.twoNode ? '2' : '',
    answer.waitForAll ? (answer.waiting ? 'W' : 'w') : '',
    answer.lastManStanding ? 'L' : '',
    answer.reported === quorate ? '' : '!',
  ].join('')
  return (
    `${expected}/${total}/${quorum}${quorate ? ' Q' : ''} highest ${answer.highest} ${flags} [${answer.nodes.join(' ')}]` +
    ` device ${answer.device} barrier ${answer.barrier} tracked ${answer.tracked} ids ${answer.lowest}..${answer.highestId}` +
    ` results ${answer.results.join(',')} told ${answer.told.join(',')}`
  )
}
