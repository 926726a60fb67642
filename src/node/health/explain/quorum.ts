// The topic `quorum`: why this partition is quorate or not. In: a session. Out: text and JSON.

import { CsError } from '../../../base/cs-errors.js'
import type { ConfigurationMap } from '../../../connection/core/cmap.js'
import { ClusterError } from '../../../connection/core/errors.js'
import type { VoteInfo } from '../../../connection/core/votequorum.js'
import { hostAnswers } from '../../../runtime/executive/host-answers.js'
import {
  explainQuorum,
  type NodeWithoutDevice,
  type QuorumFacts,
  quorumData,
  type VoteFacts,
} from '../../../runtime/observe/explain-quorum.js'
import { refusalsOf } from '../../../runtime/observe/refused-packets.js'
import { keptOutAdvice } from '../../../runtime/observe/sickness.js'
import { currentMembership } from './current-membership.js'
import type { NodelistEntry } from './listed-nodes.js'
import { ExplainError, type Explained, type ExplainSession, explainedPart, linksTo, recentRefusals } from './session.js'

/** How long to wait for a response from the quorum service. */
export const QUORUM_REPLY_MS = 5000

/**
 * Applies a timeout to a quorum request. All services except cmap block while a ring forms, and a ring may never form.
 */
async function promptly<T>(answer: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const said = 'Quorum is unknown while a new ring forms. For the cause, run corosync-explain membership.'
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new ExplainError(CsError.TRY_AGAIN, said)), QUORUM_REPLY_MS)
  })
  try {
    return await Promise.race([answer, late])
  } catch (error) {
    // A daemon that has never synchronised refuses the connection.
    throw error instanceof ClusterError && error.number === CsError.TRY_AGAIN
      ? new ExplainError(CsError.TRY_AGAIN, said)
      : error
  } finally {
    clearTimeout(timer)
  }
}

export async function presentNodes({ quorum }: ExplainSession): Promise<readonly number[]> {
  return (await promptly(currentMembership(quorum)))?.members ?? []
}

/** The members of the last ring that formed; only this node if none has. */
export async function lastMembers({ records, cmap }: ExplainSession): Promise<readonly number[]> {
  const [latest] = await records()
  if (latest !== undefined) return latest.after.members
  const place = await cmap.get('nodelist.local_node_pos')
  const own = await cmap.get(`nodelist.node.${place?.value}.nodeid`)
  return own?.type === 'u32' ? [own.value] : []
}

export interface PartitionFacts extends Pick<QuorumFacts, 'provider' | 'quorate' | 'votes'> {
  readonly members: readonly number[]
  /** Empty unless votes are counted. */
  readonly memberVotes: ReadonlyMap<number, VoteInfo>
}

/** Rejects with an ExplainError of TRY_AGAIN while no ring forms. */
export async function readPartition(session: ExplainSession): Promise<PartitionFacts> {
  const { cmap, quorum, votequorum } = session
  // Read this first: only if the map responds does a silent quorum service mean that a ring is forming.
  const given = await cmap.get('quorum.provider')
  const [members, quorate] = await Promise.all([presentNodes(session), promptly(quorum.isQuorate())])
  const provider = given?.type === 'str' ? given.value : ''
  if (provider !== 'corosync_votequorum') return { provider, quorate, members, memberVotes: new Map() }
  // The service does not know a member that runs without it.
  const ofMember = (nodeId: number): Promise<VoteInfo | never[]> =>
    votequorum.info(nodeId).catch(error => {
      if (error instanceof ClusterError && error.number === CsError.NOT_EXIST) return []
      throw error
    })
  const [info, all] = await promptly(Promise.all([votequorum.info(), Promise.all(members.map(ofMember))]))
  const memberVotes = new Map(all.flat().map(member => [member.nodeId, member]))
  return { provider, quorate, members, memberVotes, votes: await voteFacts(info, cmap, all.flat()) }
}

