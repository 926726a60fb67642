// Outgoing frames, stored back to back so that one system call can send many. A run is a series of equal-sized frames
// to the same destinations, of which only the last may be shorter. Pure bookkeeping over memory that the driver
// supplies.

/** The kernel's limits for one segmented send. */
export const RUN_SEGMENTS_MAX = 64
export const RUN_BYTES_MAX = 65507

export class SendRuns {
  readonly bytes: Uint8Array
  /** Parallel arrays, `count` in use: where a run starts, its length, the size of its segments and their number. */
  readonly starts: Uint32Array
  readonly lengths: Uint32Array
  readonly segments: Uint32Array
  readonly frames: Uint32Array
  count = 0
  #used = 0
  /** True while more frames can be appended to the last run. */
  #open = false

  /** `bytes` holds the frames; at most `runsMax` runs are kept before the caller has to send. */
  constructor(bytes: Uint8Array, runsMax: number) {
    this.bytes = bytes
    this.starts = new Uint32Array(runsMax)
    this.lengths = new Uint32Array(runsMax)
    this.segments = new Uint32Array(runsMax)
    this.frames = new Uint32Array(runsMax)
  }

  get empty(): boolean {
    return this.count === 0
  }

  /** Whether a frame of this length can be added before the next `clear`. */
  fits(length: number): boolean {
    return this.#used + length <= this.bytes.length && this.count < this.starts.length
  }

  /** Whether a frame of this length can be the end of the last run. */
  extendsLast(length: number): boolean {
    const last = this.count - 1
    return (
      this.#open &&
      length <= this.segments[last]! &&
      this.frames[last]! < RUN_SEGMENTS_MAX &&
      this.lengths[last]! + length <= RUN_BYTES_MAX
    )
  }

  /** Where the next frame goes. */
  get end(): number {
    return this.#used
  }

  /** Copies a unicast frame after the others, without adding it to a run. Returns its offset. */
  putBehind(buf: Uint8Array, off: number, len: number): number {
    this.bytes.set(buf.subarray(off, off + len), this.#used)
    return this.#used
  }

  /** Copies a frame after the others. The caller must have checked `fits`. */
  add(buf: Uint8Array, off: number, len: number): void {
    this.bytes.set(off === 0 && len === buf.length ? buf : buf.subarray(off, off + len), this.#used)
    this.append(len, false)
  }

  /** Adds the frame that was written at `end` to the runs. `apart` starts a new run, whatever the frame's length. */
  append(len: number, apart: boolean): void {
    if (!apart && this.extendsLast(len)) {
      const last = this.count - 1
      this.lengths[last]! += len
      this.frames[last]!++
      if (len < this.segments[last]!) this.#open = false
    } else {
      this.starts[this.count] = this.#used
      this.lengths[this.count] = len
      this.segments[this.count] = len
      this.frames[this.count] = 1
      this.count++
      this.#open = true
    }
    this.#used += len
  }

  /** Whether the next run is a single frame that can be sent as the last segment of this run. */
  takesNext(run: number): boolean {
    const next = run + 1
    const length = this.lengths[run]!
    return (
      next < this.count &&
      this.frames[next] === 1 &&
      this.lengths[next]! <= this.segments[run]! &&
      length === this.frames[run]! * this.segments[run]! &&
      this.frames[run]! < RUN_SEGMENTS_MAX &&
      length + this.lengths[next]! <= RUN_BYTES_MAX
    )
  }

  clear(): void {
    this.count = 0
    this.#used = 0
    this.#open = false
  }
}

/** Maximum number of refused sizes remembered per destination; beyond that, all its runs are sent frame by frame. */
const REFUSALS_MAX = 64

/** Destinations and segment sizes for which the kernel refused a segmented send. */
export class SegmentationMemory {
  readonly #refused = new Map<number, Set<number>>()

  allows(place: number, segment: number): boolean {
    const sizes = this.#refused.get(place)
    return sizes === undefined || (sizes.size < REFUSALS_MAX && !sizes.has(segment))
  }

  refuse(place: number, segment: number): void {
    let sizes = this.#refused.get(place)
    if (sizes === undefined) {
      sizes = new Set()
      this.#refused.set(place, sizes)
    }
    if (sizes.size < REFUSALS_MAX) sizes.add(segment)
  }

  /** Clears the recorded refusals after a route or interface change, so that segmentation is tried again. */
  forget(): void {
    this.#refused.clear()
  }
}
