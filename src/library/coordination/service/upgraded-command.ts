// Commands that a state at feature level 1 does not know.

import { isBaseLevel } from '../../replication/consensus/features.js'
import type { CommandSink } from '../common/store-access.js'

/** Submits the command, or rejects at level 1 with an error that names the operation. */
export function submitUpgraded<Result>(
  sink: CommandSink<Result>,
  operation: string,
  command: Uint8Array,
): Promise<Result> {
  return sink.submit(level => {
    if (isBaseLevel(level)) throw sink.service.unsupported(operation)
    return command
  })
}
