// The Simple Availability Manager under the names of its C header sam.h. In: calls. Out: codes of cs_error_t, results.
// Node.js cannot fork a running process, so `sam_register` starts the same script again as a child, which the parent
// supervises. Code before that call runs in every process. Must not know: when a process is restarted.

import { constants } from 'node:os'
import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import { type Bytes, checkFunction, checkWhole, wrongArgument } from '../../connection/core/validation/arguments.js'
import { checkSupervisor, isSupervised, SupervisorConnection } from '../../connection/supervision/child.js'
import { storedData } from '../../connection/supervision/messages.js'
import { superviseAs } from '../../connection/supervision/supervise.js'
import type { SaAisErrorT } from '../common/ais.js'
import { acquireCluster } from '../common/cluster.js'
import { resultOf } from '../common/session.js'

/** Recovery policy: a failed process is not restarted. */
export const SAM_RECOVERY_POLICY_QUIT = 1
/** Recovery policy: a failed process is restarted. */
export const SAM_RECOVERY_POLICY_RESTART = 2
/** Policy flag: `sam_start` waits until the node has quorum. */
export const SAM_RECOVERY_POLICY_QUORUM = 0x08
/** `SAM_RECOVERY_POLICY_QUIT` with `SAM_RECOVERY_POLICY_QUORUM`. */
export const SAM_RECOVERY_POLICY_QUORUM_QUIT = 0x09
/** `SAM_RECOVERY_POLICY_RESTART` with `SAM_RECOVERY_POLICY_QUORUM`. */
export const SAM_RECOVERY_POLICY_QUORUM_RESTART = 0x0a
/** Policy flag: the state of the process is published in cmap, for the daemon's watchdog. */
export const SAM_RECOVERY_POLICY_CMAP = 0x10
/** The former name of `SAM_RECOVERY_POLICY_CMAP`. */
export const SAM_RECOVERY_POLICY_CONFDB = 0x10

/** A health check callback, which returns 0 if the process is healthy. */
export type sam_hc_callback_t = () => number

interface Registration {
  readonly interval: number
  readonly policy: number
  state: 'initialized' | 'registered' | 'started' | 'finalized'
  warnSignal: NodeJS.Signals
  /** The initial stored data, which the child receives when it registers. */
  data: Uint8Array
  callback: sam_hc_callback_t | undefined
  /** The connection to the supervisor. Set only in the child, after `sam_register`. */
  link: SupervisorConnection | undefined
  /** The cluster connection. Set only in the parent, if the policy needs it. */
  cluster: Awaited<ReturnType<typeof acquireCluster>> | undefined
}

type Result<Values = object> = Promise<{ rc: SaAisErrorT } & Partial<Values>>

const INT_MAX = 0x7fffffff

let registration: Registration | undefined

/** Returns the registration, or throws BAD_HANDLE unless it is in one of these states. */
function registered(...states: Registration['state'][]): Registration {
  if (registration !== undefined && states.includes(registration.state)) return registration
  throw new ClusterError(CsError.BAD_HANDLE, 'this call is not allowed in the current state of the SAM library')
}

/**
 * Initializes the simple availability manager (SAM), which restarts a process that crashes or hangs. It connects to the
 * daemon if the policy needs it. `time_interval` is the health check interval in ms; 0 for no health checks.
 * `supervise` of `corosync-ts` offers more options.
 *
 * @example
 * ```ts
 * import * as sa from 'corosync-ts/sa'
 *
 * await sa.sam_initialize(1000, sa.SAM_RECOVERY_POLICY_RESTART)
 * await sa.sam_register() // resolves only in the monitored process
 * await sa.sam_start()
 * setInterval(() => sa.sam_hc_send(), 250)
 * ```
 */
export function sam_initialize(time_interval: number, recovery_policy: number): Result {
  return resultOf(async () => {
    checkWhole('time_interval', time_interval, -INT_MAX - 1, INT_MAX)
    const action = recovery_policy & ~(SAM_RECOVERY_POLICY_QUORUM | SAM_RECOVERY_POLICY_CMAP)
    if (registration !== undefined) throw new ClusterError(CsError.BAD_HANDLE, 'the SAM library is already initialized')
    if (action !== SAM_RECOVERY_POLICY_QUIT && action !== SAM_RECOVERY_POLICY_RESTART) {
      throw wrongArgument('recovery_policy', 'a combination of SAM_RECOVERY_POLICY_*', recovery_policy)
    }
    const begun: Registration = {
      interval: Math.max(0, time_interval),
      policy: recovery_policy,
      state: 'initialized',
      warnSignal: 'SIGTERM',
      data: new Uint8Array(),
      callback: undefined,
      link: undefined,
      cluster: undefined,
    }
    registration = begun
    if (action === recovery_policy || isSupervised()) return {}
    try {
      begun.cluster = await acquireCluster()
    } catch (error) {
      registration = undefined
      throw error
    }
    return {}
  })
}

