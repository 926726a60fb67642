// Commands that a state at an older feature level does not know.

import { V0_1_LEVEL } from '../../replication/consensus/features.js'
import type { CommandSink } from '../common/store-access.js'

/** Submits the command, or rejects below `minLevel` with an error that names the operation. */
export function submitUpgraded<Result>(
  sink: CommandSink<Result>,
  operation: string,
  command: Uint8Array,
  minLevel = V0_1_LEVEL,
): Promise<Result> {
  return sink.submit(level => {
    if (level < minLevel) throw sink.service.unsupported(operation)
    return command
  })
}
