// A process that is watched and started again, after the Simple Availability Manager of corosync. In: a script, a
// policy, life signs, quorum. Out: its processes, the reason of the end. What is decided when is in recovery.ts;
// the other side, in child.ts. Must not know: what the process does.

import type { ChildProcess, ForkOptions } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { CsError } from '../../base/cs-errors.js'
import {
  type Bytes,
  checkAmount,
  checkBoolean,
  checkFunction,
  checkObject,
  checkText,
  checkWord,
  wrongArgument,
} from '../core/arguments.js'
import { invokeCallback } from '../core/callbacks.js'
import { ClusterError } from '../core/errors.js'
import { LENIENT } from '../core/ignored-input.js'
import { checkOptions, unchecked } from '../core/options.js'
import type { Quorum } from '../core/quorum.js'
import { ProcessKeys, type ProcessKeysMap } from './keys.js'
import { checkSignal, storedData } from './messages.js'
import type { RecoveryPolicy, RecoveryReason, SupervisionEndReason } from './recovery.js'
import { Supervision } from './supervision.js'

export interface ProcessExit {
  /** Null if a signal ended it, or if it could not be started. */
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

/** A process that takes the place of one that has ended. */
export interface RestartEvent extends ProcessExit {
  /** Of the new process. */
  readonly instance: number
  readonly reason: RecoveryReason
}

export interface WarningEvent {
  readonly pid: number | undefined
  readonly instance: number
  /** `stopped`: this program called `stop`. */
  readonly reason: RecoveryReason | 'stopped'
}

/** How the last process ended, and why there is no other one. */
export interface SupervisionEnd extends ProcessExit {
  readonly reason: SupervisionEndReason
  readonly instance: number
  /** Why the process could not be started, or why quorum is not known any more. */
  readonly error?: Error
}

export interface SuperviseOptions
  extends Pick<ForkOptions, 'cwd' | 'env' | 'execArgv' | 'execPath' | 'silent' | 'uid' | 'gid'> {
  /** After a failure: another process (`restart`, the default) or the end. */
  readonly policy?: RecoveryPolicy
  /** Usually `cluster.quorum`. The process runs only while the node has quorum. */
  readonly quorum?: Pick<Quorum, 'track'>
  /** Usually `cluster.cmap`. The state of the process is in its keys resources.process.PID.*, for the watchdog. */
  readonly cmap?: ProcessKeysMap
  /** Longest time without a life sign (1000). 0: only the end of the process is noticed. */
  readonly intervalMs?: number
  /** From the start to the first life sign (30 000). */
  readonly startupMs?: number
  /** From the warning to SIGKILL; `intervalMs` by default, or 5000 if that is 0. */
  readonly graceMs?: number
  /** SIGTERM by default. */
  readonly warnSignal?: NodeJS.Signals
  /** The supervision ends when more restarts than this would follow each other in that time: 5 in 10 s by default. */
  readonly restartLimit?: { readonly restarts: number; readonly withinMs: number }
  /** What the first process finds as its stored data. */
  readonly data?: Bytes
  /** This program gives signals on to the process, and ends as it has ended. */
  readonly endWithChild?: boolean
  /**
   * Each process that was started: to read its output, or to exchange messages with it. Messages with a `mark` are
   * those of the library.
   */
  readonly onStart?: (child: ChildProcess, instance: number) => void
  readonly onRestart?: (event: RestartEvent) => void
  /** The process gets the warning signal. */
  readonly onWarning?: (event: WarningEvent) => void
  /** The keys cannot be written any more. The process is watched as before. */
  readonly onError?: (error: Error) => void
}

const INTERVAL_MS = 1000
const STARTUP_MS = 30_000
const GRACE_MS = 5000
const RESTART_LIMIT = { restarts: 5, withinMs: 10_000 }
const POLICIES: readonly RecoveryPolicy[] = ['quit', 'restart']

/**
 * Runs a script of Node.js in a process that is watched. Resolves when it has been started, or waits for quorum. The
 * script calls `supervised`. Rejects if there is no such script, or if the keys or quorum cannot be had.
 */
export function supervise(
  script: string | URL,
  args: readonly string[] = [],
  options: SuperviseOptions = {},
): Promise<Supervision> {
  return superviseAs(script, args, options, false)
}

/** `watchesOnRequest`: as the names of the C library have it. */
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
  // Without a limit, no life signs are expected.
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
