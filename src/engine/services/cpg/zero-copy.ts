// Implements libcpg's zero copy for one client (spec: services 2.11). The client writes a multicast into a shared file,
// and then sends only the buffer's id. In: requests and shared memory. Out: results. The client can modify the memory
// at any time, so each field is read once and validated.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import {
  CpgRequestLength,
  MCAST_DATA,
  MCAST_DATA_LENGTH,
  ZERO_COPY_BYTES,
  ZERO_COPY_FREED,
  ZERO_COPY_PATH,
  ZERO_COPY_SENT,
  ZeroCopyFile,
} from '../../../base/wire/cpg-ipc.js'
import { readU32, readU64, writeU32 } from '../../../base/wire/cursor.js'
import type { Client, SharedBuffer } from '../library.js'
import { CPG_MAX_DELIVERY_LENGTH, type CpgConnection } from './types.js'

/** The maximum number of zero-copy buffers per client. */
export const ZERO_COPY_BUFFERS_MAX = 4096
/** The maximum number of bytes to map. Data beyond this could never be sent. */
const SHARED_BYTES_MAX = ZeroCopyFile.request + MCAST_DATA + CPG_MAX_DELIVERY_LENGTH

export class ZeroCopyBuffers {
  readonly #client: Client
  /** The client's buffers, keyed by the id that it was given. */
  readonly #buffers = new Map<number, SharedBuffer>()
  #last = 0

  constructor(client: Client) {
    this.#client = client
  }

  /**
   * Maps a client's buffer. Libcpg ignores the result; after a failure the buffer has no id, and sending it fails with
   * NO_RESOURCES.
   */
  allocate(buf: Uint8Array, off: number): CsErrorCode {
    const bytes = readU64(buf, off + ZERO_COPY_BYTES, true)
    const path = buf.subarray(off + ZERO_COPY_PATH, off + CpgRequestLength.zeroCopyAlloc)
    const end = path.indexOf(0)
    if (bytes < ZeroCopyFile.request + MCAST_DATA || end <= 0) return CsError.INVALID_PARAM
    // Open the file even if the limit is reached, because opening also unlinks it.
    const name = String.fromCharCode(...path.subarray(0, end))
    const buffer = this.#client.share?.(name, Math.min(bytes, SHARED_BYTES_MAX))
    if (buffer === undefined) return CsError.NO_RESOURCES
    if (this.#buffers.size >= ZERO_COPY_BUFFERS_MAX) {
      buffer.release()
      return CsError.NO_RESOURCES
    }
    this.#buffers.set(++this.#last, buffer)
    writeU32(buffer.bytes, ZeroCopyFile.buffer, this.#last, true)
    return CsError.OK
  }

  /** Frees a buffer. As in the C engine, an unknown buffer is not an error. */
  free(buf: Uint8Array, off: number): void {
    const number = readU64(buf, off + ZERO_COPY_FREED, true)
    this.#buffers.get(number)?.release()
    this.#buffers.delete(number)
  }

  send(connection: CpgConnection, buf: Uint8Array, off: number): CsErrorCode {
    const number = readU64(buf, off + ZERO_COPY_SENT, true)
    const buffer = this.#buffers.get(number)
    if (buffer === undefined) return number === 0 ? CsError.NO_RESOURCES : CsError.INVALID_PARAM
    const length = readU32(buffer.bytes, ZeroCopyFile.request + MCAST_DATA_LENGTH, true)
    const data = ZeroCopyFile.request + MCAST_DATA
    // Reject oversized messages first, because only the sendable part of a longer buffer is mapped.
    if (length > CPG_MAX_DELIVERY_LENGTH) return CsError.TOO_BIG
    if (length > buffer.length - data) return CsError.INVALID_PARAM
    return connection.mcast(buffer.bytes, data, length)
  }

  clear(): void {
    for (const buffer of this.#buffers.values()) buffer.release()
    this.#buffers.clear()
  }
}
