// A process with all that it starts, as one thing that can be ended. In: a command. Out: its exit, or the time that it
// has run for. Must not know: what it is for.

import { setTimeout as pause } from 'node:timers/promises'
import type { GuardedCommand } from './guard-messages.js'
import { releaseGroup, startGuarded } from './process-guard.js'
import { GroupLife, signalGroup } from './process-table.js'

const LOOK_MS = 20
/** How soon it is noticed that the last process has ended. */
const GONE_MS = 200

export class ProcessGroup {
  /** Undefined: nothing of it is left, or it has not started yet. */
  #id: number | undefined
  #life: GroupLife | undefined
  #isStarting = true
  /** Resolves when it runs, or could not be started. */
  readonly started: Promise<void>
  /** Of the first process. Undefined until it runs. */
  pid: number | undefined
  /** Resolves with how the first process has ended: its exit code, or why it has none. */
  readonly ended: Promise<number | string>
  /** The same once it has ended. */
  outcome: number | string | undefined
  /** Its last lines, once the first process has exited. */
  readonly output: () => string
  /** Resolves when nothing of it is left, which may be later. */
  readonly gone: Promise<void>

  /** `isEnding`: the command ends something, so it is also run when components may not run. */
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

  /** Some process of the group runs, also after the first one has ended. */
  get isAlive(): boolean {
    return this.#isStarting || (this.#id !== undefined && this.#life?.isThere === true)
  }

  /** Its id may be that of another group later. */
  #release(): void {
    if (this.#id === undefined || this.isAlive) return
    releaseGroup(this.#id)
    this.#id = undefined
  }

  /** Resolves with false if something of it still runs after that time. */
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
