// The local application's commands and syncs, from submission until they are committed. They are sent in number order,
// and resent in that order when a term opens whose log lacks them. A command sent before this replica was removed from
// the group is void. For example, node 2 asks for a lock and is partitioned, and its locks are released. When it
// returns, the old request would otherwise acquire the lock.

export interface PendingCommand {
  readonly number: number
  /** The command's bytes; undefined for a sync. */
  readonly data: Uint8Array | undefined
}

interface Pending {
  readonly data: Uint8Array | undefined
  isSent: boolean
  /** How often this replica had been removed from the group when the command was first sent. */
  departures: number | undefined
}

export class PendingCommands {
  #last = 0
  /** The commands up to this number are in the log or in flight; later ones are not. */
  #sent = 0
  readonly #commands = new Map<number, Pending>()
  /**
   * Commands sent before this replica was removed from the group. They are rejected once the new term's log is
   * committed.
   */
  #void: readonly number[] = []
  #lastSync = 0

  get count(): number {
    return this.#commands.size
  }

  /** The number of the command that was sent last. */
  get lastSent(): number {
    return this.#sent
  }

  has(number: number): boolean {
    return this.#commands.has(number)
  }

  add(data: Uint8Array): number {
    this.#commands.set(++this.#last, { data, isSent: false, departures: undefined })
    return this.#last
  }

  /** Adds a sync and returns its number. Callers share a sync that has not been sent yet. */
  addSync(): number {
    if (this.#lastSync <= this.#sent || !this.#commands.has(this.#lastSync)) {
      this.#lastSync = ++this.#last
      this.#commands.set(this.#last, { data: undefined, isSent: false, departures: undefined })
    }
    return this.#lastSync
  }

  /** Cancels a command. Returns true if it was never sent; one that was sent may still be committed. */
  giveUp(number: number): boolean {
    const command = this.#commands.get(number)
    // A sync is never cancelled, because other callers may share it.
    if (command === undefined || command.data === undefined) return false
    this.#commands.delete(number)
    return !command.isSent
  }

  next(departures: number): PendingCommand | undefined {
    // Send nothing until the outdated commands are rejected. The log keeps only each submitter's last command number,
    // so a later command would make them appear committed.
    if (this.#void.length > 0) return undefined
    while (this.#sent < this.#last) {
      const number = ++this.#sent
      const command = this.#commands.get(number)
      // Skip finished commands: the log of a new state may lack some that were committed in an earlier state.
      if (command === undefined) continue
      command.isSent = true
      // A sync stays valid even if this replica is removed from the group, so only commands record the removal count.
      if (command.data !== undefined) command.departures ??= departures
      return { number, data: command.data }
    }
    return undefined
  }

  committed(number: number): void {
    this.#commands.delete(number)
  }

  /**
   * Handles a new term whose log has the commands up to `last`, of which those in `tail` are not committed yet. Returns
   * the commands that were committed without this replica, whose results are lost.
   */
  termOpened(last: number, tail: ReadonlySet<number>, departures: number): readonly number[] {
    this.#sent = last
    const lost: number[] = []
    const outdated: number[] = []
    for (const [number, command] of [...this.#commands]) {
      if (number <= last && !tail.has(number)) lost.push(number)
      else if (number > last && /* rule: void-after-departure */ (command.departures ?? departures) !== departures) {
        outdated.push(number)
      }
    }
    for (const number of lost) this.#commands.delete(number)
    this.#void = outdated
    return lost
  }

  /** Removes and returns the void commands. Call it once the term's log is committed, so no other log can have them. */
  takeVoid(): readonly number[] {
    const taken = this.#void
    if (taken.length === 0) return taken
    this.#void = []
    return taken.filter(number => this.#commands.delete(number))
  }
}
