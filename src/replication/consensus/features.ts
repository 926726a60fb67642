// The feature level of a log, and the other facts that decide which replicas may join it. In: entries that raise the
// level or make the state durable. Out: the level at a position. spec/stored-state.md has the rules.

import type { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { BASE_LEVEL, hasRule, isUpgrade, isVersioned } from './feature-rules.js'
import { type Fingerprint, NO_FINGERPRINT, sameFingerprint } from './term.js'

interface LevelStart {
  readonly level: number
  readonly at: number
}
const LEVEL_START_BYTES = 12
/** A client that has missed more recoveries takes the cluster for another one. */
export const HISTORIES_MAX = 16
const FINGERPRINT_BYTES = 8

export function writeHistories(fields: FieldWriter, histories: readonly Fingerprint[]): void {
  fields.list(histories, id => fields.fingerprint(id))
}

export function readHistories(fields: FieldReader): readonly Fingerprint[] {
  return fields.list(FINGERPRINT_BYTES, () => fields.fingerprint())
}

export class LogFeatures {
  /** The level at the end of the log. That of an application includes the version of its state machine. */
  level = BASE_LEVEL
  /** The index from which `level` applies. */
  levelAt = 0
  /** The levels before it, oldest first. Entries that are replayed or not yet committed may span several. */
  #earlier: readonly LevelStart[] = []
  /** The index of the entry that made a memory-only state durable; 0 if there was none. */
  durableAt = 0
  /** The cluster id: the time at which the state was restored from a backup, or 0. */
  restoredAt = 0
  /** The state's original id. It is kept when the state continues under another id. */
  root: Fingerprint = NO_FINGERPRINT
  /**
   * The root, and each id under which the state has continued after a possible loss of committed entries, as in a
   * forced recovery or a restore. Oldest first. A takeover adds none. Empty for a log that has no root.
   */
  histories: readonly Fingerprint[] = []

  setRoot(root: Fingerprint): void {
    this.root = root
    this.histories = sameFingerprint(root, NO_FINGERPRINT) ? [] : [root]
  }

  /** Call it after `raise`. */
  startHistory(id: Fingerprint): void {
    if (hasRule(this.level, 'recordedRecoveries')) this.histories = [...this.histories, id].slice(-HISTORIES_MAX)
  }

  levelOf(index: number): number {
    if (index >= this.levelAt) return this.level
    return this.#earlier.findLast(({ at }) => at <= index)?.level ?? BASE_LEVEL
  }

  /** True if the entry at this index is the first of its level. */
  risesAt(index: number): boolean {
    return index <= this.levelAt && isUpgrade(this.levelOf(index - 1), this.levelOf(index))
  }

  raise(level: number, index: number): void {
    if (!isUpgrade(this.level, level)) return
    this.#earlier = [...this.#earlier, { level: this.level, at: this.levelAt }]
    this.level = level
    this.levelAt = index
  }

  write(fields: FieldWriter): void {
    fields.u32(this.level)
    fields.u32(this.#earlier.at(-1)?.level ?? BASE_LEVEL)
    for (const count of [this.levelAt, this.durableAt, this.restoredAt]) fields.u53(count)
    fields.fingerprint(this.root)
  }

  read(fields: FieldReader): void {
    this.level = fields.u32()
    this.#earlier = [{ level: fields.u32(), at: 0 }]
    this.levelAt = fields.u53()
    this.durableAt = fields.u53()
    this.restoredAt = fields.u53()
    this.setRoot(fields.fingerprint())
  }

  /**
   * From level 5 or version 1 on, a log records all its levels. The extra bytes also make release 0.1.0 reject the
   * image before it joins a group. For a higher level alone, its calls would hang without an error.
   */
  get #recordsEarlier(): boolean {
    return hasRule(this.level, 'levelHistory') || isVersioned(this.level)
  }

  writeEarlier(fields: FieldWriter): void {
    if (!this.#recordsEarlier) return
    fields.list(this.#earlier, ({ level, at }) => {
      fields.u32(level)
      fields.u53(at)
    })
  }

  readEarlier(fields: FieldReader): void {
    if (!this.#recordsEarlier) return
    this.#earlier = fields.list(LEVEL_START_BYTES, () => ({ level: fields.u32(), at: fields.u53() }))
  }

  /** These come last, and only if there is more than the root. */
  writeHistories(fields: FieldWriter): void {
    if (this.histories.some(id => !sameFingerprint(id, this.root))) writeHistories(fields, this.histories)
  }

  readHistories(fields: FieldReader): void {
    if (hasRule(this.level, 'recordedRecoveries') && !fields.isWhole) this.histories = readHistories(fields)
  }
}
