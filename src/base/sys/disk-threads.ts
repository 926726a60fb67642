// Worker threads that make blocking calls of node:fs, so that a slow disk and the application's thread pool do not
// affect each other. In: calls, each for one volume. Out: their results. disk.ts is the interface.
//
// A thread costs about 10 MB and 30 ms, so a process starts with one. It gets more for large files and while calls
// wait behind a slow disk, and these exit when they are idle.

import { performance } from 'node:perf_hooks'
import { clearInterval, setImmediate, setInterval } from 'node:timers'
import { isMainThread, Worker } from 'node:worker_threads'
import { DISK_THREADS_MAX, type DiskCall, type DiskRunner, mayTakeThread, type PendingCall } from './disk-calls.js'
import { isNodeJs } from './runtime.js'
import { openWakeUpPipe, type WakeUpPipe } from './wake-up-pipe.js'

/** The most bytes that one call reads or writes. They pass through shared memory, which leaves no garbage. */
export const DISK_CALL_BYTES = 2 << 20
/** A call that queues on a busy thread carries a copy of its bytes, up to this many. */
const QUEUED_BYTES_MAX = 64 << 10
/** A thread is added when this many samples in a row have found calls waiting for blocked threads. */
const BLOCKED_SAMPLES = 5
const SAMPLE_MS = 20
const IDLE_MS = 30_000
/** Node.js handles up to 1000 replies in a row, including those to the calls that they cause. */
const REPLIES_MS = 3

/** The indexes of a thread's shared words. `CALLS` counts the calls that it has been given and has not begun. */
const CALLS = 0
const IS_IN_CALL = 1
/** The result of a write from shared memory, until it is taken. Only a thread with a pipe replies in this way. */
const WRITTEN = 2
const PIPE_FD = 3

/**
 * The program of a thread. It is text, so that bundlers neither lose nor rewrite it. It needs no event loop, and takes
 * the most frequent call, a write on an idle thread, from shared memory instead of a message.
 */
const PROGRAM = `
const fs = require('node:fs')
const { parentPort, receiveMessageOnPort, workerData: { bytes, words, write } } = require('node:worker_threads')
function call() {
  const length = write[1]
  write[1] = 0
  if (length > 0) {
    const written = fs.writeSync(write[0], bytes, 0, length, write[2])
    return written > 0 && words[${PIPE_FD}] > 0 ? written : [written]
  }
  const [data, name, ...args] = receiveMessageOnPort(parentPort).message
  if (name === 'read' || name === 'write') args.splice(1, 0, data ?? bytes, 0)
  return [(name === 'realpath' ? fs.realpathSync.native : fs[name + 'Sync'])(...args)]
}
for (let reply = []; ; ) {
  if (typeof reply === 'number') {
    Atomics.store(words, ${WRITTEN}, reply)
    fs.writeSync(words[${PIPE_FD}], bytes, 0, 1)
  } else parentPort.postMessage(reply)
  while (Atomics.load(words, ${CALLS}) === 0) Atomics.wait(words, ${CALLS}, 0)
  Atomics.sub(words, ${CALLS}, 1)
  Atomics.store(words, ${IS_IN_CALL}, 1)
  try {
    reply = call()
  } catch ({ message, code, errno, syscall, path }) {
    reply = [undefined, { message, code, errno, syscall, path }]
  }
  Atomics.store(words, ${IS_IN_CALL}, 0)
}`

interface DiskThread {
  readonly worker: Worker
  readonly bytes: Uint8Array
  readonly words: Int32Array
  /** The descriptor, length and offset of the next call, if the length is not 0. */
  readonly write: Float64Array
  pipe: WakeUpPipe | undefined
  isReady: boolean
  wasUsed: boolean
  /** The calls that the thread has been given, in order. They are all for one volume. */
  readonly calls: PendingCall[]
}

/** The call was not made, because no thread can be started. */
export class NoDiskThreadError extends Error {}

class DiskThreads implements DiskRunner {
  /**
   * False where the caller must use the thread pool of Node.js. Other runtimes may not share descriptors between
   * threads, and a worker would bypass the permission model.
   */
  isEnabled = isNodeJs() && process.permission === undefined
  /** Makes all calls in place of the workers. It is set before the first call. */
  substitute: DiskRunner | undefined
  #threads: readonly DiskThread[] = []
  #waiting: PendingCall[] = []
  #limit = DISK_THREADS_MAX
  #sampler: NodeJS.Timeout | undefined
  #blockedSamples = 0
  /** The time of the first reply in this turn of the event loop. */
  #repliesBeganAt: number | undefined
  /**
   * An application may terminate its own worker at any time, and the locks of its files must end with it. There, each
   * descriptor belongs to the thread that has opened it, and Node.js closes it when that thread exits.
   */
  readonly #owners = isMainThread ? undefined : new Map<unknown, DiskThread>()

