// The process group that shows which processes run a replica. It carries almost no messages, so a process stays in it
// while it is busy or its replica is left out. In: events of that group. Out: its members, and how others have left.

import { createHash } from 'node:crypto'
import { textBytes, textLength } from '../../base/wire/text.js'
import { CPG_MAX_NAME_LENGTH } from '../../engine/services/cpg/types.js'
import { AlreadyJoinedError } from '../core/errors.js'
import type { GroupEvent, Member } from '../core/events.js'
import type { Group } from '../core/group.js'
import type { ClusterHandle } from '../core/handle.js'

export class ReplicaPresence {
  /** Called with each change of the members or of the ring. */
  onChange: (event: GroupEvent) => void = () => {}
  readonly #cluster: ClusterHandle
  readonly #name: string
  #group: Group | undefined
  /** The nodes whose processes are all among the members. */
  #nodes: readonly number[] = []
  /** One for each message of this process that is in flight. */
  #roundTrips: ((hasReturned: boolean) => void)[] = []
  #leaving: Promise<void> | undefined

  constructor(cluster: ClusterHandle, name: string) {
    this.#cluster = cluster
    this.#name = name
  }

  /** Undefined until this process has joined. */
  get members(): readonly Member[] | undefined {
    return this.#group?.members
  }

  /** The nodes of the ring, as of the same event as `members`. */
  get nodes(): readonly number[] {
    return this.#nodes
  }

  async join(): Promise<void> {
    const options = { onEvent: this.#onEvent, onEnd: () => this.#failRoundTrips() }
    try {
      this.#group ??= await this.#cluster.cpg.join(replicasGroup(this.#name), options)
    } catch (error) {
      throw error instanceof AlreadyJoinedError ? new AlreadyJoinedError(this.#name, error.pid) : error
    }
  }

  readonly #onEvent = (event: GroupEvent): void => {
    if (event.type === 'message') {
      if (event.nodeId === this.#cluster.nodeId && event.pid === process.pid) this.#roundTrips.shift()?.(true)
      return
    }
    if (event.type === 'ring') this.#nodes = event.members
    else {
      // The event of the next ring comes later.
      const isDown = (node: number): boolean =>
        event.left.some(({ nodeId, reason }) => nodeId === node && reason === 'nodedown')
      // rule: lost-node-leaves-with-its-members
      this.#nodes = this.#nodes.filter(node => !isDown(node))
    }
    this.onChange(event)
  }

  /**
   * Resolves when a message has passed through the ring, which waits for any membership change in progress. `members`
   * is then at least as recent as the call. False if the message could not be sent.
   */
  roundTrip(): Promise<boolean> {
    return new Promise(resolve => {
      this.#roundTrips.push(resolve)
      if (this.#group === undefined) this.#failRoundTrips()
      else this.#group.send(Uint8Array.of(0)).catch(() => this.#failRoundTrips())
    })
  }

  #failRoundTrips(): void {
    for (const resolve of this.#roundTrips.splice(0)) resolve(false)
  }

  /** Later calls return the same promise. */
  leave(): Promise<void> {
    this.#leaving ??= this.#group?.leave() ?? Promise.resolve()
    return this.#leaving
  }
}

/** The name of the group that only replicas join. */
export function replicasGroup(name: string): string {
  const group = `replicas of ${name}`
  if (textLength(group) <= CPG_MAX_NAME_LENGTH) return group
  return `replicas of ${createHash('sha256').update(textBytes(name)).digest('hex')}`
}
