// Controls a component through its proxy (spec: ais 9.4): the local component that is active for the configured
// component service instance. In: orders. Out: whether the proxy completed them.

import type { Component } from '../../../engine/config/amf/model.js'
import { isPreinstantiable } from '../../manager/model/catalog.js'
import { assignWork } from '../registration/component-calls.js'
import type { ComponentWork } from '../registration/component-frames.js'
import type { ComponentRegistry } from '../registration/component-registry.js'
import type { ConnectedProgram } from '../registration/component-server.js'
import type { ComponentProgram, WorkAssignment } from './component-program.js'

/** The assignment details for work that no other component has had. */
const ALONE = { isGraceful: false, standbyRank: 0, activeName: '', transition: 'new' } as const

export class ProxiedProgram implements ComponentProgram {
  readonly #dn: string
  readonly #component: Component
  readonly #registry: ComponentRegistry
  /** The current work, if the component runs only while it is active. */
  #work: readonly ComponentWork[] = []

  constructor(dn: string, component: Component, registry: ComponentRegistry) {
    this.#dn = dn
    this.#component = component
    this.#registry = registry
  }

  async instantiate(work: readonly ComponentWork[]): Promise<void> {
    if (this.#registry.programOf(this.#dn) !== undefined) return
    const program = this.#findProxy()
    if (program === undefined) throw new Error(`no component is active for '${this.#component.proxyInstance}' here`)
    if (isPreinstantiable(this.#component)) {
      const { set } = this.#component.callbacks
      const registered = this.#registry.expect(this.#dn, this.#component.commands.instantiate?.timeoutMs ?? set)
      await Promise.all([program.call(this.#dn, { call: 'instantiate' }, set), registered])
      return
    }
    // The component runs only while it is active, so assigning its work starts it.
    this.#registry.register(this.#dn, program)
    this.#work = work
    await this.#assignAll('active')
  }

  async terminate(): Promise<void> {
    const { terminate: timeoutMs } = this.#component.callbacks
    if (!isPreinstantiable(this.#component)) await this.#assignAll('none')
    else await this.#registry.demand(this.#dn).call(this.#dn, { call: 'terminate' }, timeoutMs)
    this.#registry.forget(this.#dn)
  }

  /** Asks the proxy to clean up, unless there is a cleanup command. Does nothing more if there is no proxy. */
  async cleanUp(): Promise<void> {
    this.#registry.forget(this.#dn)
    if (this.#component.commands.cleanup !== undefined) return
    await this.#findProxy()?.call(this.#dn, { call: 'cleanup' }, this.#component.callbacks.terminate)
  }

  assign(assignment: WorkAssignment): Promise<void> {
    return assignWork(this.#registry, this.#dn, this.#component, assignment)
  }

  async #assignAll(to: 'active' | 'none'): Promise<void> {
    await Promise.all(this.#work.map(work => this.assign({ ...ALONE, work, to })))
  }

  #findProxy(): ConnectedProgram | undefined {
    const proxy = this.#registry.activeFor(this.#component.proxyInstance ?? '')
    return proxy === undefined ? undefined : this.#registry.programOf(proxy)
  }
}
