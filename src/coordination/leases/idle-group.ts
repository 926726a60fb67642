// A membership in a process group without messages. It states a fact about this process that every node can read, even
// while the process is frozen, and that ends with it. In: whether the fact holds. Out: joins and leaves.

import type { Member } from '../../connection/core/events.js'
import { type Group, NO_REJOIN } from '../../connection/core/group.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer } from '../../connection/core/timers.js'

const RETRY_MS = 1000

export class IdleGroup {
  readonly #cluster: ClusterHandle
  readonly #name: string
  readonly #isWanted: () => boolean
  readonly #mayJoin: () => Promise<boolean>
  #group: Group | undefined
  #updating: Promise<void> = Promise.resolve()
  #retry: Timer | undefined

  constructor(cluster: ClusterHandle, name: string, isWanted: () => boolean, mayJoin = async () => true) {
    this.#cluster = cluster
    this.#name = name
    this.#isWanted = isWanted
    this.#mayJoin = mayJoin
  }

  /** Empty unless this process is a member. */
  get members(): readonly Member[] {
    return this.#group?.members ?? []
  }

  /** Call this when `isWanted` or `mayJoin` may have changed. */
  review(): void {
    this.#updating = this.#updating.then(() => this.#update()).catch(error => this.#failed(error))
  }

  async #update(): Promise<void> {
    const group = this.#group
    if (!this.#isWanted()) {
      this.#group = undefined
      await group?.leave()
    } else if (group === undefined && (await this.#mayJoin())) {
      const options = { [NO_REJOIN]: true, onEvent: (): void => {}, onEnd: (): void => {} }
      this.#group = await this.#cluster.cpg.join(this.#name, options)
    }
  }

  #failed({ message }: Error): void {
    if (!this.#isWanted()) return
    const { context } = this.#cluster
    if (this.#retry === undefined) context.log('info', `Cannot join '${this.#name}' yet: ${message}.`)
    this.#retry?.cancel()
    this.#retry = context.timers.after(RETRY_MS, () => this.review()).unref()
  }
}
