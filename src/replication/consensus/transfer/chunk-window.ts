// Limits the bytes of a transfer that are sent and not yet delivered, because the heartbeats and commands of the whole
// node queue behind them. In: sent and delivered bytes, and a tick each second. Out: whether another chunk may be sent,
// and its size.

import { DEFAULT_CHUNK_BYTES } from './transfer.js'

/** The largest window, in steps of a snapshot. */
const WINDOW_STEPS = 4
/** The window while it suffices for `LEAST_STEPS_PER_TICK`, as it does on a LAN unless the application is busy. */
const SMALL_WINDOW_STEPS = 1 / 2
const LEAST_STEPS_PER_TICK = 64
/** The smallest window, for a link that is very slow. */
const LEAST_WINDOW_STEPS = 1 / 16
/** The window holds what the link delivers in this part of a tick, 200 ms. */
const QUEUE_TICKS = 1 / 5

export class ChunkWindow {
  readonly #stepBytes: number
  readonly #startBytes: number
  #sentBytes: number
  #deliveredBytes: number
  #deliveredAtTick: number
  #ticks = 0
  /** The window that the speed of the link allows. */
  #linkBytes: number
  /** True if that window has held back the next chunk. */
  #isWaiting = false
  /** Since the last tick: it has done so, and the link has then run empty. */
  #hasWaited = false
  #hasDrained = false

  /** `startBytes` were sent in earlier terms. */
  constructor(stepBytes: number, startBytes: number) {
    this.#stepBytes = stepBytes
    this.#startBytes = startBytes
    this.#sentBytes = startBytes
    this.#deliveredBytes = startBytes
    this.#deliveredAtTick = startBytes
    this.#linkBytes = SMALL_WINDOW_STEPS * stepBytes
  }

  /** Two chunks fit, so that the link stays busy while one is delivered. */
  get chunkBytes(): number {
    return Math.min(DEFAULT_CHUNK_BYTES, Math.ceil(this.#linkBytes / 2))
  }

  /** Call this before each chunk. `isUrgent`: writers wait for the transfer. */
  admits(isUrgent: boolean): boolean {
    const queuedBytes = this.#sentBytes - this.#deliveredBytes
    // The whole window has been delivered at once, so the delay is that of the token or of the event loop.
    // rule: drained-window-grows
    if (this.#isWaiting && queuedBytes === 0) {
      this.#hasDrained = true
      this.#setLinkBytes(2 * this.#linkBytes)
    }
    this.#isWaiting = queuedBytes >= this.#linkBytes
    this.#hasWaited ||= this.#isWaiting
    // The first tick may come at once.
    const isLate = this.#sentBytes - this.#startBytes < (this.#ticks - 1) * LEAST_STEPS_PER_TICK * this.#stepBytes
    const steps = isUrgent || isLate ? WINDOW_STEPS : SMALL_WINDOW_STEPS
    // rule: window-follows-link
    return !this.#isWaiting && queuedBytes < steps * this.#stepBytes
  }

  /** Both take the offset at which a chunk ends. */
  sent(offset: number): void {
    this.#sentBytes = offset
  }

  delivered(offset: number): void {
    this.#deliveredBytes = Math.max(this.#deliveredBytes, offset)
    this.#setLinkBytes(Math.max(this.#linkBytes, this.#measuredBytes))
  }

  get #measuredBytes(): number {
    return (this.#deliveredBytes - this.#deliveredAtTick) * QUEUE_TICKS
  }

  /** `mayLoseChunks`: a C daemon drops a message when its queue is full. */
  tick(mayLoseChunks: boolean): void {
    const isStalled = this.#deliveredBytes === this.#deliveredAtTick
    const isFull = this.#hasWaited || this.#sentBytes > this.#deliveredBytes
    if (this.#ticks++ > 0 && isFull && !this.#hasDrained) this.#setLinkBytes(this.#measuredBytes)
    // rule: only-lost-chunks-reopen-window
    if (mayLoseChunks && isStalled && this.#ticks > 1) {
      this.#deliveredBytes = this.#sentBytes
      this.#isWaiting = false
    }
    this.#deliveredAtTick = this.#deliveredBytes
    this.#hasWaited = false
    this.#hasDrained = false
  }

  #setLinkBytes(bytes: number): void {
    this.#linkBytes = Math.min(Math.max(bytes, LEAST_WINDOW_STEPS * this.#stepBytes), WINDOW_STEPS * this.#stepBytes)
  }
}
