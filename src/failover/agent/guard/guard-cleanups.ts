// Runs component cleanups in the guard process. No other process runs them, so a cleanup never runs twice concurrently.
// In: cleanups and processes by key. Out: commands, signals, run records on the host, and cleanup errors.

import { isDeepStrictEqual } from 'node:util'
import type { Host } from '../host/host.js'
import type { FamilyIdentity, ProcessFamily } from '../processes/process-family.js'
import type { ComponentEvent, LocalState, StopMode, Transition } from '../state/component-state.js'
import { step } from '../state/step.js'
import { isStartUnfinished, needsReset } from '../state/views.js'
import {
  type CleanupResult,
  confirm,
  type KeptCleanup,
  type LaterCleanups,
  recordCleanup,
  stopComponent,
  terminateAll,
} from './cleanup-run.js'
import { afterEvent, type Cleanup, type GuardedCommand, type LaunchedCommand, policyOf } from './guard-messages.js'
import { logFromGuard } from './guard-output.js'
import { guardProcessesOf, killFamilies, notStarted, type SpawnedGroup } from './guard-processes.js'
import { findRecordFile, removeRecordFile } from './record-files.js'
import { NO_GUARD, writeRunRecord } from './run-records.js'
import { awaitUntil } from './stop-deadlines.js'

/** The time between SIGTERM and SIGKILL for what the monitors and the stop command have left behind. */
const SWEEP_MS = 1000

type KillDeadline = (key: string, cleanups: ReadonlyMap<string, Cleanup>) => number
type StateListener = (key: string, state: LocalState) => void

export class GuardCleanups {
  readonly relay: GuardRelay
  readonly #host: Host
  /** The registered cleanups, in the order in which their components started. */
  readonly #kept = new Map<string, KeptCleanup>()
  /** Processes that belong to no component. */
  readonly #others = new Set<ProcessFamily>()
  readonly #killDeadline: KillDeadline
  readonly #changed: StateListener

  /** `changed` gets the states that the agent has not caused. */
  constructor(host: Host, killDeadline: KillDeadline = () => 0, changed: StateListener = () => {}) {
    this.#changed = changed
    this.#host = host
    this.relay = new GuardRelay(host)
    this.#killDeadline = killDeadline
  }

  /** True if no component can still be running. */
  get isEmpty(): boolean {
    return this.#kept.size === 0
  }

