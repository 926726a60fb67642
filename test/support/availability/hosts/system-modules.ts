// The globals, Node.js modules and native calls that the shipped code sees on a simulated host. Each call acts for the
// process that is running. In: a function that returns that process. Out: replacements for shipped-code.ts.

import crypto from 'node:crypto'
import { EventEmitter } from 'node:events'
import { constants as fileConstants } from 'node:fs'
import { constants } from 'node:os'
import type { Task } from '../../simulation/scheduler.js'
import { HostProcess, LinePipe } from './kernel.js'

export type Replacements = Readonly<Record<string, object>>
type Current = () => HostProcess

export const NODE_PATH = '/usr/bin/node'
export const FLOATING_IP = [192, 0, 2, 100]
const EPOCH_MS = 1_800_000_000_000
const LINK = { name: 'eth0', index: 2, up: true, hasCarrier: true, mac: undefined }
const OWN_ADDRESS = { ...LINK, family: 4, address: Uint8Array.of(192, 0, 2, 1), prefixLength: 24 }
const FLOATING_ADDRESS = { ...OWN_ADDRESS, address: Uint8Array.from(FLOATING_IP) }
/** Created once, because stack traces would dominate the CPU time. */
const ENOENT = Object.assign(new Error('ENOENT: no such file or directory'), { code: 'ENOENT' })

function absent(): never {
  throw ENOENT
}

function ignore(): void {}

class Timer {
  readonly #start: () => Task
  #task: Task

  constructor(owner: HostProcess, act: () => void, ms: number, isRepeated: boolean) {
    const repeat = (): void => {
      this.refresh()
      act()
    }
    this.#start = () => owner.after(Math.max(1, Math.ceil(ms)), isRepeated ? repeat : act)
    this.#task = this.#start()
  }

  refresh(): void {
    this.cancel()
    this.#task = this.#start()
  }

  cancel(): void {
    this.#task.isCancelled = true
  }

  unref(): this {
    return this
  }
}

export function systemGlobals(current: Current): Replacements {
  const now = (): number => current().kernel.scheduler.now
  const cancel = (timer: Timer | undefined): void => timer?.cancel()
  return {
    setTimeout: (act: () => void, ms = 1) => new Timer(current(), act, ms, false),
    setInterval: (act: () => void, ms = 1) => new Timer(current(), act, ms, true),
    setImmediate: (act: (value: unknown) => void, value: unknown) => current().after(0, () => act(value)),
    clearTimeout: cancel,
    clearInterval: cancel,
    performance: { now },
    Date: class extends Date {
      static override now = (): number => EPOCH_MS + now()
    },
    console: { log: (line: string) => current().output?.write(line), error: ignore },
    process: {
      platform: 'linux',
      execPath: NODE_PATH,
      env: {},
      hrtime: { bigint: () => BigInt(current().kernel.nextSerial()) },
      get pid() {
        return current().pid
      },
      get ppid() {
        return current().ppid
      },
      get argv() {
        return current().argv.filter(word => !word.startsWith('--'))
      },
      get stdin() {
        return current().stdin
      },
      set exitCode(code: number) {
        current().exitCode = code
      },
      on: (signal: string, handler: () => void) => current().signalHandlers.set(signal, handler),
      kill: (target: number, signal: string | 0) => current().kernel.signal(target, signal),
      exit: () => current().exit(0),
    },
  }
}

class Child extends EventEmitter {
  readonly #process: HostProcess | undefined
  readonly pid: number | undefined
  readonly stdin: LinePipe | undefined
  readonly stdout: LinePipe | undefined
  readonly stdio: readonly (LinePipe | undefined)[] = []

  constructor(parent: HostProcess, path: string, words: readonly string[]) {
    super()
    const { kernel } = parent
    if (!kernel.machine.hasProgram(path)) {
      kernel.machine.spawnFailed([path, ...words])
      parent.after(0, () => this.emit('error', { message: `spawn ${path} ENOENT`, code: 'ENOENT' }))
      return
    }
    const child = new HostProcess(kernel, [path, ...words], parent)
    this.#process = child
    this.pid = child.pid
    this.stdin = child.stdin
    if (path === NODE_PATH) {
      child.output = new LinePipe(parent)
      this.stdout = child.output
      this.stdio = [child.stdin, child.output, undefined, child.output]
      parent.exitListeners.push(() => child.stdin.end())
    }
    child.after(0, () => kernel.machine.execute(child))
    child.exitListeners.push(() =>
      parent.after(0, () => {
        for (const event of ['exit', 'close']) this.emit(event, child.signal ? null : child.exitCode, child.signal)
      }),
    )
  }

  kill(signal: string): void {
    this.#process?.receive(signal)
  }

  ref(): void {}
  unref(): void {}
}

