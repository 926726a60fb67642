// The portable engine's replacement for descriptors and epoll. Callbacks of Node.js only queue their input in a
// source, so the ring's loop runs the node in whole turns, as it does natively. Waiting is left to Node.js.

import { Epoll } from '../../../base/sys/layout.js'
import type { PollSet } from '../socket-types.js'

/** The open sources of this thread. Their numbers are never reused, and mean nothing to the kernel. */
const sources = new Map<number, PollSource>()
let nextFd = 0

export function pollSourceOf(fd: number): PollSource | undefined {
  return sources.get(fd)
}

export class PollSource {
  readonly fd = nextFd++
  /** The number of unread items. */
  pending = 0
  /** Set while a poll set watches this source. */
  onInput: (() => void) | undefined

  constructor() {
    sources.set(this.fd, this)
  }

  signal(): void {
    this.pending++
    this.onInput?.()
  }

  close(): void {
    this.pending = 0
    sources.delete(this.fd)
  }
}

export class PortablePoll implements PollSet {
  onInput: (() => void) | undefined
  #watched: readonly { readonly source: PollSource; readonly tag: number }[] = []
  readonly #ready: number[] = []

  /** The number of unread items in all watched sources. */
  get pending(): number {
    let count = 0
    for (const { source } of this.#watched) count += source.pending
    return count
  }

  add(fd: number, _events: number, tag: number): void {
    const source = sources.get(fd)
    if (source === undefined) throw new RangeError(`descriptor ${fd} is not open`)
    source.onInput = this.onInput
    this.#watched = [...this.#watched, { source, tag }]
  }

  modify(): void {
    throw new TypeError('the portable engine polls only for input')
  }

  remove(fd: number): void {
    for (const { source } of this.#watched) if (source.fd === fd) source.onInput = undefined
    this.#watched = this.#watched.filter(({ source }) => source.fd !== fd)
  }

  /** Returns the number of sources with input, at once. */
  wait(): number {
    let count = 0
    for (const { source, tag } of this.#watched) if (source.pending > 0) this.#ready[count++] = tag
    return count
  }

  tagAt(index: number): number {
    return this.#ready[index]!
  }

  eventsAt(): number {
    return Epoll.IN
  }

  close(): void {
    for (const { source } of this.#watched) this.remove(source.fd)
  }
}
