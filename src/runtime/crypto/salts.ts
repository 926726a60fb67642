// Salts: sixteen random bytes in front of every encrypted packet. A call to the system for each would cost more than
// encrypting a small packet, so they are fetched by the hundred, and each is used once.

import { randomFillSync } from 'node:crypto'

export const SALT_BYTES = 16
/** Salts per call to the system. */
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
