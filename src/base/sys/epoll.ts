// An epoll wrapper, the only place where the executive thread blocks. Each registered descriptor carries a tag chosen
// by the caller; `wait` stores the ready descriptors in a table that is read by index.

import { Errno } from './errno.js'
import { Epoll, LAYOUT } from './layout.js'
import { checkResult, errno, type Native, NativeMemory, native, sysError } from './native.js'
import { closeFd, closeWithThread } from './thread-fd.js'

/** Maximum number of events per wait; further events stay ready for the next wait. */
export const EPOLL_EVENTS_MAX = 64
/** The maximum duration of one wait, because a thread that blocks indefinitely cannot be terminated. */
export const EPOLL_WAIT_MAX_MS = 1000

export class EventPoll {
  readonly fd: number
  readonly #events = new NativeMemory(EPOLL_EVENTS_MAX * LAYOUT.epollEventSize)
  readonly #one = new NativeMemory(LAYOUT.epollEventSize)
  readonly #libc: Native

  /** Creates an epoll set, or wraps one that another thread created. */
  constructor(fd?: number) {
    this.#libc = native()
    this.fd = fd ?? closeWithThread(checkResult(this.#libc.epoll_create1(Epoll.CLOEXEC), 'epoll_create1'))
  }

  /** Registers a descriptor. `tagAt` returns its `tag`, which must be below 2^32, when the descriptor is ready. */
  add(fd: number, events: number, tag: number): void {
    this.#control(Epoll.CTL_ADD, fd, events, tag)
  }

  modify(fd: number, events: number, tag: number): void {
    this.#control(Epoll.CTL_MOD, fd, events, tag)
  }

  remove(fd: number): void {
    this.#control(Epoll.CTL_DEL, fd, 0, 0)
  }

  /**
   * Waits for at most EPOLL_WAIT_MAX_MS. Returns the number of ready descriptors, or 0 if a signal interrupted the
   * wait.
   */
  wait(timeoutMs: number): number {
    const limit = Math.max(0, Math.min(timeoutMs, EPOLL_WAIT_MAX_MS))
    const ready = this.#libc.epoll_wait(this.fd, this.#events.pointer, EPOLL_EVENTS_MAX, limit)
    if (ready >= 0) return ready
    const reason = errno()
    if (reason === Errno.EINTR) return 0
    throw sysError(reason, 'epoll_wait')
  }

  tagAt(index: number): number {
    return this.#events.words[(index * LAYOUT.epollEventSize + LAYOUT.epollEventData) >> 2]!
  }

  eventsAt(index: number): number {
    return this.#events.words[(index * LAYOUT.epollEventSize) >> 2]!
  }

  close(): void {
    closeFd(this.fd)
  }

  #control(operation: number, fd: number, events: number, tag: number): void {
    this.#one.words[0] = events
    this.#one.words[LAYOUT.epollEventData >> 2] = tag
    checkResult(this.#libc.epoll_ctl(this.fd, operation, fd, this.#one.pointer), 'epoll_ctl')
  }
}