  run(call: DiskCall): Promise<unknown> {
    if (this.substitute !== undefined) return this.substitute.run(call)
    return new Promise((resolve, reject) => {
      this.#waiting.push({ call, resolve, reject, isAbandoned: false })
      this.#dispatch()
    })
  }

  abandon(volume: string): void {
    this.substitute?.abandon(volume)
    for (const pending of [...this.#waiting, ...this.#threads.flatMap(({ calls }) => calls)]) {
      if (pending.call.volume === volume) pending.isAbandoned = true
    }
    this.#dispatch()
  }

  get isStuck(): boolean {
    return this.substitute?.isStuck ?? this.#threads.some(thread => thread.calls[0]?.isAbandoned && isBlocked(thread))
  }

  #dispatch(): void {
    const wanted = this.#waiting.some(({ call }) => call.isBulk) ? 2 : Math.min(1, this.#waiting.length)
    while (this.#threads.length < Math.min(wanted, this.#limit)) this.#start()
    if (this.#threads.length === 0) {
      for (const { reject } of this.#waiting.splice(0)) reject(new NoDiskThreadError('cannot start a disk thread'))
    }
    let needsIdle = false
    this.#waiting = this.#waiting.filter(pending => {
      const { call } = pending
      const thread = this.#threadFor(call, needsIdle)
      if (thread !== undefined) begin(thread, pending)
      // If later calls kept queueing on the threads, none would ever become idle for this one.
      else needsIdle ||= this.#suits(call, this.#threads[0]) && this.#mayTakeThread(call)
      return thread === undefined
    })
    const isAwaited = this.#waiting.some(({ isAbandoned }) => !isAbandoned)
    for (const { worker, calls } of this.#threads) {
      if (isAwaited || calls.some(({ isAbandoned }) => !isAbandoned)) worker.ref()
      else worker.unref()
    }
    if (this.#hasQueues) this.#sampler ??= setInterval(() => this.#sample(), SAMPLE_MS).unref()
  }

  get #hasQueues(): boolean {
    return this.#waiting.length > 0 || this.#threads.some(({ calls }) => calls.length > 1)
  }

  #threadFor(call: DiskCall, needsIdle: boolean): DiskThread | undefined {
    let best: DiskThread | undefined
    for (const thread of this.#threads) {
      const { isReady, calls } = thread
      if (!isReady || !this.#suits(call, thread) || (best !== undefined && calls.length >= best.calls.length)) continue
      const running = calls[0]?.call
      // A disk that has needed no second thread is fast.
      if (running !== undefined && this.#threads.length > 1 && (call.isUrgent || running.isUrgent)) continue
      if (running === undefined ? this.#mayTakeThread(call) : !needsIdle && mayQueue(call, running)) best = thread
    }
    return best
  }

  /** Without `thread`, the result applies to a new one. */
  #suits({ isBulk, fd }: DiskCall, thread?: DiskThread): boolean {
    const owner = this.#owners?.get(fd)
    if (owner !== undefined) return owner === thread
    return !isBulk || thread !== this.#threads[0] || this.#threads.length === 1
  }

  #mayTakeThread(call: DiskCall): boolean {
    const running = this.#threads.map(({ calls }) => calls[0])
    return mayTakeThread(call, running)
  }

