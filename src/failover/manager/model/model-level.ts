// Checks a model as the replicas did at the feature level of its load. In: a model, and that level. Out: its problems.

import { checkAmfModel } from '../../../engine/config/amf/check-model.js'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import { isOrdinaryExitCode } from '../../../engine/config/amf/monitor-keys.js'
import type { AmfProblem } from '../../../engine/config/amf/object-reader.js'
import { hasRule } from '../../../replication/consensus/feature-rules.js'

/** The highest stopped code that version 0.3.0 accepts. */
const LOW_CODE_MAX = 123

function isLowCode(code: number): boolean {
  return isOrdinaryExitCode(code) && code <= LOW_CODE_MAX
}

/** The problems for which the replicas of all releases refuse the model at this level. */
export function problemsAtLevel(model: AmfModel, level: number): readonly AmfProblem[] {
  return checkAmfModel(model, hasRule(level, 'highStoppedCodes') ? isOrdinaryExitCode : isLowCode)
}
