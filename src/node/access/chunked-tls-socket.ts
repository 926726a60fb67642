// A TLS socket that encrypts a long write in chunks. Node.js keeps the buffer of a connection's longest write until it
// closes, so each client that had once read a large value would cost a copy of it.

import { TLSSocket } from 'node:tls'

export const TLS_CHUNK_BYTES = 64 << 10

type Callback = (error?: Error | null) => void
interface Write {
  readonly chunk: Buffer
  readonly encoding: BufferEncoding
}

/** Takes bytes only, not text. */
export class ChunkedTlsSocket extends TLSSocket {
  override _write(chunk: Buffer, encoding: BufferEncoding, callback: Callback): void {
    if (chunk.length <= TLS_CHUNK_BYTES) super._write(chunk, encoding, callback)
    else this._writev([{ chunk, encoding }], callback)
  }

  override _writev(writes: Write[], callback: Callback): void {
    const batches = batchesOf(writes)
    const writeNext: Callback = error => {
      const { value } = batches.next()
      if (error || value === undefined) callback(error)
      else super._writev!(value, writeNext)
    }
    writeNext()
  }
}

function* batchesOf(writes: readonly Write[]): Generator<Write[], undefined> {
  let batch: Write[] = []
  let room = TLS_CHUNK_BYTES
  for (let { chunk, encoding } of writes) {
    while (chunk.length > room) {
      yield [...batch, { chunk: chunk.subarray(0, room), encoding }]
      chunk = chunk.subarray(room)
      batch = []
      room = TLS_CHUNK_BYTES
    }
    batch.push({ chunk, encoding })
    room -= chunk.length
  }
  yield batch
}
