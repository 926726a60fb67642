// The state machine of simulated replicas that acknowledge on commit. It wraps a machine from machines.ts and counts
// the applied entries, so that each state includes its position in the history. Input: commands and membership changes.
// Must not depend on replicas, groups or time.

import type { LogMachine, ReplicasChange } from '../../replication/machine/types.js'
import type { HistoryPlace } from '../checker/committed.js'
import { hashText } from '../trace.js'
import { type Applied, AuditedMachine, type MachineName } from './machines.js'

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class HistoryMachine implements LogMachine<Applied> {
  readonly audited: AuditedMachine
  /** Called for every applied command or membership change. */
  readonly #told: (words: string, repeated: boolean) => void
  place: HistoryPlace = { origin: '', count: 0 }
  /** The current members according to the history. */
  #members = ''

  constructor(name: MachineName, told: (words: string, repeated: boolean) => void) {
    this.audited = new AuditedMachine(name)
    this.#told = told
  }

  apply(bytes: Uint8Array): Applied {
    const applied = this.audited.apply(bytes)
    this.#take(applied.command, applied.repeated)
    return applied
  }

  membersChanged({ members, left, joined }: ReplicasChange): void {
    const [all, gone, come] = [members, left, joined].map(list => list.map(({ nodeId, pid }) => `${nodeId}:${pid}`))
    this.#members = all!.join(' ')
    this.#take(`members ${this.#members}, left ${gone!.join(' ')}, joined ${come!.join(' ')}`, false)
  }

  #take(words: string, repeated: boolean): void {
    const { origin, count } = this.place
    this.place = { origin: count === 0 ? words : origin, count: count + 1 }
    this.#told(words, repeated)
  }

  snapshot(): Uint8Array {
    return encoder.encode(JSON.stringify([this.place, this.#members, decoder.decode(this.audited.snapshot())]))
  }

  restore(bytes: Uint8Array): void {
    const [place, members, state] = JSON.parse(decoder.decode(bytes)) as [HistoryPlace, string, string]
    this.place = place
    this.#members = members
    this.audited.restore(encoder.encode(state))
  }

  /** A digest of the whole state. */
  digest(): number {
    return (Math.imul(this.audited.digest(), 31) ^ hashText(this.#members)) >>> 0
  }
}
