// Why replicas with a quorum commit nothing, in words for a person who has to do something about it.

import { nodesInWords } from '../../core/members.js'
import type { Obstacle } from '../consensus/choice.js'

export interface ReplicaObstacle {
  /**
   * `voters`: too few of them are there and hold the state. `memory`: they are there, but have restarted without the
   * state. `disk`: they have not written it to disk. `nodes`: no replica has a state, and a node that is missing may
   * have one. `states`: there are two that began independently. `witness`: only a witness knows of the last commands.
   * `answers`: replicas have not answered. `damaged`: a directory is damaged, and no replica here is known to have what
   * it has lost. `replaced`: their directories were damaged, and no replica has the state.
   * `restored`: a backup was restored, and these nodes have the old cluster's state. `quorum`: the state
   * follows the cluster's quorum, and there is none.
   */
  readonly kind: Obstacle['kind']
  /** The nodes that this is about. */
  readonly nodes: readonly number[]
  /** The reason, and what to do if that does not follow from it. */
  readonly text: string
}

interface ObstacleAdvice {
  /** What an administrator does who will not wait for nodes that are missing. */
  readonly order?: string | undefined
  /** The state has not begun, and the configuration says who may keep it. */
  readonly isConfigurable?: boolean
  /** The state follows the cluster's quorum, and an absent voter may have continued alone. */
  readonly isOutOfSync?: boolean
}

export function toObstacle(
  { kind, nodes }: Obstacle,
  { order = 'call begin()', isConfigurable = false, isOutOfSync = false }: ObstacleAdvice = {},
): ReplicaObstacle {
  if (kind === 'voters' && isOutOfSync) {
    const [list, them] = [nodesInWords(nodes), nodes.length === 1 ? 'it' : 'them']
    return { kind, nodes, text: `${list} may have continued alone and have later writes: start ${them}, or ${order}` }
  }
  return { kind, nodes, text: textOf(kind, nodes, order) + (isConfigurable ? adviceFor(kind, nodes) : '') }
}

/** Changes of the configuration that let the state begin. */
function adviceFor(kind: Obstacle['kind'], nodes: readonly number[]): string {
  const them = nodes.length === 1 ? 'it' : 'them'
  if (kind === 'nodes') return `, or take ${them} out of the nodelist`
  return kind === 'voters' ? `: start what keeps it there, or give ${them} shared_state: no` : ''
}

function textOf(kind: Obstacle['kind'], nodes: readonly number[], order: string): string {
  const isOne = nodes.length === 1
  const list = nodesInWords(nodes)
  const start = `start ${isOne ? 'it' : 'them'}, or ${order}`
  switch (kind) {
    case 'voters':
      return `more than half of the voters must hold the state, and ${list} ${isOne ? 'does' : 'do'} not`
    case 'memory':
      return `${list} restarted without the state, and may have had commands that no other replica has: start the other replicas, or ${order}`
    case 'disk':
      return `${list} ${isOne ? 'has' : 'have'} not written to disk what counts for a majority`
    case 'nodes':
      return `no replica here has a state, and ${list} may have one: ${start}`
    case 'states':
      return `${list} ${isOne ? 'has' : 'have'} a state that began independently: close the replicas of one state`
    case 'witness':
      return `only a witness knows of the last commands, and ${list} may have had them: ${start}`
    case 'damaged':
      return `a directory is damaged, and acknowledged writes may exist only on ${list}: ${start}`
    case 'replaced':
      return `the directory was damaged on ${list}, and no other replica has the state: restore a backup, or ${order}`
    case 'restored':
      return `a backup was restored, but ${list} still ${isOne ? 'has' : 'have'} the state of the old cluster: move the old directories away`
    case 'quorum':
      return 'the cluster has no quorum'
    case 'answers':
      return `the replicas of ${list} have not answered yet`
  }
}
