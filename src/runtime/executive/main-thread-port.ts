// The executive's end of the channel to the main thread: messages in both directions, and shared memory words. In: the
// executive's reports and requests. Out: messages, and the main thread's commands. Only `awaitRing` blocks.

import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import { clearEventFd, signalEventFd } from '../../base/sys/eventfd.js'
import type { MapEntry } from '../../engine/services/cfg/types.js'
import type { FromService } from './local-programs.js'
import type { FromPeers } from './peers.js'
import {
  type FromExecutive,
  PAUSES_OFFSET,
  SERVICE_WAITING_MAX,
  SharedWord,
  SIDE_WAITING_MAX,
  type StopWish,
  type ToExecutive,
} from './protocol.js'
import type { MainThread } from './reconfiguration.js'

export class MainThreadPort implements MainThread {
  /** Signalled by the main thread when there are messages, or when in-process members have requests. */
  readonly wakerFd: number | undefined
  readonly heartbeat: Int32Array
  readonly pauseSlots: BigInt64Array
  readonly linesWaiting: Int32Array
  /** The reasons for a graceful shutdown and for an immediate exit. The first reason of each kind is kept. */
  leaveReason: string | undefined
  killedReason: string | undefined
  readonly #port: MessagePort
  /** Messages that Node.js has passed to the listener of `onMessage`. */
  readonly #delivered: ToExecutive[] = []
  readonly #words: Int32Array
  readonly #mainWakerFd: number | undefined

  constructor(port: MessagePort, shared: SharedArrayBuffer, wakerFd: number | undefined, mainWakerFd?: number) {
    this.#mainWakerFd = mainWakerFd
    this.#port = port
    this.#words = new Int32Array(shared)
    this.wakerFd = wakerFd
    this.heartbeat = this.#words.subarray(SharedWord.HEARTBEAT, SharedWord.HEARTBEAT + 1)
    this.pauseSlots = new BigInt64Array(shared, PAUSES_OFFSET)
    this.linesWaiting = this.#words.subarray(SharedWord.LINES_WAITING, SharedWord.LINES_WAITING + 1)
  }

  tell(message: FromExecutive): void {
    this.#port.postMessage(message)
  }

  /** For a loop without `wakerFd`: calls `wake` when there is a message to take. */
  onMessage(wake: () => void): void {
    this.#port.on('message', (message: ToExecutive) => {
      this.#delivered.push(message)
      wake()
    })
  }

  /** Calls `handle` for each message that the main thread has sent since the last call. */
  take(handle: (message: ToExecutive) => void): void {
    if (this.wakerFd !== undefined) clearEventFd(this.wakerFd)
    Atomics.store(this.#words, SharedWord.TO_EXECUTIVE, 0)
    while (this.#delivered.length > 0) handle(this.#delivered.shift()!)
    for (;;) {
      const received = receiveMessageOnPort(this.#port) as { readonly message: ToExecutive } | undefined
      if (received === undefined) return
      handle(received.message)
    }
  }

  get stopWish(): (typeof StopWish)[keyof typeof StopWish] {
    return Atomics.load(this.#words, SharedWord.STOP) as (typeof StopWish)[keyof typeof StopWish]
  }

  /** Whether the main thread has signalled since messages were last taken. */
  get isRung(): boolean {
    return Atomics.load(this.#words, SharedWord.TO_EXECUTIVE) !== 0
  }

  /**
   * Clears the signal flag, so that the main thread signals again for new work. The waker stays readable for pending
   * messages.
   */
  expectRing(): void {
    Atomics.store(this.#words, SharedWord.TO_EXECUTIVE, 0)
  }

  /** Wakes the main thread for its group members, unless a wake-up is already pending. */
  ringMembers(): void {
    if (Atomics.exchange(this.#words, SharedWord.TO_MAIN, 1) !== 0) return
    if (this.#mainWakerFd === undefined) Atomics.notify(this.#words, SharedWord.TO_MAIN)
    else signalEventFd(this.#mainWakerFd)
  }

  /** Sends a service's message to the in-process client. Returns false if too many are already queued. */
  tellProgram(message: FromService): boolean {
    this.tell({ type: 'service', message })
    return Atomics.add(this.#words, SharedWord.SERVICE_WAITING, 1) < SERVICE_WAITING_MAX
  }

  tellPeers(message: FromPeers): void {
    if (message.kind === 'datagram') {
      if (Atomics.load(this.#words, SharedWord.SIDE_WAITING) >= SIDE_WAITING_MAX) return
      Atomics.add(this.#words, SharedWord.SIDE_WAITING, 1)
    }
    this.tell({ type: 'peers', message })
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

  /** Marks the executive as stopped, and wakes a main thread that waits for that. */
  close(): void {
    Atomics.store(this.#words, SharedWord.STOPPED, 1)
    Atomics.notify(this.#words, SharedWord.STOPPED)
    this.#port.close()
  }
}
