// The calls of these services in the call protocol.

import type { CallTable } from '../../calls/session.js'

export const SA_CALLS: CallTable = {}
