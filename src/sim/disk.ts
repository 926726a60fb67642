// A simulated host's disk, which stores only the ring sequence number. The record survives crashes, but can be lost,
// truncated or rolled back by some writes, because the engine writes without fsync. A damaged record is read exactly as
// a daemon would read it.

import { RING_SEQUENCE_LENGTH, readRingSequence, writeRingSequence } from '../engine/node/ring-sequence.js'

export type DiskDamage =
  | { readonly kind: 'lost' }
  /** The record is truncated to `bytes` bytes. */
  | { readonly kind: 'torn'; readonly bytes: number }
  /** The last `writes` writes did not reach the disk. */
  | { readonly kind: 'old'; readonly writes: number }

/** The number of writes that can be rolled back. Rolling back more loses the record. */
const WRITES_KEPT = 16

export class SimDisk {
  readonly #record = new DataView(new ArrayBuffer(RING_SEQUENCE_LENGTH))
  #length = 0
  /** The values written last, the newest at the end. */
  readonly #written: number[] = []

  write(sequence: number): void {
    this.#written.push(sequence)
    if (this.#written.length > WRITES_KEPT) this.#written.shift()
    this.#put(sequence)
  }

  read(): number {
    return readRingSequence(this.#record, this.#length, true)
  }

  damage(damage: DiskDamage): void {
    switch (damage.kind) {
      case 'lost':
        this.#length = 0
        break
      case 'torn':
        this.#length = Math.min(this.#length, damage.bytes)
        break
      case 'old': {
        this.#written.length = Math.max(0, this.#written.length - damage.writes)
        const last = this.#written.at(-1)
        if (last === undefined) this.#length = 0
        else this.#put(last)
        return
      }
    }
    this.#written.length = 0
  }

  #put(sequence: number): void {
    writeRingSequence(sequence, this.#record, true)
    this.#length = RING_SEQUENCE_LENGTH
  }
}

export function describeDamage(damage: DiskDamage): string {
  if (damage.kind === 'lost') return 'its ring-id file is lost'
  if (damage.kind === 'torn') return `its ring-id file is cut to ${damage.bytes} bytes`
  return `its ring-id file is ${damage.writes} writes old`
}
