// Checks replicas that acknowledge a command once it is committed. R4: there is one history, every replica holds a
// growing prefix of it, and a new history starts only when no replica remembers the previous one. R2: the reported
// outcome of each command is correct. R3: results, and reads after a sync, are linearizable. Input: the entries that
// each state machine applies, calls and results. Output: violations. Must not depend on the core's terms, logs or
// voters.
//
// R3 is checked in two ways. The history must respect real time: a command called after a result was returned comes
// later in it. Independently of the history, each object must have some valid linearization.

import { Call, type CallChecker, type CheckedCall } from './calls.js'
import type { Process, TraceModel } from './model.js'
import type { ObjectCommand } from './objects.js'

/** A position in a history. A history is identified by its first entry. */
export interface HistoryPlace {
  readonly origin: string
  /** The number of history entries up to this position. An entry is a command or a membership change. */
  readonly count: number
}

/** The checker's record of one replica, from the time it joins until it exits. */
export class CommittedCopy {
  readonly name: string
  readonly process: Process
  place: HistoryPlace = { origin: '', count: 0 }
  /** The number of histories that had started when this replica started. */
  since = 0
  /** True if a state was created without this replica, which then cannot prove that it never held it. */
  missedCreation = false

  constructor(name: string, process: Process) {
    this.name = name
    this.process = process
  }
}

class CommittedCall extends Call {
  /** The latest history position that a result had exposed before this call. */
  readonly after: HistoryPlace
  /** The history position from which the result was computed. */
  place = 0

  constructor(after: HistoryPlace, ...call: ConstructorParameters<typeof Call>) {
    super(...call)
    this.after = after
  }
}

export class CommittedChecker {
  /** Counters that let a test verify that the run exercised something. */
  committed = 0
  answered = 0
  reads = 0
  refused = 0
  restored = 0
  /** The number of histories started. */
  histories = 0
  /** The number of runs that ended while no command could be committed. */
  waits = 0
  /** True if replicas persist their state, so that committed entries survive the exit of all replicas. */
  isDurable = false
  readonly #model: TraceModel
  readonly #checker: CallChecker
  readonly #copies = new Set<CommittedCopy>()
  /** The nodes on which a replica has exited since the current history started. */
  readonly #forgetful = new Set<number>()
  /** True from the creation of a state until its first entry, which can take seconds on a congested ring. */
  #isCreated = false
  /** The first entry of the current history. */
  #origin = ''
  #entries: string[] = []
  /** The position of each entry in the current history. */
  #places = new Map<string, number>()
  /** State digests by history position, only for positions at which one was computed. */
  #digests = new Map<number, number>()
  readonly #refused = new Set<string>()
  /** The highest history position that a result has exposed. */
  #shown = 0
  #calls: CommittedCall[] = []
  /** A logical clock that advances with every call and result. */
  #clock = 0

  constructor(model: TraceModel, checker: CallChecker) {
    this.#model = model
    this.#checker = checker
  }

  started(copy: CommittedCopy): void {
    copy.since = this.histories
    copy.missedCreation = this.#isCreated
    this.#copies.add(copy)
  }

