// All calls that the coordination server executes for its clients (spec: calls).

import type { CallTable } from '../../connection/call-protocol/session.js'
import { COORDINATION_CALLS } from '../../coordination/calls/table.js'
import { SA_BULK_CALLS } from '../../saforum/forwarding/bulk-calls.js'
import { SA_CALLS } from '../../saforum/server-functions/table.js'
import { LISTING_CALLS } from './service-listing.js'

export const SERVER_CALLS: CallTable = { ...COORDINATION_CALLS, ...SA_CALLS, ...SA_BULK_CALLS, ...LISTING_CALLS }
