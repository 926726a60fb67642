// Runs component cleanups in the guard process. No other process runs them, so a cleanup never runs twice concurrently.
// In: cleanups and processes by key. Out: commands, signals, run records on the host, and cleanup errors.

import { isDeepStrictEqual } from 'node:util'
import { askMonitor, awaitStopped, type CommandEnd, STILL_RUNNING } from '../components/monitor-results.js'
import { hostClock } from '../processes/host-clock.js'
import { resultWithin } from '../processes/long-timer.js'
import type { FamilyIdentity, ProcessFamily } from '../processes/process-family.js'
import {
  type Cleanup,
  type GuardedCommand,
  type LaunchedCommand,
  outcomeText,
  stopsBeforeKill,
  type TimedCommand,
} from './guard-messages.js'
import { logFromGuard } from './guard-output.js'
import {
  guardSupervisor,
  keepOutputOpen,
  killFamilies,
  notStarted,
  type SpawnedGroup,
  spawnGroup,
  terminateFamilies,
} from './guard-processes.js'
import { GuardRelay } from './guard-relay.js'
import { findRecordFile, removeRecordFile } from './record-files.js'
import { NO_GUARD, writeRunRecord } from './run-records.js'
import { awaitUntil } from './stop-deadlines.js'

/** The time between SIGTERM and SIGKILL for what the monitors and the stop command have left behind. */
const SWEEP_MS = 1000

type KillDeadline = (key: string, cleanups: ReadonlyMap<string, Cleanup>) => number

interface KeptCleanup {
  cleanup: Cleanup
  readonly groups: Set<ProcessFamily>
  running: Promise<string | undefined> | undefined
  /** The stop command that the agent has already started for this component. Cleared if it fails. */
  stop?: SpawnedGroup | undefined
  /** True until a process of the component has been spawned, and after its resource agent has refused to start. */
  isBeforeStart: boolean
  isRecorded: boolean
  /** Why the latest write of the run record has failed. */
  recordFailure?: string | undefined
  hasFailed: boolean
}

export class GuardCleanups {
  readonly relay = new GuardRelay()
  /** The registered cleanups, in the order in which their components started. */
  readonly #kept = new Map<string, KeptCleanup>()
  /** Processes that belong to no component. */
  readonly #others = new Set<ProcessFamily>()
  readonly #killDeadline: KillDeadline

  constructor(killDeadline: KillDeadline = () => 0) {
    this.#killDeadline = killDeadline
  }

  /** True if no component can still be running. */
  get isEmpty(): boolean {
    return this.#kept.size === 0
  }

