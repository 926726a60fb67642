// Each checker of the campaign of whole nodes fails when its guarantee is broken.

import { testBrokenRules } from '../support/mutants/broken-rules.js'
import { WHOLE_NODE_RULES } from '../support/whole-nodes/rules.js'

testBrokenRules('nodes', WHOLE_NODE_RULES)
