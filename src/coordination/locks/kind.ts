// Locks and elections share one state machine, and have separate names.

export const LockKind = { LOCK: 0, ELECTION: 1 } as const
export type LockKindCode = (typeof LockKind)[keyof typeof LockKind]

/** Every replica holds the value of each candidate, and no quota counts it. */
export const LEADER_VALUE_BYTES_MAX = 4096
