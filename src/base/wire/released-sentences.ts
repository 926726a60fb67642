// The sentences that earlier releases compare, or that they send and store in place of a code. They are part of the
// protocols and file formats, so they must not change. In: text from a peer or a file. Out: its code. Only code at
// such a border calls these functions; all other code branches on the result.

// Errors of calls (spec: calls 3). Servers before version 0.4.0 send no `condition`, and neither do the frames of the
// replication protocol.

/** How the message of each condition starts. */
export const ERROR_SENTENCES = {
  grants_paused: 'no lock is granted until holders from before a restart have timed out',
  halted: 'the replica has stopped: ',
  mark_lost: 'the mark of this write was replaced or dropped',
  no_majority: 'not in a majority',
  no_quorum: 'no quorum: ',
  no_room_for_list: 'this connection has too many unread lists and events; read or close them first',
  role_lost: 'another process has taken over the active role of this one',
  unknown_call: 'there is no call ',
  unknown_service: 'there is no service ',
} as const

/** Clients take the `reason` of an error from its message, by removing these endings. */
export const BEFORE_FATE = '; the command '
export const NOT_APPLIED = `${BEFORE_FATE}was not applied`

export function conditionOfMessage(message: string): keyof typeof ERROR_SENTENCES | undefined {
  return codeOf(ERROR_SENTENCES, sentence => message.startsWith(sentence))
}

/** Parts of the reason for a missing quorum. The replication protocol has only the text of that reason. */
export const BLOCKING_PHRASES = {
  needs_recovery: '--force-recovery',
  frozen: 'may be frozen',
  unread: 'has not been read',
  other_folder: 'in another folder',
} as const

export function blockingCodeOf(reason: string): keyof typeof BLOCKING_PHRASES | undefined {
  return codeOf(BLOCKING_PHRASES, phrase => reason.includes(phrase))
}

// Joining a cluster. A refusal has only the text of its reason.

const REFUSAL_SENTENCES = { other_cluster: 'its state directory belongs to another cluster' } as const
export const OTHER_CLUSTER = REFUSAL_SENTENCES.other_cluster

export function refusalCodeOf(reason: string): keyof typeof REFUSAL_SENTENCES | undefined {
  return codeOf(REFUSAL_SENTENCES, sentence => reason === sentence)
}

// The availability manager. Its snapshots have codes only from feature level 7 on.

export const EVIDENCE_SENTENCES = {
  node_down: 'the node was fenced or confirmed down',
  reported_copy: 'its agent has reported a possible copy',
} as const

export type EvidenceCode = keyof typeof EVIDENCE_SENTENCES

export function evidenceCodeOf(evidence: string): EvidenceCode | undefined {
  return codeOf(EVIDENCE_SENTENCES, sentence => evidence === sentence)
}

// Flight data. Its format is the C daemon's, in which a record has only text.

/** How the message of each record starts. */
export const FLIGHT_SENTENCES = {
  dump: 'Writing flight data to ',
  clean_exit: 'Corosync Cluster Engine exiting normally',
} as const

export function flightCodeOf(message: string): keyof typeof FLIGHT_SENTENCES | undefined {
  return codeOf(FLIGHT_SENTENCES, sentence => message.startsWith(sentence))
}

function codeOf<Code extends string>(
  sentences: Readonly<Record<Code, string>>,
  matches: (sentence: string) => boolean,
): Code | undefined {
  return (Object.keys(sentences) as Code[]).find(code => matches(sentences[code]))
}