function fileModule(current: Current): object {
  const files = (): Map<string, string> => current().kernel.files
  return {
    constants: fileConstants,
    accessSync: (path: string) => current().kernel.machine.hasProgram(path) || absent(),
    existsSync: (path: string) => path === '/proc/self/stat' || files().has(path),
    readFileSync: (path: string) => current().kernel.readFile(path) ?? absent(),
    readdirSync: (folder: string) => current().kernel.list(folder),
    readlinkSync: () => 'net:[1]',
    lstatSync: () => ({ isDirectory: () => true, uid: 0, mode: 0o700 }),
    writeFileSync: (path: string, text: string) => files().set(path, text),
    renameSync: (from: string, to: string) =>
      files()
        .set(to, files().get(from) ?? absent())
        .delete(from),
    rmSync: (path: string) => files().delete(path),
    mkdtempSync: (prefix: string) => prefix + current().kernel.uniqueName(),
    mkdirSync: ignore,
    chmodSync: ignore,
    createWriteStream: () => current().output,
    write(_fd: number, bytes: Buffer, done: (error: null, written: number) => void): void {
      current().kernel.machine.tell(`${bytes}`.trim())
      current().after(0, () => done(null, bytes.length))
    },
  }
}

/** Sockets only show whether a process listens. */
function netModule(current: Current): object {
  return {
    createServer() {
      const owner = current()
      let name = ''
      const listen = (path: string, listening = ignore): void => {
        name = path
        owner.kernel.sockets.set(name, owner)
        owner.after(0, listening)
      }
      return Object.assign(new EventEmitter(), {
        listen,
        unref: ignore,
        close: () => owner.kernel.sockets.delete(name),
      })
    },
    connect(path: string) {
      const socket = Object.assign(new EventEmitter(), { destroy: ignore })
      const isListening = current().kernel.sockets.get(path)?.isAlive
      current().after(0, () => socket.emit(isListening ? 'connect' : 'error', ENOENT))
      return socket
    },
  }
}

function nativeModules(current: Current): Replacements {
  return {
    'base/sys/bundle.js': { isInPlace: () => true },
    'base/sys/package-files.js': { hasPackageFile: () => true, packageFile: (path: string) => `/${path}` },
    'base/sys/jit.js': { inheritedNodeFlags: () => [] },
    'base/sys/pipe.js': { openPipe: absent },
    'base/sys/packet-socket.js': {},
    'base/sys/socket-directory.js': {},
    'base/sys/subreaper.js': {
      becomeSubreaper: () => Object.assign(current(), { isSubreaper: true }),
      swapFileLockLimit(limit: bigint): bigint {
        const before = current().fileLockLimit
        current().fileLockLimit = limit
        return before
      },
    },
    'base/sys/kill-timer.js': {
      runOrBeKilled: (_ms: number, act: () => void) => act(),
      exitWithParent(): void {
        const child = current()
        child.parent!.exitListeners.push(() => child.receive('SIGKILL'))
      },
    },
    'base/sys/netlink.js': {
      readInterfaces() {
        const addresses = current().kernel.machine.hasAddress ? [OWN_ADDRESS, FLOATING_ADDRESS] : [OWN_ADDRESS]
        return { links: [LINK], list: () => addresses }
      },
      replaceAddress: (_entry: unknown, seconds: number) => current().kernel.machine.setAddress(seconds),
      deleteAddress: () => current().kernel.machine.deleteAddress(),
    },
    'base/sys/watchdog-device.js': {
      openWatchdogFile: ignore,
      armWatchdog(_path: string, _file: unknown, timeoutMs: number) {
        const { kernel } = current()
        kernel.feedWatchdog(timeoutMs)
        return { timeoutMs, feed: () => kernel.feedWatchdog(timeoutMs), disarm: () => kernel.feedWatchdog() }
      },
    },
  }
}

/** By the name of a built-in module, or the path below src/. */
export function systemModules(current: Current): Replacements {
  return {
    ...nativeModules(current),
    'node:fs': fileModule(current),
    'node:fs/promises': {},
    'node:net': netModule(current),
    'node:child_process': { spawn: (path: string, words: readonly string[]) => new Child(current(), path, words) },
    'node:readline': { createInterface: ({ input }: { input: LinePipe }) => input },
    'node:timers/promises': {
      setTimeout: (ms: number, value: unknown) =>
        new Promise(resolve => new Timer(current(), () => resolve(value), ms, false)),
    },
    'node:os': {
      constants,
      uptime: () => current().kernel.scheduler.now / 1000,
      tmpdir: () => '/tmp',
      getPriority: () => 0,
      setPriority: ignore,
    },
    'node:crypto': {
      createHash: crypto.createHash,
      createHmac: crypto.createHmac,
      randomUUID: () => current().kernel.uniqueName(),
      randomInt: (min: number, max?: number) => (max === undefined ? 0 : min) + current().kernel.nextSerial(),
    },
  }
}
