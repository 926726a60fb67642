// How much memory this process may use.

import { totalmem } from 'node:os'

/** The memory of the host, or the container's limit if that is lower. */
export function availableMemory(): number {
  // constrainedMemory() returns 0 or a huge number if there is no limit.
  const limit = process.constrainedMemory()
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem()
}
