// Active roles for tests that assign them without an availability manager.

import type { ActiveRole } from '../../../src/coordination/fencing/role-marks.js'

/** The role of `holder` after the manager's order with this number. */
export function role(holder: string, number: number, more: Partial<ActiveRole> = {}): ActiveRole {
  return { work: 'work', holder, origin: 'state', number, peers: [], ...more }
}

export const ROLE_LOST = { name: 'OwnershipLostError', applied: 'no', message: /has taken over the active role/ }
