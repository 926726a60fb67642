// Explains to an operator why majority replicas cannot commit, and what to do about it.

import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import { BLOCKING_PHRASES } from '../../base/wire/released-sentences.js'
import { nodesInWords } from '../../connection/core/members.js'
import type { BlockingReason } from '../consensus/election/input.js'

/** The `blockingReason` of a replica or witness: why no command is committed, and which nodes to check. */
export interface ReplicaObstacle {
  /**
   * The reason for blocking.
   * - `voters`: too few voters are present and hold the state.
   * - `memory`: the voters are present, but have restarted without the state, or have not finished joining.
   * - `disk`: the voters have not written the state to disk.
   * - `nodes`: no replica has a state, and a missing node may have one.
   * - `unread`: these nodes have a directory that has not been read, and that may have the latest state.
   * - `states`: two states were created independently.
   * - `diverged`: these nodes have committed different entries of one state, and neither side is a majority.
   * - `witness`: only a witness knows of the last commands.
   * - `answers`: replicas have not replied.
   * - `damaged`: a directory is damaged, and no replica here is known to have the entries that it lost.
   * - `replaced`: the directories of these nodes were damaged, and no replica has the state.
   * - `restored`: a backup was restored, and these nodes have the old cluster's state.
   * - `quorum`: the state follows the cluster's quorum, and the cluster is not quorate; or this node is outside the
   *   primary component.
   */
  readonly kind: BlockingReason['kind']
  /** The nodes to which the reason refers. */
  readonly nodes: readonly number[]
  /** The reason as text, with the remedy if that is not obvious. */
  readonly text: string
  /** @internal See `BlockingReason`. */
  readonly isUnused?: true
}

interface BlockingAdvice {
  /** How an administrator forces a recovery. */
  readonly recoveryHint?: string | undefined
  /** For a service in which one of two nodes does not continue alone. */
  readonly loneNodeAdvice?: string | undefined
  readonly wording?: Wording | undefined
  /** The nodes of the ring. */
  readonly ring: readonly number[]
  /** The advice while the other nodes keep this node out of their ring. */
  readonly keptOut?: string | undefined
  /** Why this replica cannot write its directory. */
  readonly diskError?: string | undefined
  /** The nodes on which a replica runs. */
  readonly replicas: readonly number[]
  /** The nodes of replicas that the others have excluded, because they did not answer. */
  readonly excluded: readonly number[]
  /** True if the state has not been created yet, and the configuration decides which nodes hold a replica. */
  readonly isConfigurable?: boolean
  /** The state follows the cluster's quorum, and an absent voter may have continued alone. */
  readonly isOutOfSync?: boolean
  /** This replica holds a backup that has yet to start. */
  readonly isRestored?: boolean
  readonly hasPrimary?: boolean
  readonly hasMovedDisk?: boolean | undefined
  readonly outrankedBy?: readonly number[] | undefined
  readonly outranked?: readonly number[] | undefined
  /** This replica's log has lost a merge of primary components. */
  readonly isDefeated?: boolean
  readonly withOtherFolder?: readonly number[] | undefined
}

/**
 * Builds the blocking reason for an operator. A forced recovery can lose writes, so the text suggests one only if no
 * replica is left to start or to wait for.
 */
export function toBlockingReason(
  { kind, nodes: votes, silent = [], stored, isUnused }: BlockingReason,
  advice: BlockingAdvice,
): ReplicaObstacle {
  const nodes = [...new Set(votes)]
  // Nothing is known about the state of a replica that has not answered.
  const unheard = nodes.filter(node => silent.includes(node) || advice.excluded.includes(node))
  const isCause =
    kind === 'voters'
      ? unheard.length === nodes.length
      : kind !== 'states' && kind !== 'restored' && kind !== 'diverged'
  if (unheard.length > 0 && isCause) return { kind: 'answers', nodes: unheard, text: unresponsive(unheard) }
  const { loneNodeAdvice, ring, keptOut } = advice
  const isLone = ring.length === 1 && nodes.length === 1 && !ring.includes(nodes[0]!) && keptOut === undefined
  const reason = stored ? unopened(nodes, stored) : textOf(kind, nodes, advice)
  const text = isLone && loneNodeAdvice !== undefined ? `${reason}. ${loneNodeAdvice}` : reason
  return { kind, nodes, text, ...(isUnused && { isUnused }) }
}

