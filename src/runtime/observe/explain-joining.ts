// Why a configured node is not a member, as far as this node can tell: the first reason that the evidence supports,
// from the network up. In: links, rejected datagrams, the nodelist. Out: a sentence and evidence for each missing node.

import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import type { Departure } from './departure.js'
import { cutWords, OR_NOT_RUNNING } from './explain-membership.js'
import { MTU_MIN, type MtuReport } from './explain-mtu.js'
import type { Explanation } from './explain-quorum.js'
import type { Refusal } from './membership-record.js'
import { refusalLine, refusalReason, refusalsOf } from './refused-packets.js'
import { type SickReport, sickAbsence } from './sickness.js'
import { named, sentence } from './words.js'

export interface JoiningFacts {
  readonly nodeId: number
  readonly name: string
  /** From the nodelist, by link number; '' if the node has no address on that link. */
  readonly addresses: readonly string[]
  /** The node's host name, if its last lookup has failed. */
  readonly unresolved?: string | undefined
  /** The addresses of the local node, if its host no longer has any of them. */
  readonly lostAddresses?: readonly string[] | undefined
  /** The state of each link to the node, with its ping counts over the last 1.6 s. */
  readonly links: readonly {
    readonly link: number
    readonly connected: boolean
    /** Maximum number of data bytes in a fragment; 0 if unknown. */
    readonly mtu: number
    readonly pingsSent: number
    readonly pongs: number
    readonly pingsHeard: number
  }[]
  /** Rejected packets of all senders. */
  readonly refusals: readonly Refusal[]
  readonly transport: string
  /** True if the node's host responds on at least one address. */
  readonly hostAnswers: boolean
  /** If it was a member: why it left, and which node declared it failed. */
  readonly departure?: Departure
  readonly refusedBy?: number | undefined
  /** False if only refused packets suggest that its daemon has stopped. */
  readonly hasDeathNotice?: boolean
  /** The pairs of nodes that could not reach each other when it left, as text. */
  readonly cuts?: readonly string[]
  /** The MTU findings; undefined if the daemon does not report them. */
  readonly mtu?: MtuReport | undefined
  readonly sickness?: SickReport | undefined
  readonly wording?: Wording | undefined
}

export function explainAbsence(facts: JoiningFacts): Explanation {
  const { nodeId, links, addresses } = facts
  const own = refusalsOf(nodeId, facts.refusals)
  const details = [
    ...own.map(refusalLine),
    // A pong may belong to a ping that was sent just before the counting began.
    ...links.map(
      ({ link, connected, pingsSent, pongs, pingsHeard, mtu }) =>
        `link ${link} to ${addresses[link] ?? '?'} is ${connected ? 'up' : 'down'}: ${pongs} of ${Math.max(pongs, pingsSent)} pings answered, ` +
        `${pingsHeard} heard, fragments of ${mtu} bytes`,
    ),
  ]
  return { summary: sentence(`${named(facts)} ${reason(facts, own)}`), details }
}

function reason(facts: JoiningFacts, own: readonly Refusal[]): string {
  const {
    nodeId,
    links,
    addresses,
    transport,
    hostAnswers,
    departure,
    refusedBy,
    cuts,
    mtu,
    wording = LIBRARY_WORDING,
  } = facts
  if (facts.unresolved !== undefined && !links.some(link => link.connected)) {
    return `has a name that does not resolve, '${facts.unresolved}': its container or host is not running, the name is misspelled, or the name server fails`
  }
  if (addresses.every(address => address === '')) return 'has no address in the node list'
  const refused = refusalReason(nodeId, own, false, wording)
  if (refused !== undefined) return refused
  const tooSmall = mtu === undefined ? undefined : mtuReason(facts, mtu, wording)
  if (tooSmall !== undefined) return tooSmall
  if (departure === 'parted' && cuts !== undefined) return `was lost in a network partition: ${cutWords(cuts)}`
  const sick = facts.sickness && sickAbsence(facts.sickness, nodeId)
  if (sick !== undefined) return sick
  const went =
    departure === 'left' ? 'left cleanly' : departure === 'ended' ? 'stopped without leaving the ring' : undefined
  // The links to a stopped daemon stay up until their timeout.
  const isSilent = links.every(link => link.pingsHeard + link.pongs === 0 && (!link.connected || link.pingsSent > 0))
  if (went !== undefined && isSilent) {
    const doubt = departure === 'ended' && facts.hasDeathNotice === false ? ', or a firewall rejects its packets' : ''
    return `${went}, and has sent nothing since${doubt}${hostAnswers ? '' : '; its host does not answer either'}`
  }
  if (links.some(link => link.connected)) {
    if (departure === 'refused')
      return `was declared failed by node ${refusedBy}: the network between those two nodes is cut, ${OR_NOT_RUNNING}`
    return 'answers pings, but does not take part in forming the ring: see its log'
  }
  if (links.some(link => link.pongs > 0)) {
    return 'answers some pings, but no link to it is up: its daemon has just started or stopped, or the network loses packets'
  }
  if (links.some(link => link.pingsHeard > 0)) {
    return `sends packets, but receives none from this node: a firewall or route drops them, or that node rejects them: compare ${wording.nodeLists} on both nodes, and see its log`
  }
  if (facts.lostAddresses !== undefined) {
    return `is unreachable, because no active interface of this host has ${facts.lostAddresses.join(' or ')}: check its cable and switch port, restore the address, or restart this node with its new one`
  }
  const port =
    transport === 'knet'
      ? 'the UDP port of the link (5405 and up)'
      : transport === 'iba'
        ? 'RoCE (UDP port 4791) or its multicasts'
        : 'UDP port 5405'
  if (hostAnswers && mtu?.stall !== undefined) {
    return 'cannot join, because the ring keeps retransmitting messages that do not arrive'
  }
  if (hostAnswers && departure === 'unreceived') {
    return `was lost because its messages did not arrive here, although the token did: compare the MTU of the network with ${wording.nameOf(mtu?.key ?? 'totem.netmtu')}`
  }
  if (hostAnswers) {
    return `sends nothing, but its host answers: its daemon is not running, is frozen or does not list this node, or a firewall blocks ${port}`
  }
  return 'sends nothing, and its host does not answer: the host is down, or the network is cut'
}

/** Explains an absence by the path MTU, unless knet has adapted to the path or the daemon is known to have stopped. */
function mtuReason({ nodeId, departure }: JoiningFacts, report: MtuReport, wording: Wording): string | undefined {
  const sizes = report.paths.filter(path => path.nodeId === nodeId).map(({ mtu }) => mtu)
  const mtu = Math.min(...sizes)
  if (sizes.length === 0 || departure === 'left' || departure === 'ended') return undefined
  if (report.adapts && mtu >= MTU_MIN) return undefined
  return `is reached by small packets, but not by large ones: the path MTU is ${mtu} bytes${wording.hasConfigKeys ? `; see ${report.key}` : ''}`
}
