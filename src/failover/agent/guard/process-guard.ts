// Starts processes through a guard (guard.ts), which stops them if this process exits, hangs or is suspended.
// So no component outlives its node's agent. In: commands and lease deadlines. Out: processes.

import type { ChildProcess } from 'node:child_process'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { BUNDLE_ADVICE, hasPackageFile } from '../../../base/sys/package-files.js'
import { unitDnOf } from '../../manager/model/catalog.js'
import { type Host, type HostTimer, perHost } from '../host/host.js'
import { type FamilyIdentity, ProcessFamily, type ProcessIdentity } from '../processes/process-family.js'
import { readProcess, readProcessFile, signalGroup } from '../processes/process-table.js'
import type { ComponentEvent, StopMode } from '../state/component-state.js'
import { launchGuard } from './guard-launcher.js'
import type {
  Cleanup,
  CleanupReport,
  GuardedCommand,
  GuardMessage,
  GuardReport,
  KeeperFacts,
  LaunchedCommand,
  StopDeadlines,
  StopNotice,
  WatchdogSetting,
} from './guard-messages.js'
import { afterEvent } from './guard-messages.js'
import { isProcessRunning, recordedGroups } from './run-records.js'
import { killDeadline, type LeaseDeadlines } from './stop-deadlines.js'

export interface GuardedProcess {
  /** Resolves with undefined if the start failed. */
  readonly started: Promise<ProcessFamily | undefined>
  /** Resolves with the exit code, or the reason why there is none. */
  readonly ended: Promise<number | string>
  /** The last lines of output, once the process has exited. */
  output(): string
}

interface OpenProcess {
  readonly message: GuardMessage
  readonly key: string | undefined
  family?: ProcessFamily
  readonly judged: ((report: CleanupReport) => void) | undefined
  readonly started: (family: ProcessFamily | undefined) => void
  readonly ended: (outcome: number | string, output: string) => void
}

/** A guard that does not reply for this long is replaced. A starting guard gets START_SECONDS more. */
const SILENT_SECONDS = 10
const START_SECONDS = 50
const RESTART_MS = 100
const READY_MS = 10
/** Bounds the secrets of earlier models, each of which costs time for all output. */
const EARLIER_SECRETS_MAX = 64
const ADOPTED_POLL_MS = 200
/** The report for the requests that a guard had not answered when it exited. */
const GUARD_ENDED = { outcome: 'its guard has ended', isGuardLost: true }
const STATUS_LOST = 'has exited; the exit code is unknown, because its guard was replaced'
/** The requests that the next guard may safely repeat. */
const REPEATED: readonly GuardMessage['do'][] = ['terminate', 'sweep', 'cleanUp']

/** Returns the guard's socket path. Linux has abstract sockets (leading NUL), which leave no file behind. */
function placeOf(host: Host, name: string): string {
  return host.platform === 'linux' ? `\0corosync-amf-${name}` : join(host.tmpdir(), `corosync-amf-${name}.sock`)
}

/** Returns the reason why this process cannot start components, or undefined if it can. */
export function guardProblem(): string | undefined {
  return hasPackageFile('bin/guard-program.js') ? undefined : BUNDLE_ADVICE
}

function reportsOf(child: ChildProcess | undefined): Socket | undefined {
  return (child?.stdio[3] as Socket | null | undefined) ?? undefined
}

function isFrozen(host: Host, { pid, startTime }: ProcessIdentity): boolean {
  const found = readProcess(host, pid)
  return found?.isStopped === true && found.startTime === startTime
}

async function exitOf(host: Host, identity: FamilyIdentity): Promise<void> {
  while (isProcessRunning(host, identity)) await host.pause(ADOPTED_POLL_MS, { ref: false })
}

/** True if the guard with this name is listening on this host, so its components may still be running. */
export function isGuarded(host: Host, name: string, inDoubt = true): Promise<boolean> {
  return new Promise(resolve => {
    const socket = host.connect(placeOf(host, name))
    socket.on('connect', () => {
      socket.destroy()
      resolve(true)
    })
    // Other errors prove nothing: a frozen guard with a full backlog causes EAGAIN.
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(inDoubt && code !== 'ECONNREFUSED' && code !== 'ENOENT'),
    )
  })
}

