// The flight recorder's files in the state directory, with the names that the C daemon uses (spec: config 17). `fdata`
// is a link to the file that the recorder keeps up to date, so the tools can read it however this process ends. Copies
// do not change. In: a recorder, requests of administrators. Out: files, log lines. A failure is only logged.

import { readdirSync, readFileSync, readlinkSync, renameSync, rmSync, symlinkSync, unlinkSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { readFlightData } from '../base/wire/flight-data.js'
import { FLIGHT_SENTENCES, flightCodeOf } from '../base/wire/released-sentences.js'
import { errorText } from '../engine/config/errors.js'
import type { Logger } from '../runtime/log/logger.js'

const LINK = 'fdata'

/** Builds a file name such as `fdata-2025-11-20T11:37:15-4711`, in local time. */
export function stampedName(kind: string, timeMs: number, pid: number): string {
  const local = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000)
  return `${kind}-${local.toISOString().slice(0, 19)}-${pid}`
}

/** Maximum number of copies, and of files of daemons that did not shut down cleanly. Older ones are deleted. */
const FILES_KEPT = 16

export class FlightFiles {
  readonly #directory: string
  readonly #logger: Logger
  /** The path of the live flight data file of this daemon process. */
  readonly #path: string

  constructor(directory: string, logger: Logger) {
    this.#directory = directory
    this.#logger = logger
    this.#path = join(directory, stampedName(LINK, Date.now(), process.pid))
  }

  begin(): void {
    this.#partWithEarlier()
    this.#tidyUp()
    this.follow()
  }

  /** Starts or stops writing a file, according to the log settings. */
  follow(): void {
    const { recorder, filter } = this.#logger
    if (recorder.isOpen === filter.recorded) return
    if (!filter.recorded) {
      recorder.close()
      return
    }
    recorder.open({
      path: this.#path,
      written: () => this.#lead(this.#path),
      failed: error => this.#failed(error),
    })
  }

  /** Writes a copy of the current state. */
  save(): void {
    let path = join(this.#directory, stampedName(LINK, Date.now(), process.pid))
    // A copy made in the daemon's first second must not overwrite the live file, which has the same name.
    if (path === this.#path) path = join(this.#directory, stampedName(LINK, Date.now() + 1000, process.pid))
    const { recorder } = this.#logger
    try {
      this.#logger.log('notice', 'MAIN', FLIGHT_SENTENCES.dump + path)
      recorder.save(path)
      if (!recorder.isWritten) this.#lead(path)
    } catch (error) {
      this.#failed(error)
    }
  }

  #failed(error: unknown): void {
    this.#logger.log('warning', 'MAIN', `Cannot write flight data to ${this.#directory}: ${errorText(error)}`)
  }

  #lead(path: string): void {
    const link = join(this.#directory, LINK)
    const next = `${link}.new`
    rmSync(next, { force: true })
    // A relative link: a rescue system may mount the directory elsewhere.
    symlinkSync(basename(path), next)
    // Rename atomically, so that the old link survives if the disk has no room for a new one.
    renameSync(next, link)
  }

  #tidyUp(): void {
    try {
      const files = readdirSync(this.#directory).filter(name => name.startsWith(`${LINK}-`))
      // The names sort by time.
      for (const name of files.sort().slice(0, -FILES_KEPT)) unlinkSync(join(this.#directory, name))
    } catch {
      // A failure to delete old files is harmless.
    }
  }

  /** Deletes the file of an earlier daemon that shut down cleanly; any other is kept under its own name. */
  #partWithEarlier(): void {
    try {
      const earlier = resolve(this.#directory, readlinkSync(join(this.#directory, LINK)))
      const last = readFlightData(readFileSync(earlier)).records.at(-1)
      if (last === undefined) return
      if (flightCodeOf(last.message) === 'clean_exit') unlinkSync(earlier)
      else {
        const until = new Date(last.timeMs).toLocaleString('sv-SE')
        this.#logger.log('notice', 'MAIN', `Flight data of an earlier daemon, up to ${until}, is kept in ${earlier}`)
      }
    } catch {
      // Ignore the error: there is no readable file from an earlier daemon.
    }
  }
}
