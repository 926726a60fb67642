// Commands that a state at an older feature level does not know.

import { type FeatureRule, hasRule } from '../../replication/consensus/feature-rules.js'
import type { CommandSink } from '../common/store-access.js'

/** Submits the command, or rejects with an error that names the operation if the state lacks the rule. */
export function submitUpgraded<Result>(
  sink: CommandSink<Result>,
  rule: FeatureRule,
  operation: string,
  command: Uint8Array,
): Promise<Result> {
  return sink.submit(level => {
    if (!hasRule(level, rule)) throw sink.service.unsupported(operation)
    return command
  })
}
