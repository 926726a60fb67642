// Distinguishes a coordination server that refuses this user from one that is absent, so that a refused client does not
// run its own replica. In: the socket's path. Out: CS_ERR_ACCESS with advice.

import { accessSync, constants } from 'node:fs'
import { CsError } from '../../base/cs-errors.js'
import { uidgidKeysOf } from '../../base/uidgid-keys.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'

export const ACCESS_ADVICE = "name the user or its primary group in a uidgid section, or add it to the socket's group"

/**
 * Rejects if the permissions of the socket exclude this user. A user in `uidgid` passes: only a server that has exited,
 * or one of an older release, excludes it.
 */
export async function checkSocketAccess({ cmap }: ClusterHandle, path: string): Promise<void> {
  try {
    return accessSync(path, constants.W_OK)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EACCES') return
  }
  for (const key of uidgidKeysOf(process.getuid!(), process.getgid!())) if ((await cmap.get(key))?.value === 1) return
  throw new ClusterError(CsError.ACCESS, `this user may not use the coordination server at ${path}; ${ACCESS_ADVICE}`)
}
