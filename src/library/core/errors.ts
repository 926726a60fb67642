// The errors of the library: one small class per failure that a caller can handle. `code` is the stable name of the
// error, and `number` is its value in corosync's cs_error_t.

import { CsError, type CsErrorCode, csErrorOfErrno } from '../../base/cs-errors.js'
import { escapeControls } from '../../base/printable.js'
import { BEFORE_FATE, ERROR_SENTENCES, NOT_APPLIED } from '../../base/wire/released-sentences.js'
import { nodesInWords } from './members.js'

export type ClusterErrorCode = `CS_ERR_${keyof typeof CsError}`

const NAMES: ReadonlyMap<number, ClusterErrorCode> = new Map(
  Object.entries(CsError).map(([name, number]) => [number, `CS_ERR_${name as keyof typeof CsError}`]),
)

/** Whether a replicated command was applied. `unknown` means that it was applied at most once. */
export type CommandFate = 'no' | 'yes' | 'unknown'

/** Distinguishes errors that have the same `code` and class (spec: calls 3). */
export type ErrorCondition = keyof typeof ERROR_SENTENCES | 'out_of_tokens' | 'unavailable'

export class ClusterError extends Error {
  readonly code: ClusterErrorCode
  readonly number: CsErrorCode
  /** Whether the command was applied. Set on errors of `submit`. */
  applied?: CommandFate
  /** A description of the limit that was exceeded. Undefined for other errors. */
  limit?: string
  /** @internal */
  declare condition?: ErrorCondition

  constructor(number: CsErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.name = new.target.name
    this.number = number
    this.code = NAMES.get(number) ?? 'CS_ERR_LIBRARY'
  }
}

/** The application has closed the cluster, group or replica. */
export class ClosedError extends ClusterError {
  constructor(what: string) {
    super(CsError.BAD_HANDLE, `${what} is closed`)
  }
}

/** This process has left the group. */
export class NotJoinedError extends ClusterError {
  constructor(group: string) {
    super(CsError.NOT_EXIST, `this process is no longer a member of the group '${escapeControls(group)}'`)
  }
}

/** This process, or another process with the same process id on this node, is already a member of the group. */
export class AlreadyJoinedError extends ClusterError {
  readonly pid: number | undefined

  /** `pid` is the process id of the existing member, which may run in another container. */
  constructor(group: string, pid?: number) {
    super(
      CsError.EXIST,
      pid === undefined
        ? `this process has already joined the group '${escapeControls(group)}'`
        : `the group '${escapeControls(group)}' already has a member with process id ${pid} on this node: ` +
            'another cluster handle of this process, or a process in another container',
    )
    this.pid = pid
  }
}

/**
 * The client read its events too slowly, so the node removed it from the group. Otherwise the unread events would delay
 * other members or exhaust the memory.
 */
export class SlowConsumerError extends ClusterError {
  constructor(group: string) {
    super(
      CsError.NO_RESOURCES,
      `this process was removed from the group '${escapeControls(group)}': it left too many events unread`,
    )
  }
}

/** Too many messages are waiting to be sent: await `send` before you call it again. */
export class QueueFullError extends ClusterError {
  override readonly applied = 'no'

  constructor(limit = '65536 messages or 256 MiB') {
    super(CsError.QUEUE_FULL, `more than ${limit} are waiting to be sent; await the earlier calls`)
  }
}

/** The node could not start, or stopped unexpectedly. */
export class EngineError extends ClusterError {
  constructor(message: string, options?: { readonly cause?: unknown }) {
    super(CsError.LIBRARY, message, options)
  }
}

/**
 * No daemon is running, it is not ready, or this user may not connect. `number` is the error of the C libraries.
 */
export class ConnectionError extends ClusterError {
  constructor(errno: number, message: string, options?: { readonly cause?: unknown }) {
    super(csErrorOfErrno(errno), message, options)
  }
}

/** The daemon has stopped or closed the connection. Pending requests may or may not have been executed. */
export class ConnectionLostError extends ClusterError {
  constructor(message: string, options?: { readonly cause?: unknown }) {
    super(CsError.LIBRARY, message, options)
  }
}

/**
 * The ring broke before all nodes had confirmed the message. It was delivered on this node, and may or may not have
 * reached the others.
 */
export class DeliveryUnknownError extends ClusterError {
  /** The ids of the nodes that may not have received the message. */
  readonly nodes: readonly number[]

  constructor(nodes: readonly number[]) {
    super(
      CsError.INTERRUPT,
      `the membership changed: the message was delivered on this node, but may not have reached ${nodesInWords(nodes)}`,
    )
    this.nodes = nodes
  }
}

const NO_QUORUM = ERROR_SENTENCES.no_quorum

/** Too few nodes hold the replicated state: this side of the partition is read-only. The command was not applied. */
export class NoQuorumError extends ClusterError {
  override readonly applied = 'no'

  /** `reason` describes what is missing. By default it gives the number of nodes that are present. */
  constructor(present: number, quorum: number, reason = `${present} of ${quorum} nodes are present`) {
    super(CsError.TRY_AGAIN, `${NO_QUORUM}${reason}${NOT_APPLIED}`)
  }

  /**
   * Why there is no quorum. Parsed from the message, because the coordination server sends no separate field for it.
   */
  get reason(): string {
    return this.message.slice(NO_QUORUM.length, -NOT_APPLIED.length)
  }
}

/**
 * The servers have more calls than they can complete in time. The command was not applied. It extends the error that
 * earlier releases gave in this case, so code that retries after a NoQuorumError keeps working.
 */
export class OverloadedError extends NoQuorumError {
  constructor(reason: string) {
    super(0, 0, reason)
    this.message = `${reason}${NOT_APPLIED}`
    Error.captureStackTrace(this, OverloadedError)
  }

