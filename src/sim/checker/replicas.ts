// Checks replicated state machines for R1 (all replicas are equal) and R2 (the reported outcome of each command is
// correct). Input: the commands that each replica applies, its resulting state and position in the total order, and the
// outcomes reported to clients. Output: violations in the shared model. Must not depend on the meaning of states or on
// how they are transferred.
//
// R1 is checked in two independent ways. By position: replicas that hold the state are equal after the same message on
// the same ring, whatever history they report. By history: equal fingerprints imply equal states, even across a
// partition or for a replica that received its state much later.

import { AnswerChecker } from './answers.js'
import { CallChecker } from './calls.js'
import { CommittedChecker } from './committed.js'
import type { Process, TraceModel } from './model.js'

/** The checker's record of one replica, from the time it joins until it exits. */
export class Copy {
  readonly name: string
  readonly process: Process
  /** The packet that carried the replica's last message, and the number of earlier group messages in that packet. */
  place = ''
  ordinal = 0

  constructor(name: string, process: Process) {
    this.name = name
    this.process = process
  }
}

export interface AppliedHere {
  /** The unique name of the command. */
  readonly command: string
  /** True if the state already contained this command, or a later one from the same client. */
  readonly repeated: boolean
  /** The number of additional nodes that the group needs before commands may be applied. */
  readonly missingNodes: number
  /** Fingerprint of the history up to this command. */
  readonly history: string
  /** A digest of the resulting state and the command's return value. */
  readonly digest: number
}

/** The condition of a replica at the end of the run. */
export interface FinalCopy {
  readonly copy: Copy
  /** True if the replica holds the group's state. */
  readonly current: boolean
  readonly digest: number
  /** The number of replicas that this replica sees in the group, including itself. */
  readonly members: number
}

interface Known {
  readonly digest: number
  readonly by: string
}

export class ReplicaChecker {
  /** Counters that let a test verify that the run exercised something. */
  applied = 0
  restored = 0
  discarded = 0
  refused = 0
  /** Checks linearizability (R3). */
  readonly checker: CallChecker
  readonly answers: AnswerChecker
  /** Checks R4, for replicas that acknowledge commands once they are committed. */
  readonly committed: CommittedChecker
  readonly #model: TraceModel
  readonly #byPlace: Map<string, Known> = new Map()
  readonly #byHistory: Map<string, Known> = new Map()
  readonly #appliedCommands: Set<string> = new Set()
  readonly #refusedCommands: Set<string> = new Set()

  constructor(model: TraceModel) {
    this.#model = model
    this.checker = new CallChecker(model)
    this.answers = new AnswerChecker(this.checker)
    this.committed = new CommittedChecker(model, this.checker)
  }

  commandApplied(copy: Copy, { command, repeated, missingNodes, history, digest }: AppliedHere): void {
    this.applied++
    this.#appliedCommands.add(command)
    if (repeated) this.#fail('R2', copy, `applied ${command} again, or after a later one`)
    if (missingNodes > 0) this.#fail('R2', copy, `applied ${command} although ${missingNodes} nodes are missing`)
    if (this.#refusedCommands.has(command)) this.#fail('R2', copy, `applied ${command}, which was refused`)
    this.#compare(copy, this.#byHistory, history, digest, `after history ${history}`)
  }

  /** Records that the client was notified that no replica has applied or will apply the command. */
  commandRefused(copy: Copy, command: string): void {
    this.refused++
    this.#refusedCommands.add(command)
    if (this.#appliedCommands.has(command)) this.#fail('R2', copy, `${command} was refused and has been applied`)
  }

  /** Records the delivery of a group message. `digest` is undefined if the replica does not hold the state. */
  messageDelivered(copy: Copy, digest: number | undefined): void {
    const place = placeOf(copy.process)
    copy.ordinal = place === copy.place ? copy.ordinal + 1 : 0
    copy.place = place
    if (digest === undefined) return
    this.#compare(copy, this.#byPlace, `${place}, message ${copy.ordinal}`, digest, `at packet ${place}`)
  }

  finish(copies: readonly FinalCopy[]): void {
    const first = copies.find(({ current }) => current)
    for (const { copy, current, digest, members } of copies) {
      if (members !== copies.length) this.#fail('R1', copy, `sees ${members} replicas, there are ${copies.length}`)
      if (!current || first === undefined || digest === first.digest) continue
      this.#fail('R1', copy, `has another state in the end than ${first.copy.name}`)
    }
  }

  #compare(copy: Copy, known: Map<string, Known>, key: string, digest: number, where: string): void {
    const other = known.get(key)
    if (other === undefined) known.set(key, { digest, by: copy.name })
    else if (other.digest !== digest) this.#fail('R1', copy, `has another state than ${other.by} had ${where}`)
  }

  #fail(property: string, copy: Copy, text: string): void {
    this.#model.fail(property, copy.process, `replica ${copy.name} ${text}`)
  }
}

/**
 * Identifies the packet being delivered. The sides of a partition may diverge, so packets in a transitional
 * configuration are also identified by the next ring.
 */
function placeOf(process: Process): string {
  const view = process.view
  if (view === null) return 'no ring'
  const way = process.passing === null ? '' : ` on the way to ${process.passing.to.name}`
  return `${view.ring.name}/${view.last}${way}`
}
