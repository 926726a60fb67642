// POSIX semaphores in memory that two processes share. They are accessed only through the C library, because their
// layout is private to it and a call costs only about 35 ns.

import { Errno } from './errno.js'
import { checkResult, errno, NativeMemory, native, sysError } from './native.js'

const scratch: { value?: NativeMemory; until?: NativeMemory } = {}
const CLOCK_MONOTONIC = 1

export class SharedSemaphore {
  readonly #pointer: bigint

  /**
   * `pointer` is the address of 32 bytes of shared memory, which one of the two processes must initialise with `init`.
   */
  constructor(pointer: bigint) {
    this.#pointer = pointer
  }

  /** Initializes the semaphore to zero. Throws SysError. */
  init(): void {
    checkResult(native().sem_init(this.#pointer, 1, 0), 'sem_init')
  }

  /** Increments the semaphore and wakes a waiter. Overflow is ignored: only the peer can cause it. */
  post(): void {
    native().sem_post(this.#pointer)
  }

  /** Decrements the semaphore without blocking; returns false if it is zero. */
  tryTake(): boolean {
    return native().sem_trywait(this.#pointer) === 0
  }

  /**
   * Decrements the semaphore, blocking for at most `microseconds` while it is zero. Does not block if the C library
   * cannot wait on the monotonic clock.
   */
  take(microseconds: number): boolean {
    const { sem_clockwait } = native()
    if (sem_clockwait === undefined) return this.tryTake()
    scratch.until ??= new NativeMemory(16)
    const [seconds, nanoseconds] = process.hrtime()
    const until = nanoseconds + microseconds * 1000
    scratch.until.setSize(0, seconds + Math.floor(until / 1e9))
    scratch.until.setSize(8, until % 1e9)
    if (sem_clockwait(this.#pointer, CLOCK_MONOTONIC, scratch.until.pointer) === 0) return true
    // Treat any other errno as a timeout or a signal, because V8 may have changed errno since the call.
    if (errno() === Errno.EINVAL) throw sysError(Errno.EINVAL, 'sem_clockwait')
    return false
  }

  get value(): number {
    scratch.value ??= new NativeMemory(8)
    native().sem_getvalue(this.#pointer, scratch.value.pointer)
    return scratch.value.view.getInt32(0, true)
  }
}
