// Both ends of a backup through the coordination server, which holds the replicas of its host. In: the names of the
// services, on a connection of its own. Out: one frame for each snapshot (../service/backup-snapshots.ts), then a last
// frame.

import { connect, type Socket } from 'node:net'
import { FrameReader } from '../../calls/frame-reader.js'
import { ConnectionLostError } from '../../core/errors.js'
import { decodeFrame, encodeFrame, SERVER_FRAME_BYTES_MAX } from '../common/server-frames.js'
import { type ServiceSnapshot, snapshotServices } from '../service/backup-snapshots.js'
import type { AnyServiceReplica } from '../service/service-replica.js'

/** The server side of a backup. Never rejects: errors are sent to the client. */
export async function serveSnapshots(
  socket: Socket,
  services: readonly string[],
  replicaOf: (service: string) => Promise<AnyServiceReplica>,
): Promise<void> {
  try {
    const replicas = new Map<string, AnyServiceReplica>()
    for (const service of services) replicas.set(service, await replicaOf(service))
    for (const snapshot of await snapshotServices(replicas))
      socket.write(encodeFrame({ kind: 'backupPart', ...snapshot }))
    socket.end(encodeFrame({ kind: 'synced', number: 0 }))
  } catch (error) {
    socket.end(encodeFrame({ kind: 'failed', number: 0, error: error as Error }))
  }
}

/** The client side of a backup. Resolves with undefined if no server accepts the connection. */
export function snapshotsFromServer(path: string, services: readonly string[]): Promise<ServiceSnapshot[] | undefined> {
  return new Promise((resolve, reject) => {
    const socket = connect(path)
    const frames = new FrameReader(SERVER_FRAME_BYTES_MAX)
    const snapshots: ServiceSnapshot[] = []
    let isConnected = false
    socket.on('connect', () => {
      isConnected = true
      socket.write(encodeFrame({ kind: 'backup', services }))
    })
    socket.on('data', chunk => {
      try {
        for (const bytes of frames.take(chunk)) {
          const frame = decodeFrame(bytes)
          if (frame?.kind === 'backupPart') snapshots.push(frame)
          else if (frame?.kind === 'synced') resolve(snapshots)
          else if (frame?.kind === 'failed') reject(frame.error)
          else throw new RangeError('a frame is malformed')
        }
      } catch (error) {
        reject(new ConnectionLostError(`the backup from the coordination server failed: ${(error as Error).message}`))
        socket.destroy()
      }
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      const reason = 'it has exited, or runs a release without backups'
      if (isConnected) reject(new ConnectionLostError(`the coordination server did not finish the backup: ${reason}`))
      else resolve(undefined)
    })
  })
}
