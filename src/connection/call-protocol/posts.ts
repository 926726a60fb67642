// Posts: frames that get no reply (spec: sa-calls 9). Their sender has already reported success, so each one that has
// reached the socket must run, even if the connection closes first. Must not know what they mean.

import { readSync } from 'node:fs'
import type { Socket } from 'node:net'
import { native } from '../../base/sys/native.js'
import { readU32 } from '../../base/wire/cursor.js'

const POST_TAG = 65
const SHUT_RD = 0
const CHUNK_BYTES = 64 << 10

export interface PostReceiver {
  /** Takes a frame without its length. Throws a RangeError if it is malformed. */
  receive(frame: Uint8Array): void
  /** Resolves when the posts so far have taken effect or failed. */
  settled(): Promise<unknown>
}

export function isPost(frame: Uint8Array): boolean {
  return frame.length >= 4 && readU32(frame, 0, true) === POST_TAG
}

/**
 * Passes on the unread input of a Unix socket when it is destroyed. Node.js would discard it, for example after a write
 * to a client that has exited. Returns false if this is impossible, as without native code.
 */
export function salvageInput(socket: Socket, take: (chunks: readonly Uint8Array[]) => void): boolean {
  const fd = (socket as { _handle?: { fd?: number } | null })._handle?.fd
  if (fd === undefined) return false
  try {
    native()
  } catch {
    return false
  }
  const { destroy } = socket
  socket.destroy = error => {
    socket.destroy = destroy
    const chunks = [...unreadInput(socket, fd)]
    socket.destroy(error)
    take(chunks)
    return socket
  }
  return true
}

function* unreadInput(socket: Socket, fd: number): Generator<Uint8Array> {
  // From now on the client's writes fail, so none can succeed after the last read.
  native().shutdown(fd, SHUT_RD)
  socket.removeAllListeners('data')
  for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) yield chunk
  try {
    for (;;) {
      const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
      const length = readSync(fd, chunk)
      if (length === 0) return
      yield chunk.subarray(0, length)
    }
  } catch {
    // ECONNRESET follows the last byte if the client has left replies unread.
  }
}
