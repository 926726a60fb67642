// The calls of the coordination services (spec: coordination-calls).

import type { CallTable } from '../../connection/call-protocol/session.js'
import { CHANNEL_CALLS } from '../channels/handlers.js'
import { OWNERSHIP_CALLS } from '../claims/handlers.js'
import { LOCK_CALLS } from '../locks/handlers.js'
import { MAP_CALLS } from '../maps/handlers.js'
import { QUEUE_CALLS } from '../queues/handlers.js'
import { SESSION_CALLS } from '../sessions/handlers.js'
import { POSITION_CALLS } from '../sessions/positions.js'
import { LIBRARY_CALLS } from './library.js'
import { LIST_CALLS } from './long-results.js'
import { RAW_COMMAND_CALLS } from './raw-commands.js'
import { STREAM_CALLS } from './streams.js'

export const COORDINATION_CALLS: CallTable = {
  ...LIST_CALLS,
  ...STREAM_CALLS,
  ...OWNERSHIP_CALLS,
  ...LOCK_CALLS,
  ...MAP_CALLS,
  ...QUEUE_CALLS,
  ...CHANNEL_CALLS,
  ...LIBRARY_CALLS,
  ...SESSION_CALLS,
  ...POSITION_CALLS,
  ...RAW_COMMAND_CALLS,
}
