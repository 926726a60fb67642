// Executes each of the manager's orders once, and reports its result. In: this node's pending orders. Out: `answer`
// commands.

import { encodeDoubt } from '../manager/copies/evidence-codec.js'
import type { AmfOrder } from '../manager/manager.js'
import type { CleanupDoubt } from '../manager/state.js'
import type { KillNotice } from './components/kill-notice.js'
import type { ManagerAccess, NodeComponents } from './components/node-components.js'
import type { Host } from './host/host.js'

const AGAIN_MS = 1000

interface OrderError extends Error, Partial<KillNotice> {
  readonly doubt?: CleanupDoubt
  readonly isLaunched?: boolean
}

export class OrderRunner {
  readonly #host: Host
  readonly #access: ManagerAccess
  readonly #components: NodeComponents
  /** The numbers of the orders that this agent has started to execute. */
  readonly #begun = new Set<number>()
  #isClosed = false

  constructor(host: Host, access: ManagerAccess, components: NodeComponents) {
    this.#host = host
    this.#access = access
    this.#components = components
  }

  /** Executes the new ones among the pending orders. Starts wait until `mayStart` is true. */
  review(orders: readonly AmfOrder[], mayStart: boolean): void {
    if (this.#begun.size > 0) this.#forgetAnswered()
    for (const order of orders) {
      if (this.#begun.has(order.number) || (order.kind === 'instantiate' && !mayStart)) continue
      if (!this.#access.manager.mayExecute(order)) continue
      this.#begun.add(order.number)
      this.#execute(order)
    }
  }

  /** A stop that has begun is missing from the pending orders whenever a dependent is busy again, as in a retry. */
  #forgetAnswered(): void {
    const { components, parts } = this.#access.manager.state!
    const open = new Set([...components.values(), ...parts.values()].map(({ order }) => order?.number))
    for (const number of this.#begun) if (!open.has(number)) this.#begun.delete(number)
  }

  forgetAll(): void {
    this.#begun.clear()
  }

  /** Results are no longer repeated. */
  close(): void {
    this.#isClosed = true
  }

  async #execute(order: AmfOrder): Promise<void> {
    const { number } = order
    const answer = await this.#components.perform(order).then(
      () => ({ isDone: true }),
      ({ message, doubt, isLaunched, isKillDue }: OrderError) => ({
        isDone: false,
        reason: message,
        ...encodeDoubt(doubt),
        ...(isLaunched && { isLaunched }),
        ...(isKillDue && { isKillDue }),
      }),
    )
    // Repeat the result, not the order: a component that has started must keep running while nothing is committed.
    do {
      if (await this.#access.submit({ do: 'answer', number, ...answer }).catch(() => undefined)) return
      await this.#host.pause(AGAIN_MS, { ref: false })
    } while (this.#begun.has(number) && !this.#isClosed)
  }
}
