// The setting of the lock service in corosync.conf.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { isMapUnsupported } from '../../connection/core/nodelist/node-keys.js'
import { SA_AIS_ERR_INVALID_PARAM } from '../common/ais.js'
import { SaError } from '../common/session.js'
import { warn } from '../common/warnings.js'

const ORPHAN_KEY = 'lock.orphan_on_close'

/** Rejects if the key cannot be read or is invalid, because the default would release locks. */
export async function readOrphansOnClose({ cmap }: ClusterHandle): Promise<boolean> {
  const entry = await cmap.get(ORPHAN_KEY).catch(error => (isMapUnsupported(error) ? undefined : Promise.reject(error)))
  const value = entry?.value ?? 'no'
  if (value === 'yes' || value === 'no') return value === 'yes'
  // A C daemon does not validate the key.
  warn(`${ORPHAN_KEY} must be yes or no, not '${value}'`)
  throw new SaError(SA_AIS_ERR_INVALID_PARAM)
}
