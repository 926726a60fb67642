// The machine of simulated replicas that answer when committed: one of machines.ts, which also counts what it has been
// told, as a part of its state. So each state says where in the history it stands. In: commands, changes of the
// members. Must not know: replicas, groups, time.

import type { ReplicasChange, StateMachine } from '../../library/replication/machine/types.js'
import type { HistoryPlace } from '../checker/committed.js'
import { hashText } from '../trace.js'
import { type Applied, AuditedMachine, type MachineName } from './machines.js'

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class HistoryMachine implements StateMachine<Applied> {
  readonly audited: AuditedMachine
  /** Called each time that the machine has been told something. */
  readonly #told: (words: string, repeated: boolean) => void
  place: HistoryPlace = { origin: '', count: 0 }
  /** The members, as the history has them. */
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

  /** Of the whole state. */
  digest(): number {
    return (Math.imul(this.audited.digest(), 31) ^ hashText(this.#members)) >>> 0
  }
}
