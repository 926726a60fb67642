// The events that the single-ring protocol reports, from which log lines, metrics and diagnostics are derived, and its
// counters under the C engine's names (spec: totem 4.2, 4.16).

import type { Evidence, HeaderReject } from '../../base/wire/generation.js'
import type { DoubtCause } from './self-doubt.js'
import type { RingIdentity } from './types.js'

export type ForwardingVerdict = 'faster' | 'notFaster' | 'loss'

/** The reasons for entering GATHER. Numbers and texts up to 15 match the C engine's log; higher ones are additions. */
export const GATHER_REASONS = {
  consensusTimeout: { number: 0, text: 'consensus timeout' },
  tokenLostInOperational: { number: 2, text: 'The token was lost in the OPERATIONAL state.' },
  consensusTimeoutExpired: { number: 3, text: 'The consensus timeout expired.' },
  tokenLostInCommit: { number: 4, text: 'The token was lost in the COMMIT state.' },
  tokenLostInRecovery: { number: 5, text: 'The token was lost in the RECOVERY state.' },
  failedToReceive: { number: 6, text: 'failed to receive' },
  foreignMessageInOperational: { number: 7, text: 'foreign message in operational state' },
  foreignMessageInGather: { number: 8, text: 'foreign message in gather state' },
  mergeInOperational: { number: 9, text: 'merge during operational state' },
  mergeInGather: { number: 10, text: 'merge during gather state' },
  mergeDuringJoin: { number: 11, text: 'merge during join' },
  joinInOperational: { number: 12, text: 'join during operational state' },
  joinInCommit: { number: 13, text: 'join during commit state' },
  joinInRecovery: { number: 14, text: 'join during recovery' },
  interfaceChange: { number: 15, text: 'interface change' },
  daemonDied: { number: 16, text: 'a host refuses packets' },
  hostSilent: { number: 17, text: 'a host does not answer' },
  daemonExited: { number: 18, text: 'a host sent a death notice' },
  slowNode: { number: 19, text: 'a node stalls the ring' },
  daemonRestarted: { number: 20, text: 'a member has restarted without leaving' },
  readmission: { number: 21, text: 'trying to readmit a failed node' },
  settingChanged: { number: 22, text: 'remove_slow_nodes was changed' },
  removed: { number: 23, text: 'the other members have removed this node' },
} as const
export type GatherReason = keyof typeof GATHER_REASONS

/** How a node's last failure was detected. `restarted`: a new process joined while the old one was still a member. */
export type FailureCause = Evidence | 'timeout' | 'restarted'

