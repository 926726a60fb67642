// Shared code of the throughput benchmarks cpgbench and evsbench (spec: tools 10): timed rounds that send messages of
// one size as fast as the ring accepts them, and the result line of a round.

import type { Member } from '../connection/core/events.js'
import { getopt } from './getopt.js'
import { Failure, type Terminal } from './tool.js'

/** The default length of a round, as in the C tools. */
const SECONDS = 10
/** The size of one batch of sends: large enough that the daemon never waits for the next message. */
const BATCH_BYTES = 1 << 20
const BATCH_MESSAGES = 256
/** The number of batches that may be sent but not yet delivered back to this process. */
const BATCHES = 4

/** Parses the command line and returns the length of a round in seconds, or undefined after printing the help. */
export function roundSeconds(
  program: string,
  args: readonly string[],
  terminal: Terminal,
  what: string,
): number | undefined {
  let seconds = SECONDS
  for (const { name, value } of getopt(program, args, { short: 't:h', long: { help: 'h' } }).options) {
    if (name === '?') throw new Failure(value)
    if (name === 'h') {
      terminal.out(`usage: ${program} [-t SECONDS]\n\n${what}\nEach round takes SECONDS (default ${SECONDS}).`)
      return undefined
    }
    seconds = Number(value)
    if (!(seconds > 0 && Number.isFinite(seconds))) throw new Failure(`'${value}' is not a valid number of seconds`)
  }
  return seconds
}

export interface Round {
  /** The number of messages that the ring accepted. */
  readonly writes: number
  /** The number of messages received from any sender. */
  readonly received: number
  readonly seconds: number
}

/**
 * Sends as fast as its own messages are delivered back. Without this pacing, the daemon's queue
 * would grow without bound.
 */
export class GroupLoad {
  readonly #self: number
  #received = 0
  /** The number of messages sent but not yet delivered back. */
  #away = 0
  /** The error that closed a group, after which nothing more is delivered. */
  #lost: Error | undefined
  #room: { readonly most: number; resolve(): void; reject(error: Error): void } | undefined

  constructor(nodeId: number) {
    this.#self = nodeId
  }

  /** Call this when delivery stops. */
  ended(error: Error | undefined): void {
    this.#lost = error
    if (error !== undefined) this.#room?.reject(error)
  }

  async round(seconds: number, bytes: number, send: (data: Uint8Array) => Promise<void>): Promise<Round> {
    const data = new Uint8Array(bytes)
    const batch = Math.max(1, Math.min(BATCH_MESSAGES, Math.floor(BATCH_BYTES / bytes)))
    const began = performance.now()
    let writes = 0
    let passed = 0
    this.#received = 0
    do {
      this.#away += batch
      await Promise.all(Array.from({ length: batch }, () => send(data)))
      writes += batch
      await this.#roomFor(BATCHES * batch)
      passed = (performance.now() - began) / 1000
    } while (passed < seconds)
    return { writes, received: this.#received, seconds: passed }
  }

  /** Call this for each delivered message. */
  arrived({ nodeId, pid }: Member): void {
    this.#received++
    if (nodeId !== this.#self || pid !== process.pid) return
    this.#away--
    if (this.#room !== undefined && this.#away <= this.#room.most) this.#room.resolve()
  }

  /** Waits until at most `most` messages are in flight. */
  async #roomFor(most: number): Promise<void> {
    if (this.#away <= most) return
    if (this.#lost !== undefined) throw this.#lost
    await new Promise<void>((resolve, reject) => {
      this.#room = { most, resolve, reject }
    })
    this.#room = undefined
  }
}

/** Formats the result of a round. `what` labels the count: `messages received` or `Writes`. */
export function roundLine(count: number, what: string, bytes: number, seconds: number): string {
  const [each, time] = [String(bytes).padStart(5), seconds.toFixed(3).padStart(7)]
  const rate = (count / seconds).toFixed(3).padStart(9)
  const volume = ((count * bytes) / seconds / 1e6).toFixed(3).padStart(7)
  return `${String(count).padStart(5)} ${what} ${each} bytes per write ${time} Seconds runtime ${rate} TP/s ${volume} MB/s.`
}
