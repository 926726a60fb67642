// One side of a cluster, as its availability manager sees it. A test plays the agents, and lets timers end by name.

import assert from 'node:assert/strict'
import type { ManagerContext } from '../../../src/failover/manager/context.js'
import { encodeDoubt } from '../../../src/failover/manager/copies/evidence-codec.js'
import { explainAmf } from '../../../src/failover/manager/explanations/explain.js'
import {
  type AmfAnswer,
  type AmfCommand,
  AmfManager,
  type AmfOrder,
  amfCommand,
} from '../../../src/failover/manager/manager.js'
import type { JoinRequest } from '../../../src/failover/manager/node-agents.js'
import type { AmfOwner, CleanupDoubt } from '../../../src/failover/manager/state.js'
import { V0_1_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { readModel } from './amf-models.js'

const ORDERS_MAX = 1000

function ownerOf(node: number): AmfOwner {
  return { nodeId: node, pid: node }
}

export class ManagerSide {
  readonly manager = new AmfManager()
  /** Orders for which this is true fail. */
  fails: (words: string) => boolean = () => false
  reasonOf: (words: string) => string = () => 'it hangs'
  /** The cause that a failed cleanup reports. */
  doubt: CleanupDoubt | undefined
  readonly #facts: Omit<JoinRequest, 'node'>

  /** `facts`: what every agent reports. */
  constructor(text: string, facts: Omit<JoinRequest, 'node'> = {}, level = V0_1_LEVEL) {
    this.#facts = { endsWithinMs: 1000, bootId: 'first', ...facts }
    this.manager.featureLevelChanged(level)
    this.submit(1, { do: 'load', model: readModel(text) })
  }

  get context(): ManagerContext {
    return AmfManager.contextOf(this.manager)!
  }

  /** The other side of a partition, which starts from the same state. */
  copy(): ManagerSide {
    const other = new ManagerSide('safAmfCluster = c {\n}', this.#facts)
    other.manager.restore(this.manager.snapshot())
    return other
  }

  submit(node: number, command: AmfCommand): AmfAnswer {
    return this.manager.apply(amfCommand(command, 1), ownerOf(node))
  }

  join(node: number, request: Partial<JoinRequest> = {}): AmfAnswer {
    return this.submit(node, { do: 'join', node: `n${node}`, ...this.#facts, ...request })
  }

  /** All nodes join, and do what is ordered. */
  start(): this {
    for (let node = 1; node <= this.manager.state!.nodes.size; node++) this.join(node)
    this.obey()
    return this
  }

  lose(node: number): void {
    this.manager.left([ownerOf(node)])
  }

  /** The timer whose purpose starts with these words. */
  timer(words: string): { readonly number: number; readonly ms: number } | undefined {
    return [...this.manager.state!.timers].find(([purpose]) => purpose.startsWith(words))?.[1]
  }

  expire(words: string): void {
    const timer = this.timer(words)
    assert.ok(timer, `no timer '${words}'`)
    this.submit(1, { do: 'time', number: timer.number })
  }

  /**
   * Acknowledges orders until none is left. Returns them, such as `n1 instantiate a`; concurrent orders share a line.
   */
  obey(): readonly string[] {
    const lines: string[] = []
    for (;;) {
      const nodes = Array.from({ length: this.manager.state!.nodes.size }, (_, i) => i + 1)
      const orders = nodes.flatMap(node => this.manager.ordersOf(ownerOf(node)).map(order => ({ node, order })))
      if (orders.length === 0) return lines
      const words = orders.map(({ node, order }) => `n${node} ${wordsOf(order)}`)
      assert.ok(lines.push(words.join(', ')) < ORDERS_MAX, `the orders never end: ${lines.slice(-4)}`)
      for (const [i, { node, order }] of orders.entries()) {
        const isDone = !this.fails(words[i]!)
        const doubt = encodeDoubt(isDone || order.kind !== 'cleanup' ? undefined : this.doubt)
        this.submit(node, { do: 'answer', number: order.number, isDone, reason: this.reasonOf(words[i]!), ...doubt })
      }
    }
  }

  /** The distinguished name of a component on a node. */
  component(name: string, node: number): string {
    const { components, units } = this.manager.catalog!
    return [...components.values()].find(
      each => each.component.name === name && units.get(each.unitDn)!.unit.node === `n${node}`,
    )!.dn
  }

  crash(name: string, node: number): void {
    this.submit(node, { do: 'error', component: this.component(name, node), recovery: 'no_recommendation' })
  }

  explain(dn: string): string {
    return explainAmf(this.manager.state!, dn, () => 'then')!.join('\n')
  }
}

function wordsOf(order: AmfOrder): string {
  return `${order.kind === 'assign' ? order.to : order.kind} ${/=([^,]+)/.exec(order.component)![1]}`
}
