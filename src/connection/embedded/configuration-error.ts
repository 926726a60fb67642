// The error for the configuration of an embedded node. It has its own file, so that it does not load the parser.

import { CsError } from '../../base/cs-errors.js'
import { problemLines } from '../../engine/config/problem-lines.js'
import type { ConfigProblem } from '../../engine/config/types.js'
import { ClusterError, keepErrorNames } from '../core/errors.js'

/** The configuration is invalid, or uses unsupported settings. */
export class ConfigurationError extends ClusterError {
  /** The mistakes, each with its position and advice. */
  readonly problems: readonly ConfigProblem[]

  constructor(problems: readonly ConfigProblem[]) {
    super(CsError.INVALID_PARAM, problems.flatMap(problemLines).join('\n'))
    this.problems = problems
  }
}
keepErrorNames({ ConfigurationError })
