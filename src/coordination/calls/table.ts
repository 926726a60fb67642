// The calls of the coordination services (spec: coordination-calls).

import type { CallTable } from '../../connection/call-protocol/session.js'
import { wrongArgument } from '../../connection/core/validation/arguments.js'
import { CHANNEL_CALLS } from '../channels/handlers.js'
import { OWNERSHIP_CALLS } from '../claims/handlers.js'
import { LOCK_CALLS } from '../locks/handlers.js'
import { changesCredentials, makesEphemeral } from '../maps/commands.js'
import { MAP_CALLS } from '../maps/handlers.js'
import { type MapAnswer, MapTable } from '../maps/state.js'
import { QUEUE_CALLS } from '../queues/handlers.js'
import { SESSION_CALLS } from '../sessions/handlers.js'
import { POSITION_CALLS } from '../sessions/positions.js'
import { attachmentOf } from './attachment.js'
import { defineCall } from './define.js'
import { LIBRARY_CALLS } from './library.js'
import { LIST_CALLS } from './long-results.js'
import { STREAM_CALLS } from './streams.js'

// The call with which ../server-connection/submitting-connection.ts sends very long writes. A server cannot authorize
// it by name, so it has a table of its own.

function checkCommand(name: string, value: unknown): void {
  if (!(value instanceof Uint8Array) || value.length === 0) throw wrongArgument(name, 'at least one byte', value)
}

const RAW_COMMAND_CALLS: CallTable = defineCall<{ readonly command: Uint8Array }>('service.submit', {
  required: { command: checkCommand },
  async run({ command }, { session }) {
    const isOfMaps = attachmentOf(session).replica.machine instanceof MapTable
    if (isOfMaps && changesCredentials(command)) await session.authorize('credentials')
    const attachment = attachmentOf(session)
    const isOwner = !isOfMaps || makesEphemeral(command)
    const result = await attachment.sink<Partial<MapAnswer>>(isOwner).submit(command)
    return result.versions === undefined ? result : { ...result, versions: [...result.versions] }
  },
})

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
