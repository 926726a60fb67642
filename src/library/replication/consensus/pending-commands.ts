// What one replica's own program waits for, commands and syncs, from submission until it is committed. They are sent in
// the order of their numbers, and again, in the same order, when a term opens whose log lacks them. One that was sent
// before this replica was declared gone is void: what it wants may be long out of date, such as a lock.

import { SequenceMap } from '../../../base/sequence-map.js'

export interface PendingCommand {
  readonly number: number
  /** Undefined for a sync. */
  readonly data: Uint8Array | undefined
}

interface Pending {
  readonly data: Uint8Array | undefined
  isSent: boolean
  /** How often this replica had been declared gone when the command was first sent. */
  departures: number | undefined
}

export class PendingCommands {
  #last = 0
  /** All of these and none above are in the log, or on their way into it. */
  #sent = 0
  readonly #commands = new SequenceMap<Pending>()
  /** Void as soon as the log of the term is known to be committed. */
  #void: readonly number[] = []
  #lastSync = 0

  get count(): number {
    return this.#commands.size
  }

  /** Of the command that was sent last. */
  get lastSent(): number {
    return this.#sent
  }

  add(data: Uint8Array): number {
    this.#commands.add(++this.#last, { data, isSent: false, departures: undefined })
    return this.#last
  }

  /** One that is still to be sent serves everyone. */
  addSync(): number {
    if (this.#lastSync <= this.#sent || !this.#commands.has(this.#lastSync)) {
      this.#lastSync = ++this.#last
      this.#commands.add(this.#last, { data: undefined, isSent: false, departures: undefined })
    }
    return this.#lastSync
  }

  /** True when the command was never sent, and never will be. One that was sent may be committed all the same. */
  giveUp(number: number): boolean {
    const command = this.#commands.get(number)
    // Others may wait for the same sync.
    if (command === undefined || command.data === undefined) return false
    this.#commands.delete(number)
    return !command.isSent
  }

  next(departures: number): PendingCommand | undefined {
    // The log keeps the last number only. A later one there would mean that those were committed, too.
    if (this.#void.length > 0) return undefined
    while (this.#sent < this.#last) {
      const number = ++this.#sent
      const command = this.#commands.get(number)
      // Others may be missing in the log of a new state, and were committed in another one.
      if (command === undefined) continue
      command.isSent = true
      // A sync is never out of date.
      if (command.data !== undefined) command.departures ??= departures
      return { number, data: command.data }
    }
    return undefined
  }

  committed(number: number): void {
    this.#commands.delete(number)
  }

  /**
   * A term opens with a log that has the commands up to `last`, of which those in `tail` are not committed yet. Returns
   * those whose result went to other replicas only.
   */
  termOpened(last: number, tail: ReadonlySet<number>, departures: number): readonly number[] {
    this.#sent = last
    const lost: number[] = []
    const outdated: number[] = []
    for (const [number, command] of this.#commands.entries()) {
      if (number <= last && !tail.has(number)) lost.push(number)
      else if (number > last && /* rule: void-after-departure */ (command.departures ?? departures) !== departures) {
        outdated.push(number)
      }
    }
    for (const number of lost) this.#commands.delete(number)
    this.#void = outdated
    return lost
  }

  /** The log of the term is committed: what it refuses will never be in another one. */
  takeVoid(): readonly number[] {
    const taken = this.#void
    if (taken.length === 0) return taken
    this.#void = []
    return taken.filter(number => this.#commands.delete(number))
  }
}
