// Stores, for each log of a node, the history of the primary component to which it belongs. In: the node's folder and
// profile, and new roots. Out: the labels for the replicas. After a failed write, a log keeps its earlier history.

import { join } from 'node:path'
import { hostDisk } from '../../base/sys/disk.js'
import { replaceDurably } from '../../base/sys/durable-files.js'
import type { PrimaryLabel } from '../../replication/consensus/context.js'
import { PRIMARY_DIRECTORY } from './primary-file.js'
import { labelPath, type NodeProfile, readLabel } from './profile-file.js'

export class LogLabels {
  readonly #directory: string
  readonly #profile: NodeProfile
  readonly #failed: (error: Error) => void
  #writing: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(folder: string, profile: NodeProfile, failed: (error: Error) => void) {
    this.#directory = join(folder, PRIMARY_DIRECTORY)
    this.#profile = profile
    this.#failed = failed
  }

  /** The caller must hold the directory of the service. */
  async read(service: string): Promise<PrimaryLabel> {
    const path = labelPath(this.#directory, service)
    const label = {
      root: (await readLabel(this.#directory, service)) ?? this.#profile.firstRoot,
      identity: this.#profile.identities.at(-1),
      storeRoot: (root: number): void => {
        label.root = root
        if (this.#isClosed) return
        this.#writing = this.#writing.then(() => replaceDurably(path, `${root}\n`, hostDisk)).catch(this.#failed)
      },
    }
    return label
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#writing
  }
}
