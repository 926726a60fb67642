// The tunables of the single-ring protocol after derivation (spec: totem 4.14, config 11.1).
// engine/config/ computes them from a file; tests write them by hand; engine/totem/ only reads them.

export interface TotemParameters {
  /** Token loss is declared after this long without an accepted token. */
  readonly tokenTimeoutMs: number
  /** A notice is logged when the token is this late; 0 switches it off. */
  readonly tokenWarningMs: number
  /** The last token is sent again after this long without progress. */
  readonly tokenRetransmitMs: number
  /** If true, lost packets are repeated after a measured timeout, on the 3.x wire (see ordering/early-repeats.ts). */
  readonly repeatsEarly: boolean
  /** How long the representative keeps the token of an idle ring. */
  readonly holdMs: number
  readonly joinMs: number
  readonly consensusMs: number
  readonly mergeMs: number
  readonly downcheckMs: number
  /** Upper bound of the random delay before a join message; 0 sends at once. */
  readonly sendJoinMs: number
  /** Heartbeat timeout; 0 when the mechanism is off (the default). */
  readonly heartbeatMs: number
  /** Token visits during which this node may hold back the aru before it reports FAILED TO RECEIVE. */
  readonly failRecvConst: number
  /** Token visits without a new message before the token is held. */
  readonly seqnoUnchangedConst: number
  /** If true on all members, the token of a healthy ring is held sooner (see ordering/token-hold.ts). */
  readonly parksToken: boolean
  /** If true on all members, a lightly loaded ring uses shortcuts (see ordering/fast-path/fast-path.ts). */
  readonly usesFastPath: boolean
  /** The maximum number of messages that the whole ring sends in one token rotation. */
  readonly windowSize: number
  /** Messages one processor may send per token visit. */
  readonly maxMessages: number
  /**
   * The larger window that this node offers, used if all members offer one (see membership/window-offer.ts). If 0,
   * `windowSize` and `maxMessages` always apply.
   */
  readonly windowOffer: number
  /** If true, this node offers to send bulk data along the ring (see ordering/forwarding.ts). */
  readonly forwardsBulk: boolean
  /** Token visits during which a message may be missing before it is requested. */
  readonly missCountConst: number
  readonly cancelTokenHoldOnRetransmit: boolean
  /** If true, death notices are sent and accepted (see failure-detection/death-notices.ts). */
  readonly usesDeathNotices: boolean
  /**
   * If true, a node whose host refuses datagrams is declared failed immediately (see
   * failure-detection/failure-detector.ts).
   */
  readonly removesDeadDaemons: boolean
  /** If true, a node whose host does not respond for one second is declared failed. */
  readonly removesSilentHosts: boolean
  /** If true on all members, a majority removes a node that stalls the ring. */
  readonly removesSlowNodes: boolean
  /** If true on all members, a majority removes such a node only after seconds of silence. It excludes the former. */
  readonly removesUnheardNodes: boolean
  /**
   * If true on all members, a failed node must answer steadily before it is readmitted (see membership/readmission.ts).
   */
  readonly delaysReadmission: boolean
  /** Largest frame that a link carries, in bytes; packing leaves room for the headers (spec: totem 6.3). */
  readonly netMtu: number
}

/** The defaults of corosync 3.x for a ring of up to two nodes (spec: totem 4.14). */
export const DEFAULT_TOTEM_PARAMETERS: TotemParameters = {
  tokenTimeoutMs: 3000,
  tokenWarningMs: 2250,
  tokenRetransmitMs: 714,
  repeatsEarly: false,
  holdMs: 561,
  joinMs: 50,
  consensusMs: 3600,
  mergeMs: 200,
  downcheckMs: 1000,
  sendJoinMs: 0,
  heartbeatMs: 0,
  failRecvConst: 2500,
  seqnoUnchangedConst: 30,
  parksToken: false,
  usesFastPath: false,
  windowSize: 50,
  maxMessages: 17,
  windowOffer: 0,
  forwardsBulk: false,
  missCountConst: 5,
  cancelTokenHoldOnRetransmit: false,
  usesDeathNotices: false,
  removesDeadDaemons: false,
  removesSilentHosts: false,
  removesSlowNodes: false,
  removesUnheardNodes: false,
  delaysReadmission: false,
  netMtu: 1500,
}

/** The interval of probes that all nodes send. In large rings it grows, so that a node gets 2000 a second at most. */
export function reportIntervalMs(nodes: number): number {
  return Math.max(20, nodes / 2)
}
