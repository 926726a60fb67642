// The zero copy of libcpg, for one program (spec: services 2.11): it writes a multicast into a file that it shares, and
// then only names the buffer. In: requests, shared memory. Out: results. The program can change the memory at any
// moment, so each field is read once and checked.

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

/** Buffers that one program may have. */
export const ZERO_COPY_BUFFERS_MAX = 4096
/** The rest of a larger file can never be sent. */
const SHARED_BYTES_MAX = ZeroCopyFile.request + MCAST_DATA + CPG_MAX_DELIVERY_LENGTH

export class ZeroCopyBuffers {
  readonly #client: Client
  /** By the number that the program was given. */
  readonly #buffers = new Map<number, SharedBuffer>()
  #last = 0

  constructor(client: Client) {
    this.#client = client
  }

  /**
   * The library does not look at the result. After a failure the file has no number, and sending it fails with
   * NO_RESOURCES.
   */
  allocate(buf: Uint8Array, off: number): CsErrorCode {
    const bytes = readU64(buf, off + ZERO_COPY_BYTES, true)
    const path = buf.subarray(off + ZERO_COPY_PATH, off + CpgRequestLength.zeroCopyAlloc)
    const end = path.indexOf(0)
    if (bytes < ZeroCopyFile.request + MCAST_DATA || end <= 0) return CsError.INVALID_PARAM
    // The file is opened in any case: that also removes it.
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

  /** A buffer that does not exist is no error, as in the C engine. */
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
    // Of a longer buffer only the part that can be sent is mapped.
    if (length > CPG_MAX_DELIVERY_LENGTH) return CsError.TOO_BIG
    if (length > buffer.length - data) return CsError.INVALID_PARAM
    return connection.mcast(buffer.bytes, data, length)
  }

  clear(): void {
    for (const buffer of this.#buffers.values()) buffer.release()
    this.#buffers.clear()
  }
}
