// Executes each of the manager's orders once, and reports its result. In: this node's pending orders. Out: `answer`
// commands.

import { encodeDoubt } from '../manager/copies/evidence-codec.js'
import { type AmfCommand, AmfManager, type AmfOrder } from '../manager/manager.js'
import type { CleanupDoubt } from '../manager/state.js'
import type { KillNotice } from './components/kill-notice.js'
import type { ManagerAccess, NodeComponents } from './components/node-components.js'
import type { Host, HostTimer } from './host/host.js'

const AGAIN_MS = 1000
/**
 * After each command the manager checks all assignments, so a command for each of them would take quadratic time. A
 * successful assignment therefore waits for those that are still running: 1 ms for this many assignments in the model.
 */
const ASSIGNMENTS_PER_MS = 10

type Answer = Extract<AmfCommand, { do: 'answer' }>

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
  /** The assignments in progress, and the successful ones that wait for them, by the numbers of their orders. */
  readonly #assigning = new Set<number>()
  #assigned: number[] = []
  #batchTimer: HostTimer | undefined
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
    this.#assigning.clear()
    this.#sendAssigned()
  }

  /** Results are no longer repeated. */
  close(): void {
    this.#isClosed = true
  }

  async #execute(order: AmfOrder): Promise<void> {
    const { number } = order
    if (order.kind === 'assign') this.#assigning.add(number)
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
    if (this.#assigning.delete(number) && answer.isDone) this.#batch(number)
    else {
      // Results keep their order.
      this.#sendAssigned()
      this.#send({ do: 'answer', number, ...answer })
    }
  }

  #batch(number: number): void {
    this.#assigned.push(number)
    const context = AmfManager.contextOf(this.#access.manager)
    const waitMs = context?.has('batchedAnswers') ? Math.floor(context.state.parts.size / ASSIGNMENTS_PER_MS) : 0
    if (waitMs === 0 || this.#assigning.size === 0) this.#sendAssigned()
    else this.#batchTimer ??= this.#host.setTimeout(() => this.#sendAssigned(), waitMs)
  }

  #sendAssigned(): void {
    this.#host.clearTimer(this.#batchTimer)
    this.#batchTimer = undefined
    const [number, ...others] = this.#assigned
    this.#assigned = []
    if (number !== undefined) this.#send({ do: 'answer', number, isDone: true, ...(others.length > 0 && { others }) })
  }

  async #send(answer: Answer): Promise<void> {
    const numbers = [answer.number, ...(answer.others ?? [])]
    // Repeat the result, not the order: a component that has started must keep running while nothing is committed.
    do {
      if (await this.#access.submit(answer).catch(() => undefined)) return
      await this.#host.pause(AGAIN_MS, { ref: false })
    } while (numbers.some(number => this.#begun.has(number)) && !this.#isClosed)
  }
}
