// Explains a membership change: one sentence that says what happened and why, then the evidence. In: a record. Out:
// text. It covers only what this node can observe; the records of the other nodes may say more.

import { durationText } from '../../base/duration.js'
import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import { ringText } from '../../engine/totem/types.js'
import {
  type Departure,
  departureOf,
  doubleOf,
  hasDeathNotice,
  isRestartConfirmed,
  lossOf,
  orderOf,
  pausedTooLong,
  refusalOf,
  tokenLost,
} from './departure.js'
import type { FormingRing, Ground, LinkFacts, MembershipRecord } from './membership-record.js'
import { refusalLine, refusalReason, refusalsOf } from './refused-packets.js'
import { nodes } from './words.js'

/** From this share of lost pings, in thousandths, a link is reported. */
export const LOSS_WORTH_TELLING = 50
/** The summary names at most this many disconnected pairs of nodes; the evidence lists all. */
const CUTS_NAMED = 3
/** The other causes of missing joins. A node sends joins only while it looks for the members of its next ring. */
export const OR_NOT_RUNNING = 'or one of them was paused, not running, or in another ring'

/**
 * The text that follows the node name for each reason, in singular and plural. `departed` handles reasons that concern
 * this node or name another node.
 */
const WORDS: Readonly<
  Record<
    Exclude<
      Departure,
      | 'killed'
      | 'doubled'
      | 'dismissed'
      | 'pause'
      | 'ownSlow'
      | 'ownLoss'
      | 'lossy'
      | 'refused'
      | 'unreceived'
      | 'barred'
    >,
    readonly [string, string]
  >
> = {
  left: ['left cleanly', 'left cleanly'],
  removed: ['was removed from the node list', 'were removed from the node list'],
  ended: [
    'stopped without leaving the ring: its host reports that the daemon is no longer running',
    'stopped without leaving the ring: their hosts report that the daemons are no longer running',
  ],
  restarted: ['restarted without leaving the ring', 'restarted without leaving the ring'],
  separated: [
    'was separated from this node: it restarted, one of them was paused, the network failed, or the last change was interrupted',
    'were separated from this node: they restarted, a node was paused, the network failed, or the last change was interrupted',
  ],
  slow: ['was removed, because it stalled the ring', 'were removed, because they stalled the ring'],
  frozen: [
    'stopped sending, but its host answers: its daemon is frozen or has stopped, or the network drops its packets',
    'stopped sending, but their hosts answer: their daemons are frozen or have stopped, or the network drops their packets',
  ],
  silent: [
    'is unreachable, and its host does not answer: the host is down, the network is cut, or a firewall blocks it',
    'are unreachable, and their hosts do not answer: the hosts are down, the network is cut (perhaps at this node), or a firewall blocks them',
  ],
  deaf: [
    'still sends, but receives nothing from this node: the network is cut in that direction, or its daemon has just started or stopped',
    'still send, but receive nothing from this node: the network is cut in the outgoing direction, or their daemons have just started or stopped',
  ],
  stuck: [
    'answers pings, but took no part in forming the ring: its daemon hangs, is overloaded or has just stopped, or the network drops its packets',
    'answer pings, but took no part in forming the ring: their daemons hang, are overloaded or have just stopped, or the network drops their packets',
  ],
  parted: ['was lost in a network partition', 'were lost in a network partition'],
  turned: ['declared this node failed', 'declared this node failed'],
  gone: [
    'stopped answering, but its host answers: its daemon has stopped, is frozen, or is partitioned',
    'stopped answering, but their hosts answer: their daemons have stopped, are frozen, or are partitioned',
  ],
}

