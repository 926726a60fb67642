// What the checker learns from a process: its elections, entries, commits, disk writes and replies.

import type { Member } from '../../../../src/connection/core/events.js'
import type { LogBound } from '../../../../src/replication/consensus/journal.js'
import type { Term } from '../../../../src/replication/consensus/term.js'
import type { Message } from './inputs.js'

interface Decision {
  /** A word of the state id. */
  readonly state: number
  readonly term: Term
  readonly voters: readonly number[]
  readonly needsDisks: boolean
}

/** A term has started with the log that ends at `base`. */
export interface Election extends Decision {
  readonly kind: 'elected'
  readonly base: LogBound
  /** The nodes of the members that its OPEN lists. */
  readonly nodes: readonly number[]
  /** False for a new state, a recovery and a takeover, which choose their voters. */
  readonly keepsVoters: boolean
  /** Its OPEN says that committed entries may be missing. */
  readonly isRecovery: boolean
}

/** A term has committed its log up to `length`. */
export interface Commit extends Decision {
  readonly kind: 'advanced'
  readonly length: number
}

/** The content of a disk after a write. */
export interface Stored {
  readonly kind: 'stored'
  readonly node: number
  readonly promised: Term
  readonly end: LogBound
}

/** The layer of views has passed a message to the consensus core. */
export interface Passed {
  readonly kind: 'passed'
  readonly message: Message
  /** The round of the core, which names its view. */
  readonly round: Term | undefined
  readonly members: readonly Member[]
  /** The core takes it that all members have the message. */
  readonly isSafe: boolean
}

export type Fact =
  | Passed
  | { readonly kind: 'entered'; readonly view: string }
  | { readonly kind: 'removed'; readonly incarnation: number; readonly term: Term }
  | {
      readonly kind: 'command'
      readonly index: number
      readonly incarnation: number
      readonly number: number
      readonly term: Term
    }
  | { readonly kind: 'level'; readonly level: number }
  | Election
  | Commit
  | Stored
  | { readonly kind: 'committed' | 'opened' | 'appended'; readonly position: string; readonly entry: string }
  | { readonly kind: 'acknowledged' | 'read'; readonly applied: string }
  | { readonly kind: 'restored'; readonly before: string; readonly applied: string }
  /** The replica takes it that this recovery, a word of `applied`, has lost no command. */
  | { readonly kind: 'complete'; readonly recovery: string; readonly applied: string }
  | { readonly kind: 'refused'; readonly command: string }
  | { readonly kind: 'differed' | 'kept' | 'lost' | 'flushed' }
  | { readonly kind: 'failed'; readonly reason: string }