  override get reason(): string {
    return this.message.slice(0, -NOT_APPLIED.length)
  }
}

/**
 * A membership change or a loss of quorum interrupted the command, and its result is unknown. `applied` is `yes` if the
 * command was applied, and `unknown` if it was applied at most once.
 */
export class ResultUnknownError extends ClusterError {
  override readonly applied: CommandFate

  constructor(applied: 'yes' | 'unknown' = 'unknown', reason = 'the result was lost in a membership change') {
    const fate = applied === 'yes' ? 'was applied' : 'may have been applied'
    super(CsError.INTERRUPT, `${reason}${BEFORE_FATE}${fate}`)
    this.applied = applied
  }

  /** The cause of the interruption. Parsed from the message, like the reason of a NoQuorumError. */
  get reason(): string {
    return this.message.slice(0, this.message.lastIndexOf(BEFORE_FATE))
  }
}

/** The error of a command that was sent before the quorum was lost. */
export function unknownWithoutQuorum(reason: string): ResultUnknownError {
  return withCondition(new ResultUnknownError('unknown', `${NO_QUORUM}${reason}`), 'no_quorum')
}

/** Why there was no quorum, if that has caused this error. */
export function quorumFailureOf(error: unknown): string | undefined {
  if (error instanceof NoQuorumError) return error.reason
  const isCause = error instanceof ResultUnknownError && error.condition === 'no_quorum'
  return isCause ? error.reason.slice(NO_QUORUM.length) : undefined
}

/**
 * The node was partitioned after it sent the command, and the other replicas removed this replica. The command was not
 * applied, because it may be stale (for example, an old lock request). Submit it again if it is still needed.
 */
export class CommandOutdatedError extends ClusterError {
  override readonly applied = 'no'

  constructor() {
    super(
      CsError.TRY_AGAIN,
      'this replica was declared gone after it had sent the command; the command was not applied',
    )
  }
}

/** A write of a session was not applied, and never will be. A new call may succeed. */
export class WriteSkippedError extends CommandOutdatedError {
  constructor(reason: string) {
    super()
    this.message = `${reason}${NOT_APPLIED}`
  }
}

/** The cluster has closed a session, and released its locks, jobs and ephemeral entries. */
export class SessionExpiredError extends ClusterError {
  override readonly applied = 'unknown'

  constructor() {
    super(CsError.NOT_EXIST, 'the session has expired')
  }
}

/** A wait, such as for a lock or a job, exceeded the caller's timeout. */
export class WaitTimeoutError extends ClusterError {
  constructor(message: string) {
    super(CsError.TIMEOUT, escapeControls(message))
  }
}

/** This client has lost a lock, its leadership or a job. The message gives the reason. */
export class OwnershipLostError extends ClusterError {
  constructor(message: string) {
    super(CsError.INTERRUPT, escapeControls(message))
  }
}

/**
 * A replica cannot use its directory: another replica is using it, a file is damaged, or the data belongs to something
 * else. The message names the file and the remedy.
 */
export class ReplicaFilesError extends ClusterError {}

/** Minifiers rename classes, but not keys. Callers compare `error.name`, and servers send it to their clients. */
export function keepErrorNames(classes: Readonly<Record<string, object>>): void {
  for (const [value, type] of Object.entries(classes)) Object.defineProperty(type, 'name', { value })
}

keepErrorNames({
  ClusterError,
  ClosedError,
  NotJoinedError,
  AlreadyJoinedError,
  SlowConsumerError,
  QueueFullError,
  EngineError,
  ConnectionError,
  ConnectionLostError,
  DeliveryUnknownError,
  NoQuorumError,
  OverloadedError,
  ResultUnknownError,
  CommandOutdatedError,
  WriteSkippedError,
  SessionExpiredError,
  WaitTimeoutError,
  OwnershipLostError,
  ReplicaFilesError,
})

/** Sets the condition of a new error. */
export function withCondition<Type extends ClusterError>(error: Type, condition: ErrorCondition | undefined): Type {
  if (condition !== undefined) error.condition = condition
  return error
}

export function conditionOf(error: unknown): ErrorCondition | undefined {
  return error instanceof ClusterError ? error.condition : undefined
}

/** A copy of the error with another `applied`. The original may be shared with calls that had another outcome. */
export function withFate(error: Error, applied: CommandFate): Error {
  if (!(error instanceof ClusterError)) return error
  const copy = new ClusterError(error.number, error.message, { cause: error.cause })
  return Object.assign(Object.setPrototypeOf(copy, Object.getPrototypeOf(error)), error, { applied })
}

/** Creates the error for an error code from a service. `limit` describes the exceeded limit, if there is one. */
export function callError(number: number, what: string, limit?: string): ClusterError {
  const known = NAMES.has(number) ? (number as CsErrorCode) : CsError.LIBRARY
  const name = NAMES.get(number) ?? `error ${number}`
  const text = `${escapeControls(what)}: ${name}`
  const error = new ClusterError(known, limit === undefined ? text : `${text}: ${limit}`)
  if (limit !== undefined) error.limit = limit
  return error
}

/** Creates the error for a code that the process group service returned. */
export function serviceError(number: CsErrorCode, what: string, group: string): ClusterError {
  if (number === CsError.EXIST) return new AlreadyJoinedError(group, process.pid)
  if (number === CsError.NO_RESOURCES) return new SlowConsumerError(group)
  if (number === CsError.NOT_EXIST) return new NotJoinedError(group)
  return new ClusterError(number, `${what} '${escapeControls(group)}' failed: ${NAMES.get(number) ?? number}`)
}