/** Summarizes a membership change for the log, in one sentence without a full stop. */
export function membershipSentence(record: MembershipRecord, wording: Wording = LIBRARY_WORDING): string {
  const { joined, left, before, after, localNodeId } = record
  if (before === undefined) {
    const others = after.members.filter(nodeId => nodeId !== localNodeId)
    return `${nodes([localNodeId])} has started and ${others.length === 0 ? 'forms a ring of its own' : `joined ${nodes(others)}`}`
  }
  const parts: string[] = []
  const alike = new Map<string, { how: Departure; who: number[] }>()
  for (const nodeId of left) {
    const how = departureOf(record, nodeId)
    const key =
      how === 'barred'
        ? barredWords(record, [nodeId], wording)
        : how === 'killed'
          ? `killed by ${killerOf(record, nodeId)}`
          : `${how} ${isProven(record, how, nodeId)}`
    const others = alike.get(key)
    if (others === undefined) alike.set(key, { how, who: [nodeId] })
    else others.who.push(nodeId)
  }
  for (const { how, who } of alike.values()) parts.push(departed(record, how, who, wording))
  const back = joined.filter(nodeId => left.includes(nodeId))
  const fresh = joined.filter(nodeId => !left.includes(nodeId))
  if (back.length > 0) parts.push(`${nodes(back)} ${back.length === 1 ? 'is' : 'are'} back in the ring`)
  if (fresh.length > 0) parts.push(`${nodes(fresh)} ${fresh.length === 1 ? 'has' : 'have'} joined`)
  const looping = record.crashLooping?.filter(nodeId => left.includes(nodeId)) ?? []
  if (looping.length > 0) parts.push(crashLoopWords(record, looping))
  const cuts = cutLines(record)
  if (parts.length === 0) {
    parts.push(`the ring was formed again with the same members${cuts.length === 0 ? `: ${noChange(record)}` : ''}`)
  }
  if (cuts.length > 0) parts.push(cutWords(cuts))
  return parts.join('; ')
}

/** Whether a crash or a restart is reported as a fact. */
function isProven(record: MembershipRecord, how: Departure, nodeId: number): boolean {
  return how === 'ended' ? hasDeathNotice(record, nodeId) : how === 'restarted' && isRestartConfirmed(record, nodeId)
}

/** Says that these nodes, which have failed in this change, are in a crash loop. */
export function crashLoopWords(record: MembershipRecord, who: readonly number[]): string {
  const probably = who.every(nodeId => hasDeathNotice(record, nodeId)) ? '' : 'probably '
  return `${nodes(who)} ${who.length === 1 ? 'is' : 'are'} ${probably}in a crash loop`
}

/** Sums up the lines of `cutLines`. They rest on missing joins, so they are guesses. */
export function cutWords(cuts: readonly string[]): string {
  const more = cuts.length > CUTS_NAMED ? [`${cuts.length - CUTS_NAMED} more pairs of nodes are disconnected`] : []
  return `${[...cuts.slice(0, CUTS_NAMED), ...more].join('; ')}, ${OR_NOT_RUNNING}`
}

/** One line for each pair of nodes with a connectivity failure. */
export function cutLines({ brokenWays = [] }: MembershipRecord): string[] {
  return brokenWays.flatMap(({ from, to }) => {
    if (!brokenWays.some(back => back.from === to && back.to === from)) {
      return [`packets of node ${from} do not reach node ${to}`]
    }
    return from < to ? [`nodes ${from} and ${to} do not reach each other`] : []
  })
}

