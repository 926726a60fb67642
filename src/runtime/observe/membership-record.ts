// The facts about one membership change, as plain data. membership-journal.ts writes them, explain-membership.ts makes
// sentences of them, and clients read them as JSON (docs/reference/monitoring.md). Fields may be added, but never
// change their meaning.

import type { GatherReason } from '../../engine/totem/events.js'
import { refusalsOf } from './refused-packets.js'

export const MEMBERSHIP_SCHEMA = 'corosync-membership/1'

export interface RingMembers {
  readonly nodeId: number
  readonly seq: number
  readonly members: readonly number[]
}

/** One step on the way from the old ring to the new one. */
export interface Ground {
  /** Time since the ring stopped working, ms. */
  readonly afterMs: number
  readonly kind:
    | GatherReason
    /** The token was lost. */
    | 'tokenLost'
    /** These nodes sent no join within the consensus timeout. */
    | 'silent'
    /** `by` declared these nodes failed, or these nodes declared this node failed. */
    | 'heldForFailed'
    /** This node, or node `by`, has received the death notices of these nodes. */
    | 'deathNotice'
    /** Node `by` has seen that the hosts of these nodes refuse packets: their daemons have died. */
    | 'hostRefuses'
    /** Node `by` has seen that the hosts of these nodes answer nothing. */
    | 'hostUnanswering'
    /** Node `by` has seen that these nodes stall the ring. */
    | 'stallsRing'
    /** Node `by` has removed this node, because it stalled the ring. */
    | 'removedAsSlow'
    /** A join came from another process of these members: they have restarted, or the join was delayed. */
    | 'restarted'
    /**
     * This node withdrew from the ring so that the others can stay together, because it receives nothing from the nodes
     * in `nodes`.
     */
    | 'yielded'
    /** This node waited `ms` longer for consensus, because it had been paused, or its socket had overflowed. */
    | 'waitedAfterPause'
    | 'waitedAfterOverflow'
    /** These nodes announced that they leave. */
    | 'leaves'
    /** This node was paused. */
    | 'pause'
  readonly nodes?: readonly number[]
  readonly by?: number
  readonly ms?: number
}

/** The state of a link to another node. Only knet measures links. */
export interface LinkFacts {
  readonly nodeId: number
  readonly link: number
  readonly connected: boolean
  /** Pings of that node arrived while the membership changed. */
  readonly heard: boolean
  /** That node answered pings while the membership changed. */
  readonly answered: boolean
  /** Why the link is down: the port is closed, no answers arrive, or there is no route. */
  readonly down?: 'unreachable' | 'no-answer' | 'no-route'
  /** Share of pings that were never answered, in thousandths; outages do not count. */
  readonly loss: number
  /** The link's latency, in microseconds. */
  readonly latency: number
}

/** Datagrams of one sender that were rejected while the membership changed. */
export interface Refusal {
  readonly cause: RefusalCause
  /** The sender's numeric address. */
  readonly from: string
  /** The node id in the packets, if it is readable. */
  readonly nodeId?: number
  /** The node that has this address in the nodelist. */
  readonly listedAs?: number
  readonly count: number
  /** The packets were accepted, because the transport cannot reject them. */
  readonly accepted?: boolean
  /** The time of the last such packet, in ms since 1970. */
  readonly last: number
}

export type RefusalCause =
  /** Encrypted with another key, or damaged in transit. */
  | 'key'
  /** Not encrypted, although this node encrypts its packets. */
  | 'unsealed'
  /** Another protocol or version. */
  | 'version'
  /** From an address that the nodelist does not have for that node. */
  | 'address'
  /** From a node that is not in the nodelist. */
  | 'unknown node'
  /** From another node with the id of this node. */
  | 'own id'

/** An administrative command that caused a node to leave. */
export type Order =
  /** The node was killed by a command given on node `by`. */
  | { readonly kind: 'killed'; readonly nodeId: number; readonly by: number }
  /** A reload removed it from the nodelist. */
  | { readonly kind: 'removed'; readonly nodeId: number }