export async function explainVotes(session: ExplainSession): Promise<Explained> {
  const [{ provider, quorate, votes, members: present }, listed] = await Promise.all([
    readPartition(session),
    session.nodes(),
  ])
  // Check which absent nodes are alive, because an administrator may consider lowering the expected votes.
  const absent = quorate ? [] : listed.filter(({ nodeId }) => !present.includes(nodeId))
  const alive = await aliveOf(session, absent)
  const sickness = quorate ? undefined : await session.sickness()
  const facts: QuorumFacts = {
    provider,
    quorate,
    keptOutAdvice: sickness && keptOutAdvice(sickness),
    ...(votes && { votes }),
    nodes: listed.map(({ nodeId, name = '', votes }) => ({
      nodeId,
      name,
      votes,
      present: present.includes(nodeId),
      ...(absent.some(node => node.nodeId === nodeId) ? { alive: alive.includes(nodeId) } : {}),
    })),
  }
  return explainedPart('quorum', explainQuorum(facts, session.isEmbedded), quorumData(facts))
}

/** The ids of the given nodes that have sent packets recently or whose hosts respond. */
async function aliveOf(session: ExplainSession, nodes: readonly NodelistEntry[]): Promise<number[]> {
  if (nodes.length === 0) return []
  const refusals = await recentRefusals(session)
  const answers = await Promise.all(
    nodes.map(async ({ nodeId, addresses }) => {
      if (refusalsOf(nodeId, refusals).length > 0) return true
      const links = await linksTo(session, nodeId)
      return links.some(({ connected }) => connected) || hostAnswers(addresses)
    }),
  )
  return nodes.filter((_, i) => answers[i]).map(({ nodeId }) => nodeId)
}

// Collects the facts that explain this partition's votes. In: the votequorum service's response, plus the configuration
// map for the tie-breaker nodes, the wait_for_all status, and a quorum device that is configured but not running.

type ReadableMap = Pick<ConfigurationMap, 'get'>

const RUNTIME = 'runtime.votequorum.'
/** Values of atb_type. */
const TieBreaker = { LOWEST: 1, HIGHEST: 2, LIST: 3 } as const

/** `members`: the votequorum service's response for each member. */
export async function voteFacts(
  info: VoteInfo,
  map: ReadableMap,
  members: readonly VoteInfo[] = [],
): Promise<VoteFacts> {
  const { twoNode, waitForAll, lastManStanding, autoTieBreaker, allowDownscale } = info
  const { name, registered, alive, castsVote, votes } = info.device
  const configured =
    registered || members.some(({ device }) => device.registered) || (await text(map, 'quorum.device.model')) !== ''
  const usable = (await number(map, `${RUNTIME}qdevice_can_operate`)) !== 0
  return {
    expected: info.expectedVotes,
    total: info.totalVotes,
    needed: info.quorum,
    features: { twoNode, waitForAll, lastManStanding, autoTieBreaker, allowDownscale },
    waiting: waitForAll && (await number(map, `${RUNTIME}wait_for_all_status`)) === 1,
    deciding: autoTieBreaker ? await decidingNodes(map) : [],
    ...(configured ? { device: { name, usable, registered, alive, castsVote, votes } } : {}),
    ...(configured && usable && members.length > 0 ? { withoutDevice: members.flatMap(deviceFault) } : {}),
  }
}

function deviceFault({ nodeId, device: { registered, alive, castsVote } }: VoteInfo): NodeWithoutDevice[] {
  if (castsVote) return []
  return [{ nodeId, fault: !registered ? 'unregistered' : alive ? 'not_voting' : 'silent' }]
}

async function decidingNodes(map: ReadableMap): Promise<number[]> {
  const type = await number(map, `${RUNTIME}atb_type`)
  if (type === TieBreaker.LIST) {
    const list = await text(map, 'quorum.auto_tie_breaker_node')
    return list.trim().split(/\s+/).map(Number)
  }
  const end = type === TieBreaker.HIGHEST ? 'highest_node_id' : 'lowest_node_id'
  const nodeId = await number(map, RUNTIME + end)
  return nodeId === undefined || nodeId === 0 ? [] : [nodeId]
}

async function text(map: ReadableMap, key: string): Promise<string> {
  const value = await map.get(key)
  return value?.type === 'str' ? value.value : ''
}

async function number(map: ReadableMap, key: string): Promise<number | undefined> {
  const value = await map.get(key)
  return value?.type === 'u32' || value?.type === 'u8' ? value.value : undefined
}