  /** Records that a replica has learned of a state, while the members of its group had these names. */
  sawState(members: readonly string[]): void {
    if ([...this.#copies].some(copy => this.#has(copy))) return
    this.#isCreated = true
    for (const copy of this.#copies) if (!members.includes(copy.name)) copy.missedCreation = true
  }

  /** Records that the replica exited and lost its in-memory state. */
  ended(copy: CommittedCopy): void {
    this.#copies.delete(copy)
    this.#forgetful.add(copy.process.nodeId)
  }

  /** The replicas that hold part of the current history, or have run continuously since before it started. */
  get remembering(): readonly CommittedCopy[] {
    const { histories, isDurable } = this
    if (isDurable) return [...this.#copies]
    return [...this.#copies].filter(copy => {
      const wasThere = (copy.since < histories || histories === 0) && !copy.missedCreation
      return this.#has(copy) || (wasThere && !this.#forgetful.has(copy.process.nodeId))
    })
  }

  /** Whether the replica holds at least one entry of the current history. */
  #has({ place }: CommittedCopy): boolean {
    return place.count > 0 && place.origin === this.#origin
  }

  // ---- entries applied to the state machines ----

  /** Records an applied entry. `place` is the history position after it. */
  told(copy: CommittedCopy, words: string, place: HistoryPlace, repeated: boolean): void {
    const { origin, count } = place
    if (repeated) this.#fail('R2', copy, `applies ${words} again, or after a later one`)
    if (this.#refused.has(words)) this.#fail('R2', copy, `applies ${words}, which was refused`)
    if (origin !== this.#origin) this.#begin(copy, origin)
    copy.place = place
    const known = this.#entries[count - 1]
    if (known === undefined) {
      this.committed++
      this.#entries.push(words)
      this.#places.set(words, count)
    } else if (known !== words) this.#fail('R4', copy, `has '${words}' at ${count}, where others have '${known}'`)
  }

  #begin(copy: CommittedCopy, origin: string): void {
    const holder = [...this.#copies].find(other => this.#has(other))
    if (holder !== undefined)
      this.#fail('R4', copy, `starts a new history, although ${holder.name} has the previous one`)
    if (this.isDurable && this.histories > 0)
      this.#fail('R4', copy, 'starts a new history, although disks have the previous one')
    this.#checkCalls()
    this.histories++
    this.#isCreated = false
    this.#forgetful.clear()
    this.#origin = origin
    this.#entries = []
    this.#places = new Map()
    this.#digests = new Map()
    this.#shown = 0
  }

  /** Records that the replica restored its state from another replica. */
  takesOver(copy: CommittedCopy, place: HistoryPlace, digest: number): void {
    this.restored++
    this.#compare(copy, place, digest)
    if (place.origin === copy.place.origin && place.count < copy.place.count) {
      this.#fail('R4', copy, `goes back from ${copy.place.count} to ${place.count}`)
    }
    if (place.count > 0 && place.origin !== this.#origin) this.#fail('R4', copy, 'gets the state of an old history')
    copy.place = place
  }

  /** Checks a local read, which may be stale. */
  looked(copy: CommittedCopy, place: HistoryPlace, digest: number): void {
    this.#compare(copy, place, digest)
    const { origin, count } = copy.place
    if (place.origin !== origin || place.count < count)
      this.#fail('R4', copy, `shows fewer entries than it has applied`)
  }

  #compare(copy: CommittedCopy, { origin, count }: HistoryPlace, digest: number): void {
    if (count === 0 || origin !== this.#origin) return
    const known = this.#digests.get(count)
    if (known === undefined) this.#digests.set(count, digest)
    else if (known !== digest) this.#fail('R4', copy, `has another state after ${count} entries than others had`)
  }

  // Records a client's call, together with the latest history position that any result has exposed.

  called(name: string, command: ObjectCommand, client: number, { process }: CommittedCopy): CommittedCall {
    const after = { origin: this.#origin, count: this.#shown }
    const call = new CommittedCall(after, name, command, client, process, ++this.#clock)
    this.#calls.push(call)
    return call
  }

  answeredCommand(copy: CommittedCopy, call: CommittedCall, output: string): void {
    this.answered++
    const place = this.#places.get(call.name)
    if (place === undefined) this.#checker.fail(call, 'was acknowledged, and no replica has it')
    else this.#answered(copy, call, output, place)
  }

  /** Records a read that was served from the replica's state after a sync. */
  answeredRead(copy: CommittedCopy, call: CommittedCall, output: string): void {
    this.reads++
    this.#answered(copy, call, output, copy.place.count)
  }

  #answered(copy: CommittedCopy, call: CommittedCall, output: string, place: number): void {
    call.answered = ++this.#clock
    call.output = output
    call.place = place
    const { origin, count } = call.after
    if (origin === this.#origin && place < count) {
      this.#fail('R3', copy, `answers ${call.name} after ${place} entries, and ${count} show in earlier answers`)
    }
    this.#shown = Math.max(this.#shown, place)
  }

  /** Records that the client was notified that the command was not and never will be applied. */
  wasRefused(copy: CommittedCopy, name: string): void {
    this.refused++
    this.#refused.add(name)
    if (this.#places.has(name)) this.#fail('R2', copy, `refuses ${name}, which is applied`)
  }

  /** Records that the client was notified that the command was applied, but got no result. */
  wasClaimed(copy: CommittedCopy, name: string): void {
    if (!this.#places.has(name)) this.#fail('R2', copy, `reports ${name} as applied, but it is not`)
  }

  /**
   * Runs the final check. All replicas must hold the whole history, unless `isWaiting` says that they are blocked by
   * lost state or missing nodes.
   */
  finish(isWaiting: boolean, digestOf: (copy: CommittedCopy) => number): void {
    if (isWaiting) this.waits++
    for (const copy of this.#copies) {
      if (!this.#has(copy)) continue
      const { count } = copy.place
      const { length } = this.#entries
      if (count !== length && !isWaiting) this.#fail('R4', copy, `has ${count} of ${length} entries in the end`)
      this.#compare(copy, copy.place, digestOf(copy))
    }
    this.#checkCalls()
  }

  /** Checks the calls so far. Calls without a result are kept, because the next history may still apply them. */
  #checkCalls(): void {
    const checked: CheckedCall[] = []
    const open: CommittedCall[] = []
    for (const call of this.#calls) {
      const counts = call.output !== undefined
      if (!counts) open.push(call)
      const place = counts ? call.place : this.#places.get(call.name)
      if (place !== undefined) checked.push({ call, counts, place })
    }
    this.#checker.verify(checked)
    this.#calls = open
  }

  #fail(property: string, copy: CommittedCopy, text: string): void {
    this.#model.fail(property, copy.process, `replica ${copy.name} ${text}`)
  }
}