  #sample(): void {
    const queued = [...this.#waiting, ...this.#threads.flatMap(({ calls }) => calls.slice(1))]
    const needsThread = ({ call }: PendingCall): boolean =>
      this.#suits(call) &&
      this.#mayTakeThread(call) &&
      this.#threads.every(thread => isBlocked(thread) || !this.#suits(call, thread))
    this.#blockedSamples = queued.some(needsThread) ? this.#blockedSamples + 1 : 0
    if (this.#blockedSamples >= BLOCKED_SAMPLES && this.#threads.length < this.#limit) this.#start()
    if (this.#hasQueues) return
    clearInterval(this.#sampler)
    this.#sampler = undefined
  }

  #start(): void {
    let thread: DiskThread
    try {
      thread = newThread()
    } catch {
      this.#stopGrowing()
      return
    }
    this.#threads = [...this.#threads, thread]
    const idleCheck = setInterval(() => this.#stopIfIdle(thread), IDLE_MS).unref()
    let cause: unknown
    thread.worker
      .on('message', ([result, error]) => {
        // The reply to a queued call can overtake the pipe.
        this.#finishWrite(thread)
        // The native module may be loaded after the thread has started.
        thread.pipe ??= openWakeUpPipe(() => this.#finishWrite(thread))
        Atomics.store(thread.words, PIPE_FD, thread.pipe?.writeFd ?? 0)
        this.#finish(thread, result, error)
      })
      .on('error', error => {
        cause = error
      })
      .on('exit', () => {
        clearInterval(idleCheck)
        thread.pipe?.close()
        const error = new Error('a disk thread has exited', { cause })
        // Its descriptors are closed, so the directories are no longer locked.
        if (thread.isReady && this.#owners !== undefined) throw error
        this.#threads = this.#threads.filter(other => other !== thread)
        if (!thread.isReady) this.#stopGrowing()
        for (const { reject } of thread.calls) reject(error)
        this.#dispatch()
      })
  }

  #stopGrowing(): void {
    this.#limit = this.#threads.length
    if (this.#limit === 0) this.isEnabled = false
  }

  #stopIfIdle(thread: DiskThread): void {
    const isIdle = thread.isReady && !thread.wasUsed && thread.calls.length === 0
    thread.wasUsed = false
    // A shortage of descriptors or memory that prevented a start may be over.
    this.#limit = DISK_THREADS_MAX
    if (!isIdle || thread === this.#threads[0] || this.#owners !== undefined) return
    this.#threads = this.#threads.filter(other => other !== thread)
    thread.worker.terminate()
  }

  #finish(thread: DiskThread, result: unknown, error: NodeJS.ErrnoException | undefined): void {
    const running = thread.calls.shift()
    thread.isReady = true
    if (error !== undefined) this.#settle(() => running?.reject(Object.assign(new Error(error.message), error)))
    else if (running !== undefined) {
      const { request, bytes } = running.call
      if (request[0] === 'read') bytes?.set(thread.bytes.subarray(0, result as number))
      if (request[0] === 'open') this.#owners?.set(result, thread)
      this.#settle(() => running.resolve(result))
    }
    this.#dispatch()
  }

  /** The pipe is read once in a turn of the event loop, so these replies need no time limit. */
  #finishWrite(thread: DiskThread): void {
    const written = Atomics.exchange(thread.words, WRITTEN, 0)
    if (written === 0) return
    thread.calls.shift()!.resolve(written)
    this.#dispatch()
  }

  #settle(settle: () => void): void {
    const now = performance.now()
    if (this.#repliesBeganAt === undefined) {
      this.#repliesBeganAt = now
      setImmediate(() => {
        this.#repliesBeganAt = undefined
      })
    }
    if (now - this.#repliesBeganAt < REPLIES_MS) settle()
    else setImmediate(() => this.#settle(settle))
  }
}

function newThread(): DiskThread {
  const shared = {
    bytes: new Uint8Array(new SharedArrayBuffer(DISK_CALL_BYTES)),
    words: new Int32Array(new SharedArrayBuffer(16)),
    write: new Float64Array(new SharedArrayBuffer(24)),
  }
  const worker = new Worker(PROGRAM, {
    eval: true,
    workerData: shared,
    // The application's loaders, preloaded modules and NODE_OPTIONS must not run again.
    execArgv: [],
    env: {},
    // Otherwise each thread adds listeners to the application's streams.
    stdout: true,
    stderr: true,
    trackUnmanagedFds: !isMainThread,
    resourceLimits: { maxYoungGenerationSizeMb: 2 },
  })
  return { worker, ...shared, pipe: undefined, isReady: false, wasUsed: false, calls: [] }
}

/** Small calls queue on the thread itself. Otherwise each would cost a turn of the application's event loop. */
function mayQueue({ volume, isBulk, request, bytes }: DiskCall, running: DiskCall): boolean {
  const isSmall = !isBulk && request[0] !== 'read' && (bytes?.length ?? 0) <= QUEUED_BYTES_MAX
  return isSmall && !running.isBulk && running.volume === volume
}

function begin(thread: DiskThread, pending: PendingCall): void {
  const { request, bytes } = pending.call
  const isQueued = thread.calls.push(pending) > 1
  thread.wasUsed = true
  const isShared = request[0] === 'write' && !isQueued && bytes !== undefined
  if (isShared) thread.bytes.set(bytes)
  if (isShared && bytes.length > 0 && typeof request[3] === 'number') {
    thread.write[0] = request[1] as number
    thread.write[1] = bytes.length
    thread.write[2] = request[3]
  } else thread.worker.postMessage([isQueued && bytes !== undefined ? new Uint8Array(bytes) : undefined, ...request])
  Atomics.add(thread.words, CALLS, 1)
  Atomics.notify(thread.words, CALLS)
}

function isBlocked({ words }: DiskThread): boolean {
  return Atomics.load(words, IS_IN_CALL) === 1
}

export const diskThreads = new DiskThreads()
