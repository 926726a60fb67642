// Each rule by which the manager decides is needed: without it, a history goes wrong.

import { testBrokenRules } from '../support/mutants/broken-rules.js'
import { MAINTENANCE_RULES } from '../support/mutants/maintenance-rules.js'
import { BROKEN_RULES } from '../unit/failover/manager/broken-rules.js'

testBrokenRules('amf', BROKEN_RULES)
testBrokenRules('maintenance', MAINTENANCE_RULES)
