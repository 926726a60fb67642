// Starts processes through a guard (guard-program.ts), which stops them if this process exits, hangs or is suspended.
// So no component outlives its node's agent. In: commands and lease deadlines. Out: processes.

import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import { BUNDLE_ADVICE, hasPackageFile } from '../../../../base/sys/package-files.js'
import { type FamilyIdentity, ProcessFamily, type ProcessIdentity } from '../processes/process-family.js'
import { readProcess, readProcessFile, signalGroup } from '../processes/process-table.js'
import { launchGuard } from './guard-launcher.js'
import type {
  Cleanup,
  CleanupReport,
  GuardedCommand,
  GuardMessage,
  GuardReport,
  LaunchedCommand,
  WatchdogSetting,
} from './guard-messages.js'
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
const ADOPTED_POLL_MS = 200
/** The report for the requests that a guard had not answered when it exited. */
const GUARD_ENDED = { outcome: 'its guard has ended', isGuardLost: true }
const STATUS_LOST = 'has exited; the exit code is unknown, because its guard was replaced'
/** The requests that the next guard may safely repeat. */
const REPEATED: readonly GuardMessage['do'][] = ['terminate', 'sweep', 'cleanUp']

/** The name of this process's guard, which listens under it until everything that this process started has exited. */
export const GUARD_NAME = randomUUID()
const processes = new Map<number, OpenProcess>()
/** The commands that may still have processes, with the keys of their cleanups. */
const families = new Map<ProcessFamily, string | undefined>()
const cleanups = new Map<string, Cleanup>()
const leases = new Map<string, LeaseDeadlines & { readonly expired: (() => void) | undefined }>()
/** The earlier guards that still read the output of adopted commands. If one is frozen, those commands block. */
const relays = new Set<ProcessIdentity>()
/** Each is called with a line for the log when the guard has exited. */
export const guardListeners = new Set<(line: string) => void>()
const folders = new Set<string>()
let lastId = 0
let guard: ChildProcess | undefined
/**
 * Seconds since the guard's last reply. Counted in ticks, so that a stall of this process is not blamed on the guard.
 * Negative until the first reply.
 */
let silentSeconds = 0
let pinging: NodeJS.Timeout | undefined
let mayUseScope = true
let watchdog: WatchdogSetting | undefined

/** Returns the guard's socket path. Linux has abstract sockets (leading NUL), which leave no file behind. */
function placeOf(name: string): string {
  return process.platform === 'linux' ? `\0corosync-amf-${name}` : join(tmpdir(), `corosync-amf-${name}.sock`)
}

/** Returns the reason why this process cannot start components, or undefined if it can. */
export function guardProblem(): string | undefined {
  return hasPackageFile('bin/guard-program.js') ? undefined : BUNDLE_ADVICE
}

export function guardPid(): number | undefined {
  return guard?.pid
}

/** Sends a message to the guard, if there is one. A new guard receives the full state when it starts. */
function tell(message: GuardMessage): void {
  guard?.stdin?.write(`${JSON.stringify(message)}\n`)
}

function reportsOf(child: ChildProcess | undefined): Socket | undefined {
  return (child?.stdio[3] as Socket | null | undefined) ?? undefined
}

/** The guard keeps this process alive only while a request is pending. */
function updateReferences(): void {
  for (const handle of [guard, reportsOf(guard)]) handle?.[processes.size > 0 ? 'ref' : 'unref']()
}

function startGuard(): void {
  if (guard !== undefined) return
  const child = launchGuard(mayUseScope)
  silentSeconds = -START_SECONDS
  pinging = setInterval(ping, 1000).unref()
  guard = child
  child.on('error', () => lost(child))
  child.on('exit', () => lost(child))
  child.stdin?.on('error', () => {})
  const reports = reportsOf(child)
  reports?.on('error', () => {})
  if (reports !== undefined)
    createInterface({ input: reports }).on('line', line => take(JSON.parse(line) as GuardReport))
  ;(child.stdin as Socket | null)?.unref()
  updateReferences()
  tell({ do: 'listen', name: placeOf(GUARD_NAME) })
  for (const [key, cleanup] of cleanups) {
    const groups = [...families].flatMap(([family, owner]) => (owner === key ? [family.identity] : []))
    // The record comes first, because it knows which processes have had SIGTERM.
    tell({ do: 'keep', key, cleanup, groups: [...recordedGroups(cleanup), ...groups] })
  }
  for (const [key, { until, stopBy }] of leases) tell({ do: 'lease', key, until, stopBy })
  for (const path of folders) tell({ do: 'folder', path })
  if (watchdog !== undefined) tell({ do: 'watchdog', id: 0, setting: watchdog })
  tell({ do: 'ping' })
}

