// A replicated state machine for tests: each command is appended to a text.

import type { LogMachine } from '../../../src/replication/machine/types.js'

export class Diary implements LogMachine<number> {
  text = ''
  apply(command: Uint8Array): number {
    this.text += new TextDecoder().decode(command)
    return this.text.length
  }
  snapshot(): Uint8Array {
    return new TextEncoder().encode(this.text)
  }
  restore(state: Uint8Array): void {
    this.text = new TextDecoder().decode(state)
  }
}
