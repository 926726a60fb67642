// The calls of sessions (spec: sessions).

import { CsError } from '../../base/cs-errors.js'
import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { ClusterError } from '../../connection/core/errors.js'
import { checkBoolean, checkWhole, U32_MAX } from '../../connection/core/validation/arguments.js'
import { defineCall } from '../calls/define.js'
import { calledReplica, SERVICE_CHECKS } from '../calls/services.js'
import { LateHeartbeats } from './late-heartbeats.js'
import { checkLabel, NO_SESSIONS_SERVED, SESSION_LEASE_MIN_MS } from './protocol.js'
import { ServedSession } from './served-session.js'

interface InService {
  readonly service: string
}

interface HeartbeatArguments extends InService {
  /** The server may delay the call to batch it with others. */
  readonly mayWait?: boolean
}

interface SessionArguments extends InService {
  readonly session: number
  readonly epoch: number
}

function checkSessionId(name: string, id: unknown): void {
  checkWhole(name, id, 1, Number.MAX_SAFE_INTEGER)
}

function sessionOf(client: CallSession, service: string): ServedSession {
  if (client.sessions === undefined) throw new ClusterError(CsError.NOT_SUPPORTED, NO_SESSIONS_SERVED)
  return ServedSession.of(client, service, calledReplica(client.cluster, service))
}

/** Resolves with the service time at which the work began, which is after the client has sent its request. */
async function timed({ client, replica }: ServedSession, work: Promise<unknown>, hasIdentity = true): Promise<object> {
  const { timers } = replica
  const start = timers.now()
  await LateHeartbeats.of(client.cluster.context).watch(client, replica, work)
  const now = replica.now()
  return {
    nowMicros: now && Math.ceil(now - (timers.now() - start) * 1000),
    level: replica.level,
    identity: hasIdentity ? replica.identity : undefined,
  }
}

export const SESSION_CALLS: CallTable = {
  ...defineCall<InService & { readonly leaseMs: number; readonly label?: string }>('session.open', {
    required: { ...SERVICE_CHECKS, leaseMs: (name, ms) => checkWhole(name, ms, SESSION_LEASE_MIN_MS, U32_MAX) },
    optional: { label: checkLabel },
    async run({ service, leaseMs: wantedMs, label = '' }, { session: client }) {
      const served = sessionOf(client, service)
      const leaseMs = Math.min(wantedMs, client.sessions!.maxLeaseMs)
      const opening = served.open(leaseMs, label)
      return { ...(await timed(served, opening)), session: await opening, leaseMs }
    },
  }),
  ...defineCall<SessionArguments>('session.resume', {
    kind: 'heartbeat',
    required: {
      ...SERVICE_CHECKS,
      session: checkSessionId,
      epoch: (name, epoch) => checkWhole(name, epoch, 1, U32_MAX),
    },
    run({ service, session, epoch }, call) {
      const served = sessionOf(call.session, service)
      return timed(served, served.resume(session, epoch))
    },
  }),
  ...defineCall<HeartbeatArguments>('session.renew', {
    kind: 'heartbeat',
    required: SERVICE_CHECKS,
    optional: { mayWait: checkBoolean },
    run({ service, mayWait = false }, { session, acknowledged = 0 }) {
      const served = sessionOf(session, service).opened()
      return timed(served, served.renew(acknowledged, mayWait), false)
    },
  }),
  ...defineCall<SessionArguments>('session.keepAlive', {
    kind: 'heartbeat',
    required: {
      ...SERVICE_CHECKS,
      session: checkSessionId,
      epoch: (name, epoch) => checkWhole(name, epoch, 0, U32_MAX),
    },
    run: ({ service, session, epoch }, call) => sessionOf(call.session, service).keepAlive(session, epoch),
  }),
  ...defineCall<InService>('session.close', {
    required: SERVICE_CHECKS,
    run: ({ service }, { session }) => sessionOf(session, service).opened().end(),
  }),
  ...defineCall<HeartbeatArguments>('service.probe', {
    kind: 'heartbeat',
    required: SERVICE_CHECKS,
    optional: { mayWait: checkBoolean },
    run({ service, mayWait = false }, { session }) {
      const served = sessionOf(session, service)
      return timed(served, served.sync(mayWait))
    },
  }),
}
