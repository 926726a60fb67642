// Supervises and restarts a process, modeled on corosync's Simple Availability Manager. In: a script, a policy,
// heartbeats, quorum. Out: its processes, and why the supervision ended. The decisions are in recovery.ts, and the
// child's side is in child.ts. Must not know: what the process does.

import type { ChildProcess, ForkOptions } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { CsError } from '../../base/cs-errors.js'
import { invokeCallback } from '../core/callbacks.js'
import { ClusterError } from '../core/errors.js'
import type { Tracking } from '../core/event-stream.js'
import type { QuorumTrackEvent, QuorumTrackOptions } from '../core/quorum.js'
import {
  type Bytes,
  checkAmount,
  checkBoolean,
  checkFunction,
  checkObject,
  checkText,
  checkWord,
  wrongArgument,
} from '../core/validation/arguments.js'
import { LENIENT } from '../core/validation/ignored-input.js'
import { checkOptions, unchecked } from '../core/validation/options.js'
import { ProcessKeys, type ProcessKeysMap } from './keys.js'
import { checkSignal, storedData } from './messages.js'
import type { RecoveryPolicy, RecoveryReason, SupervisionEndReason } from './recovery.js'
import { Supervision } from './supervision.js'

/** The exit status of a supervised process. */
export interface ProcessExit {
  /** The exit code, or null if the process was killed by a signal or could not be started. */
  readonly code: number | null
  /** The signal that killed the process, or null. */
  readonly signal: NodeJS.Signals | null
}

/** Reports a restart, with the exit status of the previous process. */
export interface RestartEvent extends ProcessExit {
  /** The instance number of the new process. */
  readonly instance: number
  readonly reason: RecoveryReason
}

/** The argument of `onWarning`: the supervisor is sending the warning signal to a process. */
export interface WarningEvent {
  readonly pid: number | undefined
  readonly instance: number
  /** Why the process is being terminated. `stopped`: the application called `stop`. */
  readonly reason: RecoveryReason | 'stopped'
}

/** The end of a supervision: the exit status of the last process, and why it is not restarted. */
export interface SupervisionEnd extends ProcessExit {
  readonly reason: SupervisionEndReason
  readonly instance: number
  /** Why the process could not be started, or why quorum tracking failed. */
  readonly error?: Error
}

/** The options of `supervise`: how failures are detected and handled, and how the process is started. */
export interface SuperviseOptions
  extends Pick<ForkOptions, 'cwd' | 'env' | 'execArgv' | 'execPath' | 'silent' | 'uid' | 'gid'> {
  /** The response to a failure: `restart` the process (the default), or `quit`. */
  readonly policy?: RecoveryPolicy
  /** Usually `cluster.quorum`. The process runs only while the node has quorum. */
  readonly quorum?: { track(options?: QuorumTrackOptions): Promise<Tracking<QuorumTrackEvent>> }
  /** Usually `cluster.cmap`. The process's state is published in the keys resources.process.PID.*, for the watchdog. */
  readonly cmap?: ProcessKeysMap
  // Figures: INTERVAL_MS
  /** The maximum time between heartbeats. Default: 1000. With 0, only an exit of the process is detected. */
  readonly intervalMs?: number
  // Figures: STARTUP_MS
  /** The maximum time from the start to the first heartbeat. Default: 30 000. */
  readonly startupMs?: number
  // Figures: GRACE_MS
  /** The time from the warning signal to SIGKILL. Defaults to `intervalMs`, or to 5000 if that is 0. */
  readonly graceMs?: number
  /** The signal that asks the process to exit. Default: SIGTERM. */
  readonly warnSignal?: NodeJS.Signals
  // Figures: RESTART_LIMIT.restarts, RESTART_LIMIT.withinMs
  /** The supervision ends if the process needs more than `restarts` restarts within `withinMs`. Default: 5 in 10 s. */
  readonly restartLimit?: { readonly restarts: number; readonly withinMs: number }
  /** The initial stored data of the first process. */
  readonly data?: Bytes
  /** If true, this process forwards signals to the child, and exits with the child's status. */
  readonly endWithChild?: boolean
  /**
   * Called for each started process, to read its output or exchange messages with it. Messages with a `mark` belong to
   * the library.
   */
  readonly onStart?: (child: ChildProcess, instance: number) => void
  /** Called for each restart, with the reason and the exit status of the previous process. */
  readonly onRestart?: (event: RestartEvent) => void
  /** Called when the process is sent the warning signal. */
  readonly onWarning?: (event: WarningEvent) => void
  /** Called when the cmap keys cannot be written. The process is still supervised. */
  readonly onError?: (error: Error) => void
}