export class ProcessGuard {
  /** The name of this process's guard, which listens under it until everything that this process started has exited. */
  readonly name: string
  readonly #host: Host
  readonly #processes = new Map<number, OpenProcess>()
  /** The commands that may still have processes, with the keys of their cleanups. */
  readonly #families = new Map<ProcessFamily, string | undefined>()
  readonly #cleanups = new Map<string, Cleanup>()
  readonly #leases = new Map<string, LeaseDeadlines & { readonly expired: (() => void) | undefined }>()
  /** The earlier guards that still read the output of adopted commands. If one is frozen, those commands block. */
  readonly #relays = new Set<ProcessIdentity>()
  /** Each is called with a line for the log when the guard has exited. */
  readonly listeners = new Set<(line: string) => void>()
  readonly #folders = new Set<string>()
  /** By the object that runs the keeper. */
  readonly #keepers = new Map<object, KeeperFacts>()
  /** True while the latest change of `#keepers` may not be in the guard's pipe yet. */
  #areKeepersQueued = false
  #notice: StopNotice | undefined
  #secrets: readonly string[] = []
  #lastId = 0
  #child: ChildProcess | undefined
  /**
   * Seconds since the guard's last reply. Counted in ticks, so that a stall of this process is not blamed on the guard.
   * Negative until the first reply.
   */
  #silentSeconds = 0
  #pinging: HostTimer | undefined
  #mayUseScope = true
  #watchdog: WatchdogSetting | undefined

  constructor(host: Host) {
    this.#host = host
    this.name = host.randomUUID()
  }

  pid(): number | undefined {
    return this.#child?.pid
  }

  /** The values that are masked in the output of commands. */
  get secrets(): readonly string[] {
    return this.#secrets
  }

