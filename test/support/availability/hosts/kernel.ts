// The operating system of a simulated host: processes, signals, files, a floating address and a watchdog. In: system
// calls (system-calls.ts) and faults. Out: exits and resets. Must not know what the processes are for.

import { EventEmitter } from 'node:events'
import { type Scheduler, SimulatedProcess, type Task } from '../../simulation/scheduler.js'

export const INIT_PID = 1
const EXACT_CLOCKS = { clockStartMs: 0, wallRate: 1, monotonicRate: 1, socketPath: '' }

/** Carries whole lines to one process, as `line` events. */
export class LinePipe extends EventEmitter {
  readonly #reader: HostProcess

  constructor(reader: HostProcess) {
    super()
    this.#reader = reader
  }

  write(line: string): void {
    this.#reader.after(0, () => this.emit('line', line))
  }

  end(last?: string): void {
    if (last !== undefined) this.write(last)
    this.#reader.after(0, () => this.emit('close'))
  }

  ref(): void {}
  unref(): void {}
}

export class HostProcess extends SimulatedProcess {
  readonly kernel: Kernel
  readonly argv: readonly string[]
  readonly parent: HostProcess | undefined
  readonly stdin = new LinePipe(this)
  readonly signalHandlers = new Map<string, () => void>()
  output: LinePipe | undefined
  /** Its process group and session. */
  group = this.pid
  fileLockLimit: bigint
  isSubreaper = false
  exitCode = 0
  signal: string | undefined

  constructor(kernel: Kernel, argv: readonly string[], parent?: HostProcess) {
    super(++kernel.lastPid, EXACT_CLOCKS, kernel.scheduler.now)
    this.kernel = kernel
    this.argv = argv
    this.parent = parent
    this.fileLockLimit = parent?.fileLockLimit ?? 0n
    kernel.processes.set(this.pid, this)
    this.exitListeners.push(() => kernel.processes.delete(this.pid))
  }

  get ppid(): number {
    let reaper = this.parent
    if (reaper?.isAlive) return reaper.pid
    while (reaper !== undefined && !(reaper.isAlive && reaper.isSubreaper)) reaper = reaper.parent
    return reaper?.pid ?? INIT_PID
  }

  after(ms: number, act: () => void): Task {
    return this.kernel.scheduler.after(ms, this, act)
  }

  exit(code: number): void {
    this.exitCode = code
    this.kill()
  }

  receive(signal: string): void {
    const handler = this.signalHandlers.get(signal)
    if (handler !== undefined) this.after(0, handler)
    else if (signal !== 'SIGCONT') {
      this.signal = signal
      this.kill()
    }
  }
}

/** What a host has installed, and its hardware. */
export interface Machine {
  readonly name: string
  hasProgram(path: string): boolean
  spawnFailed(argv: readonly string[]): void
  execute(process: HostProcess): void
  readonly hasAddress: boolean
  setAddress(lifetimeSeconds: number): void
  deleteAddress(): void
  sendNotice(datagram: Uint8Array): void
  powerOff(cause: string): void
  tell(line: string): void
}

/** One boot of a host. */
export class Kernel {
  readonly scheduler: Scheduler
  readonly machine: Machine
  readonly processes = new Map<number, HostProcess>()
  readonly files = new Map<string, string>()
  readonly sockets = new Map<string, HostProcess>()
  readonly bootId: string
  lastPid: number
  #serial = 0
  #reset: Task | undefined

  constructor(scheduler: Scheduler, machine: Machine, lastPid = 100) {
    this.scheduler = scheduler
    this.machine = machine
    this.lastPid = lastPid
    this.bootId = `${machine.name}-${scheduler.now}`
  }

  nextSerial(): number {
    return ++this.#serial
  }

  uniqueName(): string {
    return `${this.bootId}-${this.nextSerial()}`
  }

  readFile(path: string): string | undefined {
    const [, pid, name] = /^\/proc\/(\d+)\/(\w+)$/.exec(path) ?? []
    if (pid === undefined) return this.files.get(path)
    const found = this.processes.get(Number(pid))
    if (found === undefined) return ''
    if (name === 'limits') return `Max file locks ${found.fileLockLimit}`
    if (name !== 'stat') return ''
    const { ppid, group, startedAt, isBlocked } = found
    return `${pid} (x) ${isBlocked ? 'T' : 'S'} ${ppid} ${group} ${group} 0 0 0 0 0 0 0 0 0 0 0 0 0 1 0 ${startedAt}`
  }

  list(folder: string): readonly string[] {
    if (folder === '/proc') return [...this.processes.keys()].map(String)
    return [...this.files.keys()]
      .filter(path => path.startsWith(`${folder}/`))
      .map(path => path.slice(folder.length + 1))
  }

  /** As kill(2). Returns false if there is no such process. */
  signal(target: number, signal: string | 0): boolean {
    const found = [...this.processes.values()].filter(({ pid, group }) => pid === target || group === -target)
    if (signal !== 0) for (const each of found) each.receive(signal)
    return found.length > 0
  }

  /** Without a timeout, stops the countdown. */
  feedWatchdog(timeoutMs?: number): void {
    if (this.#reset !== undefined) this.#reset.isCancelled = true
    if (timeoutMs === undefined) return
    this.#reset = this.scheduler.after(timeoutMs, undefined, () => this.machine.powerOff('its watchdog'))
  }

  halt(): void {
    for (const each of [...this.processes.values()]) each.kill()
    this.feedWatchdog()
  }
}
