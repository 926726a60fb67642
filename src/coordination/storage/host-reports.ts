// Keeps a replica informed about the hosts of its ring, which it needs before it may create a state. In: the reports
// that this node has received, and what the storage knows of this host. Out: `RingHosts` for the consensus core.

import type { HostReport } from '../../base/wire/host-report.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer } from '../../connection/core/timers.js'
import type { RingHosts, StoredStateFacts } from '../../replication/consensus/context.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { readHostReports } from '../../replication/stored-hosts.js'

/** While a replica waits, it checks at this interval whether a marker has appeared or was removed. */
const POLL_MS = 500
/** On a slow host, the checks of all replicas would delay the start. The interval grows with their duration. */
const POLL_BACKOFF = 10
const POLL_MAX_MS = 10_000

export class HostReports implements RingHosts {
  areKnown = false
  local: StoredStateFacts
  readonly #cluster: ClusterHandle
  readonly #readLocal: () => Promise<StoredStateFacts>
  #reports: ReadonlyMap<number, HostReport> = new Map()
  #changes = 0
  #isReading = false
  #hasWarned = false
  #timer: Timer | undefined

  constructor(cluster: ClusterHandle, local: StoredStateFacts, readLocal: () => Promise<StoredStateFacts>) {
    this.#cluster = cluster
    this.local = local
    this.#readLocal = readLocal
  }

  of(nodeId: number): HostReport | undefined {
    return this.#reports.get(nodeId)
  }

  /** Call this when the ring, the members or the state of the replica have changed. */
  refresh(driver: ReplicaDriver<unknown>): void {
    this.areKnown = false
    this.#changes++
    this.#read(driver)
  }

  async #read(driver: ReplicaDriver<unknown>): Promise<void> {
    this.#timer?.cancel()
    if (this.#isReading || driver.algorithm.state === 'closed') return
    const { context } = this.#cluster
    const changes = this.#changes
    const startedAt = context.timers.now()
    this.#isReading = true
    try {
      this.#reports = await readHostReports(this.#cluster)
      if (driver.status.stateId === undefined || driver.algorithm.blockingReason?.kind === 'unread')
        this.local = await this.#readLocal()
      this.areKnown = changes === this.#changes
    } catch (error) {
      // The reports stay unknown, so this replica creates no state.
      this.areKnown = false
      if (!this.#hasWarned && !driver.isClosed && !context.departure.isClosed) {
        context.log(
          'warning',
          `The replica '${driver.name}' cannot read the host reports: ${(error as Error).message}.`,
        )
      }
      this.#hasWarned = true
    }
    this.#isReading = false
    if (changes !== this.#changes) return this.#read(driver)
    if (!this.areKnown || driver.algorithm.state !== 'active') {
      const backoffMs = this.areKnown ? Math.min(POLL_BACKOFF * (context.timers.now() - startedAt), POLL_MAX_MS) : 0
      this.#timer = context.timers.after(Math.max(POLL_MS, backoffMs), () => this.#read(driver)).unref()
    }
    driver.algorithm.control?.hostsChanged()
  }
}