/** Says why these nodes have left. */
export function departed(
  record: MembershipRecord,
  how: Departure,
  who: readonly number[],
  wording: Wording = LIBRARY_WORDING,
): string {
  switch (how) {
    case 'killed':
      return `${nodes(who)} ${wereOf(who)} killed by an administrator on node ${killerOf(record, who[0]!)}`
    case 'dismissed':
      return `this node lost ${nodes(who)}, because its own configuration file no longer lists this node`
    case 'doubled': {
      const double = doubleOf(record, who[0]!)
      return `${nodes(who)} was lost: node ${double?.listedAs} (${double?.from}) uses the same nodeid, and every node needs its own`
    }
    case 'pause':
      return `this node was paused for ${durationText(record.standstillMs)} and lost ${nodes(who)}`
    case 'ownSlow':
      return `this node lost ${nodes(who)}: it was removed, because it stalled the ring`
    case 'unreceived':
      return `this node left ${nodes(who)}: it received the token, but not their messages; ${largePackets(wording)}`
    case 'ownLoss':
    case 'lossy':
      return `${nodes(who)} ${wereOf(who)} lost: ${lossWords(record)}`
    case 'refused': {
      const by = refusalOf(record, who[0]!)
      return `${nodes(who)} ${wereOf(who)} declared failed by node ${by}, but can reach this node: the network between them is cut, ${OR_NOT_RUNNING}`
    }
    case 'barred':
      return `${nodes(who)} ${barredWords(record, who, wording)}`
    case 'ended':
      // rule: refusal-is-a-guess
      if (hasDeathNotice(record, who[0]!)) break
      return `${nodes(who)} stopped without leaving the ring, or a firewall rejects packets: ${who.length === 1 ? 'its host refuses' : 'their hosts refuse'} them`
    case 'restarted':
      if (isRestartConfirmed(record, who[0]!)) break
      return `${nodes(who)} restarted without leaving the ring, or packets from before an earlier restart arrived late`
    case 'silent':
      // Until the hosts have been probed, report only that the nodes are unreachable.
      if (record.hostsAnswering === undefined) return `${nodes(who)} ${who.length === 1 ? 'is' : 'are'} unreachable`
      break
  }
  return `${nodes(who)} ${WORDS[how][who.length === 1 ? 0 : 1]}`
}

function killerOf(record: MembershipRecord, nodeId: number): number | undefined {
  const order = orderOf(record, nodeId)
  return order?.kind === 'killed' ? order.by : undefined
}

function wereOf(who: readonly number[]): string {
  return who.length === 1 ? 'was' : 'were'
}

/** The reason why the packets of these nodes are rejected, which is the same for all of them. */
function barredWords({ refusals }: MembershipRecord, who: readonly number[], wording: Wording): string {
  return refusalReason(who[0]!, refusalsOf(who[0]!, refusals), who.length > 1, wording) ?? ''
}

function largePackets({ nameOf }: Wording): string {
  return `the network drops large packets (compare its MTU with ${nameOf('totem.netmtu')}), or very many packets`
}

/** How many packets the network loses, and where. */
function lossWords(record: MembershipRecord): string {
  const { own, nodes: who, most } = lossOf(record)
  const share = `${Math.round(most / 10)} % of pings`
  return own ? `the network of this node loses ${share} to every node` : `the network to ${nodes(who)} loses ${share}`
}

/** Describes a ring that has not formed yet, without a full stop. */
export function formingSentence({ members, lastingMs, state, attempts }: FormingRing): string {
  const tries = `${attempts} ${attempts === 1 ? 'attempt' : 'attempts'}`
  const what = `a new ring has been forming for ${durationText(lastingMs)} (${tries}); the last one had ${nodes(members)}`
  if (state !== 'recovery') return what
  return `${what}: its members agree, but some still lack messages of the last ring`
}

/** Why a new ring with the same members was formed. */
export function noChange(record: MembershipRecord): string {
  const stalling = record.grounds.flatMap(ground => (ground.kind === 'stallsRing' && ground.nodes) || [])
  const outside = [...new Set(stalling)].filter(nodeId => !record.after.members.includes(nodeId))
  if (outside.length > 0) return `${nodes(outside)} stalled the ring while joining, and ${wereOf(outside)} not admitted`
  if (pausedTooLong(record)) return `this node was paused for ${durationText(record.standstillMs)}`
  if (lossOf(record).nodes.length > 0) return lossWords(record)
  // Use the first recorded cause that names no nodes, because the texts of the others are incomplete without node
  // names.
  const first = record.grounds.find(ground => ground.nodes === undefined)
  if (first !== undefined && !tokenLost(record)) return GROUNDS[first.kind]
  return 'the token was lost in the network, or at a node that was paused or not running'
}

