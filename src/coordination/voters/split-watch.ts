// Notices a reload that changes whether the SA Forum data services need protection against a split, as when two_node
// replaces a quorum device. In: the configuration map. Out: whether a replica that has started before may still rely on
// the quorum, and a request to restart.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { NODE_LIST } from '../../connection/core/nodelist/node-keys.js'
import { readSetup } from '../../connection/core/nodelist/shared-state-setup.js'
import { splitProtection, VSFTYPE_KEY } from '../../engine/config/shared-state.js'

const SPLIT_WATCH = new FeatureKey<SplitWatch>()
const NOW_PROTECTED =
  'Both sides of a partition can now be quorate, and the file does not allow a split, so the SA Forum services that followed the quorum need a majority.'
const STILL_PROTECTED =
  'The configuration of the SA Forum services has changed, but a lone node of two still waits as before.'

export class SplitWatch {
  /** True while the configuration asks the SA Forum data services not to follow the quorum. */
  canSplit = false
  readonly #cluster: ClusterHandle
  readonly #listeners = new Set<() => void>()
  #started: Promise<void> | undefined
  /** Reviews run in turn, so that an earlier read cannot replace a later one. */
  #reviewed: Promise<void> = Promise.resolve()
  #isRestartRequested = false

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  static of(cluster: ClusterHandle): SplitWatch {
    return cluster.context.feature(SPLIT_WATCH, () => new SplitWatch(cluster))
  }

  /**
   * Calls the listener when `canSplit` changes, until the returned function is called. `isProtected` is the value with
   * which the service has started.
   */
  async listen(isProtected: boolean, listener: () => void): Promise<() => void> {
    this.#started ??= this.#start().catch(error => {
      this.#started = undefined
      throw error
    })
    await this.#started
    // The service may have seen a reload that the watch has not.
    if (this.canSplit !== isProtected) await this.#review()
    const changed = (): void => {
      if (this.canSplit !== isProtected) this.#requestRestart()
      listener()
    }
    this.#listeners.add(changed)
    changed()
    return () => this.#listeners.delete(changed)
  }

  #requestRestart(): void {
    if (this.#isRestartRequested) return
    this.#isRestartRequested = true
    const change = this.canSplit ? NOW_PROTECTED : STILL_PROTECTED
    this.#cluster.context.log('warning', `${change} See corosync -t, and restart the coordination servers.`)
  }

  async #start(): Promise<void> {
    const follow = async (changes: AsyncIterable<unknown>): Promise<void> => {
      for await (const _ of changes) await this.#review()
    }
    // They end with the connection to the daemon. So do the replicas, and the next one starts the watch again.
    const ended = (): void => {
      this.#started = undefined
    }
    for (const prefix of ['quorum.', VSFTYPE_KEY, NODE_LIST])
      follow(await this.#cluster.cmap.trackInternally(prefix, { prefix: true })).then(ended, ended)
    await this.#review()
  }

  #review(): Promise<void> {
    const read = (): Promise<void> => this.#read()
    this.#reviewed = this.#reviewed.then(read, read)
    return this.#reviewed
  }

  async #read(): Promise<void> {
    const setup = await readSetup(this.#cluster)
    const canSplit = setup !== undefined && splitProtection(setup, 'sa data') !== undefined
    if (canSplit === this.canSplit) return
    this.canSplit = canSplit
    this.#isRestartRequested = false
    for (const listener of this.#listeners) listener()
  }
}
