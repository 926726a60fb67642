// The state machines of simulated replicas: a key-value store with compare-and-set, and a queue. Input: commands as
// JSON. Output: results and state digests. The state includes each client's last command number, so that a duplicate is
// detected even after a state transfer. Must not depend on replicas, groups or time.

import type { LogMachine } from '../../replication/machine/types.js'
import { hashBytes } from '../../runtime/recorder/payload-hash.js'
import type { Prng } from '../prng.js'
import { hashText } from '../trace.js'

export const MACHINE_NAMES = ['keyValue', 'queue'] as const
export type MachineName = (typeof MACHINE_NAMES)[number]

/** Identifies a command by its client and that client's command number. */
interface Numbered {
  readonly by: number
  readonly n: number
}

export type KeyValueCommand =
  | { readonly op: 'put'; readonly key: string; readonly value: string }
  | { readonly op: 'compareAndSet'; readonly key: string; readonly expected: string | null; readonly value: string }
  | { readonly op: 'delete'; readonly key: string }

export type QueueCommand = { readonly op: 'push'; readonly item: string } | { readonly op: 'pop' }

/** A local read of one register or of the whole queue. It is not replicated. */
export type ReadCommand = { readonly op: 'get'; readonly key: string } | { readonly op: 'list' }

/** The behaviour of one kind of state machine. */
interface Rules<Command> {
  apply(command: Command): string
  /** Returns the whole state as plain data. */
  save(): unknown
  load(state: unknown): void
  /** Generates a command that suits the current state, although others may be applied before it. */
  propose(prng: Prng): Command
  proposeRead(prng: Prng): ReadCommand
  /** Returns a register's value, or the queue's items with a newline after each. Empty if there is none. */
  read(command: ReadCommand): string
}

/** The number of keys, kept small so that commands conflict. */
const KEYS = 12
/** The maximum length of the occasional long value, which makes state transfers take many chunks. */
const LONG_VALUE = 600

export class KeyValueStore implements Rules<KeyValueCommand> {
  #entries: Map<string, string> = new Map()

  apply(command: KeyValueCommand): string {
    const { key } = command
    switch (command.op) {
      case 'put':
        this.#entries.set(key, command.value)
        return 'put'
      case 'compareAndSet': {
        const found = this.#entries.get(key) ?? null
        if (found !== command.expected) return `found ${found}`
        this.#entries.set(key, command.value)
        return 'set'
      }
      case 'delete':
        return this.#entries.delete(key) ? 'deleted' : 'absent'
    }
  }

  save(): [string, string][] {
    return [...this.#entries]
  }

  load(state: unknown): void {
    this.#entries = new Map(state as [string, string][])
  }

  propose(prng: Prng): KeyValueCommand {
    const key = `key ${prng.int(KEYS)}`
    const value = `${prng.u32()}`.repeat(prng.chance(0.1) ? 1 + prng.int(LONG_VALUE / 10) : 1)
    const kind = prng.float()
    if (kind < 0.4) return { op: 'put', key, value }
    if (kind < 0.9) return { op: 'compareAndSet', key, expected: this.#entries.get(key) ?? null, value }
    return { op: 'delete', key }
  }

  proposeRead(prng: Prng): ReadCommand {
    return { op: 'get', key: `key ${prng.int(KEYS)}` }
  }

  read(command: ReadCommand): string {
    return command.op === 'get' ? (this.#entries.get(command.key) ?? '') : ''
  }
}

/** The queue's capacity, which keeps the state small. */
export const QUEUE_LENGTH = 100

export class Queue implements Rules<QueueCommand> {
  #items: string[] = []

  apply(command: QueueCommand): string {
    if (command.op === 'pop') return this.#items.shift() ?? 'empty'
    return this.#items.length < QUEUE_LENGTH ? `${this.#items.push(command.item)}` : 'full'
  }

  save(): string[] {
    return this.#items
  }

  load(state: unknown): void {
    this.#items = state as string[]
  }

  propose(prng: Prng): QueueCommand {
    return prng.chance(0.55) ? { op: 'push', item: `${prng.u32()}` } : { op: 'pop' }
  }

  proposeRead(): ReadCommand {
    return { op: 'list' }
  }

  read(): string {
    return this.#items.map(item => `${item}\n`).join('')
  }
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export interface Applied {
  /** The unique name of the command. */
  readonly command: string
  /** True if the state already contained this command, or a later one from the same client. */
  readonly repeated: boolean
  readonly result: string
}

interface Proposal {
  readonly name: string
  readonly command: KeyValueCommand | QueueCommand
  readonly bytes: Uint8Array
}

/** A state machine that also records each client's last command number. */
export class AuditedMachine implements LogMachine<Applied> {
  readonly #rules: Rules<KeyValueCommand | QueueCommand>
  /** Per submitter, the number of its last command. */
  #last: Map<number, number> = new Map()
  #digest: number | undefined

  constructor(name: MachineName) {
    this.#rules = name === 'keyValue' ? new KeyValueStore() : new Queue()
  }

  /** Generates command number `n` of client `by`. */
  propose(prng: Prng, by: number, n: number): Proposal {
    const command = { by, n, ...this.#rules.propose(prng) }
    return { name: nameOf(command), command, bytes: encoder.encode(JSON.stringify(command)) }
  }

  proposeRead(prng: Prng): ReadCommand {
    return this.#rules.proposeRead(prng)
  }

  read(command: ReadCommand): string {
    return this.#rules.read(command)
  }

  apply(bytes: Uint8Array): Applied {
    const command = JSON.parse(decoder.decode(bytes)) as Numbered & (KeyValueCommand | QueueCommand)
    const repeated = command.n <= (this.#last.get(command.by) ?? -1)
    this.#last.set(command.by, command.n)
    this.#digest = undefined
    return { command: nameOf(command), repeated, result: this.#rules.apply(command) }
  }

  snapshot(): Uint8Array {
    return encoder.encode(JSON.stringify([[...this.#last], this.#rules.save()]))
  }

  restore(bytes: Uint8Array): void {
    const [last, state] = JSON.parse(decoder.decode(bytes)) as [[number, number][], unknown]
    this.#last = new Map(last)
    this.#rules.load(state)
    this.#digest = undefined
  }

  /** A digest of the whole state. Equal states have equal digests. */
  digest(): number {
    if (this.#digest === undefined) {
      const bytes = this.snapshot()
      this.#digest = hashBytes(bytes, 0, bytes.length)
    }
    return this.#digest
  }

  /** A digest of the state and the given command's result. */
  digestWith({ result }: Applied): number {
    return (Math.imul(this.digest(), 31) ^ hashText(result)) >>> 0
  }
}

function nameOf({ by, n }: Numbered): string {
  return `command ${n} of ${by}`
}
