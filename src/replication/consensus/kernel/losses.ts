// Every way in which the protocol may give up acknowledged writes. The kernel does that only under one of these names,
// and the log then has another state id. "Where the guarantee ends" in docs/internals/safety.md lists them for users.
// It also lists the one loss that has no name: a last batch without an intact copy looks torn, and is dropped.

/** A quorum rule lets a log continue that may be incomplete. */
export type ElectionLoss =
  /** Too few voters remember what was committed in memory: locks, or a state whose switch to disks is uncommitted. */
  | 'forgotten commits'
  /** Half of the directories are lost, and the last batch of another is unreadable. */
  | 'unreadable batch'

/** A term opens with a log that may lack committed entries. */
export type OpeningLoss =
  | ElectionLoss
  /** An administrator has chosen to continue with the replicas that are present. */
  | 'forced recovery'
  /** An administrator has restored a backup. */
  | 'restore'
  /** No replica remembers the state, and the best log that is left continues, as from files without fsync. */
  | 'leftover log'
  /** No replica remembers a state, or has a log left. There may have been one in memory. */
  | 'new state'

/** A replica replaces its log with that of another state, which lacks some of its writes. */
export type ReplacementLoss =
  /** Both sides of a partition have had the cluster's quorum, or have founded a state. */
  | 'lost merge'
  /** A service has started in memory, and an absent voter has returned with a durable state. */
  | 'early start'
  /** The others have continued without this replica after one of the losses above, or are another cluster. */
  | 'superseded log'
