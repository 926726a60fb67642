// Which program speaks for which component of the node. In: registrations that the agent expects. Out: calls to the
// right program, and what each component does as it has said itself.

import { startTimer } from '../../core/wait-options.js'
import type { ComponentHaState } from './component-frames.js'
import type { ConnectedProgram } from './component-server.js'

interface Registration {
  readonly program: ConnectedProgram
  /** By the names of component service instances. */
  readonly states: Map<string, ComponentHaState>
}

export class ComponentRegistry {
  readonly #registrations = new Map<string, Registration>()
  /** Components that may register, and who waits for that. */
  readonly #expected = new Map<string, (error?: string) => void>()
  readonly #forgotten: (component: string) => void

  /** `forgotten`: the component ends, or has ended. */
  constructor(forgotten: (component: string) => void) {
    this.#forgotten = forgotten
  }

  /** From now on, the component may register once. Resolves when it has. Rejects after that time. */
  expect(component: string, timeoutMs: number): Promise<void> {
    this.#expected.get(component)?.('starts again')
    const registered = new Promise<void>((resolve, reject) => {
      const settle = (error?: string) => {
        clearTimeout(timer)
        this.#expected.delete(component)
        if (error === undefined) resolve()
        else reject(new Error(error))
      }
      const how = 'by managedComponent().ready() or saAmfComponentRegister'
      const timer = startTimer(timeoutMs, () => settle(`has not registered within ${timeoutMs} ms, ${how}`))
      this.#expected.set(component, settle)
    })
    // A component that could not be started is not waited for.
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

  /** The same. Throws if the component has not registered. */
  demand(component: string): ConnectedProgram {
    const program = this.programOf(component)
    if (program === undefined) throw new Error('is not registered')
    return program
  }

  /** What it has been told and has confirmed. Undefined for work that it does not have. */
  stateOf(component: string, work: string): ComponentHaState | undefined {
    return this.#registrations.get(component)?.states.get(work)
  }

  setState(component: string, work: string, state: ComponentHaState): void {
    const states = this.#registrations.get(component)?.states
    if (state === 'none') states?.delete(work)
    else states?.set(work, state)
  }

  /** `work`: the whole name of a component service instance, or that of the part alone. */
  isActiveFor(component: string, work: string): boolean {
    const states = this.#registrations.get(component)?.states ?? []
    return [...states].some(
      ([name, state]) => state === 'active' && (name === work || name.startsWith(`safCsi=${work},`)),
    )
  }

  /** A component of this node that is active for that. */
  activeFor(work: string): string | undefined {
    return [...this.#registrations.keys()].find(component => this.isActiveFor(component, work))
  }

  /** It is told nothing more, and may register again when that is expected. */
  forget(component: string): void {
    this.#registrations.delete(component)
    this.#expected.get(component)?.('has ended')
    this.#forgotten(component)
  }

  componentsOf(program: ConnectedProgram): readonly string[] {
    return [...this.#registrations].flatMap(([component, each]) => (each.program === program ? component : []))
  }
}
