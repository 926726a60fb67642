// The stored checkpoints with their indexes and sizes, and their snapshot. state.ts decides what changes; a restore
// replaces this object as a whole. Must not know: commands, timers.

import { encodeWith, U32 } from '../../connection/codecs/codecs.js'
import type { SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { OWNER, type Owner, ownerKey, type Ticket, TicketBook } from '../../coordination/claims/tickets.js'
import { ITEM_BYTES, utf8Length } from '../../coordination/quota/size-limit.js'
import { HeapViews, ViewedMap, ViewedSet } from '../../coordination/state-machine/heap-views.js'
import { LargeMap } from '../../coordination/state-machine/large-map.js'
import { eachOf, encodedView } from '../../coordination/state-machine/steps.js'
import type { RetentionStarts } from '../../coordination/time/retention-starts.js'
import {
  CHECKPOINT_HEAD,
  CHECKPOINTS_HEAD,
  type CheckpointAttributes,
  SAVED_DEADLINE,
  SAVED_OPENING,
  type SavedDeadline,
  SECTION_HEAD,
  SECTION_TAIL,
} from './layout.js'
import { CheckpointSections, type CheckpointSizes } from './sections.js'

export const NANOSECONDS_PER_MS = 1_000_000n
export const NANOSECONDS_PER_MICROSECOND = 1000n

/** The expiry of a section, or of the retention time of a checkpoint that no client has open. */
export interface CheckpointDeadline extends Ticket {
  readonly checkpoint: number
  /** The id of the section that expires. Undefined if the whole checkpoint expires. */
  readonly section: Uint8Array | undefined
  readonly ttlMs: number
  readonly renewals: 0
}

export interface CheckpointOpening extends Ticket {
  readonly checkpoint: SharedCheckpoint
}

interface Settings {
  readonly attributes: CheckpointAttributes
  /** The owner of the active replica. For a collocated checkpoint, undefined until a client activates its replica. */
  readonly activeReplica: Owner | undefined
  /** True if the checkpoint was unlinked, so its name can be reused. */
  readonly isUnlinked: boolean
  readonly retention: SavedDeadline | undefined
}

export interface SharedCheckpoint extends Settings {
  readonly id: number
  readonly name: string
  readonly sections: CheckpointSections
  readonly openings: ViewedSet<CheckpointOpening>
}

/** The stored size of a checkpoint, excluding its sections. */
export function checkpointSizeOf({ name }: { readonly name: string }): number {
  return ITEM_BYTES + utf8Length(name)
}

export class CheckpointContent {
  readonly #views = new HeapViews()
  readonly sizes: CheckpointSizes = { bytes: 0, snapshotBytes: 0 }
  readonly checkpoints = new ViewedMap<number, SharedCheckpoint>(this.#views)
  /** The checkpoints by name, excluding unlinked ones. */
  readonly named = new ViewedMap<string, SharedCheckpoint>(this.#views)
  readonly openings = new TicketBook<CheckpointOpening>()
  /** The active replicas, each with the id of its checkpoint as its number. */
  readonly active = new TicketBook<CheckpointOpening>()
  /** The deadlines by number. Those of a deleted checkpoint's sections are removed in the background. */
  readonly deadlines = new LargeMap<number, CheckpointDeadline>()
  /** The most recent number assigned to a checkpoint or deadline. */
  last = 0
  /** The epoch of guarded changes; 0 until a lock holder needs one. */
  epoch = 0

  add(id: number, name: string, attributes: CheckpointAttributes, isUnlinked = false): SharedCheckpoint {
    const sections = new CheckpointSections(attributes, this.sizes, this.#views)
    const openings = new ViewedSet<CheckpointOpening>(this.#views)
    const checkpoint = {
      id,
      name,
      attributes,
      sections,
      openings,
      isUnlinked,
      activeReplica: undefined,
      retention: undefined,
    }
    this.checkpoints.set(id, checkpoint)
    if (!isUnlinked) this.named.set(name, checkpoint)
    this.#count(checkpoint, 1)
    return checkpoint
  }

  update(checkpoint: SharedCheckpoint, settings: Partial<Settings>): void {
    this.#count(checkpoint, -1)
    if (settings.isUnlinked) this.named.delete(checkpoint.name)
    this.#count(Object.assign(this.#views.change(checkpoint), settings), 1)
  }

  /** The checkpoint must have no openings. */
  delete(checkpoint: SharedCheckpoint): void {
    this.#count(checkpoint, -1)
    checkpoint.sections.release()
    this.checkpoints.delete(checkpoint.id)
    if (!checkpoint.isUnlinked) this.named.delete(checkpoint.name)
  }

  open(opening: CheckpointOpening): void {
    this.openings.add(opening)
    opening.checkpoint.openings.add(opening)
    this.sizes.snapshotBytes += SAVED_OPENING.minBytes
  }

  close(opening: CheckpointOpening): void {
    this.openings.delete(opening)
    if (opening.checkpoint.openings.delete(opening)) this.sizes.snapshotBytes -= SAVED_OPENING.minBytes
  }

  #count(checkpoint: SharedCheckpoint, sign: 1 | -1): void {
    const { id, name, activeReplica, retention } = checkpoint
    const optionalBytes = (activeReplica ? OWNER.minBytes : 0) + (retention ? SAVED_DEADLINE.minBytes : 0)
    this.sizes.bytes += sign * checkpointSizeOf(checkpoint)
    this.sizes.snapshotBytes += sign * (CHECKPOINT_HEAD.minBytes + utf8Length(name) + optionalBytes + 2 * U32.minBytes)
    if (activeReplica === undefined) return
    const ticket = { owner: activeReplica, number: id, checkpoint }
    if (sign > 0) this.active.add(ticket)
    else this.active.delete(ticket)
  }

  /** Without an epoch, the snapshot is of version 1. */
  openSnapshot(): SnapshotView {
    const view = this.#views.open()
    const { last, checkpoints, epoch } = this
    const kind = epoch === 0 ? 'plain' : 'guarded'
    const head = encodeWith(CHECKPOINTS_HEAD, { kind, last, checkpoints: checkpoints.size, epoch })
    return encodedView(head.length + this.sizes.snapshotBytes, view, function* (fields) {
      fields.raw(head)
      for (const checkpoint of checkpoints.values(view)) {
        const { sections, openings } = checkpoint
        CHECKPOINT_HEAD.write(fields, { ...view.of(checkpoint), generated: view.of(sections).generated })
        fields.u32(openings.sizeIn(view))
        yield
        yield* eachOf(openings.values(view), opening => SAVED_OPENING.write(fields, opening))
        yield* sections.encode(fields, view)
      }
    })
  }

  /** Fills a new object. It shares the deadlines that `before` has too, so that their timers keep running. */
  *decode(input: SnapshotInput, starts: RetentionStarts, before: CheckpointContent): Generator<void, void> {
    const first = yield* input.one(CHECKPOINTS_HEAD.read)
    this.last = first.last
    if (first.kind === 'guarded') this.epoch = first.epoch
    for (let i = 0; i < first.checkpoints; i++) {
      const head = yield* input.one(CHECKPOINT_HEAD.read)
      const begin = (
        { number, owner, ttlMs }: SavedDeadline,
        section?: Uint8Array,
        timeOfDay = 0,
      ): CheckpointDeadline => {
        const saved: CheckpointDeadline = { number, owner, checkpoint: head.id, section, ttlMs, renewals: 0 }
        const known = before.deadlines.get(number)
        const deadline = known !== undefined && isSameDeadline(known, saved) ? known : saved
        this.deadlines.set(number, deadline)
        starts.begin(number, timeOfDay)
        return deadline
      }
      const checkpoint = this.add(head.id, head.name, head.attributes, head.isUnlinked)
      const { sections } = checkpoint
      this.update(checkpoint, { activeReplica: head.activeReplica, retention: head.retention && begin(head.retention) })
      sections.generated = head.generated
      yield* input.list(SAVED_OPENING.read, ({ owner, number }) => this.open({ checkpoint, owner, number }))
      for (let left = yield* input.one(U32.read); left > 0; left--) {
        const { id, size } = yield* input.one(SECTION_HEAD.read)
        const data = yield* input.copy(size)
        const { expirationTime, lastUpdate, deadline } = yield* input.one(SECTION_TAIL.read)
        const section = sections.add(id, data, expirationTime, lastUpdate)
        if (deadline === undefined) continue
        const since = (expirationTime - BigInt(deadline.ttlMs) * NANOSECONDS_PER_MS) / NANOSECONDS_PER_MICROSECOND
        sections.setExpiry(section, expirationTime, begin(deadline, id, Number(since)))
      }
    }
    yield* starts.keepOnly(number => this.deadlines.get(number) !== undefined)
  }
}

/** The two sides of a partition may have used the same number. */
function isSameDeadline(a: CheckpointDeadline, b: CheckpointDeadline): boolean {
  const isSameTarget = a.checkpoint === b.checkpoint && a.section?.join() === b.section?.join()
  return isSameTarget && a.ttlMs === b.ttlMs && ownerKey(a.owner) === ownerKey(b.owner)
}
