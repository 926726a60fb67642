// The commands lock, elect and take of corosync-services, which own something while a command runs or a job is printed.
// In: parsed arguments. Out: calls of the coordination server, a supervised command, and an exit status.

import { constants } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { exitBySignal, SIGNAL_STATUS } from '../../base/sys/exit-by-signal.js'
import { native } from '../../base/sys/native.js'
import { NoQuorumError, ResultUnknownError, WaitTimeoutError } from '../../connection/core/errors.js'
import { SESSION_LEASE_MIN_MS } from '../../coordination/sessions/protocol.js'
import type { Terminal } from '../tool.js'
import { CommandGuard } from './command-guard.js'
import type { CommandExit, WrappedCommand } from './command-process.js'
import { CommandSupervisor } from './command-supervisor.js'
import { durationOption, integerOption, SERVICES_PROGRAM, ShellOutcome, servicesFailure } from './options.js'
import type { ShellArguments } from './shell-arguments.js'
import type { Holding, ShellBackend, ShellClaim } from './shell-backend.js'
import { NOT_FOUND_STATUS, withBackend } from './shell-data.js'
import { outputOfValue, writeOutput } from './shell-io.js'
import type { Target } from './target.js'

/** The exit status if the lock is not free, as with flock(1). */
const CONFLICT_STATUS = 1
const STATUS_MAX = 255
const KILL_AFTER_MS = 1000
/** The delay before a request is repeated on a node without a majority. */
const RETRY_MS = 250
/** How long the majority may take to reply to the last request, after the wait has timed out. */
const LAST_REPLY_MS = 5000

/** The differences between locks, leaderships and jobs. */
interface Ownership {
  readonly kind: ShellClaim['kind']
  /** The default exit status if the wait times out. */
  readonly conflictStatus: number
  contextOf(held: Holding): Omit<WrappedCommand, 'words'>
  release(held: Holding, exit: CommandExit): Promise<unknown>
}

const LOCKS: Ownership = {
  kind: 'lock',
  conflictStatus: CONFLICT_STATUS,
  contextOf: ({ number }) => ({ variables: { COROSYNC_FENCING_TOKEN: `${number}` } }),
  // A failure must not replace the command's status: disconnecting releases the lock too.
  release: held => held.finish().catch(() => {}),
}

export function shellLock(parsed: ShellArguments, terminal: Terminal): Promise<number> {
  return own(parsed, terminal, LOCKS)
}

export function shellElect(parsed: ShellArguments, terminal: Terminal): Promise<number> {
  return own(parsed, terminal, { ...LOCKS, kind: 'election' })
}

export function shellTake(parsed: ShellArguments, terminal: Terminal): Promise<number> {
  const outputOf = ({ number, job }: Holding): Uint8Array =>
    outputOfValue('take', { id: number, attempts: job!.attempts }, job!.value, parsed.format)
  const jobs: Ownership = {
    kind: 'job',
    conflictStatus: NOT_FOUND_STATUS,
    contextOf: held => ({
      variables: { COROSYNC_JOB_ID: `${held.number}`, COROSYNC_JOB_ATTEMPTS: `${held.job!.attempts}` },
      input: outputOf(held),
    }),
    release: finishJob,
  }
  if (parsed.words.length > 0) return own(parsed, terminal, jobs)
  const acquire = acquirer(parsed, jobs)
  return withBackend(targetWithLease(parsed), async backend => {
    const job = await acquire(backend)
    if (!(await writeOutput(outputOf(job))))
      throw servicesFailure(`the output is closed; job ${job.number} was not acknowledged`)
    await finishJob(job, 0)
    return 0
  })
}

async function finishJob(job: Holding, exit: CommandExit): Promise<void> {
  if (exit === 0) {
    await job.finish().catch(error => {
      throw servicesFailure(`job ${job.number} may be delivered again: ${error.message}`)
    })
    return
  }
  const error = `the command exited with ${typeof exit === 'number' ? `status ${exit}` : exit}`
  // If this fails, disconnecting requeues the job.
  await job.finish(error).catch(() => {})
}

function targetWithLease({ target, options }: ShellArguments): Target | undefined {
  const leaseMs = durationOption(options, 'lease')
  if (leaseMs === undefined) return target
  if (leaseMs < SESSION_LEASE_MIN_MS) throw servicesFailure(`--lease must be at least ${SESSION_LEASE_MIN_MS / 1000} s`)
  if (target === undefined)
    throw servicesFailure("--lease needs --server: with this host's daemon, ownership ends with the connection")
  return { ...target, leaseMs }
}