/** Node `to` has received no joins from node `from`, although another node has. */
export interface CutWay {
  readonly from: number
  readonly to: number
}

/** A new ring that has not formed yet. */
export interface FormingRing {
  /** Members of the last ring. */
  readonly members: readonly number[]
  readonly lastingMs: number
  /** The state of the ring protocol: finding members, agreeing on them, exchanging messages of the last ring. */
  readonly state: 'gather' | 'commit' | 'recovery'
  /** The number of attempts to form a ring since the last one stopped working. */
  readonly attempts: number
  /** The first steps of the attempt to form the ring. */
  readonly grounds: readonly Ground[]
}

export interface MembershipRecord {
  readonly schema: typeof MEMBERSHIP_SCHEMA
  /** The sequence number of this membership change, counted from 1 since the node started. */
  readonly number: number
  /** When the new ring was formed: ms since 1970. */
  readonly time: number
  readonly localNodeId: number
  /** The previous ring; undefined for the first one. */
  readonly before: RingMembers | undefined
  readonly after: RingMembers
  readonly joined: readonly number[]
  readonly left: readonly number[]
  /** The departed nodes that did not announce their departure. */
  readonly unannounced: readonly number[]
  /** Time without a working ring, ms: from the last token, or the first sign of trouble, until this ring formed. */
  readonly tookMs: number
  readonly grounds: readonly Ground[]
  readonly token: {
    readonly timeoutMs: number
    /** Age of the last token visit when the change began. */
    readonly ageMs: number
  }
  /** The longest pause of this node when the change began, ms; 0 if none is worth reporting. */
  readonly standstillMs: number
  /** The longest earlier pause of this node, in the minute before the change, in ms. */
  readonly earlierStandstillMs: number
  /** Retransmissions that were requested in the minute before. */
  readonly retransmitsAsked: number
  /** Links to nodes that joined or left, or that have links in trouble. */
  readonly links: readonly LinkFacts[]
  readonly refusals: readonly Refusal[]
  /** Connectivity failures that keep a running node out of the ring; absent if none is known. */
  readonly brokenWays?: readonly CutWay[]
  /** The nodes that have crashed repeatedly, up to and including this change; absent if there are none. */
  readonly crashLooping?: readonly number[]
  /** Administrative commands that concern the nodes of `left`; absent if there are none. */
  readonly orders?: readonly Order[]
  /** In the minute before, a reload did not find this host in its own nodelist. The old nodelist remains in use. */
  readonly unlisted?: true
  /**
   * The nodes of `unannounced` whose host answered a moment later; undefined if the hosts were not asked.
   */
  readonly hostsAnswering?: readonly number[]
}

/** Maximum length of a record as text: it is a value of the map and an entry of the flight recorder. */
const TEXT_MAX = 16_000

const DECISIVE: readonly Ground['kind'][] = [
  'deathNotice',
  'hostRefuses',
  'hostUnanswering',
  'stallsRing',
  'removedAsSlow',
  'restarted',
]

/** In a large cluster, leaves out the evidence that takes up most room. */
export function shortenedRecord(record: MembershipRecord): MembershipRecord {
  const fits = (shorter: MembershipRecord) => JSON.stringify(shorter).length <= TEXT_MAX
  if (fits(record)) return record
  // Keep only the links to nodes that left unannounced, because they show why those nodes were lost.
  const links = record.links.filter(({ nodeId }) => record.unannounced.includes(nodeId))
  const refusals = record.unannounced.flatMap(nodeId => refusalsOf(nodeId, record.refusals))
  const grounds = record.grounds.filter(({ kind }, place) => place < 4 || DECISIVE.includes(kind))
  const ways = record.brokenWays === undefined ? {} : { brokenWays: record.brokenWays.slice(0, 48) }
  const shorter = { ...record, links, refusals, grounds, ...ways }
  return fits(shorter) ? shorter : { ...shorter, links: links.slice(0, 48), refusals: refusals.slice(0, 48) }
}
