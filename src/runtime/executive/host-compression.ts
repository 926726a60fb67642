// Checks the configured compression model against this host's libraries. In: the model's name. Out: warnings.

import type { ConfigWarning } from '../../engine/config/types.js'
import { compressionProblem } from '../crypto/compression.js'

/** For `corosync -t`: a warning if this host cannot use the configured model. */
export function compressionWarnings(name = 'none'): ConfigWarning[] {
  const problem = name === 'none' ? undefined : compressionProblem(name)
  if (problem === undefined) return []
  const key = 'totem.knet_compression_model'
  return [{ key, message: `${key}: ${problem}. This node would drop the compressed packets of other nodes.` }]
}
