// What a node reports about its listener (../../node/access/listener.ts) to the application and the status page.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { LoadReading } from '../calls/service-load.js'

/**
 * `handshake`: invalid or too slow. `credential`: unknown or revoked. `unconfirmed`: revocations could not be read.
 * `limit`: too many connections. `call`: the credential does not permit a call.
 */
export type AccessRefusal = 'handshake' | 'credential' | 'unconfirmed' | 'limit' | 'call'

export interface ListenerReading {
  readonly socket: string | undefined
  /** `host:port`, with the port that was bound. */
  readonly address: string | undefined
  readonly connections: { readonly socket: number; readonly network: number; readonly unauthenticated: number }
  /** Counted since the start. */
  readonly refusals: Readonly<Record<AccessRefusal, number>>
  readonly load?: readonly LoadReading[]
  /** In milliseconds since 1970. Undefined without TLS. */
  readonly certificateExpiresAt: number | undefined
}

interface ListenerSource {
  /** Undefined if this process does not listen. */
  read?: () => ListenerReading
  /** Why no client can authenticate, although the services count as ready. */
  credentialProblem?: () => string | undefined
}

const LISTENER = new FeatureKey<ListenerSource>()

export function listenerSourceOf(cluster: ClusterHandle): ListenerSource {
  return cluster.context.feature(LISTENER, () => ({}))
}
