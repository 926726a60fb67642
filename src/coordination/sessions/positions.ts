// Lets a client find out that the cluster has lost writes that it has seen (spec: sessions 6).

import { traitsOf } from '../../base/service-traits.js'
import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { ConnectionLostError } from '../../connection/core/errors.js'
import { wrongArgument } from '../../connection/core/validation/arguments.js'
import { POSITION_PATTERN } from '../../replication/consensus/positions.js'
import { defineCall } from '../calls/define.js'
import { calledReplica, SERVICE_CHECKS } from '../calls/services.js'
import type { AnyServiceReplica } from '../service/service-replica.js'

/** Call it when the replica is open. */
export function sendPositions(session: CallSession, service: string, { driver }: AnyServiceReplica): void {
  if (!traitsOf(service).isTransient) session.positions.follow(service, () => driver?.algorithm.control?.position)
}

function checkPosition(name: string, value: unknown): void {
  if (typeof value !== 'string' || !POSITION_PATTERN.test(value))
    throw wrongArgument(name, 'a position from a reply', value)
}

export const POSITION_CALLS: CallTable = defineCall<{ readonly service: string; readonly position: string }>(
  'service.checkPosition',
  {
    kind: 'heartbeat',
    required: { ...SERVICE_CHECKS, position: checkPosition },
    async run({ service, position }, { session }) {
      const replica = calledReplica(session.cluster, service)
      await replica.sync(true)
      const control = replica.driver?.algorithm.control
      if (control === undefined) throw new ConnectionLostError('the replica of this server has closed')
      return { isLost: control.lacksPosition(position) }
    },
  },
)
