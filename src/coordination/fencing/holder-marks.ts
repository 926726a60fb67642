// Refuses the writes of former holders (docs/internals/replication/locks.md, "Writes under a lock"). Each name has one
// mark, which its latest holder has placed, and a marked write applies only while all its marks exist. So dropping a
// mark is always safe. In: commands that place a mark, or carry marks. Out: the service's own command, or a refusal.
// The marks of active processes are in role-marks.ts. Must not know: the state of the locks, which have another log.

import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import {
  type Decoded,
  decodeWith,
  encodeWith,
  FLAG,
  listOf,
  REST,
  recordOf,
  TEXT,
  tryDecodeWith,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { OwnershipLostError, withCondition, withFate } from '../../connection/core/errors.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import type { StateSize } from '../quota/size-limit.js'
import { ROLE_CLAIM_FIELDS, ROLE_MARK_PREFIX, type RoleClaim, RoleMarks, roleLostError } from './role-marks.js'

/** Beyond this, the oldest quarter is dropped. All marks take less than 1 MiB in a snapshot. */
export const HOLDER_MARKS_MAX = 16_384
/** The longest key or id. */
export const MARK_LENGTH = 22

/** `key` is a digest of what is held. `id` is random, so that no other state has it, whatever was lost or restored. */
const MARK = recordOf({ key: TEXT, id: TEXT, isShared: FLAG })
export const MARKS_STATE = listOf(MARK)
export type HolderMark = Decoded<typeof MARK>

/** No service has commands with these tags. */
const COMMAND = variantOf({
  place: [0x1_0001, MARK],
  marked: [0x1_0002, recordOf({ id: TEXT, command: REST })],
  markedBySet: [0x1_0003, recordOf({ ids: listOf(TEXT), command: REST })],
  /** From feature level 8 on. A client with a copy of the state gets its result by applying `command`. */
  claim: [0x1_0004, recordOf({ ...ROLE_CLAIM_FIELDS, command: REST })],
  challenge: [0x1_0005, recordOf({ ...ROLE_CLAIM_FIELDS, command: REST })],
})
const wrapsCommand = COMMAND.hasKind('marked', 'markedBySet', 'claim', 'challenge')
const isPlacement = COMMAND.hasKind('place')
const concernsOneMark = COMMAND.hasKind('place', 'marked')
const concernsAnyMark = COMMAND.hasKind('place', 'marked', 'markedBySet')

/**
 * False for a command that the level does not have. The service then refuses it as unknown. `isFromCopy`: the sender
 * computes the result on a copy of its own, which has no marks.
 */
export function concernsMark(command: Uint8Array, level: number, isFromCopy = false): boolean {
  if (hasRule(level, 'roleMarks') && wrapsCommand(command)) return true
  if (isFromCopy) return false
  return hasRule(level, 'lockSets')
    ? concernsAnyMark(command)
    : concernsOneMark(command) && hasRule(level, 'holderMarks')
}

export function placeMarkCommand(mark: HolderMark): Uint8Array {
  return encodeWith(COMMAND, { kind: 'place', ...mark })
}

export function roleCommand(kind: 'claim' | 'challenge', claim: RoleClaim, command: Uint8Array): Uint8Array {
  return encodeWith(COMMAND, { kind, ...claim, command })
}

export function markedCommand(ids: readonly string[], command: Uint8Array): Uint8Array {
  if (ids.length === 1) return encodeWith(COMMAND, { kind: 'marked', id: ids[0]!, command })
  return encodeWith(COMMAND, { kind: 'markedBySet', ids, command })
}

export function withoutMark(bytes: Uint8Array): Uint8Array {
  const command = wrapsCommand(bytes) ? tryDecodeWith(COMMAND, bytes) : undefined
  return command === undefined || command.kind === 'place' ? bytes : command.command
}

/** The bytes that a command adds to the data, with or without a mark. Marks themselves count toward no quota. */
export function growthWithMark(size: StateSize, command: Uint8Array): number {
  return isPlacement(command) ? 0 : size.growthOf(withoutMark(command))
}

function isValidClaim({ mark, roles, challenge }: RoleClaim): boolean {
  const names = roles.flatMap(({ work, holder, origin, peers }) => [work, holder, origin, ...peers])
  return (
    roles.length > 0 &&
    mark.startsWith(ROLE_MARK_PREFIX) &&
    [mark, challenge, ...names].every(({ length }) => length <= MARK_LENGTH)
  )
}

export class HolderMarks {
  readonly roles = new RoleMarks()
  /** Oldest first. */
  #byKey = new Map<string, HolderMark>()
  #ids = new Set<string>()

  get state(): readonly HolderMark[] {
    return [...this.#byKey.values()]
  }

  set state(marks: readonly HolderMark[]) {
    this.#byKey = new Map(marks.map(mark => [mark.key, mark]))
    this.#ids = new Set(marks.map(({ id }) => id))
  }

  /** Throws a RangeError for a malformed command. */
  apply<Result>(bytes: Uint8Array, write: (command: Uint8Array) => Result): Result | { readonly mark: string } {
    const command = decodeWith(COMMAND, bytes)
    if (command.kind === 'place') return { mark: this.#place(command) }
    if (command.kind === 'claim' || command.kind === 'challenge') {
      if (!isValidClaim(command) || (command.kind === 'challenge' && command.challenge === ''))
        throw new RangeError(`the ${command.kind} is invalid`)
      this.roles[command.kind](command)
      return write(command.command)
    }
    // rule: write-needs-every-mark
    const ids = command.kind === 'marked' ? [command.id] : command.ids
    const isValid = (id: string): boolean => this.#ids.has(id) || this.roles.has(id)
    // rule: marked-write-needs-its-mark
    if (ids.length > 0 && ids.every(isValid)) return write(command.command)
    if (ids.some(id => id.startsWith(ROLE_MARK_PREFIX) && !isValid(id))) throw roleLostError()
    throw withFate(withCondition(new OwnershipLostError(ERROR_SENTENCES.mark_lost), 'mark_lost'), 'no')
  }

  #place({ key, id, isShared }: HolderMark): string {
    if (Math.max(key.length, id.length) > MARK_LENGTH || this.#ids.has(id)) throw new RangeError('the mark is invalid')
    const known = this.#byKey.get(key)
    if (known?.isShared && isShared) return known.id
    if (known !== undefined) this.#ids.delete(known.id)
    this.#byKey.delete(key)
    this.#byKey.set(key, { key, id, isShared })
    this.#ids.add(id)
    if (this.#byKey.size > HOLDER_MARKS_MAX) this.state = this.state.slice(HOLDER_MARKS_MAX / 4)
    return id
  }
}