function ping(): void {
  // rule: silent-guard-is-replaced
  if (++silentSeconds > SILENT_SECONDS) guard?.kill('SIGKILL')
  if (silentSeconds > 1) replaceIfFrozen()
  for (const relay of relays) if (isFrozen(relay)) signalGroup(relay.pid, 'SIGCONT')
  tell({ do: 'ping' })
}

function isFrozen({ pid, startTime }: ProcessIdentity): boolean {
  const found = readProcess(pid)
  return found?.isStopped === true && found.startTime === startTime
}

/** Neither a stop nor a monitor has the time to wait for SILENT_SECONDS. */
function replaceIfFrozen(): void {
  // rule: frozen-guard-is-replaced
  if (guard?.pid !== undefined && readProcess(guard.pid)?.isStopped) guard.kill('SIGKILL')
}

function lost(child: ChildProcess): void {
  if (guard !== child) return
  guard = undefined
  clearInterval(pinging)
  const hasReplied = silentSeconds >= 0
  mayUseScope = hasReplied
  const cause = child.killed ? 'did not reply, and was killed' : 'has exited'
  if (hasReplied)
    for (const log of guardListeners) log(`the guard, process ${child.pid}, ${cause}; a new one takes over`)
  // Restart the guard soon, because the watchdog keeps counting down.
  if (watchdog !== undefined) setTimeout(startGuard, RESTART_MS).unref()
  // rule: next-guard-takes-over
  if (hasReplied && cleanups.size > 0) handOver()
  else killUnguarded()
}

/** Passes the components, and the stops in progress, to a new guard. Only the exit codes of their commands are lost. */
function handOver(): void {
  try {
    startGuard()
  } catch {
    return void killUnguarded()
  }
  for (const [family, key] of families) if (!cleanups.has(key ?? '')) family.signal('SIGKILL')
  for (const [id, { message, family }] of processes) {
    if (REPEATED.includes(message.do)) tell(message)
    else if (family?.identity.startTime === undefined) take({ id, ...GUARD_ENDED })
    else exitOf(family.identity).then(() => take({ id, outcome: STATUS_LOST }))
  }
}

/**
 * Without a guard, nothing would stop the processes if this one hung. Daemons that have a stop or cleanup command wait
 * for the next guard.
 */
function killUnguarded(): void {
  for (const [family, key] of families) {
    const mayHaveDaemon = cleanups.get(key ?? '')?.command !== undefined && !isProcessRunning(family.identity)
    family.signal('SIGKILL', mayHaveDaemon ? 'session' : 'all')
  }
  for (const id of processes.keys()) take({ id, ...GUARD_ENDED })
}

function take(report: GuardReport): void {
  if ('pong' in report) {
    silentSeconds = 0
    return
  }
  if ('expired' in report) {
    for (const key of report.expired) leases.get(key)?.expired?.()
    return
  }
  const open = processes.get(report.id)
  if (open === undefined) return
  if ('started' in report) {
    open.family = track(report.started, open.key)
    open.started(open.family)
    return
  }
  if (report.family !== undefined) open.family?.learn(report.family)
  processes.delete(report.id)
  updateReferences()
  open.started(undefined)
  open.judged?.(report)
  open.ended(report.outcome, report.output ?? '')
}

/**
 * `isEnding`: a stop command, which may run even after the lease has expired. `key`: the key of the component's
 * cleanup.
 */
export function startGuarded(command: GuardedCommand, isEnding = false, key?: string): GuardedProcess {
  return request(id => ({ do: 'start', id, command, isEnding, key }), key)
}

/** Watches a command that is already running. Pass it to `keepCleanup` too, so that the guard stops it. */
export function adoptGuarded(identity: FamilyIdentity, key?: string): GuardedProcess {
  const family = track(identity, key)
  for (const pid of identity.reapers ?? []) {
    if (pid === guard?.pid || !readProcessFile(pid, 'cmdline').includes('/guard-program.js')) continue
    const relay = { pid, startTime: readProcess(pid)?.startTime }
    relays.add(relay)
    family.gone.then(() => relays.delete(relay))
  }
  return { started: Promise.resolve(family), ended: exitOf(identity).then(() => 'has exited'), output: () => '' }
}

async function exitOf(identity: FamilyIdentity): Promise<void> {
  while (isProcessRunning(identity)) await pause(ADOPTED_POLL_MS, undefined, { ref: false })
}

/** Resolves when the processes have had SIGTERM. */
export async function terminateGuarded(family: ProcessFamily): Promise<void> {
  if ((await request(id => ({ do: 'terminate', id, family: family.identity })).ended) !== 0) family.terminate()
}

function track(identity: FamilyIdentity, key: string | undefined): ProcessFamily {
  const family = new ProcessFamily(identity)
  families.set(family, key)
  family.gone.then(() => families.delete(family))
  return family
}

