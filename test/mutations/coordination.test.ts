// Each rule of the coordination services is needed: without it, a history fails.

import { testBrokenRules } from '../support/mutants/broken-rules.js'
import { BROKEN_RULES } from '../unit/coordination/broken-rules.js'

testBrokenRules('sharing', BROKEN_RULES)
