// The SA Forum checkpoints as a state machine (spec: ais 4.2 to 4.5): their openings, content and expiry. In: ordered
// commands, departed owners. Out: results, and deadlines for the replicas to time. Each checkpoint has a unique number,
// which distinguishes it from a later one with the same name. Must not know: clocks of this host, error codes of the SA
// Forum.

import { type RestoreSteps, restoreAtOnce, type SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { bytesOf, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import type { Owner, Stake } from '../../coordination/claims/tickets.js'
import { ITEM_BYTES, stateSizeOf } from '../../coordination/quota/size-limit.js'
import { AT_ONCE, type Background, eachOf } from '../../coordination/state-machine/steps.js'
import { RetentionStarts } from '../../coordination/time/retention-starts.js'
import { BASE_LEVEL, hasRule, RULE_LEVELS } from '../../replication/consensus/feature-rules.js'
import { CheckpointFlag, isBeyondLimits, isSameCheckpoint } from './attributes.js'
import {
  CheckpointContent,
  type CheckpointDeadline,
  type CheckpointOpening,
  checkpointSizeOf,
  NANOSECONDS_PER_MICROSECOND,
  NANOSECONDS_PER_MS,
  type SharedCheckpoint,
} from './content.js'
import {
  type CheckpointCommand,
  decodeBatchedWrite,
  decodeCheckpointCommand,
  encodeCheckpointCommand,
  isCheckpointBookkeeping,
  isCheckpointWrite,
  piecesOf,
  type SavedDeadline,
  withoutGuard,
} from './layout.js'
import { GENERATED_ID_BYTES, type SectionFault, type StoredSection } from './sections.js'

/** The largest time value, which means "never". */
export const NEVER_EXPIRES = 2n ** 63n - 1n

/** Reports deadlines as they start and end. A deadline's `owner` started it, and is the first to expire it. */
export interface CheckpointDeadlineOutput {
  began(deadline: CheckpointDeadline): void
  ended(deadline: CheckpointDeadline): void
}

/**
 * `gone`: the checkpoint no longer exists. `exists`: a different checkpoint has the name, or the section already
 * exists. `unfit`: the operation does not apply to this kind of checkpoint. `limited`: the attributes exceed the
 * service's limits.
 */
export type CheckpointRefusal = SectionFault | 'gone' | 'exists' | 'unfit' | 'limited'

export interface CheckpointAnswer {
  /** Undefined on success. After a refusal, nothing has changed, except by the earlier writes of a batch. */
  readonly refusal?: CheckpointRefusal
  /** True if a guarded change was not applied, because its epoch has ended. */
  readonly isRevoked?: true
  /** The index of the piece that cannot be written. */
  readonly index?: number
  /** The number of the checkpoint that was opened. */
  readonly checkpoint?: number
  /** The id of the section that was created. */
  readonly section?: Uint8Array
}

const DONE: CheckpointAnswer = {}
const NO_BYTES = new Uint8Array()

type CommandOf<Kind> = Extract<CheckpointCommand, { readonly kind: Kind }>

/** Whether sections can be used: a collocated checkpoint needs an active replica (spec: ais 4.4). */
export function isUsable({ attributes, activeReplica }: SharedCheckpoint): boolean {
  return (attributes.creationFlags & CheckpointFlag.COLLOCATED) === 0 || activeReplica !== undefined
}

export class CheckpointTable {
  readonly isBookkeeping = isCheckpointBookkeeping
  readonly stored = Object.assign(
    stateSizeOf(
      () => this.#content.sizes.bytes,
      command => this.#growthOf(command),
    ),
    { kindOf: (command: Uint8Array): 'value' | undefined => (isCheckpointWrite(command) ? 'value' : undefined) },
  )
  /** The start times of the deadlines, keyed by deadline number. */
  readonly starts = new RetentionStarts()
  #level = BASE_LEVEL
  readonly #output: CheckpointDeadlineOutput
  readonly #background: Background
  #content = new CheckpointContent()

  constructor(output: CheckpointDeadlineOutput, background = AT_ONCE) {
    this.#output = output
    this.#background = background
  }

  /** The number of checkpoints that are not unlinked. */
  get size(): number {
    return this.#content.named.size
  }

  get epoch(): number {
    return this.#content.epoch
  }

  find(id: number): SharedCheckpoint | undefined {
    return this.#content.checkpoints.get(id)
  }

  /** The running retention time of the checkpoint with this name. `durationMs` is not rounded up, unlike `ttlMs`. */
  retentionOf(name: string): { readonly deadline: CheckpointDeadline; readonly durationMs: number } | undefined {
    const checkpoint = this.#content.named.get(name)
    const deadline = checkpoint?.retention && this.#content.deadlines.get(checkpoint.retention.number)
    if (checkpoint === undefined || deadline === undefined) return undefined
    const micros = Number(checkpoint.attributes.retentionDuration / NANOSECONDS_PER_MICROSECOND)
    return { deadline, durationMs: micros / 1000 }
  }

  /** Lists the checkpoints that are not unlinked. `openings`: the number of open handles of each. */
  *named(): Generator<{ readonly name: string; readonly sections: number; readonly openings: number }> {
    for (const { name, sections, openings } of this.#content.named.existing()) {
      yield { name, sections: sections.count, openings: openings.size }
    }
  }

  isOpen(owner: Owner, number: number): boolean {
    return this.#content.openings.find(owner, number) !== undefined
  }

  /** Applies a command. Throws on an invalid one; every replica does, so the state stays the same everywhere. */
  apply(bytes: Uint8Array, owner: Owner): CheckpointAnswer {
    const command = decodeCheckpointCommand(bytes)
    if (!hasRule(this.#level, 'checkpointFencing') || (command.kind !== 'guarded' && command.kind !== 'revoke'))
      return this.#apply(command, owner)
    if (command.kind === 'revoke') {
      // The first epoch follows the wall clock, so that it differs from those of a lost state.
      this.#content.epoch = Math.max(this.epoch + 1, command.clock)
      return DONE
    }
    // rule: ended-epoch-refuses-changes
    if (command.epoch !== this.epoch) return { isRevoked: true }
    return this.#apply(decodeCheckpointCommand(command.command), owner)
  }

  /** Ends the epoch whenever a replica leaves, because the lock state and its marks may have been lost with it. */
  commandAtAbsence(): Uint8Array | undefined {
    return this.epoch === 0 ? undefined : encodeCheckpointCommand({ kind: 'revoke', clock: 0 })
  }

  #apply(command: CheckpointCommand, owner: Owner): CheckpointAnswer {
    switch (command.kind) {
      case 'guarded':
      case 'revoke':
        throw new RangeError(
          `the command '${command.kind}' needs feature level ${RULE_LEVELS.checkpointFencing}, and cannot be nested`,
        )
      case 'batch':
        return this.#applyBatch(command, owner)
      case 'open':
        return this.#open(command, owner)
      case 'close':
        return this.#close(
          command.numbers.flatMap(number => this.#content.openings.find(owner, number) ?? []),
          command.clock,
        )
      case 'keep':
        return this.#keep(command, owner)
      case 'unlink':
        return this.#unlink(command.name)
      case 'expire':
        return this.#expire(command.deadlines)
      default: {
        const checkpoint = this.#content.checkpoints.get(command.checkpoint)
        return checkpoint === undefined ? { refusal: 'gone' } : this.#change(checkpoint, command, owner)
      }
    }
  }

  #applyBatch({ commands }: CommandOf<'batch'>, owner: Owner): CheckpointAnswer {
    if (!hasRule(this.#level, 'pipelinedWrites'))
      throw new RangeError(`the command 'batch' needs feature level ${RULE_LEVELS.pipelinedWrites}`)
    const writes = commands.map(decodeBatchedWrite)
    for (const write of writes) {
      const answer = this.#apply(write, owner)
      // rule: refusal-ends-batch
      if (answer.refusal !== undefined) return answer
    }
    return DONE
  }

  /** Closes all checkpoints that these departed owners had open. */
  left(owners: readonly Owner[]): void {
    this.#close(this.#content.openings.of(owners), 0)
    for (const { checkpoint, owner: active } of this.#content.active.of(owners)) {
      // The active replica belongs to the node, and stays active while another client there has the checkpoint open.
      const others = Array.from(checkpoint.openings, ({ owner }) => owner).filter(
        ({ nodeId }) => nodeId === active.nodeId,
      )
      this.#content.update(checkpoint, { activeReplica: others.sort((a, b) => a.pid - b.pid)[0] })
    }
  }

  prepareRestore(floorMicros: number): void {
    this.starts.prepareRestore()
    this.#content.epoch = 0
    this.#content.last = Math.max(this.#content.last, floorMicros)
    this.left(this.#content.openings.owners)
    this.left(this.#content.active.owners)
  }

  featureLevelChanged(level: number): void {
    this.#level = level
    this.starts.featureLevelChanged(level)
  }

  advance(timeMicros: number): void {
    this.starts.advance(timeMicros)
  }

  stakeOf(owner: Owner): Stake {
    // rule: absent-owner-keeps-checkpoints
    return this.#content.openings.stakeOf(owner)
  }

  #growthOf(bytes: Uint8Array): number {
    const command = decodeCheckpointCommand(withoutGuard(bytes))
    if (command.kind === 'batch') return this.#growthOfBatch(command)
    if (command.kind === 'open') {
      // Allow for the default section of a new checkpoint.
      return command.attributes === undefined || this.#content.named.has(command.name)
        ? 0
        : checkpointSizeOf(command) + ITEM_BYTES
    }
    const sections = 'checkpoint' in command ? this.#content.checkpoints.get(command.checkpoint)?.sections : undefined
    if (sections === undefined) return 0
    if (command.kind === 'write') return sections.growthOf(command.pieces)
    if (command.kind === 'overwrite') return command.data.length - (sections.find(command.section)?.size ?? 0)
    if (command.kind !== 'create') return 0
    return ITEM_BYTES + (command.section.length || GENERATED_ID_BYTES) + command.data.length
  }

  /** Counts each section at its largest, because the batch may stop at any write. */
  #growthOfBatch({ commands }: CommandOf<'batch'>): number {
    const sizes = new Map<StoredSection, number>()
    let growth = 0
    for (const write of commands.map(decodeBatchedWrite))
      growth += this.find(write.checkpoint)?.sections.growthOf(piecesOf(write), sizes) ?? 0
    return growth
  }

  #change(
    checkpoint: SharedCheckpoint,
    command: Extract<CheckpointCommand, { readonly checkpoint: number }>,
    owner: Owner,
  ): CheckpointAnswer {
    if (command.kind === 'retain') return this.#retain(checkpoint, command, owner)
    if (command.kind === 'activate') return this.#activate(checkpoint, owner)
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
    let checkpoint = this.#content.named.get(name)
    if (checkpoint === undefined) {
      if (attributes === undefined) return { refusal: 'missing' }
      if (isBeyondLimits(attributes)) return { refusal: 'limited' }
      checkpoint = this.#content.add(this.#next(clock), name, attributes)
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
      const checkpoint = this.#content.checkpoints.get(id)
      if (checkpoint !== undefined && this.#content.openings.find(owner, number) === undefined)
        this.#hold(checkpoint, owner, number)
    }
    const kept = new Set(openings.map(({ number }) => number))
    return this.#close(
      this.#content.openings.of([owner]).filter(({ number }) => !kept.has(number)),
      clock,
    )
  }

  #hold(checkpoint: SharedCheckpoint, owner: Owner, number: number): void {
    this.#content.open({ checkpoint, owner, number })
    this.#end(checkpoint.retention)
    this.#content.update(checkpoint, { retention: undefined })
  }

  #close(openings: readonly CheckpointOpening[], clock: number): CheckpointAnswer {
    for (const opening of openings) {
      const checkpoint = this.#content.checkpoints.get(opening.checkpoint.id)!
      this.#content.close(opening)
      this.#retainOrFree(checkpoint, opening.owner, clock)
    }
    return DONE
  }

  #unlink(name: string): CheckpointAnswer {
    const checkpoint = this.#content.named.get(name)
    if (checkpoint === undefined) return { refusal: 'missing' }
    this.#content.update(checkpoint, { isUnlinked: true })
    if (checkpoint.openings.size === 0) this.#free(checkpoint)
    return DONE
  }

  #retain(checkpoint: SharedCheckpoint, { duration, clock }: CommandOf<'retain'>, owner: Owner): CheckpointAnswer {
    if (checkpoint.isUnlinked) return { refusal: 'unfit' }
    this.#content.update(checkpoint, { attributes: { ...checkpoint.attributes, retentionDuration: duration } })
    this.#retainOrFree(checkpoint, owner, clock)
    return DONE
  }

  /** If no client has the checkpoint open, starts its retention time or deletes it. */
  #retainOrFree(checkpoint: SharedCheckpoint, owner: Owner, clock: number): void {
    if (checkpoint.openings.size > 0) return
    const { retentionDuration } = checkpoint.attributes
    this.#end(checkpoint.retention)
    if (checkpoint.isUnlinked || retentionDuration === 0n) this.#free(checkpoint)
    else
      this.#content.update(checkpoint, {
        retention: this.#begin(checkpoint, undefined, retentionDuration, owner, clock),
      })
  }

  #free(checkpoint: SharedCheckpoint): void {
    this.#end(checkpoint.retention)
    const content = this.#content
    content.delete(checkpoint)
    this.#background.add(
      eachOf(checkpoint.sections.all(), ({ deadline }) => {
        // A restore ends the remaining deadlines itself.
        if (content === this.#content) this.#end(deadline)
      }),
    )
  }

  #activate(checkpoint: SharedCheckpoint, owner: Owner): CheckpointAnswer {
    if ((checkpoint.attributes.creationFlags & CheckpointFlag.COLLOCATED) === 0) return { refusal: 'unfit' }
    this.#content.update(checkpoint, { activeReplica: owner })
    return DONE
  }

  #create(checkpoint: SharedCheckpoint, command: CommandOf<'create'>, owner: Owner): CheckpointAnswer {
    const { attributes, sections } = checkpoint
    const { section: wanted, data, expirationTime, clock } = command
    const isLate = expirationTime < BigInt(clock) * NANOSECONDS_PER_MICROSECOND
    const isTooLarge = data.length > attributes.maxSectionSize || wanted.length > attributes.maxSectionIdSize
    if (isLate || isTooLarge) return { refusal: 'invalid' }
    if (attributes.maxSections === 1 || sections.find(wanted) !== undefined) return { refusal: 'exists' }
    if (sections.count >= attributes.maxSections || !sections.hasRoom(data.length)) return { refusal: 'full' }
    const id = wanted.length > 0 ? wanted : sections.generateId(owner.nodeId)
    if (id === undefined) return { refusal: 'full' }
    const section = sections.add(id.slice(), data.slice(), expirationTime, clock)
    this.#limit(checkpoint, section, command, owner)
    return { section: section.id }
  }

  #limit(
    checkpoint: SharedCheckpoint,
    section: StoredSection,
    { expirationTime, clock }: { readonly expirationTime: bigint; readonly clock: number },
    owner: Owner,
  ): void {
    const duration =
      expirationTime === NEVER_EXPIRES ? NEVER_EXPIRES : expirationTime - BigInt(clock) * NANOSECONDS_PER_MICROSECOND
    checkpoint.sections.setExpiry(section, expirationTime, this.#begin(checkpoint, section.id, duration, owner, clock))
  }

  /** Starts a deadline unless the duration is infinite. */
  #begin(
    { id: checkpoint }: SharedCheckpoint,
    section: Uint8Array | undefined,
    duration: bigint,
    owner: Owner,
    clock: number,
  ): CheckpointDeadline | undefined {
    if (duration === NEVER_EXPIRES) return undefined
    // Round up to at least 1 ms, so that expiry is never early and is always a separate, ordered command.
    const ttlMs = Math.max(1, Number((duration + NANOSECONDS_PER_MS - 1n) / NANOSECONDS_PER_MS))
    const deadline = { number: this.#next(clock), owner, checkpoint, section, ttlMs, renewals: 0 } as const
    this.#content.deadlines.add(deadline.number, deadline)
    if (section !== undefined) this.starts.begin(deadline.number, clock)
    else this.starts.beginStored(deadline.number, clock)
    this.#output.began(deadline)
    return deadline
  }

  #end(saved: SavedDeadline | undefined): void {
    const deadline = saved && this.#content.deadlines.get(saved.number)
    if (deadline === undefined) return
    this.#content.deadlines.delete(deadline.number)
    this.starts.end(deadline.number)
    this.#output.ended(deadline)
  }

  /** Applies expired deadlines. One that was moved or cancelled since is ignored, because its number is gone. */
  #expire(numbers: readonly number[]): CheckpointAnswer {
    for (const number of numbers) {
      const deadline = this.#content.deadlines.get(number)
      if (deadline === undefined) continue
      const checkpoint = this.#content.checkpoints.get(deadline.checkpoint)
      if (checkpoint === undefined) continue
      if (deadline.section === undefined) this.#free(checkpoint)
      else {
        this.#end(deadline)
        checkpoint.sections.delete(checkpoint.sections.find(deadline.section)!)
      }
    }
    return DONE
  }

  /** Numbers follow the wall clock, so that they keep increasing even after all nodes have lost their state. */
  #next(clock: number): number {
    this.#content.last = Math.max(this.#content.last + 1, clock)
    return this.#content.last
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  restore(snapshot: Uint8Array): void {
    restoreAtOnce(snapshot, input => this.restoreInSteps(input))
  }

  openSnapshot(): SnapshotView {
    return this.#content.openSnapshot()
  }

  /** Replaces the whole state, and reports in the background the deadlines that have started or ended. */
  *restoreInSteps(input: SnapshotInput, starts = new RetentionStarts()): RestoreSteps {
    const next = new CheckpointContent()
    yield* next.decode(input, starts, this.#content)
    return () => {
      const before = this.#content
      this.#content = next
      this.starts.reset(starts)
      const has = ({ deadlines }: CheckpointContent, each: CheckpointDeadline): boolean =>
        deadlines.get(each.number) === each
      this.#background.add(
        eachOf(before.deadlines.values(), each => {
          if (!has(this.#content, each)) this.#output.ended(each)
        }),
      )
      this.#background.add(
        eachOf(next.deadlines.values(), each => {
          if (!has(before, each) && has(this.#content, each)) this.#output.began(each)
        }),
      )
    }
  }
}
