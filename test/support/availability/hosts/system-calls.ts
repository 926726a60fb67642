// The `Host` of a simulated process. In: the calls of the shipped code. Out: tasks of that process, and changes in its
// kernel. Child processes, streams and sockets have only the members that the shipped code uses.

import type { ChildProcess } from 'node:child_process'
import { EventEmitter } from 'node:events'
import type { Server, Socket } from 'node:net'
import type { InterfaceDump } from '../../../../src/base/sys/netlink.js'
import type { WatchdogFile } from '../../../../src/base/sys/watchdog-device.js'
import type { Host, HostFiles, HostNativeCalls, HostTime } from '../../../../src/failover/agent/host/host.js'
import type { Task } from '../../simulation/scheduler.js'
import { HostProcess, LinePipe } from './kernel.js'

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

function unsupported(): never {
  throw new Error('this call is not simulated')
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

function clockOf(owner: HostProcess): HostTime {
  const { kernel } = owner
  return {
    // With the rounding errors of a clock that counts in seconds.
    uptimeMs: () => (kernel.scheduler.now / 1000) * 1000,
    monotonicMs: () => kernel.scheduler.now,
    monotonicNs: () => BigInt(kernel.nextSerial()),
    timeOfDayMs: () => EPOCH_MS + kernel.scheduler.now,
    setTimeout: (act, ms) => new Timer(owner, act, ms, false),
    setInterval: (act, ms) => new Timer(owner, act, ms, true),
    setImmediate: act => owner.after(0, act),
    clearTimer: (timer: Timer | undefined) => timer?.cancel(),
    pause: ms => new Promise(resolve => new Timer(owner, () => resolve(undefined), ms, false)),
    block: unsupported,
  }
}

function filesOf(owner: HostProcess): HostFiles {
  const { kernel } = owner
  const { files, machine } = kernel
  return {
    accessSync: path => machine.hasProgram(path) || absent(),
    existsSync: path => files.has(path),
    lstatSync: () => ({ isDirectory: () => true, uid: 0, mode: 0o700 }),
    realpathSync: unsupported,
    readFileSync: path => kernel.readFile(path) ?? absent(),
    readdirSync: folder => kernel.list(folder),
    writeFileSync: (path, text) => files.set(path, text),
    renameSync: (from, to) => files.set(to, files.get(from) ?? absent()).delete(from),
    chmodSync: ignore,
    rmSync: path => files.delete(path),
    mkdirSync: ignore,
    mkdtempSync: prefix => prefix + kernel.uniqueName(),
    rmdirSync: unsupported,
    fchmodSync: unsupported,
    closeSync: unsupported,
    write(_fd, bytes, done) {
      machine.tell(`${bytes}`.trim())
      owner.after(0, () => done(null, bytes.length))
    },
    promises: { access: unsupported, readFile: unsupported },
  }
}

/** Sockets only show whether a process listens. */
function createServer(owner: HostProcess): Server {
  let name = ''
  const listen = (path: string, listening = ignore): void => {
    name = path
    owner.kernel.sockets.set(name, owner)
    owner.after(0, listening)
  }
  const close = (): boolean => owner.kernel.sockets.delete(name)
  return Object.assign(new EventEmitter(), { listen, unref: ignore, close }) as unknown as Server
}

function connect(owner: HostProcess, path: string): Socket {
  const socket = Object.assign(new EventEmitter(), { destroy: ignore })
  const isListening = owner.kernel.sockets.get(path)?.isAlive
  owner.after(0, () => socket.emit(isListening ? 'connect' : 'error', ENOENT))
  return socket as unknown as Socket
}

function nativeCallsOf(owner: HostProcess): HostNativeCalls {
  const { kernel } = owner
  return {
    openPipe: absent,
    becomeSubreaper: () => Object.assign(owner, { isSubreaper: true }),
    hasZombieChild: unsupported,
    reapOrphan: unsupported,
    swapFileLockLimit(limit) {
      const before = owner.fileLockLimit
      owner.fileLockLimit = limit
      return before
    },
    copyFileLockLimit: unsupported,
    exitWithParent: () => owner.parent!.exitListeners.push(() => owner.receive('SIGKILL')),
    runOrBeKilled: (_ms, act) => act(),
    readInterfaces() {
      const addresses = kernel.machine.hasAddress ? [OWN_ADDRESS, FLOATING_ADDRESS] : [OWN_ADDRESS]
      return { links: [LINK], list: () => addresses } as unknown as InterfaceDump
    },
    replaceAddress: (_entry, seconds) => kernel.machine.setAddress(seconds),
    deleteAddress: () => kernel.machine.deleteAddress(),
    sendEthernet: unsupported,
    openWatchdogFile: () => ({}) as WatchdogFile,
    armWatchdog(_path, _file, timeoutMs) {
      kernel.feedWatchdog(timeoutMs)
      return { timeoutMs, feed: () => kernel.feedWatchdog(timeoutMs), disarm: () => kernel.feedWatchdog() }
    },
  }
}

/** Call this once for each process. */
export function createHost(owner: HostProcess): Host {
  const { kernel } = owner
  return {
    ...clockOf(owner),
    files: filesOf(owner),
    native: nativeCallsOf(owner),

    platform: 'linux',
    bootId: kernel.bootId,
    identity: { machine: kernel.machine.name, network: 'net:[1]' },
    hasProcessTable: true,
    tmpdir: () => '/tmp',
    packageFile: path => `/${path}`,
    randomUUID: () => kernel.uniqueName(),
    randomInt: min => min + kernel.nextSerial(),

    pid: owner.pid,
    get ppid() {
      return owner.ppid
    },
    execPath: NODE_PATH,
    argv: owner.argv.filter(word => !word.startsWith('--')),
    env: {},
    uid: () => 0,
    inheritedNodeFlags: () => [],
    setExitCode: exitCode => Object.assign(owner, { exitCode }),
    exit: () => owner.exit(0),

    stdin: owner.stdin as unknown as NodeJS.ReadableStream,
    readLines: pipe => pipe,
    openOutput: () => owner.output!,
    print: line => owner.output?.write(line),
    printError: ignore,

    spawn: (path, words) => new Child(owner, path, words) as unknown as ChildProcess,
    spawnSync: unsupported,
    kill: (target, signal) => kernel.signal(target, signal),
    onSignal: (signal, handler) => owner.signalHandlers.set(signal, handler),
    getPriority: () => 0,
    setPriority: ignore,

    createServer: () => createServer(owner),
    connect: path => connect(owner, path),
    isServed: unsupported,
    sendNotice: async datagram => kernel.machine.sendNotice(datagram),
    lookUp: async () => [],
  }
}