function textOf(kind: BlockingReason['kind'], nodes: readonly number[], advice: BlockingAdvice): string {
  const {
    recoveryHint = 'call forceRecovery()',
    wording = LIBRARY_WORDING,
    replicas,
    isConfigurable,
    isOutOfSync,
  } = advice
  // The missing nodes are running, so any advice to start, remove or override them would be wrong.
  if (advice.keptOut !== undefined && (kind === 'quorum' || nodes.some(node => !advice.ring.includes(node))))
    return advice.keptOut
  if (advice.withOtherFolder?.length)
    return `the state of ${nodesInWords(advice.withOtherFolder)} may be ${BLOCKING_PHRASES.other_folder}: run corosync-services --ready there for the remedy`
  const list = nodesInWords(nodes)
  const [has, them] = nodes.length === 1 ? ['has', 'it'] : ['have', 'them']
  const absent = nodes.filter(node => !replicas.includes(node))
  const present = nodes.filter(node => replicas.includes(node))
  const remedy = absent.length > 0 ? startAdvice(absent, advice) : `to accept the loss, ${recoveryHint}`
  switch (kind) {
    case 'voters': {
      const fact = isOutOfSync
        ? `${list} may have continued alone and have later writes`
        : `more than half of the voters must hold the state, and ${list} ${nodes.length === 1 ? 'does' : 'do'} not`
      const mayDropVoter = isConfigurable && wording.hasConfigKeys
      const steps = [
        ...(absent.length > 0 ? [startAdvice(absent, advice)] : []),
        ...(present.length > 0
          ? [`check whether the process on ${nodesInWords(present)} is blocked or still receiving it`]
          : []),
        ...(mayDropVoter ? [`or give ${them} shared_state: no`] : []),
      ]
      const mayLackServer = mayDropVoter && absent.some(node => advice.ring.includes(node))
      const server = mayLackServer ? ". Beside a daemon, 'corosync-services serve' holds the built-in services" : ''
      return `${fact}: ${steps.join(', ')}${server}`
    }
    case 'memory': {
      // The other replicas cannot tell these cases apart.
      const withoutVote = 'restarted without the state or had not finished joining'
      if (absent.length === 0) {
        return `${list} ${withoutVote}, and may have had commands that no other replica has: if the state is still on a disk, restart ${them} with that directory; otherwise, ${remedy}`
      }
      return `${present.length > 0 ? `${nodesInWords(present)} ${withoutVote}, and ` : ''}acknowledged writes may exist only on ${nodesInWords(absent)}: ${remedy}`
    }
    case 'disk': {
      const cause = advice.diskError === undefined ? '' : ` (on this node: ${advice.diskError})`
      const fact = `${list} ${has} not completed the disk writes that a majority needs${cause}`
      return absent.length > 0 ? `${fact}: check the disks, or ${remedy}` : fact
    }
    case 'nodes':
      if (advice.isRestored) {
        return `a restored backup starts only when all listed nodes run, and ${list} ${nodes.length === 1 ? 'does' : 'do'} not: ${remedy}, or restart the others with ${wording.hasConfigKeys ? 'a node list' : '--nodes'} without ${them}`
      }
      if (advice.isDefeated) {
        return `this node's state has lost a merge, and ${list} may have the winner's: ${remedy}${absent.length > 0 ? `; to continue with this state instead, ${recoveryHint}` : ''}`
      }
      return `no replica here has a state (normal at a first start), and ${list} may have one: ${remedy}${isConfigurable ? wording.omitNodes(them) : ''}`
    case 'unread':
      return (
        `${list} ${has} a state directory that ${BLOCKING_PHRASES.unread}: start ${wording.replicaProcess} ` +
        'there with that directory, or see its log for why it cannot ' +
        `open it; to give up what is stored there, ${recoveryHint}`
      )
    case 'states':
      return `${list} ${has} a state that was created independently: close the replicas of one state`
    case 'diverged':
      return (
        `the committed histories of ${list} differ, and no majority of the voters agrees: start any absent voter; ` +
        `otherwise make a backup of each node, stop the nodes whose state you do not want, ${wording.discard('their directories', 'their hosts')}, and ${recoveryHint}`
      )
    case 'witness':
      return `only a witness knows of the last commands, and ${list} may have had them: ${remedy}`
    case 'damaged': {
      const step = absent.length > 0 ? remedy : `start the replica that has the directory on ${list}`
      return `a directory is damaged, and acknowledged writes may exist only on ${list}: ${step}`
    }
    case 'replaced':
      return `the directory was damaged on ${list}, and no other replica has the state: restore a backup, or ${recoveryHint}`
    case 'restored':
      return `a backup was restored, but ${list} still ${has} the state of the old cluster: stop each such node, and ${wording.discard('its old directory', 'its host')}`
    case 'quorum':
      if (!advice.hasPrimary) return 'the cluster has no quorum'
      if (advice.outrankedBy?.length) {
        const rivals = nodesInWords(advice.outrankedBy)
        return `the separately founded primary component of ${rivals} ranks above this node's, and lacks ${list}: to keep this node's state, stop or empty ${rivals}; to replace it, start ${list}`
      }
      if (advice.outranked?.length && nodes.length > 0) {
        const rivals = nodesInWords(advice.outranked)
        return `this node's primary component lacks ${list}, and ranks above the separately founded one of ${rivals}: to keep the state of ${rivals}, stop or empty this node; to replace it, start ${list} or ${recoveryHint}`
      }
      if (advice.hasMovedDisk && nodes.length > 0) {
        return `nodes at new addresses vote only when all members of the last primary component are present: start or restart the host that was ${list}, at its old address, or with its old MAC address if it has run release 0.4.0 there; only if it is off for good, ${recoveryHint}`
      }
      if (nodes.length === 0)
        return `a stored primary component ${BLOCKING_PHRASES.unread}: check that the coordination servers run, and see their logs`
      return `this node is not in the primary component, which may have continued on ${list}: ${absent.length > 0 ? `${remedy}; after a permanent loss, ${recoveryHint}` : `the stored decision is missing there; ${remedy}`}`
    case 'answers':
      return present.length > 0 ? unresponsive(present) : `the replicas of ${list} have not answered yet`
  }
}

