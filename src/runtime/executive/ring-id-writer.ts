// Writes the ring id file (ring-id-file.ts) from the main thread, without blocking it. In: a reserve of sequence
// numbers. Out: writes, and a report while they hang or fail. A node on the application's thread has no other writer.

import { constants, promises, write, writeSync } from 'node:fs'
import { endianness } from 'node:os'
import { promisify } from 'node:util'
import type { LogSink } from '../../base/log-types.js'
import { Disk } from '../../base/sys/disk.js'
import { diskThreads } from '../../base/sys/disk-threads.js'
import { RING_SEQUENCE_LENGTH, readRingSequence } from '../../engine/node/ring-sequence.js'
import { RingIdFileError } from './ring-id-file.js'
import { RingIdReserve } from './ring-id-reserve.js'

const FLAGS = constants.O_RDWR | constants.O_CREAT
const MODE = 0o600
/** A hang is counted in ticks, so that a blocked event loop is not mistaken for one. */
const TICK_MS = 1000
const HUNG_TICKS = 5
const RETRY_MS = 2000
const CLOSE_MS = 1500

export class RingIdWriter {
  readonly reserve = new RingIdReserve()
  /** The stored number at the start. */
  sequence = 0
  /** Defined while the file cannot be written. */
  problem: string | undefined
  readonly #path: string
  readonly #log: LogSink
  /** A volume of its own, because this write needs no sync and must not queue behind those of the services. */
  readonly #disk: Disk
  readonly #ownsThreadPool: boolean
  #file: { readonly fd: number; close(): Promise<void> } | undefined
  /** Never rejects. */
  #pending: Promise<void> = Promise.resolve()
  #retry: NodeJS.Timeout | undefined
  #closing: Promise<void> | undefined
  #isAbandoned = false

  /** A process that shares the thread pool of Node.js with no application saves the memory of a disk thread. */
  constructor(path: string, log: LogSink, ownsThreadPool = false) {
    this.#path = path
    this.#log = log
    this.#disk = new Disk(path)
    this.#ownsThreadPool = ownsThreadPool
  }

  /** Sets `sequence`. Like `write`, it rejects with RingIdFileError. */
  read(): Promise<void> {
    return this.#enqueue(async () => {
      const file = await this.#disk.open(this.#path, FLAGS, MODE)
      this.#file = file
      const { buffer, length } = await file.read(0, RING_SEQUENCE_LENGTH)
      this.sequence = readRingSequence(new DataView(buffer), length, endianness() === 'LE')
    })
  }

  /** Returns a promise if the ring must wait for it. */
  write(sequence: number): Promise<void> | undefined {
    if (this.reserve.use(sequence)) {
      this.refill()
      return undefined
    }
    // Without disk threads, the ring still must not wait for the application's thread pool.
    return diskThreads.isEnabled ? this.#enqueue(() => this.#store()) : this.#watch(() => this.#store(true))
  }

  /** Stores the reserve in the background. */
  refill(): void {
    if (this.#closing !== undefined || !this.reserve.isEnabled) return
    this.#enqueue(() => this.#store()).catch(({ message }: Error) => {
      this.#report(message)
      clearTimeout(this.#retry)
      this.#retry = setTimeout(() => this.refill(), RETRY_MS).unref()
    })
  }

  /** Call it when the node has stopped. Never rejects, and does not wait for a hung disk. */
  close(): Promise<void> {
    this.#closing ??= new Promise(resolve => {
      const timer = setTimeout(() => {
        this.#isAbandoned = true
        this.reserve.abandon()
        this.#disk.abandon()
        resolve()
      }, CLOSE_MS)
      // Skipped numbers would exceed the reserves of the other nodes, which would then wait for their disks.
      this.#enqueue(async () => {
        if (this.#isAbandoned || this.#file === undefined) return
        this.reserve.release()
        await this.#store()
      })
      this.#enqueue(async () => this.#file?.close())
      this.#pending.then(() => resolve(clearTimeout(timer)))
    })
    return this.#closing
  }

  async #store(mayBlock = false): Promise<void> {
    this.#file ??= await (this.#ownsThreadPool ? promises : this.#disk).open(this.#path, FLAGS, MODE)
    const { wanted, isStored } = this.reserve
    if (isStored || this.#isAbandoned) return
    const length = await this.#writeBytes(this.#file.fd, mayBlock)
    if (length !== RING_SEQUENCE_LENGTH) throw new Error(`${length} of ${RING_SEQUENCE_LENGTH} bytes written`)
    this.reserve.written(wanted)
  }

  async #writeBytes(fd: number, mayBlock: boolean): Promise<unknown> {
    const { bytes } = this.reserve
    if (mayBlock) return writeSync(fd, Uint8Array.from(bytes), 0, bytes.length, 0)
    // Unlike `write`, this call of a disk thread does not copy shared memory.
    if (diskThreads.isEnabled && !this.#ownsThreadPool)
      return diskThreads.run({ volume: this.#path, request: ['writev', fd, [bytes], 0] })
    return (await promisify(write)(fd, bytes, 0, bytes.length, 0)).bytesWritten
  }

  #enqueue(call: () => Promise<void>): Promise<void> {
    const result = this.#pending.then(() => this.#watch(call))
    this.#pending = result.catch(() => {})
    return result
  }

  async #watch(call: () => Promise<void>): Promise<void> {
    let ticks = 0
    const timer = setInterval(() => {
      if (++ticks === HUNG_TICKS) this.#report(`the disk of the ring id file ${this.#path} hangs`)
    }, TICK_MS).unref()
    try {
      await call()
      this.#report(undefined)
    } catch (error) {
      throw new RingIdFileError(this.#path, error)
    } finally {
      clearInterval(timer)
    }
  }

  #report(problem: string | undefined): void {
    if (problem === this.problem || this.#closing !== undefined) return
    this.problem = problem
    if (problem === undefined) this.#log('notice', 'MAIN', `The ring id file ${this.#path} is writable again.`)
    else this.#log('warning', 'MAIN', `This node may be unable to join the next ring: ${problem}.`)
  }
}
