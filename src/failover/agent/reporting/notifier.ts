// Runs the `notify` command, once for each notice and in their order. Nothing waits for it. In: notices. Out: runs of
// the command, and warnings when it fails.

import type { ComponentCommand } from '../../../engine/config/amf/model.js'
import type { TimedCommand } from '../guard/guard-messages.js'
import type { RunSideCommand } from '../processes/side-command.js'
import type { Notice } from './notices.js'

/** Beyond this many waiting notices, the oldest is dropped. */
export const WAITING_NOTICES_MAX = 100

export class Notifier {
  readonly #run: RunSideCommand
  readonly #warn: (message: string) => void
  readonly #waiting: Notice[] = []
  readonly #closed = new AbortController()
  /** The newest command, so that a corrected one also delivers the waiting notices. */
  command: ComponentCommand | undefined
  #dropped = 0
  #isRunning = false

  constructor(run: RunSideCommand, warn: (message: string) => void) {
    this.#run = run
    this.#warn = warn
  }

  send(notice: Notice): void {
    if (this.#waiting.push(notice) > WAITING_NOTICES_MAX) {
      this.#waiting.shift()
      this.#dropped++
    }
    if (!this.#isRunning) this.#deliver()
  }

  close(): void {
    this.#closed.abort()
  }

  async #deliver(): Promise<void> {
    this.#isRunning = true
    for (let notice = this.#waiting.shift(); notice !== undefined; notice = this.#waiting.shift()) {
      if (this.command === undefined) continue
      const { outcome, text } = await this.#run(commandFor(this.command, notice), this.#closed.signal)
      if (this.#closed.signal.aborted) return
      if (outcome !== 0) this.#warn(`The notification ${notice.event} of ${notice.name} has failed: ${text}`)
      if (this.#dropped > 0) this.#warn(`The notify command is too slow. Notifications dropped: ${this.#dropped}.`)
      this.#dropped = 0
    }
    this.#isRunning = false
  }
}

function commandFor(command: ComponentCommand, { event, status, name, node, message }: Notice): TimedCommand {
  // The message may quote a program's output, and a variable cannot hold a null byte.
  const text = message.replaceAll('\0', '')
  const environment = { AMF_EVENT: event, AMF_STATUS: status, AMF_NAME: name, AMF_NODE: node, AMF_MESSAGE: text }
  return { ...command, environment, input: `${text}\n` }
}
