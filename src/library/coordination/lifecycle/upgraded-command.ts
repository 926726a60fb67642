// Commands that a state at an older feature level does not know.

import type { CommandSink } from '../common/store-access.js'
import { hasRule, type FeatureRule } from '../../replication/consensus/feature-rules.js'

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
