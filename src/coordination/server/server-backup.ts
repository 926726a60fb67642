// Both ends of a backup through the coordination server, which holds the replicas of its host. In: the names of the
// services, on a connection of its own. Out: one frame for each snapshot (../snapshots/backup-snapshots.ts), then a
// last frame. Neither end holds a whole frame in memory.

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { ConnectionLostError } from '../../connection/core/errors.js'
import { decodeFrame, encodeFrame } from '../server-connection/server-frames.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import {
  closeSnapshots,
  pacedChunks,
  type ServiceSnapshot,
  type SnapshotSink,
  snapshotServices,
} from '../snapshots/backup-snapshots.js'
import { DIVERGED_QUERY, snapshotDiverged } from '../snapshots/diverged-snapshots.js'

/** A client that reads nothing for this long is disconnected, because its views retain old data. */
const UNREAD_MS = 60_000
const LENGTH_BYTES = 4
/** The start of a frame that is decoded. Only a snapshot is longer. */
const HEAD_BYTES = 64 << 10

/** The server side of a backup. Never rejects: errors are sent to the client. */
export async function serveSnapshots(
  socket: Socket,
  services: readonly string[],
  replicaOf: (service: string) => Promise<AnyServiceReplica>,
): Promise<void> {
  try {
    const replicas = new Map<string, AnyServiceReplica>()
    const isDiverged = services[0] === DIVERGED_QUERY
    for (const service of services.slice(isDiverged ? 1 : 0)) replicas.set(service, await replicaOf(service))
    await sendSnapshots(socket, isDiverged ? snapshotDiverged(replicas) : await snapshotServices(replicas))
  } catch (error) {
    socket.end(encodeFrame({ kind: 'failed', number: 0, error: error as Error }))
  }
}

async function sendSnapshots(socket: Socket, snapshots: readonly ServiceSnapshot[]): Promise<void> {
  const write = (bytes: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => socket.write(bytes, error => (error ? reject(error) : resolve())))
  socket.setTimeout(UNREAD_MS, () => socket.destroy())
  try {
    for (const { state, ...origin } of snapshots) {
      const head = Buffer.from(encodeFrame({ kind: 'backupPart', ...origin, state: new Uint8Array() }))
      head.writeUInt32LE(head.length - LENGTH_BYTES + state.byteLength)
      await write(head)
      for await (const chunk of pacedChunks(state)) await write(chunk)
    }
    socket.end(encodeFrame({ kind: 'synced', number: 0 }))
  } catch {
    // Within a frame, an error would be taken for data.
    socket.destroy()
  } finally {
    closeSnapshots(snapshots)
  }
}

/** The client side of a backup. Resolves with false if no server accepts the connection. */
export async function snapshotsFromServer(
  path: string,
  services: readonly string[],
  sink: SnapshotSink,
  isDiverged = false,
): Promise<boolean> {
  const socket = connect(path).on('error', () => {})
  if ((await once(socket, 'connect').catch(() => undefined)) === undefined) return false
  try {
    socket.write(encodeFrame({ kind: 'backup', services: isDiverged ? [DIVERGED_QUERY, ...services] : services }))
    sink.start(services)
    const reader = new ByteReader(socket)
    for (;;) {
      const length = (await reader.read(LENGTH_BYTES)).readUInt32LE()
      const head = await reader.read(Math.min(length, HEAD_BYTES))
      const frame = decodeFrame(head)
      if (frame?.kind === 'synced') return true
      if (frame?.kind === 'failed') throw frame.error
      if (frame?.kind !== 'backupPart') {
        throw new ConnectionLostError('the backup from the coordination server failed: a frame is malformed')
      }
      await sink.add(frame, reader.chunks(length - head.length, frame.state))
    }
  } finally {
    socket.destroy()
  }
}

class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>
  #rest: Uint8Array = new Uint8Array()

  constructor(socket: Socket) {
    this.#source = socket[Symbol.asyncIterator]()
  }

  async read(length: number): Promise<Buffer> {
    const chunks: Uint8Array[] = []
    for await (const chunk of this.chunks(length)) chunks.push(chunk)
    return Buffer.concat(chunks)
  }

  /** Yields `first`, and then the next `length` bytes. */
  async *chunks(length: number, first?: Uint8Array): AsyncGenerator<Uint8Array> {
    if (first !== undefined) yield first
    for (let left = length; left > 0; ) {
      if (this.#rest.length === 0) this.#rest = await this.#receive()
      const chunk = this.#rest.subarray(0, left)
      this.#rest = this.#rest.subarray(chunk.length)
      left -= chunk.length
      yield chunk
    }
  }

  async #receive(): Promise<Uint8Array> {
    const next = await this.#source.next().catch(() => undefined)
    if (next?.done === false) return next.value
    throw new ConnectionLostError('the coordination server did not finish the backup: it has exited')
  }
}
