// Persists the highest expected votes that the cluster has ever had (spec: services 4.3): four bytes in host byte
// order, in `ev_tracking` in the state directory. The C engine intends to persist this value, but always loses it. A
// failed write does not stop the ring. A failed read at startup is fatal, because the node might expect too few votes.

import { closeSync, readSync, writeSync } from 'node:fs'
import os from 'node:os'
import { join } from 'node:path'
import type { LogSink } from '../../base/log-types.js'
import { ExitCode } from '../../engine/config/exit-codes.js'
import type { TrackingStore } from '../../engine/services/votequorum/service.js'
import { openForUpdate } from './open-for-update.js'

const LENGTH = 4

const littleEndian = os.endianness() === 'LE'

export class ExpectedVotesFileError extends Error {
  readonly code = 'EXPECTED_VOTES_FILE'
  readonly exitCode = ExitCode.SERVICE

  constructor(path: string, cause: unknown) {
    super(`Unable to load ev_tracking file! (${path}: ${cause instanceof Error ? cause.message : String(cause)})`, {
      cause,
    })
    this.name = 'ExpectedVotesFileError'
  }
}

/** The `ev_tracking` file. It is opened on first use. */
export class ExpectedVotesFile implements TrackingStore {
  readonly path: string
  readonly #log: LogSink
  readonly #view = new DataView(new ArrayBuffer(LENGTH))
  #fd: number | undefined

  constructor(stateDir: string, log: LogSink) {
    this.path = join(stateDir, 'ev_tracking')
    this.#log = log
  }

  /** The stored expected votes; 0 if the file is new or too short. Throws ExpectedVotesFileError. */
  get barrier(): number {
    try {
      this.#fd ??= openForUpdate(this.path)
      if (readSync(this.#fd, this.#view, 0, LENGTH, 0) === LENGTH) return this.#view.getUint32(0, littleEndian)
    } catch (error) {
      throw new ExpectedVotesFileError(this.path, error)
    }
    this.write(0)
    return 0
  }

  write(barrier: number): void {
    this.#view.setUint32(0, barrier, littleEndian)
    try {
      this.#fd ??= openForUpdate(this.path)
      const written = writeSync(this.#fd, this.#view, 0, LENGTH, 0)
      if (written !== LENGTH) throw new Error(`${written} of ${LENGTH} bytes written`)
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error)
      this.#log(
        'warning',
        'VOTEQ',
        `Unable to update ev_tracking_barrier on disk data!!! path=${this.path} error=${why}`,
      )
    }
  }

  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd)
    this.#fd = undefined
  }
}
