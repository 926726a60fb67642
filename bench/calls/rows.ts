// Times one call on our side and on a peer, which take turns. In: the work of each side. Out: a row with the medians of
// the time and of the CPU time for each operation.

import { figureText } from '../isolated-calls.js'
import { figureTable } from '../page.js'
import { median, processorSeconds } from '../readings.js'

/** The work of a turn. `ms` and `cpuMs` are its totals, if another process or only a part of the turn counts. */
export interface Work {
  readonly operations: number
  readonly ms?: number
  readonly cpuMs?: number
}

export interface System {
  readonly name: string
  /** The running servers, whose CPU time counts. Empty if a row has no CPU figure. */
  readonly pids: readonly number[]
}

export interface Side {
  readonly system: System
  readonly run: () => Promise<Work | undefined>
  /** Steps around each turn, which are not timed. */
  readonly before?: () => Promise<unknown>
  readonly after?: () => Promise<unknown>
}

interface Cost {
  readonly ms: number
  readonly cpuMs: number
}

interface RowOptions {
  readonly turns?: number
  readonly warmsUp?: boolean
}

/** For a step that changes the state, so that it cannot be repeated. */
export const ONCE: RowOptions = { turns: 1, warmsUp: false }
const COLUMNS = ['call', 'input', 'ours, ms', 'peer', 'its time, ms', 'ratio', 'ratio of CPU']

function msText({ ms }: Cost): string {
  return `${Number(ms.toPrecision(3))}`
}

function cpuMsOf(pids: readonly number[]): Map<number, number> {
  return new Map([...pids, process.pid].map(pid => [pid, 1000 * processorSeconds(pid)]))
}

async function takeTurn({ system, run, before, after }: Side): Promise<Cost> {
  await before?.()
  const [earlier, start] = [cpuMsOf(system.pids), performance.now()]
  const { operations = 1, ms = performance.now() - start, cpuMs = 0 } = (await run()) ?? {}
  const used = [...cpuMsOf(system.pids)].reduce((sum, [pid, now]) => sum + now - (earlier.get(pid) ?? 0), cpuMs)
  const cost = { ms: ms / operations, cpuMs: system.pids.length > 0 ? used / operations : Number.NaN }
  await after?.()
  return cost
}

export class Rows {
  readonly #cells: string[][] = []
  readonly #divisor: number

  /** A trial divides all sizes and durations by `divisor`. */
  constructor(divisor: number) {
    this.#divisor = divisor
  }

  scaled(size: number): number {
    return Math.ceil(size / this.#divisor)
  }

  async measure(call: string, input: string, sides: readonly Side[], options: RowOptions = {}): Promise<void> {
    const { turns = 5, warmsUp = true } = options
    const costs = sides.map((): Cost[] => [])
    for (let turn = warmsUp ? -1 : 0; turn < this.scaled(turns); turn++) {
      for (const [i, side] of sides.entries()) {
        const cost = await takeTurn(side)
        if (turn >= 0) costs[i]!.push(cost)
      }
    }
    const [ours, peer] = costs.map(all => ({
      ms: median(all.map(({ ms }) => ms)),
      cpuMs: median(all.map(({ cpuMs }) => cpuMs)),
    }))
    this.add(call, input, sides[1]!.system.name, ours!, peer!)
  }

  add(call: string, input: string, peerName: string, ours: Cost, peer: Cost): void {
    const ratios = [ours.ms / peer.ms, ours.cpuMs / peer.cpuMs].map(figureText)
    this.#cells.push([call, input, msText(ours), peerName, msText(peer), ...ratios])
    console.error(this.#cells.at(-1)!.join(' | '))
  }

  /** Repeats `step` for a turn of 400 ms, `width` at a time. */
  async during(width: number, step: (number: number) => PromiseLike<unknown>): Promise<Work> {
    const end = performance.now() + this.scaled(400)
    return repeat(width, step, number => number === 0 || performance.now() < end)
  }

  get table(): string {
    return figureTable(COLUMNS, this.#cells)
  }
}

async function repeat(
  width: number,
  step: (number: number) => PromiseLike<unknown>,
  goesOn: (number: number) => boolean,
): Promise<Work> {
  let operations = 0
  const lane = async (): Promise<void> => {
    while (goesOn(operations)) await step(operations++)
  }
  await Promise.all(Array.from({ length: width }, lane))
  return { operations }
}

/** Calls `step` `count` times, `width` at a time. */
export function times(count: number, width: number, step: (number: number) => PromiseLike<unknown>): Promise<Work> {
  return repeat(width, step, number => number < count)
}

export async function once(work: PromiseLike<unknown>): Promise<undefined> {
  await work
}

/** Counts deliveries. */
export class Arrivals {
  #missing = Number.POSITIVE_INFINITY
  #resolve = (): void => {}

  readonly add = (): void => {
    if (--this.#missing === 0) this.#resolve()
  }

  /** Resolves after that many further deliveries. */
  expect(count: number): Promise<void> {
    this.#missing = count
    return new Promise(resolve => {
      this.#resolve = resolve
    })
  }

  /** Counts the items of a stream until it ends. An error ends it too: the servers are killed after the rows. */
  async count(stream: AsyncIterable<unknown>): Promise<void> {
    try {
      for await (const _ of stream) this.add()
    } catch (error) {
      if (this.#missing > 0 && Number.isFinite(this.#missing)) throw error
    }
  }
}

/** Random text, which no layer can compress. */
export function textOf(bytes: number): string {
  return Array.from({ length: Math.ceil(bytes / 65_536) }, () =>
    Buffer.from(crypto.getRandomValues(new Uint8Array(49_152))).toString('base64'),
  )
    .join('')
    .slice(0, bytes)
}

export function sizeText(bytes: number): string {
  return bytes >= 1e6 ? `${bytes / 1e6} MB` : bytes >= 1000 ? `${bytes / 1000} KB` : `${bytes} B`
}
