// The ring sequence number on disk (spec: totem 4.1, legacy 2.6): eight bytes in this host's order, kept open. Written
// before a ring is used, by one positioned write and without fsync, as the C engine does.

import { closeSync, readSync, writeSync } from 'node:fs'
import os from 'node:os'
import { join } from 'node:path'
import { ExitCode } from '../../engine/config/exit-codes.js'
import { RING_SEQUENCE_LENGTH, readRingSequence, writeRingSequence } from '../../engine/node/ring-sequence.js'
import { openForUpdate } from './open-for-update.js'

const littleEndian = os.endianness() === 'LE'

export class RingIdFileError extends Error {
  readonly code = 'RING_ID_FILE'
  readonly exitCode = ExitCode.RING_ID_FILE
  /** The code of the system's error, such as ENOENT. */
  readonly systemCode: string | undefined

  constructor(path: string, cause: unknown) {
    super(`Unable to store new ring id in ${path}: ${cause instanceof Error ? cause.message : String(cause)}`, {
      cause,
    })
    this.name = 'RingIdFileError'
    this.systemCode = (cause as NodeJS.ErrnoException | undefined)?.code
  }
}

/** Looks among the causes of an error. From another thread, only these fields arrive. */
export function ringIdFailureOf(error: unknown): Pick<RingIdFileError, 'exitCode' | 'systemCode'> | undefined {
  const failure = error as RingIdFileError | undefined
  return failure?.exitCode === ExitCode.RING_ID_FILE ? failure : failure && ringIdFailureOf(failure.cause)
}

export class RingIdFile {
  readonly path: string
  /** The sequence number that was stored when the file was opened; 0 for a new or unreadable file. */
  readonly sequence: number
  readonly #fd: number
  readonly #buffer = new ArrayBuffer(RING_SEQUENCE_LENGTH)
  readonly #view = new DataView(this.#buffer)
  readonly #bytes = new Uint8Array(this.#buffer)

  /** Opens or creates the file: `ringid_<node id>`, or with an address before 3.x. Throws RingIdFileError. */
  constructor(stateDir: string, name: string) {
    this.path = join(stateDir, name)
    try {
      this.#fd = openForUpdate(this.path)
      const length = readSync(this.#fd, this.#bytes, 0, RING_SEQUENCE_LENGTH, 0)
      this.sequence = readRingSequence(this.#view, length, littleEndian)
    } catch (error) {
      throw new RingIdFileError(this.path, error)
    }
    if (this.sequence === 0) this.write(0)
  }

  write(sequence: number): void {
    writeRingSequence(sequence, this.#view, littleEndian)
    try {
      const written = writeSync(this.#fd, this.#bytes, 0, RING_SEQUENCE_LENGTH, 0)
      if (written !== RING_SEQUENCE_LENGTH) throw new Error(`${written} of ${RING_SEQUENCE_LENGTH} bytes written`)
    } catch (error) {
      throw new RingIdFileError(this.path, error)
    }
  }

  close(): void {
    closeSync(this.#fd)
  }
}
