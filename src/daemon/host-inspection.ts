// The main thread's part of this node's report for `corosync-explain health`. In: a reader of the configuration, and
// the coordination server's socket. Out: what a start would load now, and the problems of this host. It logs nothing.

import type { HostInspection } from '../runtime/executive/node-reporter.js'

/** Less than the time that a report waits for its host, so that a slow name server hides no other problem. */
const FILE_MS = 2000

export class HostInspector {
  readonly #readFile: () => Promise<HostInspection['file']>
  readonly #ipcPrefix: string
  /** A read that hangs is not started again. */
  #reading: Promise<HostInspection['file']> | undefined

  constructor(readFile: () => Promise<HostInspection['file']>, ipcPrefix: string) {
    this.#readFile = readFile
    this.#ipcPrefix = ipcPrefix
  }

  async inspect(): Promise<HostInspection> {
    this.#reading ??= this.#readFile()
      .catch(() => undefined)
      .finally(() => {
        this.#reading = undefined
      })
    const late = new Promise<undefined>(resolve => setTimeout(() => resolve(undefined), FILE_MS).unref())
    const [file, problems] = await Promise.all([Promise.race([this.#reading, late]), this.#serverProblems()])
    return { file, problems }
  }

  async #serverProblems(): Promise<readonly string[]> {
    // Imported lazily, because most daemons are never asked.
    const { serverProblems } = await import('../library/health/server-checks.js')
    return serverProblems(this.#ipcPrefix)
  }
}
