// Controls a component that is an ordinary program, unaware of the availability manager (spec: ais 9.4). In: start and
// stop orders. Out: their results, and a notification if it exits unexpectedly.

import type { Component } from '../../../engine/config/amf/model.js'
import type { Host } from '../host/host.js'
import type { ProcessOutcome } from '../processes/process-table.js'
import { attributesInText, type ComponentWork } from '../registration/component-frames.js'
import { StartedByCommand } from './component-commands.js'
import type { ComponentProgram, HeldProcesses } from './component-program.js'

type LaunchListener = (pid: number | undefined, hasSucceeded: boolean, outcome: ProcessOutcome | undefined) => void

export class LocalProgram implements ComponentProgram {
  readonly #started: StartedByCommand
  readonly #onLaunch: LaunchListener | undefined

  /** `ended` is called if the program exits unexpectedly, and `onLaunch` when its start command has run. */
  constructor(
    host: Host,
    dn: string,
    component: Component,
    ended: (reason: string) => void,
    onLaunch?: LaunchListener,
  ) {
    this.#onLaunch = onLaunch
    this.#started = new StartedByCommand(host, dn, component, ['instantiate', 'terminate'], ended)
  }

  /** Starts the program, with the attributes of its work as environment variables. */
  async instantiate(work: readonly ComponentWork[]): Promise<void> {
    let hasSucceeded = false
    try {
      await this.#started.start(Object.assign({}, ...work.map(({ attributes }) => attributesInText(attributes))))
      hasSucceeded = true
    } finally {
      this.#onLaunch?.(this.#started.launched.pid, hasSucceeded, this.#started.outcome)
    }
  }

  get launched(): ComponentProgram['launched'] {
    return this.#started.launched
  }

  async hold(): Promise<void> {
    this.#started.hold()
  }

  async adopt(...processes: HeldProcesses): Promise<boolean> {
    return this.#started.adopt(...processes)
  }

  terminate(): Promise<void> {
    return this.#started.stop()
  }

  cleanUp(): Promise<void> {
    return this.#started.kill()
  }

  /** Always rejects: such a program is started for its work and stopped with it. */
  async assign(): Promise<void> {
    throw new Error('it takes no work while it runs')
  }
}
