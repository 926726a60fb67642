// The state machine of the processes that run under faults: named registers and queues. In: commands as JSON. Out:
// their outputs, in the format of the simulator's checker (src/sim/checker/objects.ts). The state includes a count and
// a digest of all entries, so equal final states imply equal histories.

import { createHash } from 'node:crypto'
import type { CommandMeta, ReplicasChange, StateMachine } from '../../../src/index.js'
import { type KeyValueCommand, QUEUE_LENGTH, type QueueCommand } from '../../../src/sim/workload/machines.js'

export interface ProgramCommand {
  /** A name that is unique among all commands. */
  readonly name: string
  /** The register or queue. */
  readonly object: string
  readonly step: KeyValueCommand | QueueCommand
}

export interface Applied {
  /** Number of the command's entry in the history. */
  readonly place: number
  readonly output: string
}

export class ObjectStore implements StateMachine<Applied, string> {
  /** Entries in the history: commands, and changes of the replicas. */
  place = 0
  checksum = ''
  #registers: Map<string, string> = new Map()
  #queues: Map<string, string[]> = new Map()
  readonly #entered: (place: number, entry: string) => void

  /** `entered` is called for every entry that this replica applies. */
  constructor(entered: (place: number, entry: string) => void) {
    this.#entered = entered
  }

  read(register: string): string {
    return this.#registers.get(register) ?? ''
  }

  apply(bytes: Uint8Array, { index }: CommandMeta): Applied {
    const { name, object, step } = JSON.parse(new TextDecoder().decode(bytes)) as ProgramCommand
    this.#enter(`${index}: ${name}`)
    return { place: this.place, output: this.#perform(object, step) }
  }

  membersChanged(change: ReplicasChange): void {
    this.#enter(`members ${JSON.stringify(change)}`)
  }

  #enter(entry: string): void {
    this.checksum = digestOf(this.checksum, entry)
    this.#entered(++this.place, entry)
  }

  #perform(object: string, step: KeyValueCommand | QueueCommand): string {
    switch (step.op) {
      case 'put':
        this.#registers.set(object, step.value)
        return 'put'
      case 'compareAndSet': {
        const found = this.#registers.get(object) ?? null
        if (found !== step.expected) return `found ${found}`
        this.#registers.set(object, step.value)
        return 'set'
      }
      case 'delete':
        return this.#registers.delete(object) ? 'deleted' : 'absent'
      case 'push': {
        const queue = this.#queues.get(object) ?? []
        this.#queues.set(object, queue)
        return queue.length < QUEUE_LENGTH ? `${queue.push(step.item)}` : 'full'
      }
      case 'pop':
        return this.#queues.get(object)?.shift() ?? 'empty'
    }
  }

  snapshot(): string {
    return JSON.stringify([this.place, this.checksum, [...this.#registers], [...this.#queues]])
  }

  restore(bytes: Uint8Array): void {
    const [place, digest, registers, queues] = JSON.parse(new TextDecoder().decode(bytes))
    this.place = place
    this.checksum = digest
    this.#registers = new Map(registers)
    this.#queues = new Map(queues)
  }
}

/** The digest of a history that has one more entry. */
export function digestOf(before: string, entry: string): string {
  return createHash('sha256').update(`${before}\n${entry}`).digest('hex').slice(0, 16)
}
