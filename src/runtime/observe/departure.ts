// Why a node is no longer a member, as far as this node can tell. In: the record of a change. Out: one reason from a
// closed list; the log, the metrics and the status page use it.

import type { Ground, MembershipRecord, Order, Refusal } from './membership-record.js'
import { refusalsOf } from './refused-packets.js'

export type Departure =
  | 'left'
  /** An administrator killed it. */
  | 'killed'
  /** A reload removed it from the nodelist. */
  | 'removed'
  /** A reload removed this node from the nodelist. */
  | 'dismissed'
  /** The node's host has sent a death notice, or refuses packets as if the daemon's port were closed. */
  | 'ended'
  /** A join came from another process of the node, although the member had not left the ring. */
  | 'restarted'
  /** The node is in the new ring too, but comes from another ring than this node, and nothing shows why. */
  | 'separated'
  /** A majority removed the node, because it stalled the ring. */
  | 'slow'
  /** A majority removed this node, because it stalled the ring. */
  | 'ownSlow'
  /** The node's host responds, but its daemon sends nothing. */
  | 'frozen'
  /** Neither the node's daemon nor its host responds. */
  | 'silent'
  /** The node is running, but a partial network partition prevents all nodes from being in one ring. */
  | 'parted'
  /** The departed node's packets arrive here, but it does not receive this node's. */
  | 'deaf'
  /** The network between the departed node and this node loses too many packets. */
  | 'lossy'
  /** This node's own network loses too many packets to every other node. */
  | 'ownLoss'
  /** The node's messages did not arrive here, although the token did. */
  | 'unreceived'
  /** The node's packets arrive, but are rejected because of another key, protocol, address or id. */
  | 'barred'
  /** The node's links work, but it takes no part in forming a ring. */
  | 'stuck'
  /** This node itself was paused. */
  | 'pause'
  /** Another member declared it failed. */
  | 'refused'
  /** The departed node declared this node failed. */
  | 'turned'
  /** On a transport without link measurements: the node's host responds, but its daemon does not. */
  | 'gone'
  /** The node's host responds but its daemon does not, as with `gone`, and another node uses its node id. */
  | 'doubled'

/** A pause of at least this share of the token timeout counts as the cause of a lost token. */
const PAUSE_SHARE = 0.5
/**
 * The ping loss, in thousandths, from which the network is reported as the cause. It corresponds to a loss of about a
 * tenth of all packets; below that, a token that is sent up to five times still gets through.
 */
const LOSS_BLAMED = 200

/** True when this node was paused for long enough to lose the token. */
export function pausedTooLong({ standstillMs, token }: Pick<MembershipRecord, 'standstillMs' | 'token'>): boolean {
  return standstillMs >= token.timeoutMs * PAUSE_SHARE
}

export function tokenLost({ grounds }: MembershipRecord): boolean {
  return grounds.some(({ kind }) => kind.startsWith('tokenLost'))
}

export function departureOf(record: MembershipRecord, nodeId: number): Departure {
  const { grounds, links, unannounced, hostsAnswering } = record
  if (!unannounced.includes(nodeId)) return 'left'
  const order = orderOf(record, nodeId)
  if (order !== undefined) return order.kind
  const own = links.filter(link => link.nodeId === nodeId)
  const proves = (kind: Ground['kind']) =>
    grounds.some(ground => ground.kind === kind && ground.nodes?.includes(nodeId))
  if (proves('deathNotice') || proves('hostRefuses') || own.some(link => link.down === 'unreachable')) return 'ended'
  if (proves('restarted')) return 'restarted'
  if (grounds.some(ground => ground.kind === 'removedAsSlow')) return 'ownSlow'
  if (proves('stallsRing')) return 'slow'
  if (proves('hostUnanswering') && !isCut(record, nodeId)) return 'silent'
  if (pausedTooLong(record)) return 'pause'
  if (record.unlisted) return 'dismissed'
  if (grounds.some(ground => ground.kind === 'failedToReceive')) return 'unreceived'
  const heard = own.some(link => link.heard)
  const answered = own.some(link => link.heard && link.answered)
  // Only rejections at the end of the change count: while keys change, a few packets of healthy nodes are rejected too.
  const barred = refusalsOf(nodeId, record.refusals).some(({ last }) => last >= record.time - record.token.timeoutMs)
  if (barred && !heard) return 'barred'
  const loss = lossOf(record)
  if (heard && loss.nodes.includes(nodeId)) return loss.own ? 'ownLoss' : 'lossy'
  if ((isCut(record, nodeId) || isCut(record, record.localNodeId)) && (answered || !heard)) return 'parted'
  const silent = proves('silent')
  const refusing = refusalOf(record, nodeId)
  if (refusing === nodeId && !silent && (own.length === 0 || answered)) return 'turned'
  // Without measured links it is unknown whether this node can still reach it.
  if (refusing !== undefined && !silent && answered) return 'refused'
  if (record.joined.includes(nodeId)) return 'separated'
  if (answered) return 'stuck'
  if (heard) return 'deaf'
  if (hostsAnswering?.includes(nodeId) !== true) return 'silent'
  if (own.length > 0) return 'frozen'
  return doubleOf(record, nodeId) === undefined ? 'gone' : 'doubled'
}