/** The evidence, one line each. */
export function membershipEvidence(record: MembershipRecord): string[] {
  const { after, before, tookMs, token, standstillMs, earlierStandstillMs, retransmitsAsked, grounds } = record
  const lines = [
    `members ${after.members.join(' ')}${before === undefined ? '' : `, before ${before.members.join(' ')}`}`,
    `no ring for ${durationText(tookMs)}, until ring ${ringText(after)} was formed`,
    `the last token arrived ${token.ageMs} ms before the change began; the token timeout was ${token.timeoutMs} ms`,
  ]
  if (standstillMs > 0) lines.push(`this node was paused for ${durationText(standstillMs)} when the change began`)
  if (earlierStandstillMs > 0) {
    lines.push(`this node had been paused for up to ${durationText(earlierStandstillMs)} in the minute before`)
  }
  if (retransmitsAsked > 0) lines.push(`${retransmitsAsked} retransmissions were requested in the minute before`)
  // Judge a link only if the membership change lasted long enough for several pings.
  const watched = tookMs >= token.timeoutMs / 2
  lines.push(...grounds.map(groundLine), ...cutLines(record), ...record.links.map(link => linkLine(link, watched)))
  for (const nodeId of record.hostsAnswering ?? []) lines.push(`the host of node ${nodeId} answers`)
  for (const refusal of record.refusals) lines.push(refusalLine(refusal))
  return lines
}

export function groundLine({ afterMs, kind, nodes: who = [], by, ms }: Ground): string {
  if (kind === 'heldForFailed' && by !== undefined && who.includes(by))
    return `+${afterMs} ms ${nodes([by])} declared this node failed`
  const about = who.length === 0 ? '' : ` ${nodes(who)}`
  return `+${afterMs} ms ${GROUNDS[kind]}${about}${by === undefined ? '' : ` (according to node ${by})`}${ms === undefined ? '' : ` (${ms} ms)`}`
}

const GROUNDS: Readonly<Record<MembershipRecord['grounds'][number]['kind'], string>> = {
  consensusTimeout: 'no consensus in time',
  tokenLostInOperational: 'the token was lost',
  consensusTimeoutExpired: 'no consensus in time',
  tokenLostInCommit: 'the commit token was lost',
  tokenLostInRecovery: 'the token was lost during recovery',
  failedToReceive: 'messages did not reach this node',
  foreignMessageInOperational: 'a message of another ring arrived',
  foreignMessageInGather: 'a message of another ring arrived',
  mergeInOperational: 'another ring was found',
  mergeInGather: 'another ring was found',
  mergeDuringJoin: 'a node requested a new ring',
  joinInOperational: 'a node requested a new ring',
  joinInCommit: 'a node requested a new ring',
  joinInRecovery: 'a node requested a new ring',
  interfaceChange: 'the network interface came up or changed',
  daemonDied: 'a host refuses packets',
  daemonExited: 'this node requested a new ring after a death notice',
  deathNotice: 'a death notice came from the host of',
  hostSilent: 'a host does not answer',
  slowNode: 'a node stalls the ring',
  stallsRing: 'the ring is stalled by',
  daemonRestarted: 'a member has restarted without leaving',
  readmission: 'this node tried to readmit a failed node',
  removed: 'the other members have removed this node',
  settingChanged: 'remove_slow_nodes was changed',
  restarted: 'a join came from another process of',
  removedAsSlow: 'this node was removed, because it stalled the ring',
  hostRefuses: 'packets are refused by the host of',
  hostUnanswering: 'no answer for a second from the host of',
  yielded: 'this node left the ring, because it receives no packets from',
  waitedAfterPause: 'this node waited longer, because it had been paused',
  waitedAfterOverflow: 'this node waited longer, because its socket had overflowed',
  tokenLost: 'the token did not come back',
  silent: 'no answer from',
  heldForFailed: 'declared failed:',
  leaves: 'leaving:',
  pause: 'this node was paused',
}

function linkLine(
  { nodeId, link, connected, heard, answered, down, loss, latency }: LinkFacts,
  watched: boolean,
): string {
  const facts = [connected ? 'up' : `down${down === undefined ? '' : ` (${down})`}`]
  if (watched) facts.push(heard ? 'sent pings' : 'sent no pings', answered ? 'answered pings' : 'answered no pings')
  if (loss >= LOSS_WORTH_TELLING) facts.push(`lost ${Math.round(loss / 10)} % of pings`)
  if (connected && latency > 0) facts.push(`latency ${latency} us`)
  return `link ${link} to node ${nodeId} was ${facts.join(', ')}`
}
