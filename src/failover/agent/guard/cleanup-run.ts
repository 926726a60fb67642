// One cleanup in the guard: it carries out the effects of state/step.ts. In: a registered cleanup, and its deadline.
// Out: commands, signals, the run record, and the state afterwards.

import { type CommandEnd, confirmStop, unconfirmedText } from '../components/monitor-results.js'
import type { Host } from '../host/host.js'
import { resultWithin } from '../processes/long-timer.js'
import type { ProcessFamily } from '../processes/process-family.js'
import type { ComponentEvent, StopEnded, Transition } from '../state/component-state.js'
import { hasFailedCleanup } from '../state/views.js'
import { type Cleanup, type CleanupReport, outcomeText, stopsBeforeKill, type TimedCommand } from './guard-messages.js'
import { logFromGuard } from './guard-output.js'
import { guardProcessesOf, killFamilies, type SpawnedGroup } from './guard-processes.js'
import { findRecordFile } from './record-files.js'
import { writeRunRecord } from './run-records.js'
import { awaitUntil, pollUntil } from './stop-deadlines.js'

export interface CleanupResult extends CleanupReport {
  /** Why the component may still be running. */
  readonly failure?: string | undefined
}

/** The cleanups of the components that a unit has started after this one. */
export interface LaterCleanups {
  readonly done: Promise<unknown>
  /** The sum of the timeouts of their commands. */
  readonly commandMs: number
}

export interface KeptCleanup {
  cleanup: Cleanup
  readonly groups: Set<ProcessFamily>
  running: Promise<CleanupResult> | undefined
  /** Resolves when the cleanup has finished or used up its time, so that earlier components may stop. */
  yielded?: Promise<unknown>
  /** The stop command that the agent has already started for this component. Cleared if it fails. */
  stop?: SpawnedGroup | undefined
  isRecorded: boolean
  /** A cleanup that is still running must not write the record again. */
  isDropped?: true
  /** Why the latest write of the run record has failed. */
  recordFailure?: string | undefined
  /** True if the last cleanup has found processes when their time was over. */
  wasKilled?: boolean
  /** Applies an event to the state, and records the result. */
  apply(event: ComponentEvent): Transition
}

export interface StopOutcome {
  readonly result: StopEnded['result']
  /** Why the command has failed, or which process survives. */
  readonly text: string | undefined
  /** The end of the command's timeout, if one has run. */
  readonly deadline: number | undefined
}

/** By deleting the record after a failed cleanup, an administrator confirms that the component has stopped. */
export function isCleared(host: Host, { cleanup, isRecorded }: KeptCleanup): boolean {
  return hasFailedCleanup(cleanup.state) && isRecorded && !findRecordFile(host, cleanup.file!)
}

/** Writes the run record. A failure prevents a start, but does not stop a component that runs. */
export function recordCleanup(host: Host, kept: KeptCleanup): void {
  const { cleanup, groups } = kept
  if (cleanup.file === undefined || kept.isDropped || isCleared(host, kept)) return
  try {
    writeRunRecord(
      host,
      cleanup.file,
      cleanup,
      [...groups].map(({ identity }) => identity),
    )
    kept.isRecorded = true
    kept.recordFailure = undefined
  } catch (error) {
    const failure = `cannot record that ${cleanup.component} runs: ${(error as Error).message}`
    if (failure !== kept.recordFailure) logFromGuard(host, failure)
    kept.recordFailure = failure
  }
}

/** Sends SIGTERM, and waits until all processes have exited or the deadline has passed. */
export function terminateAll(host: Host, kept: KeptCleanup, deadline: () => number): Promise<void> {
  const families = [...kept.groups]
  // After the deadline, another node may be active, so a frozen process must not resume.
  for (const family of families) family.terminate(host.uptimeMs() < deadline())
  if (families.length > 0 && host.uptimeMs() < deadline()) recordCleanup(host, kept)
  return pollUntil(host, () => !families.some(family => family.isAlive), deadline)
}

/** Sends SIGTERM, and waits for the component's grace period, at most until the deadline. */
async function terminate(host: Host, kept: KeptCleanup, deadline: () => number): Promise<void> {
  const { component, graceMs } = kept.cleanup
  if (graceMs === undefined) return
  const end = host.uptimeMs() + graceMs
  // rule: grace-ends-before-takeover
  const limit = (): number => Math.min(end, deadline())
  await terminateAll(host, kept, limit)
  kept.wasKilled = [...kept.groups].some(({ isAlive }) => isAlive)
  const when = limit() < end ? 'before its stop_timeout, because another node may take over' : 'after its stop_timeout'
  if (kept.wasKilled) logFromGuard(host, `${component} gets SIGKILL ${when}`)
}

