// What pipelined events and checkpoint writes share: reading their key, and the reason of a loss for the log.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { SA_AIS_ERR_TIMEOUT, SA_AIS_ERR_TRY_AGAIN } from './ais.js'
import { codeOf } from './session.js'
import { warn } from './warnings.js'

/** False if the key cannot be read, because that is the stronger guarantee. */
export async function readPipelining({ cmap }: ClusterHandle, key: string): Promise<boolean> {
  const value = (await cmap.get(key).catch(() => undefined))?.value ?? 'no'
  // A C daemon does not validate the key.
  if (value !== 'yes' && value !== 'no') warn(`${key} must be yes or no, not '${value}'`)
  return value === 'yes'
}

export function lossReasonOf(error: unknown): string {
  const rc = codeOf(error)
  if (rc === SA_AIS_ERR_TIMEOUT) return 'no majority has confirmed them'
  return rc === SA_AIS_ERR_TRY_AGAIN ? 'the service is unavailable' : (error as Error).message
}
