// Keeps a guard running after its agent has exited, while components that it has started live on. It is their parent,
// reads their output and keeps their systemd scope; it never stops them. In: run records. Out: when the guard may exit.

import type { Host } from '../host/host.js'
import type { ProcessFamily } from '../processes/process-family.js'
import { findRecordFile } from './record-files.js'

const POLL_MS = 500

export class GuardRelay {
  readonly #host: Host
  /** By run record, for the components that this guard has started: their processes, while they are held. */
  readonly #started = new Map<string, readonly ProcessFamily[] | undefined>()

  constructor(host: Host) {
    this.#host = host
  }

  guarded(file: string, isBeforeStart: boolean): void {
    if (isBeforeStart || this.#started.has(file)) this.#started.set(file, undefined)
  }

  held(file: string, families: readonly ProcessFamily[]): void {
    if (this.#started.has(file)) this.#started.set(file, families)
  }

  stopped(file: string): void {
    this.#started.delete(file)
  }

  /** Resolves when a later guard has stopped the held components. After SIGTERM, their exit suffices. */
  async finished(): Promise<void> {
    let isShuttingDown = false
    this.#host.onSignal('SIGTERM', () => {
      isShuttingDown = true
    })
    const isNeeded = (file: string, families: readonly ProcessFamily[]): boolean =>
      (findRecordFile(this.#host, file) !== undefined && !isShuttingDown) || families.some(({ isAlive }) => isAlive)
    while ([...this.#started].some(([file, families]) => families && isNeeded(file, families)))
      await this.#host.pause(POLL_MS)
  }
}
