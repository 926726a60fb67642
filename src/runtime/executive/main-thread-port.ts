// The executive's end of the line to the main thread: messages both ways, and the words of memory that both share. In:
// what the executive reports and asks. Out: messages; what the main thread wants. Never waits.

import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import { clearEventFd } from '../../base/sys/eventfd.js'
import type { MapEntry } from '../../engine/services/cfg/types.js'
import type { FromService } from './local-programs.js'
import { type FromExecutive, SERVICE_WAITING_MAX, SharedWord, type StopWish, type ToExecutive } from './protocol.js'
import type { MainThread } from './reconfiguration.js'

export class MainThreadPort implements MainThread {
  /** Rung by the main thread when there are messages, or members of this process have requests. */
  readonly wakerFd: number
  readonly heartbeat: Int32Array
  readonly linesWaiting: Int32Array
  /** Why the node wants to leave in order, and why it shall be gone at once; the first reason counts. */
  leaveReason: string | undefined
  killedReason: string | undefined
  readonly #port: MessagePort
  readonly #words: Int32Array

  constructor(port: MessagePort, shared: SharedArrayBuffer, wakerFd: number) {
    this.#port = port
    this.#words = new Int32Array(shared)
    this.wakerFd = wakerFd
    this.heartbeat = this.#words.subarray(SharedWord.HEARTBEAT, SharedWord.HEARTBEAT + 1)
    this.linesWaiting = this.#words.subarray(SharedWord.LINES_WAITING, SharedWord.LINES_WAITING + 1)
  }

  tell(message: FromExecutive): void {
    this.#port.postMessage(message)
  }

  /** Hands over the messages that have come since the last time. */
  take(handle: (message: ToExecutive) => void): void {
    clearEventFd(this.wakerFd)
    Atomics.store(this.#words, SharedWord.TO_EXECUTIVE, 0)
    for (;;) {
      const received = receiveMessageOnPort(this.#port) as { readonly message: ToExecutive } | undefined
      if (received === undefined) return
      handle(received.message)
    }
  }

  get stopWish(): (typeof StopWish)[keyof typeof StopWish] {
    return Atomics.load(this.#words, SharedWord.STOP) as (typeof StopWish)[keyof typeof StopWish]
  }

  /** It has rung since messages were last taken. */
  get isRung(): boolean {
    return Atomics.load(this.#words, SharedWord.TO_EXECUTIVE) !== 0
  }

  /** It rings again for what comes from now on. The waker stays readable, for messages that may be there. */
  expectRing(): void {
    Atomics.store(this.#words, SharedWord.TO_EXECUTIVE, 0)
  }

  /** Wakes the main thread for the members of groups that live there, if it does not know already. */
  ringMembers(): void {
    if (Atomics.exchange(this.#words, SharedWord.TO_MAIN, 1) === 0) Atomics.notify(this.#words, SharedWord.TO_MAIN)
  }

  /** A service tells the program. False: too much waits for the program already. */
  tellProgram(message: FromService): boolean {
    this.tell({ type: 'service', message })
    return Atomics.add(this.#words, SharedWord.SERVICE_WAITING, 1) < SERVICE_WAITING_MAX
  }

  readConfiguration(): void {
    this.tell({ type: 'readConfiguration' })
  }

  reopenLogFiles(): void {
    this.tell({ type: 'reopenLogFiles' })
  }

  loggingChanged(entries: readonly MapEntry[]): void {
    this.tell({ type: 'loggingChanged', entries })
  }

  leaveWanted(reason: string): void {
    this.leaveReason ??= reason
    this.tell({ type: 'leaveWanted', reason })
  }

  killed(reason: string): void {
    this.killedReason ??= reason
  }

  /** The executive has ended: a main thread that waits for that is let go. */
  close(): void {
    Atomics.store(this.#words, SharedWord.STOPPED, 1)
    Atomics.notify(this.#words, SharedWord.STOPPED)
    this.#port.close()
  }
}
