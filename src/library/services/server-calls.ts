// All calls that the coordination server executes for its clients (spec: calls).

import type { CallTable } from '../calls/session.js'
import { COORDINATION_CALLS } from '../coordination/calls/table.js'
import { SA_CALLS } from '../saforum/calls/table.js'
import { SA_BULK_CALLS } from '../saforum/remote/bulk-calls.js'
import { LISTING_CALLS } from './service-listing.js'

export const SERVER_CALLS: CallTable = { ...COORDINATION_CALLS, ...SA_CALLS, ...SA_BULK_CALLS, ...LISTING_CALLS }
