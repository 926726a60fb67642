// The shipped code that the search runs. The search takes it as a parameter, so that mutants.ts can replace any part.

export { step } from '../../../../src/library/availability/agent/state/step.js'
export * from '../../../../src/library/availability/agent/state/views.js'
export { leavesProcesses } from '../../../../src/library/availability/manager/copies/tracking.js'
export { needsFence } from '../../../../src/library/availability/manager/fencing.js'
export { AmfManager } from '../../../../src/library/availability/manager/manager.js'
export { copyAgainst } from '../../../../src/library/availability/manager/start-gate.js'