  get hasFailure(): boolean {
    return [...this.#kept.values()].some(({ hasFailed }) => hasFailed)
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
    for (const group of groups) this.#track(kept.groups, guardSupervisor.adopt(group))
    record(kept)
  }

  /** Leaves the component running, whatever happens to the lease and the agent. Returns the reason if it cannot. */
  hold(key: string, held: LaunchedCommand): string | undefined {
    const kept = this.#kept.get(key)
    if (kept === undefined || kept.running !== undefined || kept.hasFailed) return 'the guard has begun to stop it'
    const { cleanup, groups } = kept
    if (cleanup.file === undefined) return 'there is no directory for its run record'
    try {
      writeRunRecord(
        cleanup.file,
        { ...cleanup, held, hadProcesses: [...groups].some(({ pid }) => pid === held.pid) },
        [...groups].map(({ identity }) => identity),
      )
    } catch (error) {
      return (error as Error).message
    }
    this.#kept.delete(key)
    for (const family of groups) keepOutputOpen(family)
    this.relay.held(cleanup.file, [...groups])
    return undefined
  }

  /** Leaves the failed cleanups to the next agent, even though this process may stay. */
  disown(): void {
    for (const { cleanup, groups } of this.#kept.values()) {
      if (cleanup.file === undefined || !findRecordFile(cleanup.file)) continue
      try {
        writeRunRecord(
          cleanup.file,
          cleanup,
          [...groups].map(({ identity }) => identity),
          NO_GUARD,
        )
      } catch (error) {
        logFromGuard((error as Error).message)
      }
    }
    this.#kept.clear()
  }

  drop(key: string): void {
    const kept = this.#kept.get(key)
    if (kept === undefined) return
    this.#kept.delete(key)
    if (kept.cleanup.file !== undefined) this.relay.stopped(kept.cleanup.file)
    for (const group of kept.groups) this.#track(this.#others, group)
    try {
      if (kept.cleanup.file !== undefined) removeRecordFile(kept.cleanup.file)
    } catch (error) {
      logFromGuard((error as Error).message)
    }
  }

  /** Starts a command of the agent, and tracks its processes. */
  spawn(key: string | undefined, command: GuardedCommand): SpawnedGroup {
    const kept = this.#kept.get(key ?? '')
    if (kept?.running !== undefined) return notStarted('it is being cleaned up')
    const isStart = kept?.isBeforeStart === true
    if (isStart && kept.recordFailure !== undefined) return notStarted(kept.recordFailure)
    const spawned = spawnGroup(command)
    const { family } = spawned
    if (family === undefined) return spawned
    if (kept?.isBeforeStart) {
      spawned.ended.then(outcome => Object.assign(kept, { isBeforeStart: outcome === kept.cleanup.refusalCode }))
    }
    this.#track(kept?.groups ?? this.#others, family)
    if (kept !== undefined) this.keep(key!, kept.cleanup)
    // No later agent could find these processes.
    if (isStart && kept.recordFailure !== undefined) family.kill()
    // The record then names the daemons that the command has left.
    spawned.ended.then(() => {
      if (kept?.groups.has(family) && this.#kept.get(key!) === kept) record(kept)
    })
    const stop = kept?.cleanup.isStopCommand ? kept.cleanup.command : undefined
    if (kept !== undefined && kept.cleanup.state !== 'starting' && stop !== undefined && isSameCommand(stop, command)) {
      kept.stop = spawned
      spawned.ended.then(outcome => {
        if (outcome !== 0) kept.stop = undefined
        // After a crash, the next agent repeats the command, which may then find nothing to stop.
        else if (this.#kept.get(key!) === kept) this.keep(key!, { ...kept.cleanup, state: 'unknown' })
      })
    }
    return spawned
  }

  #track(families: Set<ProcessFamily>, family: ProcessFamily): void {
    families.add(family)
    family.gone.then(() => {
      this.#others.delete(family)
      for (const kept of this.#kept.values()) if (kept.groups.delete(family)) record(kept)
    })
  }

  /** Stops the remaining processes of a component. Resolves with the reason if one still runs. */
  async sweep(key: string): Promise<string | undefined> {
    const families = [...(this.#kept.get(key)?.groups ?? [])]
    const end = hostClock() + SWEEP_MS
    await terminateFamilies(families, () => end)
    return killFamilies(families)
  }

  async runAll(): Promise<void> {
    const killing = killFamilies(this.#others)
    this.#others.clear()
    await Promise.all([killing, ...[...this.#kept.keys()].map(key => this.run(key, true))])
  }

  /**
   * Runs a cleanup. If the component may still be running, resolves with the reason and keeps the cleanup registered.
   */
  run(key: string, isInOrder: boolean): Promise<string | undefined> {
    const kept = this.#kept.get(key)
    if (kept === undefined) return Promise.resolve(undefined)
    const deadline = (): number =>
      this.#killDeadline(key, new Map([...this.#kept].map(([each, { cleanup }]) => [each, cleanup])))
    kept.running ??= cleanUp(kept, isInOrder ? this.#runLater(key) : undefined, deadline).then(failure => {
      const hasFailed = failure !== undefined && kept.cleanup.untrustedMonitor === undefined
      Object.assign(kept, { running: undefined, hasFailed })
      if (!hasFailed && this.#kept.get(key) === kept) this.drop(key)
      return failure
    })
    return kept.running
  }

  #runLater(key: string): Promise<unknown> {
    const all = [...this.#kept].filter(([, { cleanup }]) => cleanup.unit === this.#kept.get(key)!.cleanup.unit)
    // rule: cleanups-reverse-the-starts
    const later = all.slice(all.findIndex(([each]) => each === key) + 1)
    return Promise.all(later.filter(([, { cleanup }]) => !cleanup.expires).map(([each]) => this.run(each, true)))
  }
}

/** Writes the run record. A failure prevents a start, but does not stop a component that runs. */
function record(kept: KeptCleanup): void {
  const { cleanup, groups, hasFailed } = kept
  if (cleanup.file === undefined || hasFailed) return
  try {
    writeRunRecord(
      cleanup.file,
      cleanup,
      [...groups].map(({ identity }) => identity),
    )
    kept.isRecorded = true
    kept.recordFailure = undefined
  } catch (error) {
    const failure = `cannot record that ${cleanup.component} runs: ${(error as Error).message}`
    if (failure !== kept.recordFailure) logFromGuard(failure)
    kept.recordFailure = failure
  }
}

/** Sends SIGTERM, and waits for the component's grace period, at most until the deadline. */
async function terminate({ cleanup: { graceMs }, groups }: KeptCleanup, deadline: () => number): Promise<void> {
  if (graceMs === undefined) return
  const end = hostClock() + graceMs
  // rule: grace-ends-before-takeover
  const limit = (): number => Math.min(end, deadline())
  await terminateFamilies(groups, limit)
}

async function cleanUp(
  kept: KeptCleanup,
  turn: Promise<unknown> | undefined,
  deadline: () => number,
): Promise<string | undefined> {
  const { cleanup, groups } = kept
  // By deleting the record, an administrator confirms that the component has stopped.
  const isConfirmed = kept.hasFailed && kept.isRecorded && !findRecordFile(cleanup.file!)
  if (!stopsBeforeKill(cleanup)) {
    if (!cleanup.isStopCommand && cleanup.graceMs !== undefined) {
      // Later components stop first, but may use only half of this one's time.
      const since = hostClock()
      await awaitUntil(turn, () => (since + deadline()) / 2)
      await terminate(kept, deadline)
    }
    await killFamilies(groups)
  }
  await turn
  // rule: stop-runs-once
  const begun = kept.stop
  const { command } = cleanup
  let result = isConfirmed || command === undefined ? undefined : await runWithin(groups, command, begun)
  // A stop command may hang on a frozen process, so kill it and retry. Ordered cleanups have no time for a retry.
  // rule: hung-stop-is-repeated
  if (result !== undefined && result.outcome === undefined && stopsBeforeKill(cleanup) && turn === undefined) {
    await killFamilies(groups)
    result = await runWithin(groups, command!)
  }
  if (result?.outcome !== undefined) await terminate(kept, deadline)
  const failure = await killFamilies(groups)
  if (failure !== undefined) return failure
  if (result === undefined) return undefined
  if (await mayStillRun(kept, result)) return result.text
  const { isUntracked, monitor } = cleanup
  if (result.outcome === 0 && isUntracked && monitor !== undefined) {
    // A retry must run the command again, which may then find nothing to stop.
    Object.assign(kept, { stop: undefined, cleanup: { ...cleanup, state: 'unknown' } })
    if (!(await awaitStopped(monitor, result.leftMs, each => runWithin(groups, each)))) return STILL_RUNNING
  }
  if (result.outcome !== 0)
    logFromGuard(`${cleanup.component} is not known to run, so its failed stop is ignored: ${result.text}`)
  return undefined
}

interface CommandResult extends CommandEnd {
  /** The unused part of the command's timeout. */
  readonly leftMs: number
}

async function runWithin(
  groups: Set<ProcessFamily>,
  command: TimedCommand,
  begun?: SpawnedGroup,
): Promise<CommandResult> {
  const deadline = hostClock() + command.timeoutMs
  const { family, ended, output } = begun ?? spawnGroup(command)
  if (family !== undefined) groups.add(family)
  family?.gone.then(() => groups.delete(family))
  const outcome = await resultWithin(command.timeoutMs, ended)
  if (outcome === undefined) await killFamilies([family!])
  return { outcome, text: outcomeText(command, outcome, output()), leftMs: deadline - hostClock() }
}

async function mayStillRun(
  { cleanup: { monitor, untrustedMonitor, isStopCommand, isUntracked, state }, isBeforeStart, groups }: KeptCleanup,
  { outcome, leftMs }: CommandResult,
): Promise<boolean> {
  if (outcome === 0 || outcome === undefined) return outcome === undefined
  // A server that is shutting down may fail its monitor, and still serve its open connections.
  if (untrustedMonitor !== undefined || (isUntracked && state === 'running')) return true
  if (monitor !== undefined) {
    // Limit the monitor to the rest of the command's timeout, because other nodes wait no longer before they take over.
    const timeoutMs = Math.max(1, Math.min(monitor.timeoutMs, leftMs))
    const { verdict } = await askMonitor({ ...monitor, timeoutMs }, each => runWithin(groups, each))
    // rule: monitor-judges-failed-stop
    if (verdict !== 'unclear') return verdict === 'running'
    if (isUntracked) return true
  }
  // Stop commands fail if there is nothing to stop: `ip addr del` exits with 2.
  // rule: stop-may-find-nothing
  if (isStopCommand && (state === 'unknown' || isBeforeStart)) return false
  return true
}

function isSameCommand(a: GuardedCommand, b: GuardedCommand): boolean {
  return a.path === b.path && isDeepStrictEqual(a.arguments, b.arguments)
}
