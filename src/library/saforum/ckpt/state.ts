// The SA Forum checkpoints as a state machine (spec: ais 4.2 to 4.5): their openings, content and expiry. In: ordered
// commands, departed owners. Out: results, and deadlines for the replicas to time. Each checkpoint has a unique number,
// which distinguishes it from a later one with the same name. Must not know: clocks of this host, error codes of the SA
// Forum.

import { RetentionStarts } from '../../coordination/state/retention-starts.js'
import { ITEM_BYTES, utf8Length } from '../../coordination/state/size-limit.js'
import { type Owner, type Stake, type Ticket, TicketBook } from '../../coordination/state/tickets.js'
import { CheckpointFlag, isBeyondLimits, isSameCheckpoint } from './attributes.js'
import {
  type CheckpointAttributes,
  type CheckpointCommand,
  decodeCheckpointCommand,
  decodeCheckpoints,
  encodeCheckpoints,
  isCheckpointBookkeeping,
  type SavedCheckpoint,
  type SavedDeadline,
} from './layout.js'
import { CheckpointSections, GENERATED_ID_BYTES, type SectionFault, type StoredSection } from './sections.js'

/** The largest time value, which means "never". */
export const NEVER_EXPIRES = 2n ** 63n - 1n
/** The expiry of a section, or of the retention time of a checkpoint that no client has open. */
export interface CheckpointDeadline extends Ticket {
  readonly checkpoint: number
  /** The id of the section that expires. Undefined if the whole checkpoint expires. */
  readonly section: Uint8Array | undefined
  readonly ttlMs: number
  readonly renewals: 0
}

/** Reports deadlines as they start and end. A deadline's `owner` started it, and is the first to expire it. */
export interface CheckpointDeadlineOutput {
  began(deadline: CheckpointDeadline): void
  ended(deadline: CheckpointDeadline): void
}

interface Opening extends Ticket {
  readonly checkpoint: SharedCheckpoint
}

export interface SharedCheckpoint {
  readonly id: number
  readonly name: string
  readonly attributes: CheckpointAttributes
  readonly sections: CheckpointSections
  /** The owner of the active replica. For a collocated checkpoint, undefined until a client activates its replica. */
  readonly activeReplica: Owner | undefined
}

interface Checkpoint extends SharedCheckpoint {
  attributes: CheckpointAttributes
  activeReplica: Owner | undefined
  /** True if the checkpoint was unlinked, so its name can be reused. */
  isUnlinked: boolean
  /** The number of the checkpoint's retention deadline; 0 for none. */
  retention: number
  readonly openings: Set<Opening>
}

/**
 * `gone`: the checkpoint no longer exists. `exists`: a different checkpoint has the name, or the section already
 * exists. `unfit`: the operation does not apply to this kind of checkpoint. `limited`: the attributes exceed the
 * service's limits.
 */
export type CheckpointRefusal = SectionFault | 'gone' | 'exists' | 'unfit' | 'limited'

export interface CheckpointAnswer {
  /** Undefined on success. After a refusal, nothing has changed. */
  readonly refusal?: CheckpointRefusal
  /** The index of the piece that cannot be written. */
  readonly index?: number
  /** The number of the checkpoint that was opened. */
  readonly checkpoint?: number
  /** The id of the section that was created. */
  readonly section?: Uint8Array
}

const DONE: CheckpointAnswer = {}
const NO_BYTES = new Uint8Array()
const NANOSECONDS_PER_MS = 1_000_000n
const NANOSECONDS_PER_MICROSECOND = 1000n

type CommandOf<Kind> = Extract<CheckpointCommand, { readonly kind: Kind }>

/** Whether sections can be used: a collocated checkpoint needs an active replica (spec: ais 4.4). */
export function isUsable({ attributes, activeReplica }: SharedCheckpoint): boolean {
  return (attributes.creationFlags & CheckpointFlag.COLLOCATED) === 0 || activeReplica !== undefined
}

