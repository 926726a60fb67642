// Follows the active assignments of one client of the agent. A role begins when the agent's call arrives, and ends with
// the client's confirmation of a later call, which waits for its writes. In: calls and responses. Out: the roles of the
// process, and the time at which a response may be sent.

import { ConnectionLostError } from '../../../connection/core/errors.js'
import type { ProcessRoles } from '../../../coordination/fencing/process-roles.js'
import type { ActiveRole } from '../../../coordination/fencing/role-marks.js'
import type { ComponentCall, ComponentMessage, ComponentReply, ComponentRequest } from './component-frames.js'
import { workNameOf } from './component-work.js'

type Answer = Exclude<ComponentMessage, { readonly kind: 'request' }>

interface Handover {
  /** The response that completes the call. */
  readonly kind: Answer['kind']
  /** Undefined for `terminate`, after which the process keeps its roles until it exits. */
  readonly work: string | undefined
}

export class ComponentRoles {
  readonly #process: ProcessRoles
  readonly #request: (request: ComponentRequest) => Promise<ComponentReply>
  readonly #held = new Map<string, ActiveRole>()
  /** The unanswered calls that end an active assignment, by their invocation. */
  readonly #handovers = new Map<number, Handover>()
  #delayed: Promise<void> | undefined

  constructor(process: ProcessRoles, request: (request: ComponentRequest) => Promise<ComponentReply>) {
    this.#process = process
    this.#request = request
  }

  called(invocation: number, component: string, call: ComponentCall): void {
    if (call.call === 'terminate' && this.#held.size > 0)
      this.#handovers.set(invocation, { kind: 'answer', work: undefined })
    if (call.call !== 'set' && call.call !== 'remove') return
    const work = workNameOf(call.work)
    const to = call.call === 'set' ? call.to : 'none'
    if (call.call === 'set' && call.role !== undefined) {
      this.#held.set(work, call.role)
      this.#process.add(call.role, () => this.#confirm(component, work))
    } else if (to !== 'active' && this.#held.has(work))
      this.#handovers.set(invocation, { kind: to === 'quiescing' ? 'quiesced' : 'answer', work })
  }

  /** Calls `send` at once, unless the response lets another process take over while this one has writes in flight. */
  answer({ kind, invocation, error }: Answer, send: () => void): void {
    const handover = this.#handovers.get(invocation)
    if (kind === handover?.kind || error !== undefined) this.#handovers.delete(invocation)
    const releasing = kind === handover?.kind && error === undefined ? this.#release(handover) : undefined
    if (releasing === undefined) send()
    else this.#delay(releasing.then(send))
  }

  /** Calls `send` after the delayed responses. */
  afterAnswers(send: () => void): void {
    if (this.#delayed === undefined) send()
    else this.#delay(this.#delayed.then(send))
  }

  #release({ work }: Handover): Promise<void> | undefined {
    if (work === undefined) return this.#process.release(undefined)
    const role = this.#held.get(work)
    this.#held.delete(work)
    return this.#process.release(role)
  }

  #delay(sending: Promise<void>): void {
    const delayed = Promise.all([this.#delayed, sending]).then(() => {
      if (this.#delayed === delayed) this.#delayed = undefined
    })
    this.#delayed = delayed
  }

  async #confirm(component: string, work: string): Promise<boolean> {
    try {
      return (await this.#request({ ask: 'confirmActive', component, work })).isActive === true
    } catch (error) {
      // A component fails with its connection to the agent.
      if (error instanceof ConnectionLostError) return false
      throw error
    }
  }
}
