// Shows the engines that a service waits for the lease of a removed node, which it does not at feature level 1. Until
// then, `totem.remove_slow_nodes` removes no node. In: the level of a replica. Out: a membership in an idle process
// group, which every node knows and which ends with the process. Older releases never join it.

import { leaseGroupOf } from '../../../engine/services/cpg/shared-groups.js'
import { type Group, NO_REJOIN } from '../../core/group.js'
import type { ClusterHandle } from '../../core/handle.js'
import { readRemovesSlowNodes } from '../../core/ring-change-time.js'
import type { Timer } from '../../core/timers.js'

const RETRY_MS = 1000

export class LeaseMarker {
  readonly #cluster: ClusterHandle
  readonly #name: string
  readonly #hasLeases: () => boolean
  #group: Group | undefined
  #updating: Promise<void> = Promise.resolve()
  #retry: Timer | undefined

  constructor(cluster: ClusterHandle, service: string, hasLeases: () => boolean) {
    this.#cluster = cluster
    this.#name = leaseGroupOf(service)
    this.#hasLeases = hasLeases
  }

  /** Call this when `hasLeases` may have changed, and for each ring, because a change of the key forms a new one. */
  review(): void {
    this.#updating = this.#updating.then(() => this.#update()).catch(error => this.#failed(error))
  }

  async #update(): Promise<void> {
    const group = this.#group
    if (!this.#hasLeases()) {
      this.#group = undefined
      await group?.leave()
    } else if (group === undefined && (await readRemovesSlowNodes(this.#cluster))) {
      const options = { [NO_REJOIN]: true, onEvent: (): void => {}, onEnd: (): void => {} }
      this.#group = await this.#cluster.cpg.join(this.#name, options)
    }
  }

  #failed({ message }: Error): void {
    if (!this.#hasLeases()) return
    const { context } = this.#cluster
    if (this.#retry === undefined) context.log('info', `Cannot join '${this.#name}' yet: ${message}.`)
    this.#retry?.cancel()
    this.#retry = context.timers.after(RETRY_MS, () => this.review()).unref()
  }
}
