// Checks replicas that acknowledge on commit: there is one committed history, every replica holds a prefix of it, no
// state moves backwards, and no command is applied twice. Committed entries may be dropped only when no replica
// remembers them. Input: each replica's commits. Throws at the first violation.

/** The events that a history can cover. A campaign that never hits one of them has not tested it. */
export const REPLICA_SIGHTS = [
  'answered',
  'state given',
  'catch-up cut short',
  'result lost',
  'synchronised',
  'declared gone',
  'given up',
  'another state',
  'another round',
  'voters changed',
  'address used again',
  'two replicas on a node',
  'memory lost',
  'continued by order',
  'confirmed by message',
  'committed by direct reports',
  'continued from disks',
  'power cut',
  'witness',
  'only a witness knows',
] as const
export type ReplicaSight = (typeof REPLICA_SIGHTS)[number]

export interface StateContent {
  readonly stateId: string
  readonly index: number
}

export interface CheckedReplica {
  readonly name: string
  /** The state id of the replica's log. */
  readonly stateId: string
  readonly remembers: boolean
  /** The state held by the replica's state machine: its id and the index of the last applied entry. */
  readonly content: StateContent
}

export class CommitViolation extends Error {}

export class CommitChecker {
  readonly sights = new Set<ReplicaSight>()
  answers = 0
  #stateId = ''
  #history: string[] = []
  /** The committed history of each state id. */
  readonly #histories = new Map<string, string[]>()
  #seen = new Set<string>()
  readonly #refused = new Set<string>()
  /** Commands rejected by the current history. The rejection may be lost if an older history is resumed. */
  readonly #outdated = new Set<string>()
  #isRecoveryForced = false
  readonly #alive: () => Iterable<CheckedReplica>
  readonly #tell: (line: string) => void

  constructor(alive: () => Iterable<CheckedReplica>, tell: (line: string) => void = () => {}) {
    this.#alive = alive
    this.#tell = tell
  }

  get length(): number {
    return this.#history.length
  }

  /** The current end of the committed history. */
  get mark(): StateContent {
    return { stateId: this.#stateId, index: this.#history.length }
  }

  /** Checks that a replica that completed a sync has everything up to `mark`. */
  synced({ name, content }: CheckedReplica, mark: StateContent): void {
    this.sights.add('synchronised')
    if (content.stateId === mark.stateId && content.index < mark.index) {
      throw new CommitViolation(`${name} is synchronised at ${content.index}, and ${mark.index} was committed before`)
    }
  }

  /** The committed entries up to a log index. */
  upTo(index: number): readonly string[] {
    return this.#history.slice(0, index)
  }

  committed(replica: CheckedReplica, index: number, words: string, isOwn: boolean): void {
    const { name, stateId } = replica
    if (stateId !== this.#stateId) this.#begin(replica, index, words)
    if (isOwn) {
      this.answers++
      this.sights.add('answered')
    }
    const known = this.#history[index - 1]
    if (known === words) return
    if (known !== undefined) throw new CommitViolation(`${name} commits '${words}' at ${index}, others '${known}'`)
    if (index !== this.#history.length + 1)
      throw new CommitViolation(`${name} commits ${index}, but no replica has committed the entries before it`)
    if (this.#seen.has(words)) throw new CommitViolation(`${name} commits '${words}' a second time`)
    if (this.#refused.has(words) || this.#outdated.has(words))
      throw new CommitViolation(`${name} commits '${words}', which was given up`)
    this.#tell(`  ${name} commits ${index}: ${words}`)
    this.#history.push(words)
    this.#seen.add(words)
  }

  /** Checks a committed entry that a replica read from its disk. */
  resumed({ name, stateId }: CheckedReplica, index: number, words: string): void {
    this.sights.add('continued from disks')
    if (stateId === this.#stateId && this.#history[index - 1] !== words) {
      throw new CommitViolation(`${name} finds '${words}' at ${index}, others '${this.#history[index - 1]}'`)
    }
  }

  /**
   * Checks a state transfer. `given` is the position recorded in the snapshot, and `index` is the one that the transfer
   * claims.
   */
  restored({ name, content }: CheckedReplica, given: StateContent, index: number): void {
    this.sights.add('state given')
    this.#tell(`  ${name} gets the state after ${index}`)
    if (given.index !== index) {
      throw new CommitViolation(`${name} gets the state after ${given.index} as that after ${index}`)
    }
    if (given.stateId === content.stateId && index < content.index) {
      throw new CommitViolation(`${name} goes back from ${content.index} to ${index}`)
    }
  }

  /** Checks a replica's report that a command was not and never will be applied. */
  refused({ name }: CheckedReplica, words: string, why: 'declared gone' | 'given up'): void {
    this.sights.add(why)
    this.#tell(`  ${name} gives up ${words}`)
    if (this.#seen.has(words)) throw new CommitViolation(`${name} gives up '${words}', which is committed`)
    const commands = why === 'given up' ? this.#refused : this.#outdated
    commands.add(words)
  }

  /** Checks a replica's report that a command was committed but its result is unknown. */
  claimed({ name }: CheckedReplica, words: string): void {
    this.sights.add('result lost')
    if (!this.#seen.has(words)) throw new CommitViolation(`${name} reports '${words}' as committed, but it is not`)
  }

  /** Records a forced recovery, after which the next state may start from any position. */
  recoveryForced(): void {
    this.#isRecoveryForced = true
  }

  /**
   * Starts a history with a new state id. It may continue an earlier history after a forced recovery, or if no later
   * part of that history survives. A whole log also gets a new id when half of the voters have new directories.
   */
  #begin({ name, stateId, content }: CheckedReplica, index: number, words: string): void {
    let history = (this.#histories.get(content.stateId) ?? []).slice(0, index - 1)
    if (this.#isRecoveryForced) {
      this.#isRecoveryForced = false
      this.sights.add('continued by order')
      this.#tell(`  ${name} continues after a forced recovery`)
    } else {
      if (this.#stateId !== '') this.sights.add('another state')
      const isWhole = content.stateId === this.#stateId && index > this.#history.length
      const other = [...this.#alive()].find(each => each.stateId === this.#stateId && each.remembers)
      if (other !== undefined && this.#history.length > 0 && !isWhole) {
        if (this.#history[index - 1] !== words)
          throw new CommitViolation(`${name} begins a new state, and ${other.name} remembers the last one`)
        // The commit index on disk lags, so a restarted replica commits entries again. It must repeat all of them.
        history = [...this.#history]
      }
      this.#tell(`  ${name} begins a new state after ${index - 1}`)
    }
    this.#history = history
    this.#histories.set(stateId, this.#history)
    this.#stateId = stateId
    this.#seen = new Set(this.#history)
    this.#outdated.clear()
  }
}
