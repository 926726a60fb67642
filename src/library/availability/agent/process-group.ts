// A process and its descendants, controlled as one group. In: a command. Out: its exit status and output. Must not
// know: what the command is for.

import { setTimeout as pause } from 'node:timers/promises'
import type { GuardedCommand } from './guard-messages.js'
import { releaseGroup, startGuarded } from './process-guard.js'
import { GroupLife, signalGroup } from './process-table.js'

const LOOK_MS = 20
/** The polling interval for detecting that the group's last process has exited. */
const GONE_MS = 200

export class ProcessGroup {
  /** The process group id. Undefined before the start, and after all processes have exited. */
  #id: number | undefined
  #life: GroupLife | undefined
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
  /** Resolves when all processes of the group have exited. */
  readonly gone: Promise<void>

  /** `isEnding`: this is a stop command, so it may run even after the lease has expired. */
  constructor(command: GuardedCommand, isEnding = false, key?: string) {
    const { started, ended, output } = startGuarded(command, isEnding, key)
    this.output = output
    this.started = started.then(pid => {
      this.#isStarting = false
      this.#id = pid
      this.#life = pid === undefined ? undefined : new GroupLife(pid)
      this.pid = pid
    })
    this.ended = this.started.then(() => ended)
    this.gone = this.ended.then(async outcome => {
      this.outcome = outcome
      while (this.isAlive) await pause(GONE_MS, undefined, { ref: false })
      this.#release()
    })
  }

  /** True while any process of the group runs, even after the first one has exited. */
  get isAlive(): boolean {
    return this.#isStarting || (this.#id !== undefined && this.#life?.isThere === true)
  }

  /** Forgets an empty group, because its id may be reused. */
  #release(): void {
    if (this.#id === undefined || this.isAlive) return
    releaseGroup(this.#id)
    this.#id = undefined
  }

  /** Signals the group. Resolves with false if a process is still running after `withinMs`. */
  async end(signal: 'SIGTERM' | 'SIGKILL', withinMs: number): Promise<boolean> {
    await this.started
    if (this.#id !== undefined) signalGroup(this.#id, signal)
    for (let waitedMs = 0; this.isAlive; waitedMs += LOOK_MS) {
      if (waitedMs >= withinMs) return false
      await pause(LOOK_MS)
    }
    this.#release()
    return true
  }
}
