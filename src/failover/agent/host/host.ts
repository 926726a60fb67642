// One process's view of the operating system. The agent, the guard and the address keeper take it as a parameter, so
// that a simulator can run many of them in one process. system-host.ts has the real implementation. A member with
// the name of a Node.js or base/sys/ function behaves like that function.

import type { ChildProcess, SpawnOptions, SpawnSyncOptions, SpawnSyncReturns } from 'node:child_process'
import type { EventEmitter } from 'node:events'
import type { Stats } from 'node:fs'
import type { Server, Socket } from 'node:net'
import type { deleteAddress, readInterfaces, replaceAddress } from '../../../base/sys/netlink.js'
import type { sendEthernet } from '../../../base/sys/packet-socket.js'
import type { armWatchdog, openWatchdogFile } from '../../../base/sys/watchdog-device.js'
import type { sendNotice } from '../../../runtime/executive/notice-sender.js'
import type { HostIdentity } from '../../manager/state.js'

export interface HostTimer {
  unref(): HostTimer
  refresh(): void
}

export interface HostTime {
  /** The same in all processes, and keeps advancing while the host is suspended. Leases use this clock. */
  uptimeMs(): number
  /** Comparable only within this process. */
  monotonicMs(): number
  /** Orders the events of all processes since the boot. */
  monotonicNs(): bigint
  timeOfDayMs(): number
  setTimeout(act: () => void, ms: number): HostTimer
  setInterval(act: () => void, ms: number): HostTimer
  setImmediate(act: () => void): void
  clearTimer(timer: HostTimer | undefined): void
  pause(ms: number, options?: { readonly ref?: boolean; readonly signal?: AbortSignal }): Promise<undefined>
  /** Blocks the whole thread. */
  block(ms: number): void
}

export interface HostFiles {
  accessSync(path: string, mode: number): void
  existsSync(path: string): boolean
  lstatSync(path: string): Pick<Stats, 'isDirectory' | 'uid' | 'mode'>
  realpathSync(path: string): string
  readFileSync(path: string, encoding: BufferEncoding): string
  readdirSync(folder: string): readonly string[]
  writeFileSync(path: string, text: string, options?: { mode: number }): void
  renameSync(from: string, to: string): void
  chmodSync(path: string, mode: number): void
  rmSync(path: string, options?: { recursive?: boolean; force: boolean }): void
  mkdirSync(folder: string, options?: { recursive?: boolean; mode?: number }): void
  mkdtempSync(prefix: string): string
  rmdirSync(folder: string): void
  fchmodSync(fd: number, mode: number): void
  closeSync(fd: number): void
  write(fd: number, bytes: Buffer, done: (error: NodeJS.ErrnoException | null, written: number) => void): void
  readonly promises: {
    access(path: string, mode: number): Promise<void>
    readFile(path: string): Promise<Buffer>
  }
}

export interface OutputPipe {
  readonly reader: Socket
  readonly readFd: number
  readonly writeFd: number
}

/** The first of these calls loads the C library. They throw if that fails. */
export interface HostNativeCalls {
  openPipe(): OutputPipe
  becomeSubreaper(): void
  hasZombieChild(): boolean
  reapOrphan(pid: number): void
  swapFileLockLimit(limit: bigint): bigint
  copyFileLockLimit(pid: number): void
  exitWithParent(parent: number): void
  runOrBeKilled(ms: number, act: () => void): void
  readonly readInterfaces: typeof readInterfaces
  readonly replaceAddress: typeof replaceAddress
  readonly deleteAddress: typeof deleteAddress
  readonly sendEthernet: typeof sendEthernet
  readonly openWatchdogFile: typeof openWatchdogFile
  readonly armWatchdog: typeof armWatchdog
}

export interface LineWriter {
  write(line: string): void
}

export interface Host extends HostTime {
  readonly files: HostFiles
  readonly native: HostNativeCalls

  readonly platform: NodeJS.Platform
  /** Empty if it is unknown. */
  readonly bootId: string
  readonly identity: HostIdentity
  /** Only Linux has /proc/PID/stat. */
  readonly hasProcessTable: boolean
  tmpdir(): string
  packageFile(path: string): string
  randomUUID(): string
  randomInt(min: number, max: number): number

  readonly pid: number
  readonly ppid: number
  readonly execPath: string
  readonly argv: readonly string[]
  readonly env: Readonly<NodeJS.ProcessEnv>
  /** The effective user id. */
  uid(): number
  inheritedNodeFlags(): readonly string[]
  setExitCode(code: number): void
  exit(): void

  readonly stdin: NodeJS.ReadableStream
  /** The result emits `line` and `close`. */
  readLines(input: NodeJS.ReadableStream): EventEmitter
  /** Opens an inherited descriptor. Write errors are ignored. */
  openOutput(fd: number): LineWriter
  print(line: string): void
  printError(line: string): void

  spawn(path: string, words: readonly string[], options: SpawnOptions): ChildProcess
  spawnSync(path: string, words: readonly string[], options: SpawnSyncOptions): SpawnSyncReturns<string | Buffer>
  kill(target: number, signal: NodeJS.Signals | 0): boolean
  onSignal(signal: NodeJS.Signals, handler: () => void): void
  getPriority(): number
  /** Process id 0 is this process. */
  setPriority(pid: number, priority: number): void

  createServer(accept: (socket: Socket) => void): Server
  connect(path: string): Socket
  isServed(path: string): Promise<boolean>
  readonly sendNotice: typeof sendNotice
  /** The addresses of a host name, or none if the lookup fails. It may take minutes. */
  lookUp(name: string): Promise<readonly string[]>
}

/** Returns the accessor of an object that exists once in each process. The first access creates it. */
export function perHost<State extends object>(create: (host: Host) => State): (host: Host) => State {
  const states = new WeakMap<Host, State>()
  return host => {
    if (!states.has(host)) states.set(host, create(host))
    return states.get(host)!
  }
}
