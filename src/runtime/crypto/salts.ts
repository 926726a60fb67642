// Generates the 16 random salt bytes that precede every encrypted packet. Calling the random generator for each salt
// would cost more than encrypting a small packet, so salts are fetched in batches. Each is used once.

import { randomFillSync } from 'node:crypto'

export const SALT_BYTES = 16
/** The number of salts fetched with one call to the random generator. */
const POOL_SALTS = 256

/** Writes a salt at `off`. */
export type SaltSource = (bytes: Uint8Array, off: number) => void

/** Creates a source of salts that draws them in batches from the random generator `fill`. */
export function randomSalts(fill: (pool: Uint8Array) => void = randomFillSync): SaltSource {
  const pool = new Uint8Array(POOL_SALTS * SALT_BYTES)
  let next = pool.length
  return (bytes, off) => {
    if (next === pool.length) {
      fill(pool)
      next = 0
    }
    for (let i = 0; i < SALT_BYTES; i++) bytes[off + i] = pool[next + i]!
    next += SALT_BYTES
  }
}
