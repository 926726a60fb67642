// Each rule of what programs share is needed: without it, a history goes wrong.

import { testBrokenRules } from '../support/mutants/broken-rules.js'
import { BROKEN_RULES } from '../unit/library/coordination/broken-rules.js'

testBrokenRules('sharing', BROKEN_RULES)
