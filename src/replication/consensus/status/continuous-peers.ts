// Tracks the nodes that have shared a ring with this replica without interruption since it last started to follow a
// log. If the other voters are fewer than a majority, nothing can have been committed without this replica, which is
// then "sure".

import { countVoters, majorityOf } from '../voters.js'

export class ContinuousPeers {
  /** Undefined if this replica follows no log, or does not know since when the other nodes have followed it. */
  #nodes: Set<number> | undefined

  /** Starts tracking: this replica follows the log from a message that all these nodes have received. */
  begin(nodes: readonly number[]): void {
    this.#nodes = new Set(nodes)
  }

  end(): void {
    this.#nodes = undefined
  }

  /** Handles a ring change in which only these nodes move on together with this one. */
  cameAlong(nodes: readonly number[]): void {
    for (const node of this.#nodes ?? []) if (!nodes.includes(node)) this.#nodes?.delete(node)
  }

  /** True if fewer than a majority of the voters have ever been separated from this replica. */
  areSure(voters: readonly number[]): boolean {
    const nodes = this.#nodes
    return nodes !== undefined && voters.length - countVoters(voters, nodes) < majorityOf(voters)
  }
}
