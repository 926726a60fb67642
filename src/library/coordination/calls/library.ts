// The calls that only the Node.js library makes (spec: coordination-calls 8). It tracks its own requests and leases, as
// it does with a replica in its process, so it submits commands and follows their effect on its tickets.

import { CsError } from '../../../base/cs-errors.js'
import type { CallSession, CallTable } from '../../calls/session.js'
import { checkWord, wrongArgument } from '../../core/arguments.js'
import { ClusterError, CommandOutdatedError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { checkName } from '../../core/values.js'
import { channelServiceOf } from '../channels/api.js'
import { lockServiceOf } from '../locks/api.js'
import { LockKind, type LockKindCode } from '../locks/state.js'
import { mapServiceOf } from '../maps/api.js'
import { makesEphemeral } from '../maps/commands.js'
import { type MapAnswer, MapTable } from '../maps/state.js'
import { jobsOf } from '../queues/api.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import { GrantsPausedError } from '../state/grant-gate.js'
import { ServiceAttachment } from './attachment.js'
import { defineCall } from './define.js'
import { entriesResult, turnForValue } from './maps.js'
import { ConnectionShare } from './share.js'

const SERVICES: Readonly<Record<string, (cluster: ClusterHandle) => { readonly replica: AnyServiceReplica }>> = {
  locks: lockServiceOf,
  maps: mapServiceOf,
  queues: jobsOf,
  events: cluster => channelServiceOf(cluster).retained,
}

function notAttached(): never {
  throw new ClusterError(CsError.BAD_HANDLE, 'this connection is not attached to a service')
}

function attachmentOf(session: CallSession): ServiceAttachment {
  const attachment = session.state<ServiceAttachment>('attachment', notAttached)
  if (attachment.state !== 'attached') notAttached()
  attachment.reportUntilDurable()
  return attachment
}

function checkCommand(name: string, value: unknown): void {
  if (!(value instanceof Uint8Array) || value.length === 0) throw wrongArgument(name, 'at least one byte', value)
}

export const LIBRARY_CALLS: CallTable = {
  ...defineCall<{ readonly service: string }>('service.attach', {
    required: { service: (name, value) => checkWord(name, value, Object.keys(SERVICES)) },
    async run({ service }, { session }) {
      const attachment = new ServiceAttachment(session, SERVICES[service]!(session.cluster).replica)
      if (session.state('attachment', () => attachment) !== attachment) {
        throw new ClusterError(CsError.EXIST, 'a connection can attach only once')
      }
      await attachment.open()
      return attachment.self
    },
  }),
  ...defineCall<{ readonly command: Uint8Array }>('service.submit', {
    required: { command: checkCommand },
    async run({ command }, { session }) {
      const { clients, machine } = attachmentOf(session).replica
      // The server's own commands are batched.
      const asOwn = machine instanceof MapTable && !makesEphemeral(command) ? clients.replica : undefined
      try {
        const result = (await (asOwn?.submit(command) ??
          clients.submit(session.connection, 0, command))) as Partial<MapAnswer>
        return result.versions === undefined ? result : { ...result, versions: [...result.versions] }
      } catch (error) {
        throw error instanceof GrantsPausedError ? new CommandOutdatedError() : error
      }
    },
  }),
  ...defineCall('service.sync', {
    async run(_, { session }) {
      await attachmentOf(session).replica.sync()
    },
  }),
  ...defineCall('service.heartbeat', { run: (_, { session }) => attachmentOf(session).replica.heartbeat() }),
  ...defineCall<{ readonly kind: LockKindCode; readonly name: string }>('service.holder', {
    required: { kind: (name, value) => checkWord(name, value, Object.values(LockKind)), name: checkName },
    run: ({ kind, name }, { session }) => ({ text: lockServiceOf(session.cluster).describeHolder(kind, name) }),
  }),
  ...defineCall<{ readonly map: string; readonly key: string }>('service.entry', {
    required: { map: checkName, key: checkName },
    async run({ map, key }, { session }) {
      const maps = mapServiceOf(session.cluster)
      await turnForValue(session, map, key)
      const entry = await maps.entryToModify(await maps.table(true), map, key)
      return entry && { value: entry.value, version: entry.version }
    },
  }),
  ...defineCall<{ readonly channel: string }>('service.retained', {
    required: { channel: checkName },
    async run({ channel }, { session }) {
      const { retained } = channelServiceOf(session.cluster)
      return entriesResult(session, await retained.entries(channel, '', false, ConnectionShare.of(session).turn))
    },
  }),
}
