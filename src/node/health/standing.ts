// The rules of readiness. In: the ring as this node sees it, and its replicas. Out: why the node is not ready.
// Readiness describes this node only. If it required every other node too, the loss of one pod would make all pods
// unready, and take a working cluster out of its load balancer.

import { nodesInWords } from '../../connection/core/members.js'
import { linesByText } from '../../coordination/service/service-status.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaReading, RingStanding } from '../../runtime/observe/metrics.js'
import { ringStallText } from '../../runtime/observe/ring-stall.js'
import type { NodeSnapshot } from '../../runtime/observe/snapshot.js'
import { type Explained, explainedPart } from './explain/session.js'

export function standingOf(snapshot: NodeSnapshot): RingStanding {
  const { nodeId, clusterName, members, nodes, quorum, synchronised, stallMs } = snapshot
  return {
    nodeId,
    clusterName,
    members,
    nodes: nodes.map(node => node.nodeId),
    voters: nodes.filter(node => node.sharedState).map(node => node.nodeId),
    isQuorate: quorum.hasProvider ? quorum.quorate : undefined,
    isForming: !synchronised,
    stallMs,
  }
}

/** The quorum provider decides if there is one, because it may count a quorum device or allow one of two nodes. */
export function hasMajority(ring: RingStanding): boolean {
  const voters = votersOf(ring)
  return ring.isQuorate ?? countVoters(voters, new Set(ring.members)) >= majorityOf(voters)
}

/** Empty if the node is ready. */
export function whyUnready(ring: RingStanding, replicas: readonly ReplicaReading[]): readonly string[] {
  const problem = ringProblem(ring)
  return [...(problem === undefined ? [] : [problem]), ...reasonLines(replicas)]
}

/** One line for each reason, with the replicas that have it. */
export function reasonLines(replicas: readonly Pick<ReplicaReading, 'name' | 'notReadyReason'>[]): readonly string[] {
  const waiting = replicas.flatMap(({ name, notReadyReason }) =>
    notReadyReason === undefined ? [] : [[name, notReadyReason] as const],
  )
  return linesByText(waiting)
}

/** Without a quorum provider every ring is quorate, which would suggest that every ring can write. */
export function explainMajority(ring: RingStanding): readonly Explained[] {
  if (ring.isQuorate !== undefined) return []
  const voters = votersOf(ring)
  const [present, needed] = [countVoters(voters, new Set(ring.members)), majorityOf(voters)]
  const summary = `Locks, maps and queues need ${needed} of the ${voters.length} voters, and this ring has ${present}.`
  return [explainedPart('majority', { summary, details: [] }, { voters, present, needed })]
}

function votersOf({ voters, nodes }: RingStanding): readonly number[] {
  return voters.length > 0 ? voters : nodes
}

function ringProblem(ring: RingStanding): string | undefined {
  const { nodeId, nodes, members, isForming, isQuorate, stallMs } = ring
  if (isForming) return 'a new ring is forming'
  if (stallMs !== undefined) return ringStallText(stallMs)
  if (!nodes.includes(nodeId)) return 'this node is not in the node list'
  if (hasMajority(ring)) return undefined
  const absent = (isQuorate === undefined ? votersOf(ring) : nodes).filter(id => !members.includes(id))
  const lack = `the ring has no ${isQuorate === undefined ? 'majority' : 'quorum'}`
  return absent.length === 0 ? lack : `${lack} without ${nodesInWords(absent)}`
}
