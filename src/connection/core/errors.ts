// The errors of the library: one small class per failure that a caller can handle. `code` is the stable name of the
// error, and `number` is its value in corosync's cs_error_t.

import { CsError, type CsErrorCode, csErrorOfErrno } from '../../base/cs-errors.js'
import { escapeControls } from '../../base/printable.js'
import { BEFORE_FATE, ERROR_SENTENCES, NOT_APPLIED } from '../../base/wire/released-sentences.js'
import { nodesInWords } from './members.js'

/** The stable name of an error, such as `CS_ERR_TRY_AGAIN`. Several classes can share one code. */
export type ClusterErrorCode = `CS_ERR_${keyof typeof CsError}`

const NAMES: ReadonlyMap<number, ClusterErrorCode> = new Map(
  Object.entries(CsError).map(([name, number]) => [number, `CS_ERR_${name as keyof typeof CsError}`]),
)

/** Whether a replicated command was applied. `unknown` means that it was applied at most once. */
export type CommandFate = 'no' | 'yes' | 'unknown'

/** Distinguishes errors that have the same `code` and class (spec: calls 3). */
export type ErrorCondition = keyof typeof ERROR_SENTENCES | 'out_of_tokens' | 'unavailable'

/**
 * The base class of the library's errors. Branch on the class or on `code`, never on the message. Invalid arguments
 * throw a TypeError instead.
 *
 * | error | what to do |
 * |---|---|
 * | {@link NoQuorumError}, or another with `applied: 'no'` | This write was not applied. Retry after a delay. |
 * | {@link ResultUnknownError} | The write may have been applied. Repeat it only if it is idempotent. |
 * | {@link OwnershipLostError} | Stop the work. Acquire the lock or leadership again, and read before you write. |
 * | {@link WaitTimeoutError} | Wait again, or give up. |
 * | {@link ClosedError} | Do not retry. |
 *
 * The first has the code `CS_ERR_TRY_AGAIN`, and the next two have `CS_ERR_INTERRUPT`. A client whose session expires
 * sees those two errors, and stays usable.
 */
export class ClusterError extends Error {
  /** The stable name of the error, such as `CS_ERR_TRY_AGAIN`. */
  readonly code: ClusterErrorCode
  /** The value of `code` in corosync's `cs_error_t`. */
  readonly number: CsErrorCode
  /**
   * Whether the failed write or command was applied. **Only `'no'` means that it was not**; if the field is absent, it
   * may have been. It says nothing about earlier writes.
   */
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

/** The application has closed the client, cluster, channel, group or replica. The code is `CS_ERR_BAD_HANDLE`. */
export class ClosedError extends ClusterError {
  constructor(what: string) {
    super(CsError.BAD_HANDLE, `${what} is closed`)
  }
}

/** This process has left the group. The code is `CS_ERR_NOT_EXIST`. */
export class NotJoinedError extends ClusterError {
  constructor(group: string) {
    super(CsError.NOT_EXIST, `this process is no longer a member of the group '${escapeControls(group)}'`)
  }
}

/** This process, or another process with the same process id on this node, is already a member of the group. */
export class AlreadyJoinedError extends ClusterError {
  /** The process id of the existing member, if it is known. */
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

/**
 * Too many of this process's messages or writes are waiting to be sent: await the earlier calls, and then retry. It is
 * not about the length of a job queue. The code is `CS_ERR_QUEUE_FULL`.
 */
export class QueueFullError extends ClusterError {
  /** The call had no effect. */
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

/**
 * No majority of the voters was available in time, as on the minority side of a partition. The call had no effect, so
 * retry it after a delay. The code is `CS_ERR_TRY_AGAIN`.
 */
export class NoQuorumError extends ClusterError {
  /** This call had no effect. Earlier writes, as in the callback of a lock, may have succeeded. */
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
 * The servers have more calls than they can complete in time. The call had no effect: keep fewer calls pending, or
 * retry after a delay. It extends {@link NoQuorumError}, so code that retries after that error handles this one too.
 */
export class OverloadedError extends NoQuorumError {
  constructor(reason: string) {
    super(0, 0, reason)
    this.message = `${reason}${NOT_APPLIED}`
    Error.captureStackTrace(this, OverloadedError)
  }

  /** The message, without its last clause about the command. */
  override get reason(): string {
    return this.message.slice(0, -NOT_APPLIED.length)
  }
}

/**
 * A write was sent, but a loss of the majority, a membership change, a timeout or an abort interrupted it. **It may
 * have been applied, or may still be**, at most once. The code is `CS_ERR_INTERRUPT`.
 *
 * Repeat the call only if it is idempotent: a `put` with a `deduplicationId`, or a transaction whose writes make its
 * own condition false. A repeated `increment`, `update` or plain `put` may take effect twice.
 *
 * @example
 * ```ts
 * import { connect, ResultUnknownError } from 'corosync-ts/client'
 *
 * const client = await connect()
 * const put = () => client.queue<number>('invoices').put(4711, { deduplicationId: 'invoice-4711' })
 * await put().catch(error => {
 *   if (!(error instanceof ResultUnknownError)) throw error
 *   return put() // adds nothing if the first call was applied
 * })
 * ```
 */
export class ResultUnknownError extends ClusterError {
  /** `yes` if the write was applied and only its result is lost, and `unknown` if it was applied at most once. */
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
 * The command was not applied, because it may be stale, like an old lock request. For example, its node was partitioned
 * after sending it, or a later write of the same client overtook it. Repeat it if it is still needed. The code is
 * `CS_ERR_TRY_AGAIN`.
 */
export class CommandOutdatedError extends ClusterError {
  /** The call had no effect. */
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

/**
 * A wait for a lock, leadership or job exceeded `waitMs`, or `connect` exceeded `timeoutMs`. The code is
 * `CS_ERR_TIMEOUT`.
 */
export class WaitTimeoutError extends ClusterError {
  constructor(message: string) {
    super(CsError.TIMEOUT, escapeControls(message))
  }
}

/**
 * This process has lost a lock, leadership or job, and another may have it now. The message gives the reason. The code
 * is `CS_ERR_INTERRUPT`.
 *
 * A loss is final: stop the work, and call `lock` or `elect` again. A lost job is redelivered. Earlier writes are not
 * rolled back, so read before you repeat them. On the error of one write, `applied: 'no'` means that this write was
 * refused; the error of `lock(name, callback)` never has that field.
 *
 * A network client that loses what it holds in an outage also rejects its other unsent writes with this error.
 */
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

/** The code is not NOT_SUPPORTED, after which callers continue as they would with a C daemon. */
export function oldReleaseError(subject: string): ClusterError {
  return new ClusterError(CsError.VERSION, `${subject} runs a release before 0.5.0; upgrade and restart it`)
}
