// Each safety rule of sessions is needed: without it, a history fails.

import { testBrokenRules } from '../support/mutants/broken-rules.js'
import { SESSION_RULES } from '../support/sessions/rules.js'

testBrokenRules('sessions', SESSION_RULES)
