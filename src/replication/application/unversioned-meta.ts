// The second argument of `apply` for a state machine that declares no version, and so has no time.

import type { EntryMeta } from '../machine/types.js'
import type { CommandMeta } from './types.js'

/** The getter is inherited, so copying or printing the object does not throw. */
export class UnversionedMeta implements CommandMeta {
  readonly nodeId: number
  readonly pid: number
  readonly index: number
  readonly own: boolean
  readonly version = 0

  constructor({ nodeId, pid, index, own }: EntryMeta) {
    this.nodeId = nodeId
    this.pid = pid
    this.index = index
    this.own = own
  }

  get timeMs(): never {
    throw new TypeError('meta.timeMs needs a version: add supportedVersion: 1 to the state machine')
  }
}
