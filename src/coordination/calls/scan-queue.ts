// Bounds the scans of the state that a server runs at once, and so their memory and the length of each turn.

import { Fifo } from '../../base/fifo.js'

export class ScanQueue {
  readonly #waiting = new Fifo<() => void>()
  #free: number

  constructor(concurrency: number) {
    this.#free = concurrency
  }

  async run<Result>(scan: () => Promise<Result>): Promise<Result> {
    if (this.#free-- <= 0) await new Promise<void>(resolve => this.#waiting.push(resolve))
    try {
      return await scan()
    } finally {
      // The caller counts the list's memory in this turn, before the next scan starts.
      setImmediate(() => {
        this.#free++
        this.#waiting.shift()?.()
      })
    }
  }
}