  /** Earlier ones stay masked, because a command of the next model may still find an old password. */
  addSecrets(values: readonly string[]): void {
    if (values.every(value => this.#secrets.includes(value))) return
    const earlier = this.#secrets.filter(value => !values.includes(value)).slice(-EARLIER_SECRETS_MAX)
    this.#secrets = [...earlier, ...values]
    this.#tell({ do: 'secrets', values: this.#secrets })
  }

  /** Sends a message to the guard, if there is one. A new guard receives the full state when it starts. */
  #tell(message: GuardMessage): void {
    this.#child?.stdin?.write(`${JSON.stringify(message)}\n`)
  }

  /** The guard keeps this process alive only while a request is pending. */
  #updateReferences(): void {
    for (const handle of [this.#child, reportsOf(this.#child)]) handle?.[this.#processes.size > 0 ? 'ref' : 'unref']()
  }

  #startGuard(): void {
    if (this.#child !== undefined) return
    const child = launchGuard(this.#host, this.#mayUseScope)
    this.#silentSeconds = -START_SECONDS
    this.#pinging = this.#host.setInterval(() => this.#ping(), 1000).unref()
    this.#child = child
    child.on('error', () => this.#lost(child))
    child.on('exit', () => this.#lost(child))
    child.stdin?.on('error', () => {})
    const reports = reportsOf(child)
    reports?.on('error', () => {})
    if (reports !== undefined)
      this.#host.readLines(reports).on('line', line => this.#take(JSON.parse(line) as GuardReport))
    ;(child.stdin as Socket | null)?.unref()
    this.#updateReferences()
    this.#tell({ do: 'listen', name: placeOf(this.#host, this.name) })
    if (this.#secrets.length > 0) this.#tell({ do: 'secrets', values: this.#secrets })
    for (const [key, cleanup] of this.#cleanups) {
      const groups = [...this.#families].flatMap(([family, owner]) => (owner === key ? [family.identity] : []))
      // The record comes first, because it knows which processes have had SIGTERM.
      this.#tell({
        do: 'keep',
        key,
        cleanup: forNextGuard(cleanup),
        groups: [...recordedGroups(this.#host, cleanup), ...groups],
      })
    }
    for (const [key, lease] of this.#leases) this.#tellLease(key, lease)
    for (const path of this.#folders) this.#tell({ do: 'folder', path })
    if (this.#watchdog !== undefined) this.#tell({ do: 'watchdog', id: 0, setting: this.#watchdog })
    this.#tell({ do: 'keepers', keepers: [...this.#keepers.values()] })
    // The notice comes last, so that a guard which has received only a part of the state sends none.
    this.#tell({ do: 'notice', notice: this.#notice })
    this.#tell({ do: 'ping' })
  }

  #tellLease(key: string, { until, stopBy: deadlines }: LeaseDeadlines): void {
    this.#tell({ do: 'lease', key, until, deadlines })
  }

  #ping(): void {
    // rule: silent-guard-is-replaced
    if (++this.#silentSeconds > SILENT_SECONDS) this.#child?.kill('SIGKILL')
    if (this.#silentSeconds > 1) this.#replaceIfFrozen()
    for (const relay of this.#relays) if (isFrozen(this.#host, relay)) signalGroup(this.#host, relay.pid, 'SIGCONT')
    this.#tell({ do: 'ping' })
  }

  /** Neither a stop nor a monitor has the time to wait for SILENT_SECONDS. */
  #replaceIfFrozen(): void {
    // rule: frozen-guard-is-replaced
    if (this.#child?.pid !== undefined && readProcess(this.#host, this.#child.pid)?.isStopped)
      this.#child.kill('SIGKILL')
  }

  #lost(child: ChildProcess): void {
    if (this.#child !== child) return
    this.#child = undefined
    this.#host.clearTimer(this.#pinging)
    const hasReplied = this.#silentSeconds >= 0
    this.#mayUseScope = hasReplied
    const cause = child.killed ? 'did not reply, and was killed' : 'has exited'
    if (hasReplied)
      for (const log of this.listeners) log(`the guard, process ${child.pid}, ${cause}; a new one takes over`)
    // Restart the guard soon, because the watchdog keeps counting down.
    if (this.#watchdog !== undefined) this.#host.setTimeout(() => this.#startGuard(), RESTART_MS).unref()
    // rule: next-guard-takes-over
    if (hasReplied && this.#cleanups.size > 0) this.#handOver()
    else this.#killUnguarded()
  }

  /**
   * Passes the components, and the stops in progress, to a new guard. Only the exit codes of their commands are lost.
   */
  #handOver(): void {
    try {
      this.#startGuard()
    } catch {
      return void this.#killUnguarded()
    }
    for (const [family, key] of this.#families) if (!this.#cleanups.has(key ?? '')) family.signal('SIGKILL')
    for (const [id, { message, family }] of this.#processes) {
      if (REPEATED.includes(message.do)) this.#tell(message)
      else if (family?.identity.startTime === undefined) this.#take({ id, ...GUARD_ENDED })
      else exitOf(this.#host, family.identity).then(() => this.#take({ id, outcome: STATUS_LOST }))
    }
  }

  /**
   * Without a guard, nothing would stop the processes if this one hung. Daemons that have a stop or cleanup command
   * wait for the next guard.
   */
  #killUnguarded(): void {
    for (const [family, key] of this.#families) {
      const mayHaveDaemon =
        this.#cleanups.get(key ?? '')?.command !== undefined && !isProcessRunning(this.#host, family.identity)
      family.signal('SIGKILL', mayHaveDaemon ? 'session' : 'all')
    }
    for (const id of this.#processes.keys()) this.#take({ id, ...GUARD_ENDED })
  }

  #take(report: GuardReport): void {
    if ('pong' in report) {
      this.#silentSeconds = 0
      return
    }
    if ('changed' in report) {
      const known = this.#cleanups.get(report.changed)
      if (known !== undefined) this.#cleanups.set(report.changed, { ...known, state: report.state })
      return
    }
    if ('expired' in report) {
      for (const key of report.expired) this.#leases.get(key)?.expired?.()
      return
    }
    const open = this.#processes.get(report.id)
    if (open === undefined) return
    if ('started' in report) {
      open.family = this.#track(report.started, open.key)
      open.started(open.family)
      return
    }
    if (report.family !== undefined) open.family?.learn(report.family)
    this.#processes.delete(report.id)
    this.#updateReferences()
    open.started(undefined)
    open.judged?.(report)
    open.ended(report.outcome, report.output ?? '')
  }

  /**
   * `isEnding`: a stop command, which may run even after the lease has expired. `key`: the key of the component's
   * cleanup.
   */
  startGuarded(command: GuardedCommand, isEnding = false, key?: string): GuardedProcess {
    return this.#request(id => ({ do: 'start', id, command, isEnding, key }), key)
  }

  /** Watches a command that is already running. Pass it to `keepCleanup` too, so that the guard stops it. */
  adoptGuarded(identity: FamilyIdentity, key?: string): GuardedProcess {
    const family = this.#track(identity, key)
    for (const pid of identity.reapers ?? []) {
      if (pid === this.#child?.pid || !readProcessFile(this.#host, pid, 'cmdline').includes('/guard-program.js'))
        continue
      const relay = { pid, startTime: readProcess(this.#host, pid)?.startTime }
      this.#relays.add(relay)
      family.gone.then(() => this.#relays.delete(relay))
    }
    return {
      started: Promise.resolve(family),
      ended: exitOf(this.#host, identity).then(() => 'has exited'),
      output: () => '',
    }
  }

  /** Resolves when the processes have had SIGTERM. */
  async terminateGuarded(family: ProcessFamily): Promise<void> {
    if ((await this.#request(id => ({ do: 'terminate', id, family: family.identity })).ended) !== 0) family.terminate()
  }

  #track(identity: FamilyIdentity, key: string | undefined): ProcessFamily {
    const family = new ProcessFamily(this.#host, identity)
    this.#families.set(family, key)
    family.gone.then(() => this.#families.delete(family))
    return family
  }

  #request(messageOf: (id: number) => GuardMessage, key?: string, judged?: OpenProcess['judged']): GuardedProcess {
    this.#startGuard()
    const id = ++this.#lastId
    const message = messageOf(id)
    let setStarted: OpenProcess['started'] = () => {}
    const started = new Promise<ProcessFamily | undefined>(resolve => {
      setStarted = resolve
    })
    let output = ''
    const ended = new Promise<number | string>(resolve => {
      const setEnded: OpenProcess['ended'] = (outcome, lines) => {
        output = lines
        resolve(outcome)
      }
      this.#processes.set(id, { message, key, judged, started: setStarted, ended: setEnded })
    })
    this.#updateReferences()
    this.#tell(message)
    if (REPEATED.includes(message.do)) this.#replaceIfFrozen()
    return { started, ended, output: () => output }
  }

  /**
   * Stops the processes that a stopped component has left. Resolves with 0, or with the reason why one may still run.
   */
  sweepProcesses(key: string): Promise<number | string> {
    return this.#request(id => ({ do: 'sweep', id, key })).ended
  }

  /** The latest time on the host's clock at which that component must get SIGKILL. */
  killDeadlineOf(key: string): number {
    return killDeadline(key, this.#cleanups, this.#leases.values(), this.#watchdog !== undefined)
  }

  /** Creates a folder for sockets, which is removed however this process exits. */
  createSocketFolder(): string {
    const path = this.#host.files.mkdtempSync(join(this.#host.tmpdir(), 'corosync-amf-'))
    this.#folders.add(path)
    this.#tell({ do: 'folder', path })
    return path
  }

  removeSocketFolder(path: string): void {
    this.#host.files.rmSync(path, { recursive: true, force: true })
    this.#folders.delete(path)
  }

  /**
   * Registers a cleanup with the guard, which runs it when the lease expires or this process exits, unless it is
   * dropped first.
   */
  keepCleanup(key: string, cleanup: Cleanup, groups: readonly FamilyIdentity[] = []): void {
    this.#startGuard()
    const known = this.#cleanups.get(key)
    const isUpdate = known !== undefined && known.file === cleanup.file
    // Cleanups run in the reverse order of their registration, so a restart in place moves to the end.
    if (!isUpdate) this.#cleanups.delete(key)
    this.#cleanups.set(key, isUpdate ? { ...cleanup, state: known.state } : cleanup)
    this.#tell({ do: 'keep', key, cleanup, groups })
  }

  stepCleanup(key: string, event: ComponentEvent): void {
    const known = this.#cleanups.get(key)
    if (known === undefined) return
    this.#startGuard()
    const next = afterEvent(afterEvent(known, { on: 'spawned' }), event)
    if ('run' in next.state) this.#cleanups.set(key, next)
    this.#tell({ do: 'step', key, event })
  }

  /** Resolves when the guard has confirmed that it will not stop the component. */
  async holdCleanup(key: string, held: LaunchedCommand): Promise<void> {
    const outcome = await this.#request(id => ({ do: 'hold', id, key, held })).ended
    if (outcome !== 0) throw new Error(`${outcome}`)
    this.#cleanups.delete(key)
  }

  /** The processes of a held component neither keep this process alive, nor are killed if the guard exits. */
  forgetProcesses(key: string): void {
    for (const [family, owner] of this.#families) if (owner === key) this.#families.delete(family)
    for (const [id, open] of this.#processes)
      if (open.key === key) this.#take({ id, outcome: 'it is in maintenance mode' })
  }

  /** Resolves when the guard has confirmed that all registered cleanups run at the end of the lease. */
  async confirmLease(): Promise<void> {
    const outcome = await this.#request(id => ({ do: 'confirm', id })).ended
    if (outcome !== 0) throw new Error(`${outcome}`)
  }

  /** True while the command with this process id, or one of its descendants, runs. */
  hasProcesses(pid: number | undefined): boolean {
    return [...this.#families.keys()].some(family => family.pid === pid && family.isAlive)
  }

  hasProcessesOf(key: string): boolean {
    return [...this.#families].some(([family, owner]) => owner === key && family.isAlive)
  }

  hasCleanup(key: string): boolean {
    return this.#cleanups.has(key)
  }

  /** Arms the watchdog, or disarms it if `setting` is undefined. Resolves with the timeout in ms, or an error text. */
  async useWatchdog(setting: WatchdogSetting | undefined): Promise<number | string> {
    const outcome = await this.#request(id => ({ do: 'watchdog', id, setting })).ended
    if (typeof outcome === 'number') this.#watchdog = setting
    return outcome
  }

  dropCleanup(key: string): void {
    if (this.#cleanups.delete(key)) this.#tell({ do: 'drop', key })
  }

  /** Resolves with 0, or with the reason why the component may still be running. `judged` gets the evidence first. */
  runCleanup(
    key: string,
    isInOrder: boolean,
    judged?: OpenProcess['judged'],
    mode: StopMode = 'cleanup',
  ): Promise<number | string> {
    return this.#request(id => ({ do: 'cleanUp', id, key, isInOrder, mode }), undefined, judged).ended
  }

  /**
   * Sets the lease deadline for `key` on the host's clock; undefined removes it. The guard stops everything at the
   * earliest deadline of all keys, and `expired` is called when it starts to do so.
   */
  guardUntil(key: string, until: number | undefined, expired?: () => void, stopBy?: StopDeadlines): void {
    if (until !== undefined) {
      this.#startGuard()
      this.#leases.set(key, { until, stopBy, expired })
      this.#tellLease(key, { until, stopBy })
    } else if (this.#leases.delete(key)) this.#tell({ do: 'lease', key, until: null })
  }

  /** Replaces the notice that the guard sends once this process has exited and everything has stopped. */
  keepNotice(notice: StopNotice | undefined): void {
    this.#notice = notice
    this.#tell({ do: 'notice', notice })
  }

  /**
   * Names an address keeper and its addresses, which the guard checks before it sends the notice. Returns false while
   * the guard would not learn of them if this process died.
   */
  noteKeeper(owner: object, facts: KeeperFacts): boolean {
    const next = facts.process === undefined && facts.addresses.length === 0 ? undefined : facts
    if (!isDeepStrictEqual(next, this.#keepers.get(owner))) {
      if (next === undefined) this.#keepers.delete(owner)
      else this.#keepers.set(owner, next)
      this.#tell({ do: 'keepers', keepers: [...this.#keepers.values()] })
      this.#areKeepersQueued = true
    }
    this.#areKeepersQueued &&= Boolean(this.#child?.stdin?.writableLength)
    return !this.#areKeepersQueued
  }

  /** The sum of the timeouts of the registered cleanup commands, by unit. Those of addresses do not count. */
  commandTimes(): ReadonlyMap<string, number> {
    const sums = new Map<string, number>()
    for (const { component, command, expires } of this.#cleanups.values()) {
      const unitDn = unitDnOf(component)
      if (!expires) sums.set(unitDn, (sums.get(unitDn) ?? 0) + (command?.timeoutMs ?? 0))
    }
    return sums
  }

  /** Has the guard kill this process at `until` on the host's clock, unless a later call extends the deadline. */
  killUnlessAwake(until: number): void {
    this.#startGuard()
    this.#tell({ do: 'awake', until })
  }

  /** Resolves when the guard is listening, so that other agents can detect it. */
  async ready(): Promise<void> {
    for (this.#startGuard(); !(await isGuarded(this.#host, this.name, false)); this.#startGuard())
      await this.#host.pause(READY_MS)
  }
}

/** All agents of a process share one guard. */
export const guardOf = perHost(host => new ProcessGuard(host))

/** The last guard may have spawned the start command, and has left its cleanup unfinished. */
function forNextGuard(cleanup: Cleanup): Cleanup {
  const { state } = cleanup
  const isInCleanup = state.is === 'doubt' || (state.is === 'stopping' && state.mode !== 'planned')
  return afterEvent(cleanup, isInCleanup ? { on: 'inherited', hasProcesses: true } : { on: 'spawned' })
}
