// The stream protocol between clients (../client-copy/server-connection.ts) and the coordination server
// (../server/server.ts). A connection serves one service. Each frame is a little-endian u32 length, followed by a u32
// tag and the fields in the tables below.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { conditionOfMessage } from '../../base/wire/released-sentences.js'
import {
  type Decoded,
  encodeWith,
  FLAG,
  listOf,
  mapped,
  REST,
  recordOf,
  sized,
  TEXT,
  tryDecodeWith,
  U32,
  U53,
  variantOf,
} from '../../connection/codecs/codecs.js'
import {
  ClusterError,
  type CommandFate,
  CommandOutdatedError,
  NoQuorumError,
  QueueFullError,
  ResultUnknownError,
  withCondition,
} from '../../connection/core/errors.js'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../replication/consensus/feature-rules.js'
import { OWNER } from '../claims/tickets.js'

export const SERVER_VERSION = 1
/** Opened in place of a service to ask for the status. */
export const STATUS_QUERY = '?status'
/** Opened in the same way to ask for the data of the status page. The reply is `status` or `failed`. */
export const USAGE_QUERY = '?usage'
/** Opened in the same way to ask whether a node may be restarted. The reply is `status` or `failed`. */
export const RESTART_QUERY = '?restart'
/** The same, without the part of the check that writes to the logs. */
export const RESTART_PREVIEW_QUERY = '?restart-preview'
/** The same, with a node id appended, to ask whether the services would keep their majority without that node. */
export const STOP_QUERY = '?stop '
/** Opened in the same way to finalize an upgrade. The reply is `finalized` or `failed`. */
export const FINALIZE_QUERY = '?finalize'
/**
 * A client appends `?` and its feature level to the name of a service. A server of the previous release replies that it
 * has no such service, and the client asks again with the next of these levels.
 */
export const CLIENT_LEVELS: readonly number[] = [FEATURE_LEVEL, V0_5_LEVEL]
/** A snapshot may be as large as 1 GiB. */
export const SERVER_FRAME_BYTES_MAX = 2 ** 30 + 2 ** 20

/** Error classes that the library tests for, encoded by index. Any other error arrives as a ClusterError. */
const ERRORS = [ClusterError, CommandOutdatedError, ResultUnknownError, NoQuorumError, QueueFullError] as const
const FATES: readonly (CommandFate | undefined)[] = [undefined, 'yes', 'no', 'unknown']

const ERROR = mapped(recordOf({ classIndex: U32, number: U32, fateIndex: U32, message: TEXT }), {
  encode: (error: Error) => {
    const { number = CsError.LIBRARY, applied } = error as Partial<ClusterError>
    const classIndex = ERRORS.findLastIndex(errorClass => error instanceof errorClass)
    return { classIndex: Math.max(0, classIndex), number, fateIndex: FATES.indexOf(applied), message: error.message }
  },
  decode: ({ classIndex, number, fateIndex, message }): Error => {
    const errorClass = ERRORS[classIndex] ?? ClusterError
    const applied = FATES[fateIndex]
    const error = withCondition(new ClusterError(number as CsErrorCode, message), conditionOfMessage(message))
    if (applied !== undefined) error.applied = applied
    // Set the class without calling its constructor, which would replace the server's message.
    return Object.assign(Object.setPrototypeOf(error, errorClass.prototype), { name: errorClass.name })
  },
})

const CLIENT_FRAMES = {
  open: [1, recordOf({ version: U32, service: TEXT })],
  submit: [2, recordOf({ number: U53, command: REST })],
  sync: [3, recordOf({ number: U53 })],
  /** Requests a forced recovery. Sent instead of `open`. */
  begin: [4, recordOf({ service: TEXT })],
  /** Requests consistent snapshots (../server/server-backup.ts). Sent instead of `open`. */
  backup: [5, recordOf({ services: listOf(TEXT) })],
  /** Renews the lease. The reply is `synced`. */
  heartbeat: [6, recordOf({ number: U53 })],
} as const

const SERVER_FRAMES = {
  welcome: [16, recordOf({ self: OWNER, snapshot: REST })],
  state: [17, recordOf({ snapshot: REST })],
  active: [18, recordOf({ isActive: FLAG })],
  applied: [19, recordOf({ owner: OWNER, number: U53, command: REST })],
  left: [20, recordOf({ owners: listOf(OWNER) })],
  synced: [21, recordOf({ number: U53 })],
  failed: [22, recordOf({ number: U53, error: ERROR })],
  begun: [23, recordOf({ isNeeded: FLAG })],
  identity: [24, recordOf({ stateId: TEXT, isUsed: FLAG, isDurable: FLAG })],
  lost: [25, recordOf({ message: TEXT })],
  status: [26, recordOf({ json: TEXT })],
  backupPart: [27, recordOf({ service: TEXT, featureLevel: U32, restoredAt: U53, state: REST })],
  level: [28, recordOf({ level: U32 })],
  /**
   * `stateMicros`: the service time of the frames that follow. `nowMicros`: the server's current service time, or 0 if
   * unknown.
   */
  time: [29, recordOf({ stateMicros: U53, nowMicros: U53, leaseMs: U53 })],
  /** Replaces an `active` frame whose `isActive` is false. */
  blocked: [30, recordOf({ keepsOwnership: FLAG, reason: TEXT })],
  finalized: [31, recordOf({ services: listOf(TEXT) })],
} as const

const FRAME = variantOf({ ...CLIENT_FRAMES, ...SERVER_FRAMES })
const FRAME_WITH_LENGTH = sized(FRAME)

export type ClientFrame = Extract<Decoded<typeof FRAME>, { readonly kind: keyof typeof CLIENT_FRAMES }>
export type ServerFrame = Exclude<Decoded<typeof FRAME>, ClientFrame>

export function encodeFrame(frame: ClientFrame | ServerFrame): Uint8Array {
  return encodeWith(FRAME_WITH_LENGTH, frame)
}

/** Takes a frame without its length, as FrameReader yields it. Returns undefined if it is malformed. */
export function decodeFrame(bytes: Uint8Array): ClientFrame | ServerFrame | undefined {
  return tryDecodeWith(FRAME, bytes)
}
