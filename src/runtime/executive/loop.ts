// The real event loop: one thread that waits in epoll, reads the ring's sockets, runs the node and sends its output,
// all synchronously. It drives one node, whose network is the transport. Other event sources (wake-ups from other
// threads, IPC) are added as descriptors with handlers. It does not interpret messages.

import { performance } from 'node:perf_hooks'
import { earlier } from '../../base/deadlines.js'
import type { LogSink } from '../../base/log-types.js'
import { EPOLL_WAIT_MAX_MS, EventPoll } from '../../base/sys/epoll.js'
import type { SysError } from '../../base/sys/errno.js'
import { clearEventFd, openEventFd } from '../../base/sys/eventfd.js'
import { Epoll } from '../../base/sys/layout.js'
import { lockMemory } from '../../base/sys/thread.js'
import { closeFd } from '../../base/sys/thread-fd.js'
import type { DrivenNode, NodeOutput } from '../../engine/node/types.js'
import type { DriverOptions } from '../net/driver.js'
import { socketLayer } from '../net/socket-layer.js'
import type { PollSet } from '../net/socket-types.js'
import type { TransportConfig } from '../net/transport.js'
import type { PauseRecord } from './pause-record.js'
import { KnetTransport } from './transport/knet.js'
import { PlainTransport } from './transport/plain.js'
import { type RingsParts, RingsTransport } from './transport/rings.js'
import type { FdHandler, RingTransport, TransportEnvironment } from './transport/transport.js'

/**
 * The loop yields to Node.js after this much work or sleep, so that promises and weak references are processed. A yield
 * costs more than a token visit, and one that a sleep has made due delays the message that ends the sleep.
 */
const YIELD_AFTER_WORK_MS = 100
const YIELD_AFTER_SLEEP_MS = 1000
const PAUSE_MARK_MS = 100
export const SLEEP_MAX_MS = 250
/** Maximum timer expirations per turn. A single-node ring runs on timers alone, and must not starve the sockets. */
const EXPIRATIONS_PER_TURN = 16

export interface RingLoopOptions extends DriverOptions {
  /** A counter in shared memory that is incremented on every turn, so that another thread can detect stalls. */
  readonly heartbeat?: Int32Array
  readonly pauses?: PauseRecord
  /** Required by the `rings` transport (wires 1.4 and 2.4). */
  readonly rings?: RingsParts
  /** How long `run` sleeps when nothing is due, in ms. Defaults to 250. */
  readonly sleepMaxMs?: number
}

/** A component that runs in the loop alongside the node, and does a bounded amount of work per turn. */
export interface LoopWorker {
  /** Called after the descriptors and the node have been served. Returns true if it did any work. */
  work(now: number): boolean
  /**
   * The latest time at which `work` must run again: in the past if work is pending, Infinity if only a descriptor can
   * bring any.
   */
  nextDeadline(): number
  /** Called before the loop sleeps: may wait a few microseconds for work and do it. Returns true if it did any. */
  linger?(clock: () => number): boolean
  /** True when there is work that no descriptor has reported yet. */
  readonly isWanted?: boolean
}

/** Returns an equivalent of `performance.now`, which spends more time on checking its receiver than on the clock. */
function monotonicClock(): () => number {
  const { hrtime } = process
  const [firstSecond, nanoseconds] = hrtime()
  const offsetMs = performance.now() - nanoseconds / 1e6
  return () => {
    const time = hrtime()
    return (time[0] - firstSecond) * 1e3 + time[1] / 1e6 + offsetMs
  }
}

export class RingLoop implements TransportEnvironment {
  readonly output: NodeOutput
  readonly transport: RingTransport
  readonly log: LogSink
  readonly sockets = socketLayer()
  /** The clock that is passed to the node. */
  readonly clock: () => number
  /** The latest reading of `clock`, which is never older than the current turn's wait. */
  now = Number.NEGATIVE_INFINITY
  readonly #options: RingLoopOptions
  readonly #poll: PollSet
  readonly #handlers = new Map<number, FdHandler>()
  readonly #tags = new Map<number, number>()
  readonly #wakers = new Set<number>()
  #workers: readonly LoopWorker[] = []
  readonly #heartbeat: Int32Array
  #nextTag = 1
  #node: DrivenNode | undefined
  #closed = false
  /** The time spent in waits since the last yield. */
  #sleptMs = 0

  constructor(options: RingLoopOptions, poll: PollSet = new EventPoll()) {
    this.#poll = poll
    const { transport, log } = options
    this.#options = options
    this.log = log
    const read = options.clock ?? monotonicClock()
    this.clock = () => {
      const now = read()
      this.now = now
      return now
    }
    this.#heartbeat = options.heartbeat ?? new Int32Array(1)
    this.transport = this.#createTransport(transport)
    this.output = {
      network: this.transport,
      persistRingSequence: seq => options.ringId.write(seq),
      shutdownRequested: options.shutdownRequested,
      log,
    }
  }