export class CheckpointTable {
  readonly isBookkeeping = isCheckpointBookkeeping
  readonly stored = { bytes: 0, growthOf: (command: Uint8Array): number => this.#growthOf(command) }
  /** The start times of the deadlines, keyed by deadline number. */
  readonly starts = new RetentionStarts()
  readonly retainedSince = this.starts.since
  readonly #output: CheckpointDeadlineOutput
  readonly #checkpoints = new Map<number, Checkpoint>()
  /** The checkpoints by name, excluding unlinked ones. */
  readonly #named = new Map<string, Checkpoint>()
  readonly #openings = new TicketBook<Opening>()
  readonly #deadlines = new Map<number, CheckpointDeadline>()
  /** The most recent number assigned to a checkpoint or deadline. */
  #last = 0

  constructor(output: CheckpointDeadlineOutput) {
    this.#output = output
  }

  find(id: number): SharedCheckpoint | undefined {
    return this.#checkpoints.get(id)
  }

  /** Lists the checkpoints that are not unlinked. `openings`: the number of open handles of each. */
  *named(): Generator<{ readonly name: string; readonly sections: number; readonly openings: number }> {
    for (const { name, sections, openings } of this.#named.values()) {
      yield { name, sections: sections.count, openings: openings.size }
    }
  }

  isOpen(owner: Owner, number: number): boolean {
    return this.#openings.find(owner, number) !== undefined
  }

  /** Applies a command. Throws on an invalid one; every replica does, so the state stays the same everywhere. */
  apply(bytes: Uint8Array, owner: Owner): CheckpointAnswer {
    const command = decodeCheckpointCommand(bytes)
    switch (command.kind) {
      case 'open':
        return this.#open(command, owner)
      case 'close':
        return this.#close(
          command.numbers.flatMap(number => this.#openings.find(owner, number) ?? []),
          command.clock,
        )
      case 'keep':
        return this.#keep(command, owner)
      case 'unlink':
        return this.#unlink(command.name)
      case 'expire':
        return this.#expire(command.deadlines)
      default: {
        const checkpoint = this.#checkpoints.get(command.checkpoint)
        return checkpoint === undefined ? { refusal: 'gone' } : this.#change(checkpoint, command, owner)
      }
    }
  }

  /** Closes all checkpoints that these departed owners had open. */
  left(owners: readonly Owner[]): void {
    this.#close(this.#openings.of(owners), 0)
    for (const checkpoint of this.#checkpoints.values()) {
      const { activeReplica: active, openings } = checkpoint
      if (owners.every(({ nodeId, pid }) => nodeId !== active?.nodeId || pid !== active.pid)) continue
      // The active replica belongs to the node, and stays active while another client there has the checkpoint open.
      const others = Array.from(openings, ({ owner }) => owner).filter(({ nodeId }) => nodeId === active?.nodeId)
      checkpoint.activeReplica = others.sort((a, b) => a.pid - b.pid)[0]
    }
  }

  prepareRestore(floorMicros: number): void {
    this.starts.prepareRestore()
    this.#last = Math.max(this.#last, floorMicros)
    const active = [...this.#checkpoints.values()].flatMap(({ activeReplica }) => activeReplica ?? [])
    this.left(this.#openings.owners)
    this.left(active)
  }

  featureLevelChanged(level: number): void {
    this.starts.featureLevelChanged(level)
  }

  advance(timeMicros: number): void {
    this.starts.advance(timeMicros)
  }

  stakeOf(owner: Owner): Stake {
    // rule: absent-owner-keeps-checkpoints
    return this.#openings.stakeOf(owner)
  }

  /** Returns the deadline's start time in wall-clock microseconds, if it is known. Used at feature level 1. */
  #sinceOf({ number, checkpoint, section, ttlMs }: CheckpointDeadline): number | undefined {
    if (section === undefined) return this.retainedSince.get(number)
    const end = this.#checkpoints.get(checkpoint)?.sections.find(section)?.expirationTime
    return end === undefined
      ? undefined
      : Number((end - BigInt(ttlMs) * NANOSECONDS_PER_MS) / NANOSECONDS_PER_MICROSECOND)
  }

  #growthOf(bytes: Uint8Array): number {
    const command = decodeCheckpointCommand(bytes)
    if (command.kind === 'open') {
      // Allow for the default section of a new checkpoint.
      return command.attributes === undefined || this.#named.has(command.name) ? 0 : sizeOf(command) + ITEM_BYTES
    }
    const sections = 'checkpoint' in command ? this.#checkpoints.get(command.checkpoint)?.sections : undefined
    if (sections === undefined) return 0
    if (command.kind === 'write') return sections.growthOf(command.pieces)
    if (command.kind === 'overwrite') return command.data.length - (sections.find(command.section)?.size ?? 0)
    if (command.kind !== 'create') return 0
    return ITEM_BYTES + (command.section.length || GENERATED_ID_BYTES) + command.data.length
  }

  #change(
    checkpoint: Checkpoint,
    command: Extract<CheckpointCommand, { readonly checkpoint: number }>,
    owner: Owner,
  ): CheckpointAnswer {
    if (command.kind === 'retain') return this.#retain(checkpoint, command, owner)
    if (command.kind === 'activate') return activate(checkpoint, owner)
    if (!isUsable(checkpoint)) return { refusal: 'missing' }
    const { sections } = checkpoint
    if (command.kind === 'write') return sections.write(command.pieces, command.clock) ?? DONE
    if (command.kind === 'create') return this.#create(checkpoint, command, owner)
    const section = sections.find(command.section)
    if (command.kind === 'overwrite') {
      const refusal = sections.overwrite(section, command.data, command.clock)
      return refusal === undefined ? DONE : { refusal }
    }
    // The default section cannot be deleted or expire.
    if (command.section.length === 0) return { refusal: 'invalid' }
    if (section === undefined) return { refusal: 'missing' }
    this.#end(section.deadline)
    if (command.kind === 'delete') sections.delete(section)
    else this.#limit(checkpoint, section, command, owner)
    return DONE
  }

