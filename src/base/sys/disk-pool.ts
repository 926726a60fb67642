// Makes disk calls on the thread pool of Node.js, in programs that have no application to share it with. In: calls,
// each for one volume. Out: their results. Unlike a worker, a thread of the pool has no heap and starts at once.

import fs from 'node:fs'
import { DISK_THREADS_MAX, type DiskCall, type DiskRunner, mayTakeThread, type PendingCall } from './disk-calls.js'
import { diskThreads } from './disk-threads.js'

/** For files that are not stored state, such as certificates. */
const SPARE_THREADS = 4
/** libuv lets name lookups take half of the pool. They and hung disks must not starve each other. */
const POOL_THREADS = 2 * (DISK_THREADS_MAX + SPARE_THREADS)
const EXIT_CHECK_MS = 50

type Callback = (error: Error | null, result?: unknown) => void

export class DiskPool implements DiskRunner {
  readonly #running: PendingCall[] = []
  readonly #waiting: PendingCall[] = []

  run(call: DiskCall): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const pending = { call, resolve, reject, isAbandoned: false }
      if (!this.#begin(pending)) this.#waiting.push(pending)
    })
  }

  abandon(volume: string): void {
    for (const pending of [...this.#running, ...this.#waiting]) pending.isAbandoned ||= pending.call.volume === volume
  }

  get isStuck(): boolean {
    return this.#running.some(({ isAbandoned }) => isAbandoned)
  }

  get isAwaited(): boolean {
    return [...this.#running, ...this.#waiting].some(({ isAbandoned }) => !isAbandoned)
  }

  /** False if the call must wait. */
  #begin(pending: PendingCall): boolean {
    const running = this.#running
    if (running.length >= DISK_THREADS_MAX) return false
    if (running.length > 0 && !mayTakeThread(pending.call, running)) return false
    running.push(pending)
    try {
      submit(pending.call, (error, result) => this.#finish(pending, error, result))
    } catch (error) {
      queueMicrotask(() => this.#finish(pending, error as Error, undefined))
    }
    return true
  }

  #finish(pending: PendingCall, error: Error | null, result: unknown): void {
    this.#running.splice(this.#running.indexOf(pending), 1)
    if (error) pending.reject(error)
    else pending.resolve(result)
    const begun = this.#waiting.findIndex(next => this.#begin(next))
    if (begun >= 0) this.#waiting.splice(begun, 1)
  }
}

function submit({ request, bytes }: DiskCall, callback: Callback): void {
  const name = request[0]
  const call = (name === 'realpath' ? fs.realpath.native : fs[name as keyof typeof fs]) as (...args: unknown[]) => void
  if (bytes === undefined) call(...request.slice(1), callback)
  else call(request[1], bytes, 0, request[2], request[3], callback)
}

/** libuv reads the size at the pool's first use, which may be over. Only new threads prove that it is large enough. */
function startPool(): boolean {
  const countThreads = (): number => fs.readdirSync('/proc/self/task').length
  const isChosen = process.env.UV_THREADPOOL_SIZE !== undefined
  try {
    const before = countThreads()
    if (!isChosen) process.env.UV_THREADPOOL_SIZE = `${POOL_THREADS}`
    fs.access('/proc', () => {})
    return countThreads() - before >= POOL_THREADS
  } catch {
    return false
  } finally {
    if (!isChosen) delete process.env.UV_THREADPOOL_SIZE
  }
}

/** Runs all of a program with its disk calls on the pool. Without /proc, or with a small pool, they stay on workers. */
export async function withDiskPool<Result>(program: () => Promise<Result>): Promise<Result> {
  if (!diskThreads.isEnabled || !startPool()) return program()
  const pool = new DiskPool()
  diskThreads.substitute = pool
  try {
    return await program()
  } finally {
    // A call on the pool cannot be unreferenced.
    setInterval(() => pool.isStuck && !pool.isAwaited && process.exit(), EXIT_CHECK_MS).unref()
  }
}
