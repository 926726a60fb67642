// Notices a reload after which both sides of a partition can be quorate, as when two_node replaces a quorum device. In:
// the quorum keys of the configuration map. Out: whether a replica that has started before may still rely on the quorum.

import { splitProtection } from '../../../engine/config/shared-state.js'
import { FeatureKey } from '../../core/context.js'
import type { ClusterHandle } from '../../core/handle.js'
import { readSetup } from '../../core/nodelist/shared-state-setup.js'

const SPLIT_WATCH = new FeatureKey<SplitWatch>()
const WARNING =
  'Both sides of a partition can now be quorate, so the SA Forum services that followed the quorum need a majority. ' +
  'See corosync -t, and restart the coordination server.'

export class SplitWatch {
  /** True while the configuration asks the SA Forum data services not to follow the quorum. */
  canSplit = false
  readonly #cluster: ClusterHandle
  readonly #listeners = new Set<() => void>()
  #started: Promise<void> | undefined

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  static of(cluster: ClusterHandle): SplitWatch {
    return cluster.context.feature(SPLIT_WATCH, () => new SplitWatch(cluster))
  }

  /** Calls the listener when `canSplit` changes, until the returned function is called. */
  async listen(listener: () => void): Promise<() => void> {
    this.#started ??= this.#start().catch(error => {
      this.#started = undefined
      throw error
    })
    await this.#started
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async #start(): Promise<void> {
    const changes = await this.#cluster.cmap.trackInternally('quorum.', { prefix: true })
    const follow = async (): Promise<void> => {
      for await (const _ of changes) await this.#review()
    }
    // Both end with the connection to the daemon. So do the replicas, and the next one starts the watch again.
    const ended = (): void => {
      this.#started = undefined
    }
    follow().then(ended, ended)
    await this.#review()
  }

  async #review(): Promise<void> {
    const setup = await readSetup(this.#cluster)
    const canSplit = setup !== undefined && splitProtection(setup, 'sa data') !== undefined
    if (canSplit === this.canSplit) return
    this.canSplit = canSplit
    if (canSplit) this.#cluster.context.log('warning', WARNING)
    for (const listener of this.#listeners) listener()
  }
}
