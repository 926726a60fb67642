// The shipped code that the search runs. The search takes it as a parameter, so that mutants.ts can replace any part.

export { step } from '../../../../src/failover/agent/state/step.js'
export * from '../../../../src/failover/agent/state/views.js'
export { leavesProcesses } from '../../../../src/failover/manager/copies/tracking.js'
export { needsFence } from '../../../../src/failover/manager/fencing.js'
export { AmfManager } from '../../../../src/failover/manager/manager.js'
export { copyAgainst } from '../../../../src/failover/manager/start-gate.js'
