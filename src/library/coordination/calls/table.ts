// The calls of these services in the call protocol.

import type { CallTable } from '../../calls/session.js'

export const COORDINATION_CALLS: CallTable = {}