/** Whether a death notice proves that the node's daemon has crashed. A refusal may also come from a firewall. */
export function hasDeathNotice({ grounds }: Pick<MembershipRecord, 'grounds'>, nodeId: number): boolean {
  return grounds.some(({ kind, nodes }) => kind === 'deathNotice' && nodes?.includes(nodeId))
}

/**
 * Whether a node whose join came from another process is back in the ring, which confirms its restart. The join alone
 * may be a delayed one. Example: 3 runs once without its ring id file, restarts with it, and rejoins. A join of the
 * first run, with its higher ring number, then makes 1 and 2 drop the running node 3.
 */
export function isRestartConfirmed({ joined }: MembershipRecord, nodeId: number): boolean {
  return joined.includes(nodeId)
}

/** Whether the node is at either end of a one-way connectivity failure. */
function isCut({ brokenWays = [] }: MembershipRecord, nodeId: number): boolean {
  return brokenWays.some(({ from, to }) => from === nodeId || to === nodeId)
}

export function orderOf({ orders }: MembershipRecord, nodeId: number): Order | undefined {
  return orders?.find(order => order.nodeId === nodeId)
}

/** Finds the rejected packets of another listed node that uses `nodeId` as its own id. */
export function doubleOf({ refusals }: MembershipRecord, nodeId: number): Refusal | undefined {
  return refusals.find(refusal => refusal.nodeId === nodeId && (refusal.listedAs ?? nodeId) !== nodeId)
}

/** The node that declared `nodeId` failed, if any; `nodeId` itself if it declared this node failed. */
export function refusalOf({ grounds }: MembershipRecord, nodeId: number): number | undefined {
  return grounds.find(ground => ground.kind === 'heldForFailed' && ground.nodes?.includes(nodeId))?.by
}

export interface Loss {
  /** Nodes to which every link loses too many pings. */
  readonly nodes: readonly number[]
  /** The highest ping loss among the affected nodes, in thousandths. */
  readonly most: number
  /** True if all of several other nodes are affected, so the fault is at this node. */
  readonly own: boolean
}

export function lossOf({ links, before, after, localNodeId, crashLooping = [] }: MembershipRecord): Loss {
  const others = new Set([...(before?.members ?? []), ...after.members].filter(nodeId => nodeId !== localNodeId))
  const least = new Map<number, number>()
  for (const { nodeId, loss } of links) least.set(nodeId, Math.min(loss, least.get(nodeId) ?? Number.POSITIVE_INFINITY))
  // Pings to a node in a crash loop are lost because its daemon is not running.
  for (const nodeId of crashLooping) least.delete(nodeId)
  const nodes = [...others].filter(nodeId => (least.get(nodeId) ?? 0) >= LOSS_BLAMED)
  return {
    nodes,
    most: Math.max(0, ...nodes.map(nodeId => least.get(nodeId)!)),
    own: others.size > 1 && nodes.length === others.size,
  }
}
