// The ring id file (runtime/executive/ring-id-file.ts) of a node that runs on the application's thread. Disk threads do
// its I/O, so a hung volume stops the node, but not the application.

import { constants, writeSync } from 'node:fs'
import { endianness } from 'node:os'
import { Disk, type DiskFile } from '../../base/sys/disk.js'
import { diskThreads } from '../../base/sys/disk-threads.js'
import { RING_SEQUENCE_LENGTH, readRingSequence, writeRingSequence } from '../../engine/node/ring-sequence.js'
import { RingIdFileError } from '../../runtime/executive/ring-id-file.js'
import { settledWithin } from '../core/validation/wait-options.js'

const IS_LITTLE_ENDIAN = endianness() === 'LE'
const WARNING_MS = 5000
const CLOSE_MS = 4000

export class DgramRingId {
  sequence = 0
  readonly #path: string
  readonly #warn: (message: string) => void
  /** A volume of its own, because this write needs no sync and must not queue behind those of the services. */
  readonly #disk: Disk
  readonly #file: Promise<DiskFile>
  #pending: Promise<void> = Promise.resolve()

  constructor(path: string, warn: (message: string) => void) {
    this.#path = path
    this.#warn = warn
    this.#disk = new Disk(path)
    this.#file = this.#disk.open(path, constants.O_RDWR | constants.O_CREAT, 0o600)
  }

  /** Sets `sequence`. Like `write`, it rejects with RingIdFileError. */
  read(): Promise<void> {
    return this.#use(async file => {
      const { buffer, length } = await file.read(0, RING_SEQUENCE_LENGTH)
      this.sequence = readRingSequence(new DataView(buffer), length, IS_LITTLE_ENDIAN)
    })
  }

  write(sequence: number): Promise<void> {
    const bytes = new Uint8Array(RING_SEQUENCE_LENGTH)
    writeRingSequence(sequence, new DataView(bytes.buffer), IS_LITTLE_ENDIAN)
    return this.#use(async ({ fd }) => {
      // Unlike DiskFile, this never waits for the application's thread pool, or for the thread that opened the file.
      const written = diskThreads.isEnabled
        ? await diskThreads.run({ volume: this.#path, request: ['write', fd, bytes.length, 0], bytes })
        : writeSync(fd, bytes, 0, bytes.length, 0)
      if (written !== bytes.length) throw new Error(`${written} of ${bytes.length} bytes written`)
    })
  }

  async close(): Promise<void> {
    let isClosed = false
    const closing = Promise.allSettled([this.#pending])
      .then(async () => (await this.#file).close())
      .finally(() => {
        isClosed = true
      })
    await settledWithin(CLOSE_MS, closing)
    if (!isClosed) this.#disk.abandon()
  }

  async #use(call: (file: DiskFile) => Promise<void>): Promise<void> {
    const message = `The disk of ${this.#path} hangs. This node joins no ring until it has stored the ring id.`
    const warning = setTimeout(() => this.#warn(message), WARNING_MS).unref()
    this.#pending = this.#pending.then(() => this.#file).then(call)
    try {
      await this.#pending
    } catch (error) {
      throw new RingIdFileError(this.#path, error)
    } finally {
      clearTimeout(warning)
    }
  }
}