/** Stops the health checks permanently. The process may then exit without being restarted. */
export function sam_finalize(): Result {
  return resultOf(async () => {
    const { link, cluster } = registered('initialized', 'registered', 'started')
    registration!.state = 'finalized'
    await link?.release()
    await cluster?.release()
    return {}
  })
}

/**
 * Starts this script again as the monitored process, and resolves only there. The parent supervises it, and exits with
 * its status.
 */
export function sam_register(): Result<{ instance_id: number }> {
  return resultOf(async () => {
    const begun = registered('initialized')
    begun.state = 'registered'
    try {
      // A child whose supervisor has exited must not become a supervisor itself.
      checkSupervisor()
      if (!isSupervised()) return await standBy(begun)
      begun.link = await SupervisorConnection.open()
    } catch (error) {
      begun.state = 'initialized'
      throw error
    }
    return { instance_id: begun.link.terms.instance }
  })
}

async function standBy({ interval, policy, warnSignal, data, cluster }: Registration): Promise<never> {
  const { cmap, quorum } = cluster?.cluster ?? {}
  await superviseAs(
    process.argv[1]!,
    process.argv.slice(2),
    {
      policy: policy & SAM_RECOVERY_POLICY_RESTART ? 'restart' : 'quit',
      intervalMs: interval,
      warnSignal,
      data,
      endWithChild: true,
      restartLimit: { restarts: Number.POSITIVE_INFINITY, withinMs: 0 },
      ...(quorum !== undefined && policy & SAM_RECOVERY_POLICY_QUORUM ? { quorum } : {}),
      ...(cmap !== undefined && policy & SAM_RECOVERY_POLICY_CMAP ? { cmap } : {}),
    },
    true,
  )
  return new Promise(() => {})
}

/** Starts the health checks. With a quorum policy, it resolves when the node is quorate. */
export function sam_start(): Result {
  return resultOf(async () => {
    const begun = registered('registered')
    begun.state = 'started'
    const { callback, link } = begun
    await link?.watch(callback === undefined ? { manual: true } : { check: () => callback() === 0 })
    return {}
  })
}

/** Stops the health checks until the next `sam_start`. */
export function sam_stop(): Result {
  return resultOf(async () => {
    const begun = registered('started')
    begun.state = 'registered'
    await begun.link?.release()
    return {}
  })
}

/** Sends a heartbeat. The child must send one in every interval, unless it has registered a callback. */
export function sam_hc_send(): Result {
  return resultOf(() => {
    registered('started').link?.alive()
    return {}
  })
}

/**
 * Registers a callback that is called four times per interval, which must not be 0. Undefined removes it; the client
 * must then call `sam_hc_send` itself.
 */
export function sam_hc_callback_register(cb: sam_hc_callback_t | undefined): Result {
  return resultOf(() => {
    const begun = registered('registered')
    const callback = cb ?? undefined
    if (callback !== undefined || begun.callback === undefined) checkFunction('cb', callback)
    if (begun.interval === 0) throw wrongArgument('time_interval', 'more than 0 for a callback', 0)
    begun.callback = callback
    return {}
  })
}

/** Returns the size of the data that `sam_data_store` has stored, in bytes. */
export function sam_data_getsize(): Result<{ size: number }> {
  return resultOf(() => ({ size: presentData().length }))
}

/** Returns a copy of the data that this process or an earlier instance has stored. */
export function sam_data_restore(): Result<{ data: Uint8Array }> {
  return resultOf(() => ({ data: presentData().slice() }))
}

/**
 * Stores data across restarts; undefined deletes it. Data that a child stores before it registers is discarded, because
 * the parent has run the same code.
 */
export function sam_data_store(data: Bytes | undefined): Result {
  return resultOf(async () => {
    const begun = registered('initialized', 'registered', 'started')
    if (begun.link === undefined) begun.data = storedData('data', data ?? '')
    else await begun.link.store(data ?? '')
    return {}
  })
}

function presentData(): Uint8Array {
  const { link, data } = registered('initialized', 'registered', 'started')
  return link?.data ?? data
}

/** Sets the warning signal, by number as in C, or by name. With SIGKILL there is no warning. */
export function sam_warn_signal_set(warn_signal: number | NodeJS.Signals): Result {
  return resultOf(async () => {
    const begun = registered('initialized', 'registered', 'started')
    const known = Object.entries(constants.signals).find(each => each.includes(warn_signal))
    if (known === undefined) throw wrongArgument('warn_signal', 'a signal', warn_signal)
    begun.warnSignal = known[0] as NodeJS.Signals
    await begun.link?.warnBy(begun.warnSignal)
    return {}
  })
}

/** Has the child killed without a warning, and not restarted. Requires SAM_RECOVERY_POLICY_CMAP. */
export function sam_mark_failed(): Result {
  return resultOf(() => {
    const { policy, link } = registered('registered', 'started')
    if ((policy & SAM_RECOVERY_POLICY_CMAP) === 0) {
      throw new ClusterError(CsError.INVALID_PARAM, 'the recovery policy lacks SAM_RECOVERY_POLICY_CMAP')
    }
    link?.failed()
    return {}
  })
}
