// Reports readable datagram sockets, which Node cannot do: a helper thread waits for all such sockets of this thread.
// It reports a socket once, and again only after this thread has emptied it. In: descriptors. Out: calls. The helper
// starts with the first socket and stops with the last.

import { Worker } from 'node:worker_threads'
import { EventPoll } from '../../base/sys/epoll.js'
import { openEventFd, signalEventFd } from '../../base/sys/eventfd.js'
import { Epoll } from '../../base/sys/layout.js'
import { BUNDLE_ADVICE, hasPackageFile, packageFile } from '../../base/sys/package-files.js'
import { closeFd } from '../../base/sys/thread-fd.js'

export interface WatchWorkerData {
  /** Descriptor of the set of sockets to wait for. */
  readonly epoll: number
  /** Shared memory with the words listed in WatchWord. */
  readonly words: SharedArrayBuffer
}

export const WatchWord = {
  /** Set to 1 to stop the watcher thread. */
  STOP: 0,
  /** Set by the watcher thread once it has started. */
  UP: 1,
} as const
const WATCH_BYTES = 8

/** The tag of the descriptor that wakes the watcher thread. As a message, it means that the thread has started. */
export const WAKE_TAG = 0
/** How long an exiting process waits for a watcher thread that is still starting, which would abort if interrupted. */
const UP_MS = 1000

class Helper {
  readonly #poll = new EventPoll()
  readonly #wakeFd = openEventFd()
  readonly #words = new Int32Array(new SharedArrayBuffer(WATCH_BYTES))
  readonly #worker: Worker
  readonly #watches = new Map<number, () => void>()
  #lastTag = WAKE_TAG

  constructor() {
    this.#poll.add(this.#wakeFd, Epoll.IN, WAKE_TAG)
    const data: WatchWorkerData = { epoll: this.#poll.fd, words: this.#words.buffer as SharedArrayBuffer }
    this.#worker = new Worker(packageFile('bin/datagram-thread.cjs'), { workerData: data })
    this.#worker.on('message', (tag: number) => {
      // Once the watcher thread has started, only the connections' stream sockets need to keep the process alive.
      if (tag === WAKE_TAG) this.#worker.unref()
      else this.#watches.get(tag)?.()
    })
    const atExit = () => {
      this.end()
      Atomics.wait(this.#words, WatchWord.UP, 0, UP_MS)
    }
    process.on('exit', atExit)
    this.#worker.on('exit', () => {
      process.off('exit', atExit)
      this.#poll.close()
      closeFd(this.#wakeFd)
    })
  }

  add(fd: number, readable: () => void): number {
    const tag = ++this.#lastTag
    this.#watches.set(tag, readable)
    this.#poll.add(fd, Epoll.IN | Epoll.ONESHOT, tag)
    return tag
  }

  rearm(fd: number, tag: number): void {
    this.#poll.modify(fd, Epoll.IN | Epoll.ONESHOT, tag)
  }

  remove(fd: number, tag: number): void {
    this.#poll.remove(fd)
    this.#watches.delete(tag)
  }

  get idle(): boolean {
    return this.#watches.size === 0
  }

  end(): void {
    Atomics.store(this.#words, WatchWord.STOP, 1)
    signalEventFd(this.#wakeFd)
  }
}

let helper: Helper | undefined

export class DatagramWatch {
  readonly #fd: number
  readonly #helper: Helper
  readonly #tag: number
  #told = false

  static open(fd: number, readable: () => void): DatagramWatch {
    if (!hasPackageFile('bin/datagram-thread.cjs')) {
      throw new Error(`the daemon serves over datagram sockets, which need a thread of their own; ${BUNDLE_ADVICE}`)
    }
    helper ??= new Helper()
    return new DatagramWatch(helper, fd, readable)
  }

  private constructor(owner: Helper, fd: number, readable: () => void) {
    this.#helper = owner
    this.#fd = fd
    this.#tag = owner.add(fd, () => {
      this.#told = true
      readable()
    })
  }

  /** Call this once the socket is empty, to be notified when it is readable again. */
  rearm(): void {
    if (!this.#told) return
    this.#told = false
    this.#helper.rearm(this.#fd, this.#tag)
  }

  /** Stops watching. Call this before closing the socket. */
  close(): void {
    this.#helper.remove(this.#fd, this.#tag)
    if (!this.#helper.idle) return
    this.#helper.end()
    if (helper === this.#helper) helper = undefined
  }
}