/** Runs the cleanup command, and ends all tracked processes. */
export async function stopComponent(
  host: Host,
  kept: KeptCleanup,
  later: LaterCleanups | undefined,
  deadline: () => number,
  checkDeadline: () => number,
): Promise<StopOutcome> {
  const isConfirmed = isCleared(host, kept)
  const { cleanup, groups } = kept
  const needsCheck = !isConfirmed && cleanup.state.is === 'stopping' && cleanup.state.phase === 'check'
  if (!stopsBeforeKill(cleanup)) {
    if (needsCheck) await check(host, kept, checkDeadline())
    if (cleanup.graceMs !== undefined) {
      // Later components stop first, and their commands may need this one. Beyond that they get half of its time.
      const since = host.uptimeMs()
      await awaitUntil(host, later?.done, () =>
        Math.max(Math.min(since + (later?.commandMs ?? 0), deadline()), (since + deadline()) / 2),
      )
      await terminate(host, kept, deadline)
    }
    await killFamilies(groups)
  }
  await later?.done
  if (needsCheck && stopsBeforeKill(cleanup)) await check(host, kept, checkDeadline())
  // rule: stop-runs-once
  const begun = kept.stop
  const { command } = cleanup
  let result = isConfirmed || command === undefined ? undefined : await runWithin(host, kept, command, begun)
  // A stop command may hang on a frozen process, so kill it and retry. Ordered cleanups have no time for a retry.
  // rule: hung-stop-is-repeated
  if (result !== undefined && result.outcome === undefined && stopsBeforeKill(cleanup) && later === undefined) {
    await killFamilies(groups)
    result = await runWithin(host, kept, command!)
  }
  if (result?.outcome !== undefined) await terminate(host, kept, deadline)
  // A retry must run the command again.
  kept.stop = undefined
  const survivor = await killFamilies(groups)
  return {
    result: survivor !== undefined ? 'survived' : isConfirmed ? 'cleared' : resultOf(result),
    text: survivor ?? result?.text,
    deadline: result?.deadline,
  }
}

/** Runs the monitor before the stop. If there is no time left for that, its last result counts. */
async function check(host: Host, kept: KeptCleanup, deadline: number): Promise<void> {
  const monitor = kept.cleanup.monitor!
  const timeoutMs = Math.min(monitor.timeoutMs, deadline - host.uptimeMs())
  if (timeoutMs <= 0) return
  const { outcome } = await runWithin(host, kept, { ...monitor, timeoutMs })
  kept.apply({ on: 'checked', isHealthy: outcome === 0, hasProcesses: false })
}

function resultOf(command: CommandEnd | undefined): StopEnded['result'] {
  if (command === undefined) return 'signalled'
  return command.outcome === undefined ? 'timeout' : command.outcome === 0 ? 'succeeded' : 'failed'
}

/** Looks for the evidence of a stop. */
export async function confirm(
  host: Host,
  kept: KeptCleanup,
  { result, text, deadline }: StopOutcome,
): Promise<CleanupResult> {
  const { component, monitor, graceMs = 0 } = kept.cleanup
  const { state, effect } = await confirmStop(host, kept.apply({ on: 'stop ended', result }), {
    monitor,
    deadline: deadline ?? host.uptimeMs() + graceMs,
    run: each => runWithin(host, kept, each),
    apply: kept.apply,
  })
  if (effect?.do === 'fail')
    return {
      state,
      failure: result === 'succeeded' || result === 'signalled' ? unconfirmedText(effect.evidence) : text,
    }
  if (result === 'failed' && state.is === 'stopped')
    logFromGuard(host, `${component} has stopped (${state.evidence}), so its failed stop is ignored: ${text}`)
  return { state }
}

interface CommandResult extends CommandEnd {
  /** The end of the command's timeout, on the host's clock. */
  readonly deadline: number
}

async function runWithin(
  host: Host,
  kept: KeptCleanup,
  command: TimedCommand,
  begun?: SpawnedGroup,
): Promise<CommandResult> {
  const deadline = host.uptimeMs() + command.timeoutMs
  const { family, ended, output } = begun ?? guardProcessesOf(host).spawnGroup(command)
  if (family !== undefined) kept.groups.add(family)
  family?.gone.then(() => kept.groups.delete(family))
  // A stop command that outlives this guard must not hit a later start.
  if (!command.isQuiet) recordCleanup(host, kept)
  if (family !== undefined) guardProcessesOf(host).keepOutputOpen(family)
  const outcome = await resultWithin(host, command.timeoutMs, ended)
  if (outcome === undefined) await killFamilies([family!])
  return { outcome, text: outcomeText(command, outcome, output()), deadline }
}