export type TotemEvent =
  | { readonly kind: 'gatherEntered'; readonly reason: GatherReason }
  | { readonly kind: 'commitEntered' | 'operationalEntered'; readonly ring: RingIdentity }
  /** `window` is the flow control window that the members agreed on, or 0 if the configured one applies. */
  | { readonly kind: 'recoveryEntered'; readonly ring: RingIdentity; readonly window: number }
  | {
      readonly kind: 'tokenLost'
      readonly tokenTimeoutMs: number
      readonly consensusMs: number
      /** Present if the heartbeat timer expired, and not the token timer. */
      readonly heartbeatMs?: number
    }
  | { readonly kind: 'tokenLate'; readonly lateMs: number }
  | { readonly kind: 'failedToReceive' }
  /** This node has been missing the same message for many token visits. Reported once per message. */
  | { readonly kind: 'messageOverdue' }
  | { readonly kind: 'retransmitList'; readonly seqs: readonly number[] }
  | { readonly kind: 'pauseDetected'; readonly gapMs: number; readonly discarded: number }
  | { readonly kind: 'silentProcessors'; readonly nodeIds: readonly number[] }
  | {
      readonly kind: 'membershipFormed'
      readonly ring: RingIdentity
      readonly joined: readonly number[]
      readonly left: readonly number[]
      /** The nodes in `left` that sent no leave message. */
      readonly unannounced: readonly number[]
    }
  | { readonly kind: 'headerRejected'; readonly reject: HeaderReject; readonly from: string; readonly length: number }
  | { readonly kind: 'messageRejected'; readonly message: string; readonly from: string }
  | { readonly kind: 'unableToForm' }
  /** Two nodes have this id. Only 1.4 and 2.4, which identify nodes by address, allow that. */
  | { readonly kind: 'duplicateNodeId'; readonly nodeId: number }
  /** This node has been alone since its start, and a member of a larger ring has its id. */
  | { readonly kind: 'nodeIdTaken'; readonly by: string }
  /** An internal invariant was violated, which indicates a bug. Reported once for each text. */
  | { readonly kind: 'invariantBroken'; readonly text: string }
  /**
   * A join caused these nodes to be added to the failed list. Unresponsive nodes are reported as `silentProcessors`.
   */
  | {
      readonly kind: 'heldForFailed'
      readonly nodeIds: readonly number[]
      /** The sender of the join. */
      readonly by: number
      /**
       * Why the nodes were marked as failed. `holdsMe`: the sender lists this node as failed. `names`: a member listed
       * these nodes. `leaves`: the sender is leaving.
       */
      readonly because: 'holdsMe' | 'names' | 'leaves'
    }
  /**
   * These nodes were declared failed before any timeout. `by` is the node that declared it: this node or another
   * member.
   */
  | {
      readonly kind: 'failedByEvidence'
      readonly nodeIds: readonly number[]
      readonly evidence: Evidence
      readonly by: number
    }
  /** A node's death notice was accepted. If `isDeferred`, it stays a member for now, because quorum depends on it. */
  | { readonly kind: 'deathNoticeAccepted'; readonly nodeId: number; readonly isDeferred: boolean }
  /** A death notice did not match the hash that the node announced. */
  | { readonly kind: 'deathNoticeRejected'; readonly nodeId: number }
  /**
   * A ring was installed without a node that had stalled the last one for `stallMs`. `cutFrom` lists the members that
   * had no connection to it, if other members had one.
   */
  | {
      readonly kind: 'slowNodeRemoved'
      readonly nodeId: number
      readonly stallMs: number
      readonly cutFrom: readonly number[]
      /** True if the token passed the node, but a message to or from it was dropped every time. */
      readonly dropsMessages: boolean
    }
  /** These nodes stall the ring, but stay members, because the others would lack this. Reported once per stall. */
  | {
      readonly kind: 'slowNodeKept'
      readonly nodeIds: readonly number[]
      readonly lacking: 'quorum' | 'majority' | 'services' | 'leases'
    }
  /** `remove_slow_nodes` has no effect in the new ring, because these members do not set it. */
  | { readonly kind: 'slowNodesUnsupported'; readonly nodeIds: readonly number[] }
  /** This node has learned from node `by` that it was removed for stalling the ring. */
  | { readonly kind: 'removedAsSlow'; readonly by: number }
  /**
   * A failed node answers again, and must do so steadily for `waitMs`. Reported again each time that wait restarts.
   * `failures` counts its recent failures, and `restarts` the starts of its daemon since the last one.
   */
  | {
      readonly kind: 'readmissionDelayed'
      readonly nodeId: number
      readonly cause: FailureCause
      readonly failures: number
      readonly restarts: number
      readonly waitMs: number
    }
  /** A node whose readmission was delayed is a member again, `absentMs` after its removal. */
  | { readonly kind: 'readmitted'; readonly nodeId: number; readonly absentMs: number }
  /** Node `by` delays the readmission of this node, until it has answered steadily for `waitMs`. */
  | { readonly kind: 'keptOut'; readonly by: number; readonly waitMs: number }
  /** A member's join comes from a new process, although the old one has not left the ring. */
  | { readonly kind: 'memberRestarted'; readonly nodeId: number }
  /**
   * A token has arrived `stallMs` late. Meanwhile, the `silent` members did not respond, and `responsive` others did.
   */
  | {
      readonly kind: 'tokenStalled'
      readonly silent: readonly number[]
      readonly responsive: number
      readonly stallMs: number
    }
  /** The GATHER round was extended, because this node may have missed joins. */
  | { readonly kind: 'doubtsItself'; readonly cause: DoubtCause; readonly waitMs: number }
  /** This node excludes itself in favour of a fully connected set of nodes, because it cannot hear `nodeIds`. */
  | { readonly kind: 'yields'; readonly nodeIds: readonly number[] }
  /** Precedes 'membershipFormed' if a running node was excluded because of these broken paths between node ids. */
  | { readonly kind: 'waysBroken'; readonly ways: readonly { readonly from: number; readonly to: number }[] }
  /** The representative has compared forwarding with direct sends. Only `faster` lets forwarding continue. */
  | { readonly kind: 'forwarding'; readonly verdict: ForwardingVerdict }
  /** The ring is idle: this node, its representative, holds the token for a while. */
  | { readonly kind: 'tokenHeld' }
  /** The last token was retransmitted, because no new one has arrived within `token_retransmit`. */
  | { readonly kind: 'tokenResent' }
  /**
   * A token was lost between these node ids, and was repeated. `delayMs` is the stall, or 0 on an idle ring.
   */
  | { readonly kind: 'tokenRecovered'; readonly from: number; readonly to: number; readonly delayMs: number }
  /** A lost token has turned the fast path off. It returns by itself. */
  | { readonly kind: 'fastPathPaused' }
  /** The services are synchronised: the transitional phase ends, and ordinary messages are sent again. */
  | { readonly kind: 'synchronised' }

