// Checks L7: only a strict majority removes a slow node early, and only in a ring whose members all have the setting.
// Input: each verdict, and the times at which nodes stop and run. Output: the text of a violation. Every node has one
// vote. Without a quorum provider, the cluster is the largest ring that the deciding process has installed.

import { configurationOf, type Scenario } from '../scenario.js'
import type { Process } from './model.js'

export class SlowRemovalChecker {
  readonly #scenario: Scenario
  /** When each node that is paused or down last ran. */
  readonly #stoppedAt = new Map<number, number>()

  constructor(scenario: Scenario) {
    this.#scenario = scenario
  }

  stopped(now: number, nodeId: number): void {
    if (!this.#stoppedAt.has(nodeId)) this.#stoppedAt.set(nodeId, now)
  }

  runs(nodeId: number): void {
    this.#stoppedAt.delete(nodeId)
  }

  /** Returns what is wrong with a process's verdict that these nodes are slow, if anything. */
  check(now: number, { view, views }: Process, slow: readonly number[]): string | undefined {
    const { nodeIds, totem } = this.#scenario
    const members = view?.ring.members ?? []
    const what = `removes {${slow.join(' ')}} as slow from {${members.join(' ')}}`
    const setting = totem.removesUnheardNodes ? 'removesUnheardNodes' : 'removesSlowNodes'
    const unset = members.find(id => !configurationOf(this.#scenario, nodeIds.indexOf(id)).totem[setting])
    if (unset !== undefined) return `${what}, although node ${unset} lacks the setting`
    const size = Math.max(0, ...[...views.keys()].map(ring => ring.members.length))
    // Nodes that are joining count too. The reports of a node may arrive a while after it has stopped.
    const since = now - totem.tokenTimeoutMs / 2
    const rest = nodeIds.filter(id => !slow.includes(id) && (this.#stoppedAt.get(id) ?? now) > since)
    return 2 * Math.min(rest.length, members.length) > size ? undefined : `${what} without a majority of ${size} nodes`
  }
}
