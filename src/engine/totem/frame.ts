// Frames: fixed pieces of memory that hold one message each. A frame is taken from the pool and filled by process
// groups or from the network. It moves from the send queue to the sort queue without copying, and returns to the pool
// when the ring releases the message. Once the pool has grown to the working set, nothing is allocated per message.

export class Frame {
  readonly buf: Uint8Array
  readonly off: number
  /** The frame's capacity in bytes, starting at `off`. */
  readonly capacity: number
  /** The number of bytes in use, starting at `off`. */
  len = 0
  /** For a multicast: its originator, whether it uses the opposite byte order, and whether it is a recovery wrapper. */
  origin = 0
  originNodeId = 0
  foreign = false
  wrapper = false

  constructor(buf: Uint8Array, off: number, capacity: number) {
    this.buf = buf
    this.off = off
    this.capacity = capacity
  }
}

/** The number of frames allocated together, as one slab, when the pool is empty. */
const FRAMES_PER_SLAB = 64

export class FramePool {
  /** Capacity of an ordinary frame, in bytes. */
  readonly frameSize: number
  readonly #free: Frame[] = []
  #made = 0

  constructor(frameSize: number) {
    this.frameSize = frameSize
  }

  /** A frame of at least `capacity` bytes. One larger than `frameSize` is allocated singly and not kept. */
  take(capacity = this.frameSize): Frame {
    if (capacity > this.frameSize) return new Frame(new Uint8Array(capacity), 0, capacity)
    let frame = this.#free.pop()
    if (frame === undefined) {
      const slab = new Uint8Array(FRAMES_PER_SLAB * this.frameSize)
      for (let i = FRAMES_PER_SLAB - 1; i > 0; i--) this.#free.push(new Frame(slab, i * this.frameSize, this.frameSize))
      frame = new Frame(slab, 0, this.frameSize)
      this.#made += FRAMES_PER_SLAB
    }
    frame.len = 0
    frame.foreign = false
    frame.wrapper = false
    return frame
  }

  /** Returns a frame to the pool. The caller must not use it afterwards. */
  give(frame: Frame): void {
    if (frame.capacity === this.frameSize) this.#free.push(frame)
  }

  get freeCount(): number {
    return this.#free.length
  }

  /** The number of pooled frames that are currently in use. */
  get inUse(): number {
    return this.#made - this.#free.length
  }
}
