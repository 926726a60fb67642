// Controls a component that uses the library (managed-component.ts): it registers after it starts, receives assignments
// and acknowledges them. In: orders. Out: whether the component completed them in time.

import type { Component } from '../../../engine/config/amf/model.js'
import { outcomeText } from '../guard/guard-messages.js'
import type { ProcessGroup } from '../guard/process-group.js'
import type { Host } from '../host/host.js'
import { exitInWords, type ProcessOutcome } from '../processes/process-table.js'
import { assignWork } from '../registration/component-calls.js'
import type { ComponentRegistry } from '../registration/component-registry.js'
import { commandOf, endGroup, KILL_MS, startCommand } from './component-commands.js'
import type { ComponentProgram, WorkAssignment } from './component-program.js'
import { withKillNotice } from './kill-notice.js'

/** The grace period between a terminate request and the first signal. */
const ENDING_MS = 1000

export class AwareProgram implements ComponentProgram {
  readonly #host: Host
  readonly #dn: string
  readonly #component: Component
  readonly #registry: ComponentRegistry
  #group: ProcessGroup | undefined

  constructor(host: Host, dn: string, component: Component, registry: ComponentRegistry) {
    this.#host = host
    this.#dn = dn
    this.#component = component
    this.#registry = registry
  }

  /** The exit status of the process that the start command spawned. Undefined for other pids, and while it runs. */
  outcomeOf(pid: number): ProcessOutcome | undefined {
    return this.#group?.pid === pid ? this.#group.outcome : undefined
  }

  async instantiate(): Promise<void> {
    if (this.#registry.programOf(this.#dn) !== undefined) return
    const registered = this.#registry.expect(this.#dn, this.#component.commands.instantiate?.timeoutMs ?? 0)
    const group = startCommand(this.#host, this.#dn, this.#component, 'instantiate')
    this.#group = group
    // The start command may exit with 0 after it has launched the program. Any other exit is a failure.
    const failed = group.ended.then(outcome => {
      const command = commandOf(this.#host, this.#dn, this.#component, 'instantiate')!
      if (outcome !== 0)
        throw new Error(outcomeText(command, `${exitInWords(outcome)} before it has registered`, group.output()))
      return registered
    })
    await Promise.race([registered, failed])
  }

  async terminate(): Promise<void> {
    const { terminate: timeoutMs } = this.#component.callbacks
    const program = this.#registry.programOf(this.#dn)
    // From now on, an exit of the program is not a failure.
    this.#registry.forget(this.#dn)
    try {
      await program?.call(this.#dn, { call: 'terminate' }, timeoutMs)
    } catch (error) {
      if (this.#group?.isAlive !== false) throw withKillNotice(error)
    }
    await Promise.race([this.#group?.gone, this.#host.pause(ENDING_MS, { ref: false })])
    await endGroup(this.#group, 'SIGTERM', timeoutMs)
    this.#group = undefined
  }

  async cleanUp(): Promise<void> {
    this.#registry.forget(this.#dn)
    await endGroup(this.#group, 'SIGKILL', KILL_MS)
    this.#group = undefined
  }

  assign(assignment: WorkAssignment): Promise<void> {
    return assignWork(this.#registry, this.#dn, this.#component, assignment).catch(error => {
      const isRelease = assignment.to === 'quiesced' || assignment.to === 'none'
      throw isRelease && this.#group?.isAlive === true ? withKillNotice(error) : error
    })
  }
}
