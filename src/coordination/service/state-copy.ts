// One state machine, and the one backend that feeds it. After a restart, the service has a new copy, and calls on this
// one fail. A read therefore never combines the freshness of one backend with the state of another.

import { ClosedError, withFate } from '../../connection/core/errors.js'
import type { CommandSource, ServiceBackend } from './service-backend.js'

export class StateCopy<Machine, Result> {
  readonly machine: Machine
  /** Undefined until it has started. */
  backend: ServiceBackend<Result> | undefined

  constructor(machine: Machine) {
    this.machine = machine
  }

  get #started(): ServiceBackend<Result> {
    if (this.backend === undefined) throw withFate(new ClosedError('the service'), 'no')
    return this.backend
  }

  submit(command: CommandSource, placed?: () => void, connection?: number): Promise<Result> {
    return this.#started.submit(command, placed, connection)
  }

  /** Resolves when the state machine has applied every command that was acknowledged on any node before the call. */
  async sync(mayOvertake = false): Promise<Machine> {
    // rule: sync-before-read
    await this.#started.sync(mayOvertake)
    return this.machine
  }

  /** Resolves when the state machine has a state, which may be stale. */
  async open(): Promise<Machine> {
    const backend = this.#started
    // Without a state, this waits for a majority until the quorum timeout.
    if (backend.state !== 'active' && backend.state !== 'readonly') await backend.sync()
    return this.machine
  }
}
