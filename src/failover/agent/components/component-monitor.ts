// Adds an external monitor program to a component (spec: ais 9.4, 9.8). The monitor runs as long as the component does;
// its unexpected exit means that the component has failed. In: a ComponentProgram. Out: a monitored one.

import type { Component } from '../../../engine/config/amf/model.js'
import type { Host } from '../host/host.js'
import { StartedByCommand } from './component-commands.js'
import type { ComponentProgram, HeldProcesses, WorkAssignment } from './component-program.js'

export class MonitoredProgram implements ComponentProgram {
  readonly #program: ComponentProgram
  readonly #monitor: StartedByCommand
  readonly #attempts: Component['attempts']
  #isEnding = false

  /** `failed` is called when the monitor reports a failure. */
  constructor(
    host: Host,
    dn: string,
    component: Component,
    program: ComponentProgram,
    failed: (reason: string) => void,
  ) {
    this.#program = program
    this.#attempts = component.attempts
    this.#monitor = new StartedByCommand(host, dn, component, ['startMonitor', 'stopMonitor'], failed)
  }

  async instantiate(...work: Parameters<ComponentProgram['instantiate']>): Promise<void> {
    this.#isEnding = false
    await this.#program.instantiate(...work)
    if (this.#isEnding) throw new Error('it has to end before its monitor has started')
    await attempt(this.#attempts.startMonitor, () => this.#monitor.start())
  }

  get launched(): ComponentProgram['launched'] {
    return this.#program.launched
  }

  async hold(): Promise<void> {
    await this.#monitor.stop().catch(() => this.#monitor.kill())
    await this.#program.hold!()
  }

  async adopt(...processes: HeldProcesses): Promise<boolean> {
    if (!(await this.#program.adopt!(...processes)) || this.#isEnding) return false
    await attempt(this.#attempts.startMonitor, () => this.#monitor.start())
    return true
  }

  async terminate(): Promise<void> {
    this.#isEnding = true
    await attempt(this.#attempts.stopMonitor, () => this.#monitor.stop()).catch(() => this.#monitor.kill())
    await this.#program.terminate()
  }

  async cleanUp(): Promise<void> {
    this.#isEnding = true
    await Promise.all([this.#monitor.kill(), this.#program.cleanUp()])
  }

  assign(assignment: WorkAssignment): Promise<void> {
    return this.#program.assign(assignment)
  }
}

/** Tries `act` up to `count` times. Rejects with the error of the last attempt. */
async function attempt(count: number, act: () => Promise<void>): Promise<void> {
  for (let left = count; left > 1; left--) {
    try {
      await act()
      return
    } catch {
      // Ignore the error and retry.
    }
  }
  await act()
}
