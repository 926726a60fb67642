// Runs the decoder of a snapshot beside the current state. In: chunks, and calls of `step`. Out: a function that
// installs the state. An error is kept until then, because a snapshot that is never installed must not stop the
// replica.

import { Fifo } from '../../base/fifo.js'
import { type RestoreSteps, SnapshotInput } from '../../connection/codecs/snapshot-input.js'

export class StateDecoder {
  readonly byteLength: number
  /** Set after the last step. It throws if the snapshot is malformed. */
  install: (() => void) | undefined
  readonly #input: SnapshotInput
  readonly #steps: RestoreSteps
  readonly #stepBytes: number
  readonly #chunks = new Fifo<Uint8Array>()

  constructor(byteLength: number, decode: (input: SnapshotInput) => RestoreSteps, stepBytes: number) {
    this.byteLength = byteLength
    this.#input = new SnapshotInput(byteLength)
    this.#steps = decode(this.#input)
    this.#stepBytes = stepBytes
  }

  get hasSteps(): boolean {
    return this.install === undefined && (!this.#input.isStarved || this.#chunks.length > 0)
  }

  /** An upper bound of the bytes that wait for a step. */
  get queuedBytes(): number {
    return this.#chunks.length * this.#stepBytes
  }

  /** Takes ownership of the bytes. */
  push(chunk: Uint8Array): void {
    if (this.install !== undefined) return
    for (let at = 0; at < chunk.length; at += this.#stepBytes)
      this.#chunks.push(chunk.subarray(at, at + this.#stepBytes))
  }

  /** Call this only while `hasSteps` is true. */
  step(): void {
    try {
      if (this.#input.isStarved) this.#input.push(this.#chunks.shift()!)
      const step = this.#steps.next()
      if (!step.done) return
      this.#input.checkEnd()
      this.install = step.value
    } catch (error) {
      this.#chunks.clear()
      this.install = () => {
        throw error
      }
    }
  }
}