const INTERVAL_MS = 1000
const STARTUP_MS = 30_000
const GRACE_MS = 5000
const RESTART_LIMIT = { restarts: 5, withinMs: 10_000 }
const POLICIES: readonly RecoveryPolicy[] = ['quit', 'restart']

/**
 * Runs a Node.js script in a child process, and restarts it if it crashes or hangs. The script must call `supervised`.
 * Resolves when it has started, or is waiting for quorum.
 *
 * @throws If there is no such script, or if the cmap keys or quorum tracking are unavailable.
 * @example
 * ```ts
 * import { supervise } from 'corosync-ts'
 *
 * const service = await supervise('./service.js', [], {
 *   onRestart: ({ instance, reason }) => console.log(instance, reason),
 * })
 * console.log(await service.ended)
 * ```
 */
export function supervise(
  script: string | URL,
  args: readonly string[] = [],
  options: SuperviseOptions = {},
): Promise<Supervision> {
  return superviseAs(script, args, options, false)
}

/** Like `supervise`. `watchesOnRequest` selects the behaviour of the C library, for the `sam_*` functions. */
export async function superviseAs(
  script: string | URL,
  args: readonly string[],
  options: SuperviseOptions,
  watchesOnRequest: boolean,
): Promise<Supervision> {
  const path = script instanceof URL ? fileURLToPath(script) : script
  checkText('script', path)
  if (!Array.isArray(args)) throw wrongArgument('args', 'an array', args)
  for (const arg of args) checkText('args[]', arg)
  checkSupervision(options)
  // Node.js adds the extension if it is missing.
  if (!existsSync(path) && !existsSync(`${path}.js`))
    throw new ClusterError(CsError.NOT_EXIST, `there is no script ${path}`)
  const { quorum, cmap } = options
  const policy = options.policy ?? 'restart'
  // An infinite interval means that no heartbeats are expected.
  const intervalMs = options.intervalMs === Number.POSITIVE_INFINITY ? 0 : (options.intervalMs ?? INTERVAL_MS)
  const { restarts, withinMs } = options.restartLimit ?? RESTART_LIMIT
  const data = storedData('data', options.data ?? '')
  const onError = (error: Error) => invokeCallback(() => options.onError?.(error))
  const keys = cmap ? new ProcessKeys(cmap, intervalMs, onError) : undefined
  const supervision = new Supervision({
    script: path,
    args,
    options,
    keys,
    warnSignal: options.warnSignal ?? 'SIGTERM',
    data,
    rules: {
      policy,
      needsQuorum: Boolean(quorum),
      intervalMs,
      startupMs: options.startupMs ?? STARTUP_MS,
      graceMs: options.graceMs ?? (intervalMs === 0 ? GRACE_MS : intervalMs),
      restarts,
      withinMs,
      watchesOnRequest,
    },
  })
  await keys?.register(policy)
  try {
    supervision.begin(await quorum?.track())
  } catch (error) {
    await keys?.end(false)
    throw error
  }
  return supervision
}

function checkSupervision(options: SuperviseOptions): void {
  checkOptions(
    options,
    {
      policy: (name, value) => checkWord(name, value, POLICIES),
      quorum: checkObject,
      cmap: checkObject,
      intervalMs: checkAmount,
      startupMs: checkAmount,
      graceMs: checkAmount,
      warnSignal: checkSignal,
      restartLimit: (name, value) => {
        checkObject(name, value)
        const { restarts, withinMs } = value as NonNullable<SuperviseOptions['restartLimit']>
        checkAmount(`${name}.restarts`, restarts)
        checkAmount(`${name}.withinMs`, withinMs)
        checkOptions(
          value as object,
          { restarts: unchecked, withinMs: unchecked },
          'restartLimit of supervise',
          LENIENT,
        )
      },
      endWithChild: checkBoolean,
      onStart: checkFunction,
      onRestart: checkFunction,
      onWarning: checkFunction,
      onError: checkFunction,
      data: unchecked,
      cwd: unchecked,
      env: unchecked,
      execArgv: unchecked,
      execPath: unchecked,
      silent: unchecked,
      uid: unchecked,
      gid: unchecked,
    },
    'supervise',
    LENIENT,
  )
}
