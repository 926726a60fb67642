// What a node stores about the primary component, and the messages with which the nodes compare that. Values to bytes
// and back (spec: stored-state 6).

import {
  type Decoded,
  FLAG,
  listOf,
  optional,
  recordOf,
  TEXT,
  U32,
  U53,
  variantOf,
} from '../../connection/codecs/codecs.js'

/** In the order of the node ids. */
const MEMBERS = listOf(recordOf({ nodeId: U32, recordId: U32 }))
/** A primary component, or an attempt to form one. */
const SESSION = recordOf({ number: U53, members: MEMBERS })

/** The known sessions among the descendants of one first primary. */
const HISTORY = recordOf({
  root: U53,
  /** Counts the forced recoveries. */
  era: U32,
  /** The size of the largest session. */
  peak: U32,
  /** The members of the first session on disks. Empty while all records are in memory. */
  founders: MEMBERS,
  /** The latest session that is known to have formed. */
  last: optional(SESSION),
  /** The later attempts, each of which may have formed on another node. */
  ambiguous: listOf(SESSION),
})

export const PRIMARY_RECORD = recordOf({
  /** Random, so that a node that has lost its record does not count as its former self. */
  id: U32,
  history: optional(HISTORY),
  /** The histories that it has given up, each with the highest session number that it knew. */
  abandoned: listOf(recordOf({ root: U53, number: U53 })),
})

/** The facts that rank a history in a merge. They are not in the record, which release 0.3.0 has stored alone. */
export const HISTORY_PROFILE = recordOf({
  root: U53,
  /** The root of the first history in its line of descent. */
  origin: U53,
  /** The time for which it has had a running primary. */
  ageMs: U53,
  /** An application has written to one of its logs. */
  hasData: FLAG,
  /** The id that a restore has given to its logs, or 0. */
  restoredAt: U53,
  /** Release 0.3.0 has stored it, so its age is unknown. */
  isOfOlderRelease: FLAG,
  /** The histories whose logs it may continue, each with the session at which it has left them, or 0 after a merge. */
  ancestors: listOf(recordOf({ root: U53, number: U53 })),
  /** The histories whose logs it replaces. */
  defeated: listOf(U53),
})

/** `salt` is 0 until the disk has moved; see identities.ts. */
export const NODE_IDENTITY = recordOf({
  nodeId: U32,
  salt: U32,
  /** The MAC address of the interface that has given the id; 0 if it is unknown. */
  hardware: U53,
})

const DETAILS = recordOf({
  /** That of the record's history. */
  profile: optional(HISTORY_PROFILE),
  /** The current one is last. Empty for a record in memory. */
  identities: listOf(NODE_IDENTITY),
})

const REPORT = recordOf({
  record: PRIMARY_RECORD,
  isDurable: FLAG,
  /** The process has a state directory, even if another process of its node holds the record. */
  hasDirectory: FLAG,
  /** Its host may have a record that this process has not read. */
  mayHaveRecord: FLAG,
  /** Another folder of its state directory may have a record, so the process uses no folder, and has no vote. */
  hasOtherFolder: FLAG,
  canStore: FLAG,
  isLeaving: FLAG,
  forcesRecovery: FLAG,
})

export const PRIMARY_MESSAGE = variantOf({
  start: [1, recordOf({ round: U53 })],
  report: [2, recordOf({ round: U53, report: REPORT })],
  /** Ends the wait for reports. */
  close: [3, recordOf({ round: U53 })],
  /** `reporters` names the reports from which the sender has computed its attempt. */
  attempt: [4, recordOf({ round: U53, reporters: TEXT })],
  /** Precedes each report. */
  details: [5, recordOf({ round: U53, details: DETAILS })],
})

export type PrimarySession = Decoded<typeof SESSION>
export type PrimaryHistory = Decoded<typeof HISTORY>
export type PrimaryRecord = Decoded<typeof PRIMARY_RECORD>
export type PrimaryReport = Decoded<typeof REPORT>
export type PrimaryMessage = Decoded<typeof PRIMARY_MESSAGE>
export type HistoryProfile = Decoded<typeof HISTORY_PROFILE>
export type NodeIdentity = Decoded<typeof NODE_IDENTITY>
export type RecordDetails = Decoded<typeof DETAILS>

export interface NodeReport extends PrimaryReport {
  readonly nodeId: number
  readonly details: RecordDetails
}

export function emptyRecord(id: number): PrimaryRecord {
  return { id, history: undefined, abandoned: [] }
}
