// A replica's view of the host reports, which it reads late, as coordination/storage/host-reports.ts does. Input:
// the markers of the simulated hosts. Output: `RingHosts` for the consensus core.

import type { HostReport } from '../../../base/wire/host-report.js'
import type { RingHosts, StoredStateFacts } from '../../../replication/consensus/context.js'

export class SimHosts implements RingHosts {
  areKnown = false
  readonly local: StoredStateFacts
  #reports: ReadonlyMap<number, HostReport> = new Map()

  constructor(local: StoredStateFacts) {
    this.local = local
  }

  of(nodeId: number): HostReport | undefined {
    return this.#reports.get(nodeId)
  }

  update(reports: ReadonlyMap<number, HostReport>): void {
    this.#reports = reports
    this.areKnown = true
  }
}