/** Checks the options for waiting, and returns the function that waits. */
function acquirer(
  { operands: [name], options }: ShellArguments,
  { kind, conflictStatus }: Ownership,
): (backend: ShellBackend) => Promise<Holding> {
  const claim = { kind, name: name!, ...(options.has('shared') && { shared: true }) }
  const waitMs = options.has('nonblock') ? 0 : durationOption(options, 'timeout')
  const status = integerOption(options, 'conflict-exit-code', 0, STATUS_MAX) ?? conflictStatus
  return async backend => {
    const end = performance.now() + (waitMs ?? Number.POSITIVE_INFINITY)
    for (let leftMs = waitMs; ; leftMs = waitMs && Math.max(1, Math.ceil(end - performance.now()))) {
      try {
        return await backend.acquire(claim, leftMs).catch(error => {
          if (waitMs === 0 || !(error instanceof WaitTimeoutError)) throw error
          return confirmTimeout(error, backend.acquire(claim, 0))
        })
      } catch (error) {
        if (error instanceof WaitTimeoutError) throw new ShellOutcome(error.message, status)
        if (!(error instanceof NoQuorumError || error instanceof ResultUnknownError)) throw error
        // The full message speaks of a replicated command, which a user would take for the wrapped one.
        const reason = error instanceof NoQuorumError ? `no quorum: ${error.reason}` : error.reason
        if (performance.now() >= end) throw servicesFailure(`nothing was granted: ${reason}`)
      }
      await pause(RETRY_MS)
    }
  }
}

/**
 * A wait also times out on a partitioned node, even before the node detects the partition. A request that does not
 * wait tells this from a conflict, because only a majority can refuse it.
 */
async function confirmTimeout<Held>(timeout: WaitTimeoutError, lastRequest: Promise<Held>): Promise<Held> {
  const held = await Promise.race([lastRequest, pause(LAST_REPLY_MS, undefined, { ref: false })]).catch(error => {
    throw error instanceof WaitTimeoutError && error.condition !== 'grants_paused' ? timeout : error
  })
  if (held !== undefined) return held
  throw servicesFailure(`nothing was granted: no decision by a majority of the nodes (${timeout.message})`)
}

function checkSupervision(): void {
  try {
    native()
  } catch (error) {
    const [reason] = (error as Error).message.split('\n')
    throw servicesFailure(`supervising a command needs Linux and the package koffi: ${reason}`)
  }
}

async function own(parsed: ShellArguments, terminal: Terminal, ownership: Ownership): Promise<number> {
  const acquire = acquirer(parsed, ownership)
  const killAfterMs = durationOption(parsed.options, 'kill-after') ?? KILL_AFTER_MS
  const stopsDetached = parsed.options.has('stop-detached')
  const warn = (message: string): void => terminal.err(`${SERVICES_PROGRAM}: ${message}`)
  const changed = Object.keys(process.env).filter(name => process.env[name]?.includes('\ufffd'))
  if (changed.length > 0) warn(`bytes that are not UTF-8 were replaced in the environment: ${changed.join(', ')}`)
  checkSupervision()
  const target = targetWithLease(parsed)
  // With a session, the guard needs no connection, so it starts while this process connects.
  const earlyGuard = target && new CommandGuard(undefined)
  const exit = await withBackend(target, async backend => {
    const guard = earlyGuard ?? new CommandGuard(backend.lifeline)
    try {
      // The guard starts first, so that its start does not add to the time for which the lock is held.
      const held = await Promise.race([guard.ready.then(() => acquire(backend)), guard.failed])
      if (typeof held === 'string') throw servicesFailure(held)
      const supervisor = new CommandSupervisor({
        backend,
        guard,
        held,
        kind: ownership.kind,
        stopsDetached,
        killAfterMs,
        warn,
      })
      const exit = await supervisor.run({ words: parsed.words, ...ownership.contextOf(held) })
      await ownership.release(held, exit)
      return exit
    } finally {
      guard.stop()
    }
  }).finally(() => earlyGuard?.stop())
  // Bash leaves a loop after Ctrl-C only if its child died from the signal.
  if (exit === 'SIGINT') exitBySignal(exit)
  return typeof exit === 'number' ? exit : SIGNAL_STATUS + constants.signals[exit]
}