  /** True while a process runs that belongs to no component, or to one that has stopped. */
  get hasOtherProcesses(): boolean {
    return [...this.#others].some(({ isAlive }) => isAlive)
  }

  /** True if a failed cleanup calls for a reset of this host, even under a valid lease. */
  get hasFailure(): boolean {
    return [...this.#kept.values()].some(({ cleanup }) => needsReset(cleanup.state))
  }

  keep(key: string, cleanup: Cleanup, groups: readonly FamilyIdentity[] = []): void {
    const old = this.#kept.get(key)
    const kept = old !== undefined && old.cleanup.file === cleanup.file ? old : this.#add(key, cleanup, old)
    kept.cleanup = { ...cleanup, state: kept.cleanup.state }
    if (cleanup.file !== undefined) this.relay.guarded(cleanup.file, awaitsSpawn(cleanup))
    for (const group of groups) this.#track(kept.groups, guardProcessesOf(this.#host).supervisor.adopt(group))
    recordCleanup(this.#host, kept)
    // A component that restarts in place is never without a record.
    if (old !== undefined && old !== kept && kept.isRecorded) this.#removeRecord(old)
  }

  #add(key: string, cleanup: Cleanup, old: KeptCleanup | undefined): KeptCleanup {
    const apply = (event: ComponentEvent): Transition => {
      const before = kept.cleanup
      const transition = this.#step(kept, event)
      if (kept.cleanup !== before && this.#kept.get(key) === kept) this.#changed(key, transition.state)
      return transition
    }
    const kept: KeptCleanup = { cleanup, groups: new Set(old?.groups), running: undefined, isRecorded: false, apply }
    this.#kept.delete(key)
    this.#kept.set(key, kept)
    return kept
  }

  /** Applies an event of the agent. From the beginning of a cleanup until the next start, only the guard's count. */
  step(key: string, event: ComponentEvent): void {
    const kept = this.#kept.get(key)
    if (kept !== undefined && kept.running === undefined && kept.cleanup.state.is !== 'doubt') this.#step(kept, event)
  }

  /** A state that needs no run record is not stored, because the cleanup is about to be dropped. */
  #step(kept: KeptCleanup, event: ComponentEvent): Transition {
    const transition = step(kept.cleanup.state, event, policyOf(kept.cleanup))
    const { state } = transition
    if ('run' in state && !isDeepStrictEqual(state, kept.cleanup.state)) {
      kept.cleanup = { ...kept.cleanup, state }
      recordCleanup(this.#host, kept)
    }
    return transition
  }

  /** Leaves the component running, whatever happens to the lease and the agent. Returns the reason if it cannot. */
  hold(key: string, held: LaunchedCommand): string | undefined {
    const kept = this.#kept.get(key)
    if (kept?.cleanup.state.is !== 'running') return 'the guard has begun to stop it'
    const { cleanup, groups } = kept
    if (cleanup.file === undefined) return 'there is no directory for its run record'
    try {
      writeRunRecord(
        this.#host,
        cleanup.file,
        afterEvent({ ...cleanup, held }, { on: 'hold', hasProcesses: [...groups].some(({ pid }) => pid === held.pid) }),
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
    for (const group of kept.groups) this.#track(this.#others, group)
    this.#removeRecord(kept)
  }

  #removeRecord(kept: KeptCleanup): void {
    kept.isDropped = true
    if (kept.cleanup.file !== undefined) this.relay.stopped(kept.cleanup.file)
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
    const isStart = kept !== undefined && awaitsSpawn(kept.cleanup)
    if (isStart && kept.recordFailure !== undefined) return notStarted(kept.recordFailure)
    const spawned = guardProcessesOf(this.#host).spawnGroup(command)
    const { family } = spawned
    if (family === undefined) return spawned
    this.#track(kept?.groups ?? this.#others, family)
    // rule: spawned-start-counts
    if (isStart) kept.cleanup = afterEvent(kept.cleanup, { on: 'spawned' })
    if (kept !== undefined) recordCleanup(this.#host, kept)
    if (kept !== undefined) guardProcessesOf(this.#host).keepOutputOpen(family)
    // No later agent could find these processes.
    if (isStart && kept.recordFailure !== undefined) family.kill()
    // The record then names the daemons that the command has left.
    spawned.ended.then(() => {
      if (kept?.groups.has(family) && this.#kept.get(key!) === kept) recordCleanup(this.#host, kept)
    })
    const stop = kept?.cleanup.isStopCommand ? kept.cleanup.command : undefined
    if (kept?.cleanup.state.is === 'stopping' && stop !== undefined && isSameCommand(stop, command)) {
      kept.stop = spawned
      spawned.ended.then(outcome => {
        if (outcome !== 0) kept.stop = undefined
        // After a crash, the next agent repeats the command, which may then find nothing to stop.
        else if (this.#kept.get(key!) === kept) kept.apply({ on: 'stop succeeded' })
      })
    }
    return spawned
  }

  #track(families: Set<ProcessFamily>, family: ProcessFamily): void {
    families.add(family)
    family.gone.then(() => {
      this.#others.delete(family)
      for (const kept of this.#kept.values()) if (kept.groups.delete(family)) recordCleanup(this.#host, kept)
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
    if (kept !== undefined) recordCleanup(this.#host, kept)
  }

  async runAll(): Promise<void> {
    const killing = killFamilies(this.#others)
    await Promise.all([killing, ...[...this.#kept.keys()].map(key => this.run(key, true))])
  }

  /**
   * Runs a cleanup. If the component may still be running, resolves with the reason and keeps the cleanup registered.
   */
  async run(key: string, isInOrder: boolean): Promise<string | undefined> {
    return (await this.cleanUp(key, isInOrder)).failure
  }

  /** Like `run`, with the evidence. */
  cleanUp(key: string, isInOrder: boolean, mode: StopMode = 'cleanup'): Promise<CleanupResult> {
    const kept = this.#kept.get(key)
    if (kept === undefined) return Promise.resolve({})
    if (kept.running !== undefined) return kept.running
    const all = (): Map<string, Cleanup> => new Map([...this.#kept].map(([each, { cleanup }]) => [each, cleanup]))
    const deadline = (): number => this.#killDeadline(key, all())
    // No takeover is timed while the manager retries a failed cleanup.
    const isUntimed = !isInOrder && kept.cleanup.state.is === 'doubt'
    // Like the signals before a cleanup command, the check must leave this component's own command its timeout.
    const checkDeadline = (): number =>
      isUntimed
        ? Number.POSITIVE_INFINITY
        : this.#killDeadline(key, all().set(key, { ...kept.cleanup, isStopCommand: false }))
    kept.apply({ on: 'stop', mode })
    const stopping = stopComponent(
      this.#host,
      kept,
      isInOrder ? this.#runLater(key) : undefined,
      deadline,
      checkDeadline,
    )
    const running = stopping.then(async outcome => {
      const result = await confirm(this.#host, kept, outcome)
      kept.running = undefined
      if (result.state?.is !== 'doubt' && this.#kept.get(key) === kept) this.drop(key)
      return { ...result, wasKilled: kept.wasKilled === true }
    })
    // Other nodes wait for the timeouts of the stop commands, but not for those of the monitors.
    kept.yielded = stopping.then(outcome =>
      awaitUntil(this.#host, running, () => Math.max(outcome.deadline ?? 0, deadline())),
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

/** True if the agent's next command is the start command. */
function awaitsSpawn({ state }: Cleanup): boolean {
  return state.is === 'prepared' || (state.is === 'restarting' && isStartUnfinished(state))
}

function isSameCommand(a: GuardedCommand, b: GuardedCommand): boolean {
  return a.path === b.path && isDeepStrictEqual(a.arguments, b.arguments)
}

// Keeps a guard running after its agent has exited, while components that it has started live on. It is their parent,
// reads their output and keeps their systemd scope; it never stops them. In: run records. Out: when the guard may exit.

const POLL_MS = 500

class GuardRelay {
  readonly #host: Host
  /** By run record, for the components that this guard has started: their processes, while they are held. */
  readonly #started = new Map<string, readonly ProcessFamily[] | undefined>()

  constructor(host: Host) {
    this.#host = host
  }

  guarded(file: string, isBeforeStart: boolean): void {
    if (isBeforeStart || this.#started.has(file)) this.#started.set(file, undefined)
  }

  held(file: string, families: readonly ProcessFamily[]): void {
    if (this.#started.has(file)) this.#started.set(file, families)
  }

  stopped(file: string): void {
    this.#started.delete(file)
  }

  /** Resolves when a later guard has stopped the held components. After SIGTERM, their exit suffices. */
  async finished(): Promise<void> {
    let isShuttingDown = false
    this.#host.onSignal('SIGTERM', () => {
      isShuttingDown = true
    })
    const isNeeded = (file: string, families: readonly ProcessFamily[]): boolean =>
      (findRecordFile(this.#host, file) !== undefined && !isShuttingDown) || families.some(({ isAlive }) => isAlive)
    while ([...this.#started].some(([file, families]) => families && isNeeded(file, families)))
      await this.#host.pause(POLL_MS)
  }
}
