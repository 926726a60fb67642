// The errors of the library: one small class per failure that a caller can handle. `code` is the stable name and
// `number` the number of corosync's cs_error_t.

import { CsError, type CsErrorCode, csErrorOfErrno } from '../../base/cs-errors.js'
import { escapeControls } from '../../base/printable.js'
import { nodesInWords } from './members.js'

export type ClusterErrorCode = `CS_ERR_${keyof typeof CsError}`

const NAMES: ReadonlyMap<number, ClusterErrorCode> = new Map(
  Object.entries(CsError).map(([name, number]) => [number, `CS_ERR_${name as keyof typeof CsError}`]),
)

/** Whether a replicated command was applied. `unknown`: once, or not at all. */
export type CommandFate = 'no' | 'yes' | 'unknown'

export class ClusterError extends Error {
  readonly code: ClusterErrorCode
  readonly number: CsErrorCode
  /** Of errors of `submit`: what became of the command. */
  applied?: CommandFate
  /** Which limit was met, in words; undefined for other errors. */
  limit?: string

  constructor(number: CsErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.name = new.target.name
    this.number = number
    this.code = NAMES.get(number) ?? 'CS_ERR_LIBRARY'
  }
}

/** The cluster, group or replica was closed by this program. */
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

/** This process is already a member of the group, or another one of this node with the same process id is. */
export class AlreadyJoinedError extends ClusterError {
  readonly pid: number | undefined

  /** `pid`: of the member that the node knows, which may be in another container. */
  constructor(group: string, pid?: number) {
    super(
      CsError.EXIST,
      pid === undefined
        ? `this process has already joined the group '${escapeControls(group)}'`
        : `the group '${escapeControls(group)}' already has a member with process id ${pid} on this node: ` +
            'another handle of this program, or a program in another container',
    )
    this.pid = pid
  }
}

/**
 * The program read its events too slowly, so the node ended its membership. Otherwise the unread events would delay
 * other members or fill the memory.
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

/** The daemon has stopped, or has closed the connection. Pending requests may have been performed or not. */
export class ConnectionLostError extends ClusterError {
  constructor(message: string, options?: { readonly cause?: unknown }) {
    super(CsError.LIBRARY, message, options)
  }
}

/**
 * The ring ended before every node was known to have the message, which was delivered here. It may have reached the
 * others or not.
 */
export class DeliveryUnknownError extends ClusterError {
  /** Ids of the nodes that may lack it. */
  readonly nodes: readonly number[]

  constructor(nodes: readonly number[]) {
    super(
      CsError.INTERRUPT,
      `the ring has ended: the message was delivered here, and is unknown at ${nodesInWords(nodes)}`,
    )
    this.nodes = nodes
  }
}

const NO_QUORUM = 'no quorum: '
const NOT_APPLIED = '; the command was not applied'

/** Too few nodes hold the replicated state: this side of the partition is read-only. The command was not applied. */
export class NoQuorumError extends ClusterError {
  override readonly applied = 'no'

  /** `reason`: what is missing, where more is known than a number of nodes. */
  constructor(present: number, quorum: number, reason = `${present} of ${quorum} nodes are present`) {
    super(CsError.TRY_AGAIN, `${NO_QUORUM}${reason}${NOT_APPLIED}`)
  }

  /** What is missing. Read off the message, which is all that a program gets from the host of shared services. */
  get reason(): string {
    return this.message.slice(NO_QUORUM.length, -NOT_APPLIED.length)
  }
}

/**
 * A membership change or a missing quorum interrupted the command, and its result is unknown. `applied` says whether it
 * was applied; if that is `unknown`, too, it was applied once at most.
 */
export class ResultUnknownError extends ClusterError {
  override readonly applied: CommandFate

  constructor(
    applied: 'yes' | 'unknown' = 'unknown',
    reason = 'the result of the command was lost in a membership change',
  ) {
    const fate = applied === 'yes' ? 'was applied' : 'may have been applied'
    super(CsError.INTERRUPT, `${reason}; the command ${fate}`)
    this.applied = applied
  }
}

/**
 * The node was cut off after it had sent the command, and the other replicas have declared this one gone. What the
 * command wants may be out of date, such as a lock, so it was not applied. Submit it again if it is still wanted.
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

/** What the program waited for did not come in the time that it gave. */
export class WaitTimeoutError extends ClusterError {
  constructor(message: string) {
    super(CsError.TIMEOUT, escapeControls(message))
  }
}

/** A lock, a lead or a job is no longer this program's. The message says why. */
export class OwnershipLostError extends ClusterError {
  constructor(message: string) {
    super(CsError.INTERRUPT, escapeControls(message))
  }
}

/**
 * A replica cannot use its directory: another one has it, a file is damaged, or it belongs to something else. The
 * message names the file, and says what to do.
 */
export class ReplicaFilesError extends ClusterError {}

/**
 * The error for an error code in the response of a service. `limit` says which limit the code stands for, if it does.
 */
export function callError(number: number, what: string, limit?: string): ClusterError {
  const known = NAMES.has(number) ? (number as CsErrorCode) : CsError.LIBRARY
  const name = NAMES.get(number) ?? `error ${number}`
  const text = `${escapeControls(what)}: ${name}`
  const error = new ClusterError(known, limit === undefined ? text : `${text}: ${limit}`)
  if (limit !== undefined) error.limit = limit
  return error
}

/** The error for a code that the service returned. */
export function serviceError(number: CsErrorCode, what: string, group: string): ClusterError {
  if (number === CsError.EXIST) return new AlreadyJoinedError(group, process.pid)
  if (number === CsError.NO_RESOURCES) return new SlowConsumerError(group)
  if (number === CsError.NOT_EXIST) return new NotJoinedError(group)
  return new ClusterError(number, `${what} '${escapeControls(group)}' failed: ${NAMES.get(number) ?? number}`)
}
