// Decides when a connection is sent the history that this server serves (spec: calls 5). In: the replicas of this
// process. Out: the field `history`, whenever it differs from what that connection was last sent.

import { DATA_SERVICES, OTHER_SERVICES, type ServedHistory } from '../../connection/call-protocol/served-history.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Fingerprint } from '../../replication/consensus/term.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { type AnyServiceReplica, loadedReplicas } from '../service/service-replica.js'

const SERVICES = [...DATA_SERVICES, ...OTHER_SERVICES]

export class HistoryStatements {
  readonly #replicas: ReadonlyMap<string, AnyServiceReplica>
  /** In the order of `SERVICES`. A log replaces these arrays instead of changing them. */
  readonly #sent: (readonly Fingerprint[] | undefined)[] = SERVICES.map(() => undefined)
  #sentVoters: readonly number[] | undefined

  constructor(cluster: ClusterHandle) {
    this.#replicas = loadedReplicas(cluster)
  }

  /** Call it for every message, so that no reply precedes the history from which it comes. */
  take(): ServedHistory | undefined {
    let first: ReplicaDriver<unknown>['algorithm'] | undefined
    let hasChanged = false
    for (let i = 0; i < SERVICES.length; i++) {
      const algorithm = this.#active(SERVICES[i]!)
      if (algorithm === undefined) continue
      first ??= algorithm
      hasChanged ||= algorithm.control!.histories !== this.#sent[i]
      this.#sent[i] = algorithm.control!.histories
    }
    if (first === undefined || (!hasChanged && first.voters === this.#sentVoters)) return undefined
    this.#sentVoters = first.voters
    const services = SERVICES.flatMap(service => {
      const ids = this.#active(service)?.control?.histories.map(historyText)
      return ids === undefined ? [] : [[service, ids] as const]
    })
    return {
      services: Object.fromEntries(services),
      voters: [...new Set(first.voters ?? [])],
      holders: first.control!.holderNodes,
    }
  }

  /** A replica without a majority may hold a log that its cluster has long replaced. */
  #active(service: string): ReplicaDriver<unknown>['algorithm'] | undefined {
    const algorithm = this.#replicas.get(service)?.driver?.algorithm
    return algorithm?.state === 'active' && algorithm.control?.histories.length ? algorithm : undefined
  }
}

function historyText(id: Fingerprint): string {
  return id.map(word => word.toString(16).padStart(8, '0')).join('')
}
