// The messages between a supervisor and its child, sent over the Node.js IPC channel. The application may use that
// channel too; its own messages are left alone. In: values from either side. Out: typed messages. Must not know: how a
// message is handled.

import { constants } from 'node:os'
import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../core/errors.js'
import { argumentBytes, wrongArgument } from '../core/validation/arguments.js'

/** The environment variable that gives a child the process id of its supervisor. */
export const SUPERVISOR_VARIABLE = 'COROSYNC_SAM_SUPERVISOR'

/** The maximum size in bytes of the data that a process can store with its supervisor. */
export const STORED_DATA_MAX = 16 * 1024 * 1024

const MARK = 'corosync-sam'

export type SupervisedRequest =
  | { readonly call: 'hello' | 'watch' | 'release' }
  | { readonly call: 'store'; readonly data: Uint8Array }
  | { readonly call: 'warn'; readonly signal: NodeJS.Signals }

/** A message from the child. The response to a request has the same `id`. */
export type SupervisedMessage = (SupervisedRequest & { readonly id: number }) | { readonly call: 'alive' | 'failed' }

/** The supervision settings that the supervisor sends in response to the child's `hello` request. */
export interface SupervisedTerms {
  /** The instance number, which starts at 1 and increases with each restart. */
  readonly instance: number
  readonly data: Uint8Array
  readonly intervalMs: number
  readonly graceMs: number
  readonly warnSignal: NodeJS.Signals
}

export interface SupervisorAnswer {
  readonly id: number
  readonly terms?: SupervisedTerms
}

export function markedMessage(message: SupervisedMessage | SupervisorAnswer): object {
  return { mark: MARK, ...message }
}

/** Returns a child's supervision message, or undefined if the message belongs to the application. */
export function supervisedMessage(message: unknown): SupervisedMessage | undefined {
  return isMarked(message) && 'call' in message ? (message as SupervisedMessage) : undefined
}

export function supervisorAnswer(message: unknown): SupervisorAnswer | undefined {
  return isMarked(message) && !('call' in message) ? (message as SupervisorAnswer) : undefined
}

/** Validates the data's size and returns a copy, so that the caller may modify its buffer. */
export function storedData(name: string, value: unknown): Uint8Array {
  const data = argumentBytes(name, value)
  // Avoid `slice`, which does not copy a Buffer.
  if (data.length <= STORED_DATA_MAX) return new Uint8Array(data)
  throw new ClusterError(CsError.NO_MEMORY, `${name} has ${data.length} bytes, more than ${STORED_DATA_MAX}`)
}

export function checkSignal(name: string, value: unknown): void {
  if (typeof value === 'string' && Object.hasOwn(constants.signals, value)) return
  throw wrongArgument(name, "a signal such as 'SIGTERM'", value)
}

function isMarked(message: unknown): message is object {
  return typeof message === 'object' && message !== null && (message as { mark?: unknown }).mark === MARK
}