  /** Attaches the node to drive. The next turn tries to start it. */
  attach(node: DrivenNode): void {
    this.#node = node
    this.transport.attach(node, this.#options.ringId.sequence)
  }

  /** Listens to a further descriptor (level-triggered; `Epoll.IN` and so on). */
  addFd(fd: number, events: number, handler: FdHandler): void {
    const tag = this.#nextTag++
    this.#poll.add(fd, events, tag)
    this.#tags.set(fd, tag)
    this.#handlers.set(tag, handler)
  }

  modifyFd(fd: number, events: number): void {
    const tag = this.#tags.get(fd)
    if (tag === undefined) throw new RangeError(`descriptor ${fd} was not added`)
    this.#poll.modify(fd, events, tag)
  }

  /** Stops watching a descriptor. Call this before closing it. */
  removeFd(fd: number): void {
    const tag = this.#tags.get(fd)
    if (tag === undefined) return
    this.#poll.remove(fd)
    this.#tags.delete(fd)
    this.#handlers.delete(tag)
  }

  /**
   * Creates an eventfd through which other threads wake this loop with `signalEventFd`. `handler` runs in the loop's
   * thread.
   */
  addWaker(handler: (now: number) => void): number {
    const fd = openEventFd()
    this.#wakers.add(fd)
    this.addFd(fd, Epoll.IN, now => {
      clearEventFd(fd)
      handler(now)
    })
    return fd
  }

  addWorker(worker: LoopWorker): void {
    this.#workers = [...this.#workers, worker]
  }

  /**
   * Runs one loop iteration: waits for events for at most `maxWaitMs` (capped at EPOLL_WAIT_MAX_MS), then does a
   * bounded amount of work. Returns false if there was none. Throws if the ring is unreachable or its state cannot be
   * persisted.
   */
  turn(maxWaitMs: number): boolean {
    const node = this.#node
    if (node === undefined) throw new Error('no node attached')
    Atomics.add(this.#heartbeat, 0, 1)
    let began = this.clock()
    let transportDue = this.transport.nextDeadline()
    if (transportDue <= began) {
      this.transport.expire(began)
      // Send pings before the loop sleeps. They carry a timestamp, so any delay here would count as network latency.
      this.transport.flush()
      began = this.clock()
      transportDue = this.transport.nextDeadline()
    }
    const nodeDue = node.nextDeadline()
    let waitMs = this.#waitMs(earlier(nodeDue, transportDue), began, maxWaitMs)
    if (waitMs > 0 && this.#linger()) waitMs = 0
    const ready = this.#poll.wait(waitMs)
    const now = this.clock()
    if (waitMs > 0) this.#sleptMs += now - began
    for (let i = 0; i < ready; i++) {
      const handler = this.#handlers.get(this.#poll.tagAt(i))
      // An earlier handler of this turn may have taken this descriptor away.
      if (handler !== undefined) handler(now, this.#poll.eventsAt(i))
    }
    // A deadline that the handlers have made earlier is found by the next turn, which does not wait then.
    let worked = (nodeDue <= now && this.#expire(node)) || ready > 0
    const workers = this.#workers
    for (let i = 0; i < workers.length; i++) if (workers[i]!.work(now)) worked = true
    this.transport.flush()
    return worked
  }

  /** Runs turns until `shouldStop` returns true, yielding to Node.js in between. Rejects if a turn throws. */
  run(shouldStop: () => boolean): Promise<void> {
    const { sleepMaxMs = SLEEP_MAX_MS, pauses } = this.#options
    return new Promise((resolve, reject) => {
      const slice = () => {
        try {
          const began = this.clock()
          let markAt = began
          this.#sleptMs = 0
          while (this.#sleptMs < YIELD_AFTER_SLEEP_MS && this.now - began - this.#sleptMs < YIELD_AFTER_WORK_MS) {
            if (this.now >= markAt) {
              pauses?.mark()
              markAt = this.now + PAUSE_MARK_MS
            }
            if (shouldStop() || this.#closed) return resolve()
            this.turn(sleepMaxMs)
          }
          setImmediate(slice)
        } catch (error) {
          reject(error)
        }
      }
      slice()
    })
  }

  /** Lets the node multicast its leave message, at once. */
  leave(): void {
    this.#node?.leave(this.clock())
    this.transport.flush()
  }

  /** Locks the datagram buffers in memory. Returns the error if that is not allowed. */
  lockMemory(): SysError | undefined {
    for (const arena of this.transport.arenas) {
      const refused = lockMemory(arena)
      if (refused !== undefined) return refused
    }
    return undefined
  }

  /** Closes all descriptors. No method may be called afterwards. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.transport.close()
    for (const fd of this.#wakers) closeFd(fd)
    this.#poll.close()
  }

  /** How long the loop may sleep before a timer or a worker is due; 0 or less if one is. */
  protected idleMs(maxWaitMs: number): number {
    return this.#waitMs(Math.min(this.#node!.nextDeadline(), this.transport.nextDeadline()), this.clock(), maxWaitMs)
  }

  #createTransport(config: TransportConfig): RingTransport {
    if (config.transport === 'knet') return new KnetTransport(config, this)
    if (config.transport !== 'rings') return new PlainTransport(config, this)
    const { rings } = this.#options
    if (rings === undefined) throw new TypeError("redundant rings need the option 'rings'")
    return new RingsTransport(config, rings, this)
  }

  #waitMs(deadline: number, now: number, maxWaitMs: number): number {
    let until = deadline
    const workers = this.#workers
    for (let i = 0; i < workers.length; i++) until = earlier(until, workers[i]!.nextDeadline())
    // Whole milliseconds, rounded up: waking early would only mean to wait again.
    return earlier(Math.ceil(until - now), earlier(maxWaitMs, EPOLL_WAIT_MAX_MS))
  }

  #linger(): boolean {
    let worked = false
    const workers = this.#workers
    for (let i = 0; i < workers.length; i++) if (workers[i]!.linger?.(this.clock) === true) worked = true
    return worked
  }

  #isWanted(): boolean {
    for (const worker of this.#workers) if (worker.isWanted === true) return true
    return false
  }

  #expire(node: DrivenNode): boolean {
    let i = 0
    for (; i < EXPIRATIONS_PER_TURN; i++) {
      const now = this.clock()
      if (node.nextDeadline() > now || (i > 0 && this.#isWanted())) break
      node.expire(now)
    }
    return i > 0
  }
}
