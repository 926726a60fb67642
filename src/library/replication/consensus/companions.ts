// The nodes that have been in one ring with this replica, without a break, since it last began to follow a log. While a
// majority of the voters can never have been on their own, nothing was committed without this replica: it is sure.

import { countVoters, majorityOf } from './voters.js'

export class Companions {
  /** Undefined: it does not follow a log, or cannot know since when others do. */
  #nodes: Set<number> | undefined

  /** It follows the log from a place in the order that all these nodes have. */
  begin(nodes: readonly number[]): void {
    this.#nodes = new Set(nodes)
  }

  end(): void {
    this.#nodes = undefined
  }

  /** The ring changes, and only these nodes come along. */
  cameAlong(nodes: readonly number[]): void {
    for (const node of this.#nodes ?? []) if (!nodes.includes(node)) this.#nodes?.delete(node)
  }

  /** Fewer than a majority of the voters were ever outside. */
  areSure(voters: readonly number[]): boolean {
    const nodes = this.#nodes
    return nodes !== undefined && voters.length - countVoters(voters, nodes) < majorityOf(voters)
  }
}
