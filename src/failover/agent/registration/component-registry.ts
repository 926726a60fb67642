// Maps the components of a node to their client connections. In: the registrations that the agent expects. Out: the
// connection of each component, and the HA states that it has confirmed.

import type { Host } from '../host/host.js'
import { startTimeLimit } from '../processes/long-timer.js'
import type { ComponentHaState } from './component-frames.js'
import type { ConnectedProgram } from './component-server.js'

interface Registration {
  readonly program: ConnectedProgram
  /** The confirmed HA states, keyed by component service instance name. */
  readonly states: Map<string, ComponentHaState>
}

export class ComponentRegistry {
  readonly #host: Host
  readonly #registrations = new Map<string, Registration>()
  /** The components that may register, each with the callback that settles the wait. */
  readonly #expected = new Map<string, (error?: string) => void>()
  readonly #forgotten: (component: string) => void

  /** `forgotten` is called when a component is stopping or has exited. */
  constructor(host: Host, forgotten: (component: string) => void) {
    this.#host = host
    this.#forgotten = forgotten
  }

  /** Allows the component to register once. Resolves when it does, and rejects after `timeoutMs`. */
  expect(component: string, timeoutMs: number): Promise<void> {
    this.#expected.get(component)?.('starts again')
    const registered = new Promise<void>((resolve, reject) => {
      const settle = (error?: string) => {
        this.#host.clearTimer(timer)
        this.#expected.delete(component)
        if (error === undefined) resolve()
        else reject(new Error(error))
      }
      const how = 'by managedComponent().ready() or saAmfComponentRegister'
      const timer = startTimeLimit(this.#host, timeoutMs, () =>
        settle(`has not registered within ${timeoutMs} ms, ${how}`),
      )
      this.#expected.set(component, settle)
    })
    // Avoid an unhandled rejection: the promise is not awaited if the component fails to start.
    registered.catch(() => {})
    return registered
  }

  isExpected(component: string): boolean {
    return this.#expected.has(component)
  }

  register(component: string, program: ConnectedProgram): void {
    this.#registrations.set(component, { program, states: new Map() })
    this.#expected.get(component)?.()
  }

  programOf(component: string): ConnectedProgram | undefined {
    return this.#registrations.get(component)?.program
  }

  /** Like `programOf`, but throws if the component has not registered. */
  demand(component: string): ConnectedProgram {
    const program = this.programOf(component)
    if (program === undefined) throw new Error('is not registered')
    return program
  }

  /** The HA state that the component has confirmed for this work. Undefined if the work is not assigned to it. */
  stateOf(component: string, work: string): ComponentHaState | undefined {
    return this.#registrations.get(component)?.states.get(work)
  }

  setState(component: string, work: string, state: ComponentHaState): void {
    const states = this.#registrations.get(component)?.states
    if (state === 'none') states?.delete(work)
    else states?.set(work, state)
  }

  /** `work`: the full name of a component service instance, or only its `safCsi` value. */
  isActiveFor(component: string, work: string): boolean {
    const states = this.#registrations.get(component)?.states ?? []
    return [...states].some(
      ([name, state]) => state === 'active' && (name === work || name.startsWith(`safCsi=${work},`)),
    )
  }

  /** Returns a local component that is active for this work. */
  activeFor(work: string): string | undefined {
    return [...this.#registrations.keys()].find(component => this.isActiveFor(component, work))
  }

  /** Drops the registration. The component receives no more calls, and may register again after `expect`. */
  forget(component: string): void {
    this.#registrations.delete(component)
    this.#expected.get(component)?.('has ended')
    this.#forgotten(component)
  }

  componentsOf(program: ConnectedProgram): readonly string[] {
    return [...this.#registrations].flatMap(([component, each]) => (each.program === program ? component : []))
  }
}
