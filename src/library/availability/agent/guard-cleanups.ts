// The cleanups in the guard, which is the only process that runs them, so that none runs twice at a time. In: cleanups
// and process groups by key. Out: commands, signals, records on the host, and why a cleanup has failed.

import { existsSync, rmSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { type Cleanup, type GuardedCommand, stopsBeforeKill } from './guard-messages.js'
import { killGroups, type SpawnedGroup, spawnGroup } from './guard-processes.js'
import { resultWithin } from './long-timer.js'
import { exitInWords, type ProcessOutcome } from './process-table.js'
import { identityOfProcess, writeRunRecord } from './run-records.js'

interface KeptCleanup {
  cleanup: Cleanup
  readonly groups: Map<number, ReturnType<typeof identityOfProcess>>
  running: Promise<string | undefined> | undefined
  /** The agent's own run of the stop command, unless that has failed. */
  stop?: SpawnedGroup | undefined
  isRecorded: boolean
  hasFailed: boolean
}

export class GuardCleanups {
  /** In the order of the starts. */
  readonly #kept = new Map<string, KeptCleanup>()
  /** Process groups of no component. */
  readonly #others = new Set<number>()

  keep(key: string, cleanup: Cleanup, groups: readonly number[] = []): void {
    const fresh = { groups: new Map(), running: undefined, isRecorded: false, hasFailed: false }
    const kept = Object.assign(this.#kept.get(key) ?? fresh, { cleanup })
    this.#kept.set(key, kept)
    for (const group of groups) kept.groups.set(group, identityOfProcess(group))
    record(kept)
  }

  drop(key: string): void {
    const kept = this.#kept.get(key)
    if (kept === undefined) return
    this.#kept.delete(key)
    for (const group of kept.groups.keys()) this.#others.add(group)
    try {
      if (kept.cleanup.file !== undefined) rmSync(kept.cleanup.file, { force: true })
    } catch (error) {
      console.error(`corosync-amf: ${(error as Error).message}`)
    }
  }

  /** Starts a command of the agent, and notes its process group. */
  spawn(key: string | undefined, command: GuardedCommand): SpawnedGroup {
    const kept = this.#kept.get(key ?? '')
    if (kept?.running !== undefined) return { pid: undefined, ended: Promise.resolve('it is being cleaned up') }
    const spawned = spawnGroup(command)
    if (spawned.pid === undefined) return spawned
    if (kept === undefined) this.#others.add(spawned.pid)
    else this.keep(key!, kept.cleanup, [spawned.pid])
    const stop = kept?.cleanup.isStopCommand ? kept.cleanup.command : undefined
    if (kept !== undefined && kept.cleanup.state !== 'starting' && stop !== undefined && isSameCommand(stop, command)) {
      kept.stop = spawned
      spawned.ended.then(outcome => outcome !== 0 && Object.assign(kept, { stop: undefined }))
    }
    return spawned
  }

  forgetGroup(group: number): void {
    this.#others.delete(group)
    for (const kept of this.#kept.values()) if (kept.groups.delete(group)) record(kept)
  }

  async runAll(): Promise<void> {
    const killing = killGroups(this.#others)
    this.#others.clear()
    await Promise.all([killing, ...[...this.#kept.keys()].map(key => this.run(key, true))])
  }

  /** Resolves with the reason if the component may still be running. The cleanup then stays. */
  run(key: string, isInOrder: boolean): Promise<string | undefined> {
    const kept = this.#kept.get(key)
    if (kept === undefined) return Promise.resolve(undefined)
    kept.running ??= cleanUp(kept, isInOrder ? this.#runLater(key) : undefined).then(failure => {
      Object.assign(kept, { running: undefined, hasFailed: failure !== undefined })
      if (failure === undefined && this.#kept.get(key) === kept) this.drop(key)
      return failure
    })
    return kept.running
  }

  #runLater(key: string): Promise<unknown> {
    const all = [...this.#kept].filter(([, { cleanup }]) => cleanup.unit === this.#kept.get(key)!.cleanup.unit)
    // rule: cleanups-reverse-the-starts
    const later = all.slice(all.findIndex(([each]) => each === key) + 1)
    return Promise.all(later.map(([each]) => this.run(each, true)))
  }
}

/** A component starts without a record rather than not at all. */
function record(kept: KeptCleanup): void {
  const { cleanup, groups, hasFailed } = kept
  if (cleanup.file === undefined || hasFailed) return
  try {
    writeRunRecord(cleanup.file, cleanup, [...groups.values()])
    kept.isRecorded = true
  } catch (error) {
    console.error(`corosync-amf: cannot record that ${cleanup.component} runs: ${(error as Error).message}`)
  }
}

async function cleanUp(kept: KeptCleanup, turn: Promise<unknown> | undefined): Promise<string | undefined> {
  const { cleanup, groups } = kept
  // By deleting the record, an administrator confirms that the component has stopped.
  const isConfirmed = kept.hasFailed && kept.isRecorded && !existsSync(cleanup.file!)
  if (!stopsBeforeKill(cleanup)) await killGroups(groups.keys())
  await turn
  // rule: stop-runs-once
  const begun = kept.stop
  let outcome = isConfirmed ? 0 : await runCleanupCommand(cleanup, begun)
  // A stop command may wait for a frozen process. With a turn, there is no time for a second attempt.
  // rule: hung-stop-is-repeated
  if (outcome === undefined && stopsBeforeKill(cleanup) && turn === undefined) {
    await killGroups(groups.keys())
    outcome = await runCleanupCommand(cleanup)
  }
  const left = await killGroups(groups.keys())
  for (const group of groups.keys()) if (!left.includes(group)) groups.delete(group)
  return left.length > 0
    ? `process ${left[0]} or one of its descendants still runs after SIGKILL`
    : failureOf(cleanup, outcome)
}

/** Resolves with undefined after a timeout. */
async function runCleanupCommand({ command }: Cleanup, begun?: SpawnedGroup): Promise<ProcessOutcome | undefined> {
  if (command === undefined) return 0
  const { pid, ended } = begun ?? spawnGroup(command)
  const outcome = await resultWithin(command.timeoutMs, ended)
  if (outcome === undefined) await killGroups([pid!])
  return outcome
}

function failureOf(
  { command, isStopCommand, state }: Cleanup,
  outcome: ProcessOutcome | undefined,
): string | undefined {
  if (command === undefined || outcome === 0) return undefined
  const words = [command.path, ...command.arguments].join(' ')
  if (outcome === undefined) return `'${words}' has not ended within ${command.timeoutMs} ms`
  // Stop commands fail if there is nothing to stop: `ip addr del` exits with 2.
  // rule: stop-may-find-nothing
  if (isStopCommand && state !== 'running') return undefined
  return `'${words}': ${exitInWords(outcome)}`
}

function isSameCommand(a: GuardedCommand, b: GuardedCommand): boolean {
  return a.path === b.path && isDeepStrictEqual(a.arguments, b.arguments)
}
