// A component that uses the library (managed-component.ts): it registers when it has started, is told its work, and
// answers. In: orders. Out: whether it has carried them out in time.

import { setTimeout as pause } from 'node:timers/promises'
import type { Component } from '../../../engine/config/amf/model.js'
import { assignWork } from './component-calls.js'
import { commandOf, endGroup, KILL_MS, startCommand } from './component-commands.js'
import type { ComponentProgram, WorkAssignment } from './component-program.js'
import type { ComponentRegistry } from './component-registry.js'
import { outcomeText } from './guard-messages.js'
import type { ProcessGroup } from './process-group.js'
import { exitInWords, type ProcessOutcome } from './process-table.js'

/** A program that was asked to end gets no signal in this time. */
const ENDING_MS = 1000

export class AwareProgram implements ComponentProgram {
  readonly #dn: string
  readonly #component: Component
  readonly #registry: ComponentRegistry
  #group: ProcessGroup | undefined

  constructor(dn: string, component: Component, registry: ComponentRegistry) {
    this.#dn = dn
    this.#component = component
    this.#registry = registry
  }

  /** How a process has ended that the command has started. Undefined for others, and while it runs. */
  outcomeOf(pid: number): ProcessOutcome | undefined {
    return this.#group?.pid === pid ? this.#group.outcome : undefined
  }

  async instantiate(): Promise<void> {
    if (this.#registry.programOf(this.#dn) !== undefined) return
    const registered = this.#registry.expect(this.#dn, this.#component.commands.instantiate?.timeoutMs ?? 0)
    const group = startCommand(this.#dn, this.#component, 'instantiate')
    this.#group = group
    // The command may end when it has started the program. Otherwise that ends with it.
    const failed = group.ended.then(outcome => {
      const command = commandOf(this.#dn, this.#component, 'instantiate')!
      if (outcome !== 0)
        throw new Error(outcomeText(command, `${exitInWords(outcome)} before it has registered`, group.output()))
      return registered
    })
    await Promise.race([registered, failed])
  }

  async terminate(): Promise<void> {
    const { terminate: timeoutMs } = this.#component.callbacks
    const program = this.#registry.programOf(this.#dn)
    // From now on, its end is no failure.
    this.#registry.forget(this.#dn)
    try {
      await program?.call(this.#dn, { call: 'terminate' }, timeoutMs)
    } catch (error) {
      if (this.#group?.isAlive !== false) throw error
    }
    await Promise.race([this.#group?.gone, pause(ENDING_MS, undefined, { ref: false })])
    await endGroup(this.#group, 'SIGTERM', timeoutMs)
    this.#group = undefined
  }

  async cleanUp(): Promise<void> {
    this.#registry.forget(this.#dn)
    await endGroup(this.#group, 'SIGKILL', KILL_MS)
    this.#group = undefined
  }

  assign(assignment: WorkAssignment): Promise<void> {
    return assignWork(this.#registry, this.#dn, this.#component, assignment)
  }
}
