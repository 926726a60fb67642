// The call with which ../server-connection/submitting-connection.ts sends very long writes. A server cannot authorize
// it by name, so it has a table of its own.

import type { CallTable } from '../../connection/call-protocol/session.js'
import { wrongArgument } from '../../connection/core/validation/arguments.js'
import { changesCredentials, makesEphemeral } from '../maps/commands.js'
import type { MapAnswer } from '../maps/state.js'
import { MapTable } from '../maps/state.js'
import { attachmentOf } from './attachment.js'
import { defineCall } from './define.js'

function checkCommand(name: string, value: unknown): void {
  if (!(value instanceof Uint8Array) || value.length === 0) throw wrongArgument(name, 'at least one byte', value)
}

export const RAW_COMMAND_CALLS: CallTable = defineCall<{ readonly command: Uint8Array }>('service.submit', {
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
