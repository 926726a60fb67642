// What the programs that measure a group's throughput share: rounds of a given time, in each of which messages of one
// size are sent as fast as the ring takes them, and the line that says what came of it (spec: tools 10).

import type { Cluster } from '../library/cluster.js'
import type { Member } from '../library/core/events.js'
import type { Group, JoinOptions } from '../library/core/group.js'
import { getopt } from './getopt.js'
import { Failure, type Terminal } from './tool.js'

/** As the C programs have it. */
const SECONDS = 10
/** On their way to the daemon at once: enough that it never waits for the next. */
const BATCH_BYTES = 1 << 20
const BATCH_MESSAGES = 256
/** On their way to this process at once. */
const BATCHES = 4

/** Seconds of a round; undefined when only the usage was asked for. */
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
  /** Messages that the ring has taken. */
  readonly writes: number
  /** Messages that have arrived, from whomever. */
  readonly received: number
  readonly seconds: number
}

/**
 * Sends to groups, in turn, as fast as the ring takes it, and as what was sent comes back: more would wait in the
 * daemon without bound.
 */
export class GroupLoad {
  readonly #self: number
  readonly #groups: Group[] = []
  #received = 0
  /** Sent and not back yet. */
  #away = 0
  /** Why nothing more comes back. */
  #lost: Error | undefined
  #room: { readonly most: number; resolve(): void; reject(error: Error): void } | undefined

  private constructor(nodeId: number) {
    this.#self = nodeId
  }

  static async join(cluster: Cluster, names: readonly string[]): Promise<GroupLoad> {
    const load = new GroupLoad(cluster.nodeId)
    const options: JoinOptions = {
      onEvent: event => {
        if (event.type === 'message') load.#arrived(event)
      },
      onEnd: error => {
        load.#lost = error
        if (error !== undefined) load.#room?.reject(error)
      },
    }
    for (const name of names) load.#groups.push(await cluster.cpg.join(name, options))
    return load
  }

  async round(seconds: number, bytes: number): Promise<Round> {
    const data = new Uint8Array(bytes)
    const batch = Math.max(1, Math.min(BATCH_MESSAGES, Math.floor(BATCH_BYTES / bytes)))
    const began = performance.now()
    let writes = 0
    let passed = 0
    this.#received = 0
    do {
      this.#away += batch
      const sends = Array.from({ length: batch }, (_, i) =>
        this.#groups[(writes + i) % this.#groups.length]!.send(data),
      )
      await Promise.all(sends)
      writes += batch
      await this.#roomFor(BATCHES * batch)
      passed = (performance.now() - began) / 1000
    } while (passed < seconds)
    return { writes, received: this.#received, seconds: passed }
  }

  #arrived({ nodeId, pid }: Member): void {
    this.#received++
    if (nodeId !== this.#self || pid !== process.pid) return
    this.#away--
    if (this.#room !== undefined && this.#away <= this.#room.most) this.#room.resolve()
  }

  /** Until at most so many are away. */
  async #roomFor(most: number): Promise<void> {
    if (this.#away <= most) return
    if (this.#lost !== undefined) throw this.#lost
    await new Promise<void>((resolve, reject) => {
      this.#room = { most, resolve, reject }
    })
    this.#room = undefined
  }
}

/** `what` was counted: `messages received`, `Writes`. */
export function roundLine(count: number, what: string, bytes: number, seconds: number): string {
  const [each, time] = [String(bytes).padStart(5), seconds.toFixed(3).padStart(7)]
  const rate = (count / seconds).toFixed(3).padStart(9)
  const volume = ((count * bytes) / seconds / 1e6).toFixed(3).padStart(7)
  return `${String(count).padStart(5)} ${what} ${each} bytes per write ${time} Seconds runtime ${rate} TP/s ${volume} MB/s.`
}
