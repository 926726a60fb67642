// Tells all nodes of a condition of this process, by joining a process group that carries no messages. The notice ends
// with the process. In: the start and the end of the condition. Out: the nodes on which it holds.

import { createHash } from 'node:crypto'
import { textBytes } from '../base/wire/text.js'
import type { Group } from '../connection/core/group.js'
import type { ClusterHandle } from '../connection/core/handle.js'

export class GroupNotice {
  readonly #cluster: ClusterHandle
  readonly #name: string
  #group: Promise<Group | undefined> | undefined
  #left: Promise<void> = Promise.resolve()

  constructor(cluster: ClusterHandle, name: string) {
    this.#cluster = cluster
    this.#name = name
  }

  publish(): void {
    // It fails only while the node closes.
    this.#group ??= this.#left.then(() => this.#cluster.cpg.join(this.#name, { onEvent() {} })).catch(() => undefined)
  }

  withdraw(): void {
    if (this.#group !== undefined) this.#left = this.#group.then(group => group?.leave()).catch(() => {})
    this.#group = undefined
  }

  /** Waits while a ring forms. */
  async nodes(): Promise<readonly number[]> {
    return (await this.#cluster.cpg.members(this.#name)).map(({ nodeId }) => nodeId)
  }
}

/** Published while the state machine of a replica hangs. Its log still grows, so the other replicas cannot tell. */
export function hangNotice(cluster: ClusterHandle, name: string): GroupNotice {
  // The name of a replica may already be as long as that of a group.
  return new GroupNotice(cluster, `hung replicas ${createHash('sha256').update(textBytes(name)).digest('hex')}`)
}
