// Commands and reads as promises. These functions check the limits, and pass the request to the driver's algorithm.

import { CsError } from '../base/cs-errors.js'
import { abortable, abortedWriteError } from '../connection/core/abortable.js'
import { MAX_GROUP_MESSAGE_BYTES } from '../connection/core/assembly.js'
import { WAITING_COMMANDS_MAX } from '../connection/core/command-limit.js'
import { callError, NoQuorumError, QueueFullError } from '../connection/core/errors.js'
import type { ReplicaDriver } from './driver.js'
import type { Withdrawal } from './machine/types.js'

/** Leaves room for the headers of a command. */
const COMMAND_BYTES_MAX = MAX_GROUP_MESSAGE_BYTES - 1024

/** Submits a command, and resolves with its result. Rejects if it is too large or too many commands are pending. */
export function submitCommand<Result>(
  driver: ReplicaDriver<Result>,
  command: Uint8Array,
  placed?: () => void,
  commandsMax = WAITING_COMMANDS_MAX,
  withdrawal?: Withdrawal,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const { algorithm } = driver
    if (algorithm.pending - driver.relayedCommands >= commandsMax && !driver.isClosed) {
      throw new QueueFullError(`${commandsMax} commands`)
    }
    checkCommand(driver, command)
    algorithm.submit(command, timed(driver, resolve), error => rejectWith(reject, error), placed, withdrawal)
  })
}

/** `submit` may wait for a driver before it calls `act`, which submits the command unless it was aborted. */
export function abortableCommand<Result>(
  command: Uint8Array,
  { signal, placed }: { readonly signal: AbortSignal; readonly placed?: (() => void) | undefined },
  submit: (act: (driver: ReplicaDriver<Result>) => Promise<Result>) => Promise<Result>,
): Promise<Result> {
  const withdrawal: Withdrawal = { withdraw: () => true }
  const act = (driver: ReplicaDriver<Result>): Promise<Result> =>
    signal.aborted ? Promise.reject(signal.reason) : submitCommand(driver, command, placed, undefined, withdrawal)
  return abortable(
    signal,
    () => submit(act),
    aborted => abortedWriteError(aborted, /* rule: sent-command-may-be-applied */ !withdrawal.withdraw()),
  )
}

/** Like `submitCommand`, without its checks. The command must be small, and the caller must limit pending commands. */
export function submitWithCallbacks<Result>(
  driver: ReplicaDriver<Result>,
  command: Uint8Array,
  resolve: (result: Result) => void,
  reject: (error: unknown) => void,
): void {
  if (driver.isClosed) reject(driver.closeError('no'))
  else driver.algorithm.submit(command, timed(driver, resolve), error => rejectWith(reject, error))
}

/** Submits a command for a client of the coordination server. The server enforces its own per-client limit. */
export async function relayCommand<Result>(driver: ReplicaDriver<Result>, command: Uint8Array): Promise<Result> {
  driver.relayedCommands++
  try {
    return await new Promise((resolve, reject) => {
      checkCommand(driver, command)
      driver.algorithm.submit(command, timed(driver, resolve), error => rejectWith(reject, error))
    })
  } finally {
    driver.relayedCommands--
  }
}

/** Resolves when the replica has applied every command that was acknowledged on any node before the call. */
export async function syncReplica<Result>(driver: ReplicaDriver<Result>): Promise<void> {
  if (driver.isClosed) throw driver.closeError()
  return new Promise((resolve, reject) => driver.algorithm.sync(resolve, error => rejectWith(reject, error)))
}

/** Like `syncReplica`, without involving the other replicas or a disk where that is possible. */
export function readReplica<Result>(driver: ReplicaDriver<Result>): Promise<void> {
  const { control, state } = driver.algorithm
  // A replica that is still joining queues its calls, and may yet replace its algorithm.
  if (control === undefined || state !== 'active' || driver.isClosed) return syncReplica(driver)
  return new Promise((resolve, reject) => control.read(resolve, error => rejectWith(reject, error)))
}

function timed<Result>(driver: ReplicaDriver<Result>, resolve: (result: Result) => void): (result: Result) => void {
  const submittedAt = driver.timers.now()
  return result => {
    driver.commitLatency.add(driver.timers.now() - submittedAt)
    resolve(result)
  }
}

function checkCommand<Result>(driver: ReplicaDriver<Result>, { length }: Uint8Array): void {
  if (driver.isClosed) throw driver.closeError('no')
  if (length <= COMMAND_BYTES_MAX) return
  const limit = `a command may have at most ${COMMAND_BYTES_MAX} bytes, not ${length}`
  throw callError(CsError.TOO_BIG, `submitting to '${driver.name}'`, limit)
}

/**
 * Without a quorum, calls fail at once. A caller that retries in a loop must not starve the event loop, or the replica
 * would never learn that the quorum is back.
 */
function rejectWith(reject: (error: unknown) => void, error: unknown): void {
  if (error instanceof NoQuorumError) setImmediate(reject, error)
  else reject(error)
}