  #open({ number, name, attributes, clock }: CommandOf<'open'>, owner: Owner): CheckpointAnswer {
    let checkpoint = this.#named.get(name)
    if (checkpoint === undefined) {
      if (attributes === undefined) return { refusal: 'missing' }
      if (isBeyondLimits(attributes)) return { refusal: 'limited' }
      checkpoint = this.#add(createCheckpoint(this.#next(clock), name, attributes, this.stored))
      // A checkpoint with one section has only the default section (spec: ais 4.3).
      if (attributes.maxSections === 1) checkpoint.sections.add(NO_BYTES, NO_BYTES, NEVER_EXPIRES, clock)
    } else if (attributes !== undefined && !isSameCheckpoint(attributes, checkpoint.attributes))
      return { refusal: 'exists' }
    this.#hold(checkpoint, owner, number)
    return { checkpoint: checkpoint.id }
  }

  /** Replaces the owner's openings with this list, after it was dropped from the group or a close has failed. */
  #keep({ openings, clock }: CommandOf<'keep'>, owner: Owner): CheckpointAnswer {
    for (const { number, checkpoint: id } of openings) {
      const checkpoint = this.#checkpoints.get(id)
      if (checkpoint !== undefined && this.#openings.find(owner, number) === undefined)
        this.#hold(checkpoint, owner, number)
    }
    const kept = new Set(openings.map(({ number }) => number))
    return this.#close(
      this.#openings.of([owner]).filter(({ number }) => !kept.has(number)),
      clock,
    )
  }

  #hold(checkpoint: Checkpoint, owner: Owner, number: number): void {
    const opening = { checkpoint, owner, number }
    this.#openings.add(opening)
    checkpoint.openings.add(opening)
    this.#end(checkpoint.retention)
    checkpoint.retention = 0
  }

  #close(openings: readonly Opening[], clock: number): CheckpointAnswer {
    for (const opening of openings) {
      const checkpoint = this.#checkpoints.get(opening.checkpoint.id)!
      this.#openings.delete(opening)
      checkpoint.openings.delete(opening)
      this.#retainOrFree(checkpoint, opening.owner, clock)
    }
    return DONE
  }

  #unlink(name: string): CheckpointAnswer {
    const checkpoint = this.#named.get(name)
    if (checkpoint === undefined) return { refusal: 'missing' }
    this.#named.delete(name)
    checkpoint.isUnlinked = true
    if (checkpoint.openings.size === 0) this.#free(checkpoint)
    return DONE
  }

  #retain(checkpoint: Checkpoint, { duration, clock }: CommandOf<'retain'>, owner: Owner): CheckpointAnswer {
    if (checkpoint.isUnlinked) return { refusal: 'unfit' }
    checkpoint.attributes = { ...checkpoint.attributes, retentionDuration: duration }
    this.#retainOrFree(checkpoint, owner, clock)
    return DONE
  }

  /** If no client has the checkpoint open, starts its retention time or deletes it. */
  #retainOrFree(checkpoint: Checkpoint, owner: Owner, clock: number): void {
    if (checkpoint.openings.size > 0) return
    const { retentionDuration } = checkpoint.attributes
    this.#end(checkpoint.retention)
    if (checkpoint.isUnlinked || retentionDuration === 0n) this.#free(checkpoint)
    else checkpoint.retention = this.#begin(checkpoint, undefined, retentionDuration, owner, clock)
  }

  #free(checkpoint: Checkpoint): void {
    this.#end(checkpoint.retention)
    for (const section of checkpoint.sections.all()) {
      this.#end(section.deadline)
      checkpoint.sections.delete(section)
    }
    this.stored.bytes -= sizeOf(checkpoint)
    this.#checkpoints.delete(checkpoint.id)
    if (!checkpoint.isUnlinked) this.#named.delete(checkpoint.name)
  }

  #create(checkpoint: Checkpoint, command: CommandOf<'create'>, owner: Owner): CheckpointAnswer {
    const { attributes, sections } = checkpoint
    const { section: wanted, data, expirationTime, clock } = command
    const isLate = expirationTime < BigInt(clock) * NANOSECONDS_PER_MICROSECOND
    const isTooLarge = data.length > attributes.maxSectionSize || wanted.length > attributes.maxSectionIdSize
    if (isLate || isTooLarge) return { refusal: 'invalid' }
    if (attributes.maxSections === 1 || sections.find(wanted) !== undefined) return { refusal: 'exists' }
    if (sections.count >= attributes.maxSections || !sections.hasRoom(data.length)) return { refusal: 'full' }
    const id = wanted.length > 0 ? wanted : sections.generateId(owner.nodeId)
    if (id === undefined) return { refusal: 'full' }
    const section = sections.add(id, data, expirationTime, clock)
    this.#limit(checkpoint, section, command, owner)
    return { section: section.id }
  }

  #limit(
    checkpoint: Checkpoint,
    section: StoredSection,
    { expirationTime, clock }: { readonly expirationTime: bigint; readonly clock: number },
    owner: Owner,
  ): void {
    const duration =
      expirationTime === NEVER_EXPIRES ? NEVER_EXPIRES : expirationTime - BigInt(clock) * NANOSECONDS_PER_MICROSECOND
    section.expirationTime = expirationTime
    section.deadline = this.#begin(checkpoint, section.id, duration, owner, clock)
  }

  /** Starts a deadline and returns its number, or 0 if the duration is infinite. */
  #begin(
    { id: checkpoint }: Checkpoint,
    section: Uint8Array | undefined,
    duration: bigint,
    owner: Owner,
    clock: number,
  ): number {
    if (duration === NEVER_EXPIRES) return 0
    // Round up to at least 1 ms, so that expiry is never early and is always a separate, ordered command.
    const ttlMs = Math.max(1, Number((duration + NANOSECONDS_PER_MS - 1n) / NANOSECONDS_PER_MS))
    const deadline = { number: this.#next(clock), owner, checkpoint, section, ttlMs, renewals: 0 } as const
    this.#deadlines.set(deadline.number, deadline)
    if (section !== undefined) this.starts.begin(deadline.number, clock)
    else this.starts.beginStored(deadline.number, clock)
    this.#output.began(deadline)
    return deadline.number
  }

  #end(number: number): void {
    const deadline = this.#deadlines.get(number)
    if (deadline === undefined) return
    this.#deadlines.delete(number)
    this.starts.end(number)
    this.#output.ended(deadline)
  }

  /** Applies expired deadlines. One that was moved or cancelled since is ignored, because its number is gone. */
  #expire(numbers: readonly number[]): CheckpointAnswer {
    for (const number of numbers) {
      const deadline = this.#deadlines.get(number)
      if (deadline === undefined) continue
      const checkpoint = this.#checkpoints.get(deadline.checkpoint)!
      if (deadline.section === undefined) this.#free(checkpoint)
      else {
        this.#end(number)
        checkpoint.sections.delete(checkpoint.sections.find(deadline.section)!)
      }
    }
    return DONE
  }

  /** Numbers follow the wall clock, so that they keep increasing even after all nodes have lost their state. */
  #next(clock: number): number {
    this.#last = Math.max(this.#last + 1, clock)
    return this.#last
  }

  #add(checkpoint: Checkpoint): Checkpoint {
    this.#checkpoints.set(checkpoint.id, checkpoint)
    this.stored.bytes += sizeOf(checkpoint)
    if (!checkpoint.isUnlinked) this.#named.set(checkpoint.name, checkpoint)
    return checkpoint
  }

  snapshot(): Uint8Array {
    const savedDeadline = (number: number) => this.#deadlines.get(number)
    const checkpoints = [...this.#checkpoints.values()].map(checkpoint => ({
      ...checkpoint,
      generated: checkpoint.sections.generated,
      retention: savedDeadline(checkpoint.retention),
      openings: [...checkpoint.openings],
      sections: Array.from(checkpoint.sections.all(), section => ({
        ...section,
        data: section.bytes.subarray(0, section.size),
        deadline: savedDeadline(section.deadline),
      })),
    }))
    return encodeCheckpoints({ last: this.#last, checkpoints })
  }

  /** Replaces the whole state, and reports the deadlines that have started or ended. */
  restore(snapshot: Uint8Array): void {
    const { last, checkpoints } = decodeCheckpoints(snapshot)
    const before = new Map(this.#deadlines)
    for (const kept of [this.#checkpoints, this.#named, this.#openings, this.#deadlines]) kept.clear()
    this.starts.reset()
    this.stored.bytes = 0
    this.#last = last
    for (const saved of checkpoints) this.#restoreCheckpoint(saved, before)
    for (const [number, deadline] of this.#deadlines) this.starts.begin(number, this.#sinceOf(deadline) ?? 0)
    for (const [number, deadline] of before) if (!this.#deadlines.has(number)) this.#output.ended(deadline)
    for (const [number, deadline] of this.#deadlines) if (!before.has(number)) this.#output.began(deadline)
  }

  #restoreCheckpoint(saved: SavedCheckpoint, before: ReadonlyMap<number, CheckpointDeadline>): void {
    const { id, name, attributes, isUnlinked, activeReplica, generated } = saved
    const checkpoint = this.#add({ ...createCheckpoint(id, name, attributes, this.stored), isUnlinked, activeReplica })
    checkpoint.sections.generated = generated
    const restored = (deadline: SavedDeadline | undefined, section: Uint8Array | undefined) => {
      if (deadline === undefined) return 0
      // Keep the object of a known deadline, so that its timer keeps running.
      const known = before.get(deadline.number)
      this.#deadlines.set(deadline.number, known ?? { ...deadline, checkpoint: id, section, renewals: 0 })
      return deadline.number
    }
    checkpoint.retention = restored(saved.retention, undefined)
    for (const { owner, number } of saved.openings) {
      const opening = { checkpoint, owner, number }
      this.#openings.add(opening)
      checkpoint.openings.add(opening)
    }
    for (const { id: sectionId, data, expirationTime, lastUpdate, deadline } of saved.sections) {
      const section = checkpoint.sections.add(sectionId, data, expirationTime, lastUpdate)
      section.deadline = restored(deadline, section.id)
    }
  }
}

/** The stored size of a checkpoint, excluding its sections. */
function sizeOf({ name }: { readonly name: string }): number {
  return ITEM_BYTES + utf8Length(name)
}

function createCheckpoint(
  id: number,
  name: string,
  attributes: CheckpointAttributes,
  total: { bytes: number },
): Checkpoint {
  const sections = new CheckpointSections(attributes, total)
  const state = { isUnlinked: false, activeReplica: undefined, retention: 0 }
  return { id, name, attributes, sections, ...state, openings: new Set() }
}

function activate(checkpoint: Checkpoint, owner: Owner): CheckpointAnswer {
  const { creationFlags } = checkpoint.attributes
  if ((creationFlags & CheckpointFlag.COLLOCATED) === 0) return { refusal: 'unfit' }
  checkpoint.activeReplica = owner
  return DONE
}
