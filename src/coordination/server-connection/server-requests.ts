// Single requests to the coordination server of this host, each on a connection of its own. In: the server's socket.
// Out: its reply.

import { connect } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { isShortage } from '../../base/sys/shortage.js'
import { FrameReader } from '../../connection/call-protocol/frame-reader.js'
import { type ClusterError, ConnectionLostError, conditionOf, oldReleaseError } from '../../connection/core/errors.js'
import { supportsLevel, V0_5_LEVEL } from '../../replication/consensus/feature-rules.js'
import type { UpgradeState } from '../../replication/machine/types.js'
import type { ReplicaReading } from '../../runtime/observe/metrics.js'
import type { ServiceStatus } from '../service/service-status.js'
import {
  type ClientFrame,
  decodeFrame,
  encodeFrame,
  SERVER_FRAME_BYTES_MAX,
  SERVER_VERSION,
  type ServerFrame,
  STATUS_QUERY,
} from './server-frames.js'

/** The feature level of a coordination service or the version of a replicated state, and the releases of its nodes. */
export interface UpgradeStatus extends Omit<UpgradeState, 'finalizeRefusal'> {
  /** The name of the service, such as `locks`, `maps` or `queues`, or the name given to `replicate`. */
  readonly service: string
}

export function isOfService({ supportedVersion }: UpgradeStatus): boolean {
  return supportedVersion === undefined
}

export interface ServerStatus {
  /** The folder of the node's services. Absent if the server keeps them in memory only. */
  readonly folder?: string | undefined
  readonly services: readonly ServiceStatus[]
  /** The server for the components of an embedded node omits these two. */
  readonly replicas?: readonly ReplicaReading[] | undefined
  readonly upgrade?: readonly UpgradeStatus[] | undefined
}

/** Sends a request and resolves with the first frame of the reply, or with undefined if no server listens. */
export function askServer(path: string, request: ClientFrame, signal?: AbortSignal): Promise<ServerFrame | undefined> {
  return new Promise((resolve, reject) => {
    const socket = connect(path)
    const frames = new FrameReader(SERVER_FRAME_BYTES_MAX)
    const abort = (): unknown => socket.destroy()
    signal?.addEventListener('abort', abort)
    let isThere = false
    socket.on('connect', () => {
      isThere = true
      socket.write(encodeFrame(request))
    })
    socket.on('data', chunk => {
      try {
        for (const bytes of frames.take(chunk)) {
          const frame = decodeFrame(bytes) as ServerFrame | undefined
          if (frame !== undefined) resolve(frame)
        }
      } catch (error) {
        reject(new ConnectionLostError(`the coordination server sent an invalid reply: ${(error as Error).message}`))
        socket.destroy()
      }
    })
    socket.on('error', (cause: NodeJS.ErrnoException) => {
      // These errors do not show that no server listens. EAGAIN is the full backlog of a frozen one.
      if (!isShortage(cause)) return
      reject(new ConnectionLostError(`cannot connect to the coordination server: ${cause.message}`, { cause }))
    })
    socket.on('close', () => {
      signal?.removeEventListener('abort', abort)
      if (isThere) reject(new ConnectionLostError('the coordination server did not reply'))
      else resolve(undefined)
    })
  })
}

/**
 * Resolves with the reply to a query, or with undefined if no server listens. A query that the server does not answer
 * gives 'unreported': the one for the components of an embedded node reports only its status.
 */
export async function queryServer<Reply>(
  path: string,
  query: string,
  signal?: AbortSignal,
): Promise<Reply | 'unreported' | undefined> {
  const reply = await askServer(path, { kind: 'open', version: SERVER_VERSION, service: query }, signal)
  if (reply?.kind !== 'failed') return reply && (reply.kind === 'status' ? JSON.parse(reply.json) : 'unreported')
  if ((reply.error as ClusterError).number === CsError.ACCESS) throw reply.error
  if (conditionOf(reply.error) === 'unknown_service') throw oldReleaseError('the coordination server')
  return 'unreported'
}

export async function askServerStatus(
  path: string,
  signal?: AbortSignal,
): Promise<ServerStatus | 'unreported' | undefined> {
  const status = await queryServer<ServerStatus>(path, STATUS_QUERY, signal)
  if (typeof status === 'object') refuseOldServer(status.upgrade ?? [])
  return status
}

export function refuseOldServer(upgrade: readonly UpgradeStatus[]): void {
  if (upgrade.filter(isOfService).some(({ supportedLevel }) => !supportsLevel(supportedLevel, V0_5_LEVEL)))
    throw oldReleaseError('the coordination server')
}