/** The number of consecutive GATHER rounds without consensus that is tolerated before a warning. */
export const CONTINUOUS_GATHER_MAX = 3

/** Counters since start; the names are those of the cmap keys `stats.srp.*` (spec: totem 4.16). */
export interface TotemStats {
  orf_token_tx: number
  orf_token_rx: number
  memb_merge_detect_tx: number
  memb_merge_detect_rx: number
  memb_join_tx: number
  memb_join_rx: number
  mcast_tx: number
  mcast_retx: number
  mcast_rx: number
  memb_commit_token_tx: number
  memb_commit_token_rx: number
  token_hold_cancel_tx: number
  token_hold_cancel_rx: number
  operational_entered: number
  operational_token_lost: number
  gather_entered: number
  gather_token_lost: number
  commit_entered: number
  commit_token_lost: number
  recovery_entered: number
  recovery_token_lost: number
  consensus_timeouts: number
  rx_msg_dropped: number
  continuous_gather: number
  /** Time of the last accepted token, ms on the node's clock. */
  token_last_received: number
}

export function createTotemStats(): TotemStats {
  return {
    orf_token_tx: 0,
    orf_token_rx: 0,
    memb_merge_detect_tx: 0,
    memb_merge_detect_rx: 0,
    memb_join_tx: 0,
    memb_join_rx: 0,
    mcast_tx: 0,
    mcast_retx: 0,
    mcast_rx: 0,
    memb_commit_token_tx: 0,
    memb_commit_token_rx: 0,
    token_hold_cancel_tx: 0,
    token_hold_cancel_rx: 0,
    operational_entered: 0,
    operational_token_lost: 0,
    gather_entered: 0,
    gather_token_lost: 0,
    commit_entered: 0,
    commit_token_lost: 0,
    recovery_entered: 0,
    recovery_token_lost: 0,
    consensus_timeouts: 0,
    rx_msg_dropped: 0,
    continuous_gather: 0,
    token_last_received: 0,
  }
}

/** Resets the counters to zero, but keeps the gauges that describe the current state. */
export function clearTotemStats(stats: TotemStats): void {
  const { continuous_gather, token_last_received } = stats
  Object.assign(stats, createTotemStats(), { continuous_gather, token_last_received })
}
