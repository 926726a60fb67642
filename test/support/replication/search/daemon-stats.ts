// What a replica reads from the statistics of its daemon: the reports of the hosts, or the pauses of the ring. Each
// read is a step of its own, so the replica may act on other events first.

import type { HostReport } from '../../../../src/base/wire/host-report.js'
import type { ServiceOptions, StoredStateFacts } from '../../../../src/replication/consensus/context.js'
import type { Mode } from './modes.js'

const NO_MARKER: StoredStateFacts = { hasUnreadState: false, wasDurable: false }

export class DaemonStats {
  readonly options: Pick<ServiceOptions, 'hosts' | 'pauses'>
  readonly #hosts
  readonly #pauses
  #reports: Readonly<Record<number, HostReport>> = {}
  /** Includes the pauses that the replica has not read of. */
  #pauseCount = 0
  #waiting: (() => void)[] = []

  constructor(reads: NonNullable<Mode['reads']>, local = NO_MARKER) {
    this.#hosts = { areKnown: false, local, of: (node: number) => this.#reports[node] }
    this.#pauses = { count: 0, refresh: (done: () => void) => void this.#waiting.push(done) }
    this.options = reads === 'hosts' ? { hosts: this.#hosts } : { pauses: this.#pauses }
  }

  get isAwaited(): boolean {
    return this.#waiting.length > 0 || this.options.hosts?.areKnown === false
  }

  membersChanged(): void {
    this.#hosts.areKnown = false
  }

  pause(): void {
    this.#pauseCount++
  }

  tick(): void {
    this.#pauses.count = this.#pauseCount
  }

  read(reports: Readonly<Record<number, HostReport>>): void {
    this.#reports = reports
    this.#hosts.areKnown = true
    this.tick()
    for (const done of this.#waiting.splice(0)) done()
  }
}