function unopened(nodes: readonly number[], stored: BlockingReason['stored']): string {
  const fact = `no replica here has a state, and ${nodesInWords(nodes)} may store one that has not been opened`
  const nonVoter =
    stored === 'unknown'
      ? '; if it never runs on a node, give that node shared_state: no, and pass followConfiguration: true'
      : ''
  return `${fact}: start the application there${nonVoter}; to begin with an empty state instead, call forceRecovery() of a replica`
}

function unresponsive(nodes: readonly number[]): string {
  const isOne = nodes.length === 1
  const subject = `the ${isOne ? 'process' : 'processes'} on ${nodesInWords(nodes)} ${isOne ? 'does' : 'do'}`
  return `${subject} not answer: check whether ${isOne ? 'it is' : 'they are'} busy, blocked or stopped`
}

/** Advice for absent replicas. If the node is in the ring, only the replica's process is missing. */
function startAdvice(absent: readonly number[], { ring }: BlockingAdvice): string {
  const down = absent.filter(node => !ring.includes(node))
  const up = absent.filter(node => ring.includes(node))
  return [
    ...(down.length > 0 ? [`start or reconnect ${nodesInWords(down)}`] : []),
    ...(up.length > 0 ? [`check that the process with the replica is running on ${nodesInWords(up)}`] : []),
  ].join(' and ')
}