function request(
  messageOf: (id: number) => GuardMessage,
  key?: string,
  judged?: OpenProcess['judged'],
): GuardedProcess {
  startGuard()
  const id = ++lastId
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
    processes.set(id, { message, key, judged, started: setStarted, ended: setEnded })
  })
  updateReferences()
  tell(message)
  if (REPEATED.includes(message.do)) replaceIfFrozen()
  return { started, ended, output: () => output }
}

/** Stops the processes that a stopped component has left. Resolves with 0, or with the reason why one may still run. */
export function sweepProcesses(key: string): Promise<number | string> {
  return request(id => ({ do: 'sweep', id, key })).ended
}

/** The latest time on the host's clock at which that component must get SIGKILL. */
export function killDeadlineOf(key: string): number {
  return killDeadline(key, cleanups, leases.values(), watchdog !== undefined)
}

/** Creates a folder for sockets, which is removed however this process exits. */
export function createSocketFolder(): string {
  const path = mkdtempSync(join(tmpdir(), 'corosync-amf-'))
  folders.add(path)
  tell({ do: 'folder', path })
  return path
}

export function removeSocketFolder(path: string): void {
  rmSync(path, { recursive: true, force: true })
  folders.delete(path)
}

/**
 * Registers a cleanup with the guard, which runs it when the lease expires or this process exits, unless it is dropped
 * first.
 */
export function keepCleanup(
  key: string,
  cleanup: Cleanup,
  groups: readonly FamilyIdentity[] = [],
  isBeforeStart = false,
): void {
  startGuard()
  cleanups.set(key, cleanup)
  tell({ do: 'keep', key, cleanup, groups, isBeforeStart })
}

/** Resolves when the guard has confirmed that it will not stop the component. */
export async function holdCleanup(key: string, held: LaunchedCommand): Promise<void> {
  const outcome = await request(id => ({ do: 'hold', id, key, held })).ended
  if (outcome !== 0) throw new Error(`${outcome}`)
  cleanups.delete(key)
}

/** The processes of a held component neither keep this process alive, nor are killed if the guard exits. */
export function forgetProcesses(key: string): void {
  for (const [family, owner] of families) if (owner === key) families.delete(family)
  for (const [id, open] of processes) if (open.key === key) take({ id, outcome: 'it is in maintenance mode' })
}

/** Resolves when the guard has confirmed that all registered cleanups run at the end of the lease. */
export async function confirmLease(): Promise<void> {
  const outcome = await request(id => ({ do: 'confirm', id })).ended
  if (outcome !== 0) throw new Error(`${outcome}`)
}

/** True while the command with this process id, or one of its descendants, runs. */
export function hasProcesses(pid: number | undefined): boolean {
  return [...families.keys()].some(family => family.pid === pid && family.isAlive)
}

export function hasProcessesOf(key: string): boolean {
  return [...families].some(([family, owner]) => owner === key && family.isAlive)
}

export function hasCleanup(key: string): boolean {
  return cleanups.has(key)
}

/** Arms the watchdog, or disarms it if `setting` is undefined. Resolves with the timeout in ms, or an error text. */
export async function useWatchdog(setting: WatchdogSetting | undefined): Promise<number | string> {
  const outcome = await request(id => ({ do: 'watchdog', id, setting })).ended
  if (typeof outcome === 'number') watchdog = setting
  return outcome
}

export function dropCleanup(key: string): void {
  if (cleanups.delete(key)) tell({ do: 'drop', key })
}

/** Resolves with 0, or with the reason why the component may still be running. `judged` gets the evidence first. */
export function runCleanup(key: string, isInOrder: boolean, judged?: OpenProcess['judged']): Promise<number | string> {
  return request(id => ({ do: 'cleanUp', id, key, isInOrder }), undefined, judged).ended
}

/**
 * Sets the lease deadline for `key` on the host's clock; undefined removes it. The guard stops everything at the
 * earliest deadline of all keys, and `expired` is called when it starts to do so.
 */
export function guardUntil(key: string, until: number | undefined, expired?: () => void, stopBy?: number): void {
  if (until !== undefined) {
    startGuard()
    leases.set(key, { until, stopBy, expired })
    tell({ do: 'lease', key, until, stopBy })
  } else if (leases.delete(key)) tell({ do: 'lease', key, until: null })
}

/** Has the guard kill this process at `until` on the host's clock, unless a later call extends the deadline. */
export function killUnlessAwake(until: number): void {
  startGuard()
  tell({ do: 'awake', until })
}

/** Resolves when the guard is listening, so that other agents can detect it. */
export async function guardReady(): Promise<void> {
  startGuard()
  while (!(await isGuarded(GUARD_NAME, false))) await pause(READY_MS)
}

/** True if the guard with this GUARD_NAME is listening on this host, so its components may still be running. */
export function isGuarded(name: string, inDoubt = true): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(placeOf(name))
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
