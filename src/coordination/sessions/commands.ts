// The commands of client sessions (state.ts), from feature level 5 on.

import { type Decoded, listOf, REST, recordOf, TEXT, U32, U53, variantOf } from '../../connection/codecs/codecs.js'

/** The stored results of one session. A client sends no more writes ahead than have room for theirs. */
export const SESSION_RESULT_BYTES_MAX = 256 << 10

/** Names one connection of a session. The client raises `epoch` whenever it reconnects. */
const CONNECTION = { id: U53, epoch: U32 }

export const SESSION_SETTINGS = {
  id: U53,
  /** Empty for a client of a Unix socket. */
  credentialId: TEXT,
  credentialName: TEXT,
  label: TEXT,
  leaseMs: U32,
}

export const SESSION_COMMAND = variantOf({
  open: [1, recordOf({ ...SESSION_SETTINGS, maxLeaseMs: U32 })],
  resume: [2, recordOf({ ...CONNECTION, credentialId: TEXT })],
  /** The client repeats no write up to `acknowledged`. The result lists the indexes that were not renewed. */
  renew: [3, recordOf({ sessions: listOf(recordOf({ ...CONNECTION, acknowledged: U53 })) })],
  close: [4, recordOf(CONNECTION)],
  /** From feature level 6 on: the client can no longer use the session, which keeps what it owns until it expires. */
  revoke: [8, recordOf({ id: U53 })],
  /** Sent by any replica. `renewals` detects a concurrent renewal. */
  expire: [5, recordOf({ sessions: listOf(recordOf({ id: U53, renewals: U53 })) })],
  /** A command of the service. A `sequence` of 0 means that the client never repeats it. */
  write: [6, recordOf({ ...CONNECTION, sequence: U53, acknowledged: U53, command: REST })],
  /** No session of an earlier state can hold a lock. */
  forget: [7, recordOf({})],
  /** The connection has closed without having sent a grant of these tickets. From feature level 6 on. */
  disconnect: [9, recordOf({ ...CONNECTION, unsent: listOf(U53) })],
})

export type SessionCommand<Kind = string> = Extract<Decoded<typeof SESSION_COMMAND>, { readonly kind: Kind }>
export type SessionConnection = Omit<SessionCommand<'close'>, 'kind'>
export type SessionWrite = Omit<SessionCommand<'write'>, 'kind' | 'command'>
