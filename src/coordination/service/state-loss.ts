// Reports that acknowledged writes of a service are lost. In: the identity of the state before and after a restart, and
// losses that a backend has noticed. Out: a log line, the `stateLost` event, and a notification of the served clients.

import { traitsOf } from '../../base/service-traits.js'
import { invokeCallback } from '../../connection/core/callbacks.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { ServedClients } from './served-clients.js'
import type { StateIdentity } from './service-backend.js'

export class StateLossReporter {
  readonly #cluster: ClusterHandle
  readonly #service: string
  readonly #clients: ServedClients
  /** The state that the last backend had, until it is compared with that of the next one. */
  #previous: StateIdentity | undefined

  constructor(cluster: ClusterHandle, service: string, clients: ServedClients) {
    this.#cluster = cluster
    this.#service = service
    this.#clients = clients
  }

  /** True if the last state that this process has seen was on disk. */
  get wasDurable(): boolean {
    return this.#previous?.isDurable === true
  }

  remember(identity: StateIdentity | undefined): void {
    this.#previous = identity ?? this.#previous
  }

  /** Reports a loss if the new backend has a different state. This process may be the only one that saw the old one. */
  compare(current: StateIdentity | undefined): void {
    const previous = this.#previous
    if (previous === undefined || current === undefined) return
    this.#previous = undefined
    if (!previous.isUsed || current.stateId === previous.stateId || traitsOf(this.#service).isTransient) return
    const cause = previous.isDurable ? 'it was replaced' : 'it was in memory only, and its replicas have restarted'
    this.report(
      `The state of the service '${this.#service}' has been reset since this process last used it: ${cause}.`,
      false,
    )
  }

  report(message: string, isLogged: boolean): void {
    const cluster = this.#cluster
    const { context } = cluster
    this.#previous = undefined
    if (!isLogged) context.log('error', message)
    if (context.logger === undefined && cluster.listenerCount('stateLost') === 0) process.emitWarning(message)
    this.#clients.lost(message)
    invokeCallback(() => cluster.emit('stateLost', { service: this.#service, message }))
  }
}
