// Runs component cleanups in the guard process. No other process runs them, so a cleanup never runs twice concurrently.
// In: cleanups and processes by key. Out: commands, signals, run records on the host, and cleanup errors.

import { isDeepStrictEqual } from 'node:util'
import { factsOf } from '../components/evidence.js'
import { type CommandEnd, confirmStop, unconfirmedText } from '../components/monitor-results.js'
import type { Host } from '../host/host.js'
import { resultWithin } from '../processes/long-timer.js'
import type { FamilyIdentity, ProcessFamily } from '../processes/process-family.js'
import {
  type Cleanup,
  type CleanupReport,
  type GuardedCommand,
  type LaunchedCommand,
  outcomeText,
  type StopVerdict,
  stopsBeforeKill,
  type TimedCommand,
} from './guard-messages.js'
import { logFromGuard } from './guard-output.js'
import { guardProcessesOf, killFamilies, notStarted, type SpawnedGroup } from './guard-processes.js'
import { GuardRelay } from './guard-relay.js'
import { findRecordFile, removeRecordFile } from './record-files.js'
import { NO_GUARD, writeRunRecord } from './run-records.js'
import { awaitUntil, pollUntil } from './stop-deadlines.js'

/** The time between SIGTERM and SIGKILL for what the monitors and the stop command have left behind. */
const SWEEP_MS = 1000

type KillDeadline = (key: string, cleanups: ReadonlyMap<string, Cleanup>) => number

interface CleanupResult extends CleanupReport {
  /** Why the component may still be running. */
  readonly failure?: string | undefined
}

/** The cleanups of the components that a unit has started after this one. */
interface LaterCleanups {
  readonly done: Promise<unknown>
  /** The sum of the timeouts of their commands. */
  readonly commandMs: number
}

interface KeptCleanup {
  cleanup: Cleanup
  readonly groups: Set<ProcessFamily>
  running: Promise<CleanupResult> | undefined
  /** Resolves when the cleanup has finished or used up its time, so that earlier components may stop. */
  yielded?: Promise<unknown>
  /** The stop command that the agent has already started for this component. Cleared if it fails. */
  stop?: SpawnedGroup | undefined
  /** True until a process of the component has been spawned, and after its resource agent has refused to start. */
  isBeforeStart: boolean
  isRecorded: boolean
  /** A cleanup that is still running must not write the record again. */
  isDropped?: true
  /** Why the latest write of the run record has failed. */
  recordFailure?: string | undefined
  hasFailed: boolean
  /** True if the last cleanup has found processes when their time was over. */
  wasKilled?: boolean
  /** The verdict of the last cleanup. */
  verdict?: StopVerdict | undefined
}

export class GuardCleanups {
  readonly relay: GuardRelay
  readonly #host: Host
  /** The registered cleanups, in the order in which their components started. */
  readonly #kept = new Map<string, KeptCleanup>()
  /** Processes that belong to no component. */
  readonly #others = new Set<ProcessFamily>()
  readonly #killDeadline: KillDeadline

  constructor(host: Host, killDeadline: KillDeadline = () => 0) {
    this.#host = host
    this.relay = new GuardRelay(host)
    this.#killDeadline = killDeadline
  }

  /** True if no component can still be running. */
  get isEmpty(): boolean {
    return this.#kept.size === 0
  }

