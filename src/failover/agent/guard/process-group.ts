// The agent's handle for a command and all its descendants. In: a command, or the identity of one that runs. Out: its
// exit status and output. Must not know: what the command is for.

import type { Host } from '../host/host.js'
import type { FamilyIdentity, ProcessFamily } from '../processes/process-family.js'
import { GroupLife } from '../processes/process-table.js'
import type { GuardedCommand } from './guard-messages.js'
import { guardOf } from './process-guard.js'

/** The polling interval for detecting that the last process has exited. */
const GONE_MS = 200

export class ProcessGroup {
  readonly #host: Host
  #family: ProcessFamily | undefined
  #isStarting = true
  /** Resolves when the process has started or failed to start. */
  readonly started: Promise<void>
  /** The id of the first process. Undefined until it has started. */
  pid: number | undefined
  /** Resolves with the exit code of the first process, or the reason why it has none. */
  readonly ended: Promise<number | string>
  /** The result of `ended`, once it has resolved. */
  outcome: number | string | undefined
  /** The last lines of output, once the first process has exited. */
  readonly output: () => string
  /** Resolves when all processes have exited. */
  readonly gone: Promise<void>

  /** `isEnding`: this is a stop command, so it may run even after the lease has expired. */
  constructor(host: Host, command: GuardedCommand | FamilyIdentity, isEnding = false, key?: string) {
    this.#host = host
    const { started, ended, output } =
      'pid' in command ? guardOf(host).adoptGuarded(command, key) : guardOf(host).startGuarded(command, isEnding, key)
    this.output = output
    this.started = started.then(family => {
      this.#isStarting = false
      this.#family = family
      this.pid = family?.pid
    })
    this.ended = this.started.then(() => ended)
    this.gone = this.ended.then(async outcome => {
      this.outcome = outcome
      while (this.isAlive) await host.pause(GONE_MS, { ref: false })
    })
  }

  /** True while any process runs, even after the first one has exited. */
  get isAlive(): boolean {
    return this.#isStarting || this.#family?.isAlive === true
  }

  /** True while a process runs that has not left the first one's process group, as a daemon does. */
  get isAttached(): boolean {
    return (
      this.isAlive && this.#family?.identity.hasLeftSession === false && new GroupLife(this.#host, this.pid!).isThere
    )
  }

  /** Signals all processes. Resolves with false if one is still running after `withinMs`. */
  async end(signal: 'SIGTERM' | 'SIGKILL', withinMs: number): Promise<boolean> {
    await this.started
    if (this.#family === undefined) return true
    if (signal === 'SIGKILL') return this.#family.kill(withinMs)
    if (this.#family.isAlive) await guardOf(this.#host).terminateGuarded(this.#family)
    return this.#family.exits(withinMs)
  }
}
