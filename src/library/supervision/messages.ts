// What a supervisor and its process say to each other, over the channel that Node.js opens between them. The program
// may use that channel, too: its own messages are left alone. In: values of either side. Out: typed messages. Must not
// know: what follows from a message.

import { constants } from 'node:os'
import { CsError } from '../../base/cs-errors.js'
import { bytesOf, wrongArgument } from '../core/arguments.js'
import { ClusterError } from '../core/errors.js'

/** Environment variable of the process: the process id of its supervisor. */
export const SUPERVISOR_VARIABLE = 'COROSYNC_SAM_SUPERVISOR'

/** Longest data that a process can store with its supervisor. */
export const STORED_DATA_MAX = 16 * 1024 * 1024

const MARK = 'corosync-sam'

export type SupervisedRequest =
  | { readonly call: 'hello' | 'watch' | 'release' }
  | { readonly call: 'store'; readonly data: Uint8Array }
  | { readonly call: 'warn'; readonly signal: NodeJS.Signals }

/** The answer to a request repeats its number. */
export type SupervisedMessage = (SupervisedRequest & { readonly id: number }) | { readonly call: 'alive' | 'failed' }

/** The answer to `hello`. */
export interface SupervisedTerms {
  /** From 1; each restart adds one. */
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

/** Undefined for a message of the program. */
export function supervisedMessage(message: unknown): SupervisedMessage | undefined {
  return isMarked(message) && 'call' in message ? (message as SupervisedMessage) : undefined
}

export function supervisorAnswer(message: unknown): SupervisorAnswer | undefined {
  return isMarked(message) && !('call' in message) ? (message as SupervisorAnswer) : undefined
}

/** A copy, which later changes of the bytes do not reach. */
export function storedData(name: string, value: unknown): Uint8Array {
  const data = bytesOf(name, value)
  // Not `slice`, which copies nothing of a Buffer.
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
