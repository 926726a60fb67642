// Settings for tests that run embedded nodes on loopback addresses, in real time.

import { existsSync, mkdtempSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const MEMORY_VOLUME = '/dev/shm'
/** A container may have only 64 MiB there, and a node refuses writes on a nearly full volume. */
const FREE_BYTES_MIN = 2 ** 30

/**
 * Fields of a node description. The token timeout outlasts a stall of a busy host; a longer one would also lengthen
 * the waits for leases. The hold time stays at its default instead of growing with the timeout.
 */
export const STEADY_RING = { token: 4000, totem: { token_coefficient: 0, hold: 180 } } as const

/** Creates a folder for state, in memory if possible. On a busy disk, the syncs of one start can take many seconds. */
export function newStateFolder(prefix: string): string {
  const { bavail, bsize } = existsSync(MEMORY_VOLUME) ? statfsSync(MEMORY_VOLUME) : { bavail: 0, bsize: 0 }
  return mkdtempSync(join(bavail * bsize >= FREE_BYTES_MIN ? MEMORY_VOLUME : tmpdir(), prefix))
}