  /** True if a failed cleanup calls for a reset of this host, even under a valid lease. */
  get hasFailure(): boolean {
    return [...this.#kept.values()].some(({ hasFailed, verdict }) => hasFailed && !verdict?.hasNotRun)
  }

  keep(key: string, cleanup: Cleanup, groups: readonly FamilyIdentity[] = [], isBeforeStart = false): void {
    const fresh = {
      groups: new Set<ProcessFamily>(),
      running: undefined,
      isBeforeStart,
      isRecorded: false,
      hasFailed: false,
    }
    const kept = Object.assign(this.#kept.get(key) ?? fresh, { cleanup })
    // rule: spawned-start-counts
    kept.isBeforeStart &&= isBeforeStart
    this.#kept.set(key, kept)
    if (cleanup.file !== undefined) this.relay.guarded(cleanup.file, isBeforeStart)
    for (const group of groups) this.#track(kept.groups, guardProcessesOf(this.#host).supervisor.adopt(group))
    record(this.#host, kept)
  }

  /** Leaves the component running, whatever happens to the lease and the agent. Returns the reason if it cannot. */
  hold(key: string, held: LaunchedCommand): string | undefined {
    const kept = this.#kept.get(key)
    if (kept === undefined || kept.running !== undefined || kept.hasFailed) return 'the guard has begun to stop it'
    const { cleanup, groups } = kept
    if (cleanup.file === undefined) return 'there is no directory for its run record'
    try {
      writeRunRecord(
        this.#host,
        cleanup.file,
        { ...cleanup, held, hadProcesses: [...groups].some(({ pid }) => pid === held.pid) },
        [...groups].map(({ identity }) => identity),
      )
    } catch (error) {
      return (error as Error).message
    }
    this.#kept.delete(key)
    for (const family of groups) guardProcessesOf(this.#host).keepOutputOpen(family)
    this.relay.held(cleanup.file, [...groups])
    return undefined
  }

  /** Leaves the failed cleanups to the next agent, even though this process may stay. */
  disown(): void {
    for (const { cleanup, groups } of this.#kept.values()) {
      if (cleanup.file === undefined || !findRecordFile(this.#host, cleanup.file)) continue
      try {
        writeRunRecord(
          this.#host,
          cleanup.file,
          cleanup,
          [...groups].map(({ identity }) => identity),
          NO_GUARD,
        )
      } catch (error) {
        logFromGuard(this.#host, (error as Error).message)
      }
    }
    this.#kept.clear()
  }

  drop(key: string): void {
    const kept = this.#kept.get(key)
    if (kept === undefined) return
    this.#kept.delete(key)
    kept.isDropped = true
    if (kept.cleanup.file !== undefined) this.relay.stopped(kept.cleanup.file)
    for (const group of kept.groups) this.#track(this.#others, group)
    try {
      if (kept.cleanup.file !== undefined) removeRecordFile(this.#host, kept.cleanup.file)
    } catch (error) {
      logFromGuard(this.#host, (error as Error).message)
    }
  }

  /** Starts a command of the agent, and tracks its processes. */
  spawn(key: string | undefined, command: GuardedCommand): SpawnedGroup {
    const kept = this.#kept.get(key ?? '')
    if (kept?.running !== undefined) return notStarted('it is being cleaned up')
    const isStart = kept?.isBeforeStart === true
    if (isStart && kept.recordFailure !== undefined) return notStarted(kept.recordFailure)
    const spawned = guardProcessesOf(this.#host).spawnGroup(command)
    const { family } = spawned
    if (family === undefined) return spawned
    if (kept?.isBeforeStart) {
      spawned.ended.then(outcome => Object.assign(kept, { isBeforeStart: outcome === kept.cleanup.refusalCode }))
    }
    this.#track(kept?.groups ?? this.#others, family)
    if (kept !== undefined) this.keep(key!, kept.cleanup)
    if (kept !== undefined) guardProcessesOf(this.#host).keepOutputOpen(family)
    // No later agent could find these processes.
    if (isStart && kept.recordFailure !== undefined) family.kill()
    // The record then names the daemons that the command has left.
    spawned.ended.then(() => {
      if (kept?.groups.has(family) && this.#kept.get(key!) === kept) record(this.#host, kept)
    })
    const stop = kept?.cleanup.isStopCommand ? kept.cleanup.command : undefined
    if (kept !== undefined && kept.cleanup.state !== 'starting' && stop !== undefined && isSameCommand(stop, command)) {
      kept.stop = spawned
      spawned.ended.then(outcome => {
        if (outcome !== 0) kept.stop = undefined
        // After a crash, the next agent repeats the command, which may then find nothing to stop.
        else if (this.#kept.get(key!) === kept) this.keep(key!, afterStop(kept.cleanup))
      })
    }
    return spawned
  }

  #track(families: Set<ProcessFamily>, family: ProcessFamily): void {
    families.add(family)
    family.gone.then(() => {
      this.#others.delete(family)
      for (const kept of this.#kept.values()) if (kept.groups.delete(family)) record(this.#host, kept)
    })
  }

  /** Stops the remaining processes of a component. Resolves with the reason if one still runs. */
  async sweep(key: string): Promise<string | undefined> {
    const kept = this.#kept.get(key)
    if (kept === undefined) return undefined
    const families = [...kept.groups]
    const end = this.#host.uptimeMs() + SWEEP_MS
    await terminateAll(this.#host, kept, () => end)
    return killFamilies(families)
  }

  /** Only the guard sends SIGTERM, and records it for its successor. */
  terminate(identity: FamilyIdentity): void {
    const family = guardProcessesOf(this.#host).supervisor.adopt(identity)
    const kept = [...this.#kept.values()].find(({ groups }) => groups.has(family))
    // A cleanup has its own order and deadline.
    if (kept?.running !== undefined) return
    family.terminate()
    if (kept !== undefined) record(this.#host, kept)
  }

  async runAll(): Promise<void> {
    const killing = killFamilies(this.#others)
    this.#others.clear()
    await Promise.all([killing, ...[...this.#kept.keys()].map(key => this.run(key, true))])
  }

  /**
   * Runs a cleanup. If the component may still be running, resolves with the reason and keeps the cleanup registered.
   */
  async run(key: string, isInOrder: boolean): Promise<string | undefined> {
    return (await this.cleanUp(key, isInOrder)).failure
  }

  /** Like `run`, with the evidence. */
  cleanUp(key: string, isInOrder: boolean): Promise<CleanupResult> {
    const kept = this.#kept.get(key)
    if (kept === undefined) return Promise.resolve({})
    if (kept.running !== undefined) return kept.running
    const deadline = (): number =>
      this.#killDeadline(key, new Map([...this.#kept].map(([each, { cleanup }]) => [each, cleanup])))
    // By deleting the record, an administrator confirms that the component has stopped.
    const isConfirmed = kept.hasFailed && kept.isRecorded && !findRecordFile(this.#host, kept.cleanup.file!)
    const stopping = stopComponent(this.#host, kept, isConfirmed, isInOrder ? this.#runLater(key) : undefined, deadline)
    const running = stopping.then(async ({ failure, command }) => {
      const result: CleanupResult =
        failure !== undefined || isConfirmed ? { failure } : await confirm(this.#host, kept, command)
      const hasFailed = result.failure !== undefined && !kept.cleanup.isPossibleCopy
      Object.assign(kept, { running: undefined, hasFailed, verdict: result.verdict })
      if (!hasFailed && this.#kept.get(key) === kept) this.drop(key)
      return { ...result, wasKilled: kept.wasKilled === true }
    })
    // Other nodes wait for the timeouts of the stop commands, but not for those of the monitors.
    kept.yielded = stopping.then(({ command }) =>
      awaitUntil(this.#host, running, () => Math.max(command?.deadline ?? 0, deadline())),
    )
    kept.running = running
    return running
  }

  #runLater(key: string): LaterCleanups {
    const all = [...this.#kept].filter(([, { cleanup }]) => cleanup.unit === this.#kept.get(key)!.cleanup.unit)
    // rule: cleanups-reverse-the-starts
    const later = all.slice(all.findIndex(([each]) => each === key) + 1)
    const awaited = later.filter(([, { cleanup }]) => !cleanup.expires)
    for (const [each] of awaited) this.cleanUp(each, true)
    return {
      done: Promise.all(awaited.map(([, { yielded }]) => yielded)),
      commandMs: awaited.reduce((sum, [, { cleanup }]) => sum + (cleanup.command?.timeoutMs ?? 0), 0),
    }
  }
}

/** Writes the run record. A failure prevents a start, but does not stop a component that runs. */
function record(host: Host, kept: KeptCleanup): void {
  const { cleanup, groups, hasFailed } = kept
  if (cleanup.file === undefined || hasFailed || kept.isDropped) return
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
function terminateAll(host: Host, kept: KeptCleanup, deadline: () => number): Promise<void> {
  const families = [...kept.groups]
  // After the deadline, another node may be active, so a frozen process must not resume.
  for (const family of families) family.terminate(host.uptimeMs() < deadline())
  if (families.length > 0 && host.uptimeMs() < deadline()) record(host, kept)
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
async function stopComponent(
  host: Host,
  kept: KeptCleanup,
  isConfirmed: boolean,
  later: LaterCleanups | undefined,
  deadline: () => number,
): Promise<{ readonly failure: string | undefined; readonly command: CommandResult | undefined }> {
  const { cleanup, groups } = kept
  if (!stopsBeforeKill(cleanup)) {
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
  return { failure: await killFamilies(groups), command: result }
}

/** Looks for the evidence of a stop. `command` is undefined if the component has none. */
async function confirm(host: Host, kept: KeptCleanup, command: CommandResult | undefined): Promise<CleanupResult> {
  const { cleanup, isBeforeStart } = kept
  const stop = command === undefined ? 'signalled' : command.outcome === 0 ? 'succeeded' : 'failed'
  if (command !== undefined && stop === 'failed') {
    // Unlike a stop command, a cleanup command must succeed when nothing runs, unless a monitor can tell.
    const isFinal = command.outcome === undefined || (!cleanup.isStopCommand && cleanup.monitor === undefined)
    if (isFinal) return { failure: command.text }
  }
  const facts = { ...factsOf(cleanup, stop), ...(isBeforeStart && { wasStarted: false }) }
  const deadline = command?.deadline ?? host.uptimeMs() + (cleanup.graceMs ?? 0)
  // A retry must run the command again, which may then find nothing to stop.
  if (stop === 'succeeded') Object.assign(kept, { stop: undefined, cleanup: afterStop(cleanup) })
  // rule: monitor-judges-failed-stop
  const verdict = await confirmStop(host, facts, deadline, each => runWithin(host, kept, each))
  const hasNotRun = verdict.isInconclusive === true && cleanup.hasNotRun === true
  if (verdict.state !== 'stopped') {
    const failure = stop === 'failed' ? command!.text : unconfirmedText(verdict)
    // Without stopped codes, a monitor that contradicts the stop command may be reaching another node.
    const hasStopFailed = stop === 'failed' || cleanup.monitor?.stoppedCodes !== undefined
    return { failure, verdict: { ...verdict, hasNotRun, hasStopFailed } }
  }
  if (stop === 'failed')
    logFromGuard(
      host,
      `${cleanup.component} has stopped (${verdict.evidence}), so its failed stop is ignored: ${command!.text}`,
    )
  return { verdict }
}

function afterStop(cleanup: Cleanup): Cleanup {
  return { ...cleanup, state: 'unknown', hasStopSucceeded: true }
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
  if (!command.isQuiet) record(host, kept)
  if (family !== undefined) guardProcessesOf(host).keepOutputOpen(family)
  const outcome = await resultWithin(host, command.timeoutMs, ended)
  if (outcome === undefined) await killFamilies([family!])
  return { outcome, text: outcomeText(command, outcome, output()), deadline }
}

function isSameCommand(a: GuardedCommand, b: GuardedCommand): boolean {
  return a.path === b.path && isDeepStrictEqual(a.arguments, b.arguments)
}
