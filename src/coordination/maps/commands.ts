// The commands of the maps. In: requests of clients. Out: their bytes, and the layout from which state.ts decodes them.
// `transact` and `increment` begin at feature level 4, and take their time from the service instead of the sender.
// `clearPrefix` begins at level 9. It has its own tag, so that no replica can take it for `clear`.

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
  U32,
  U53,
  unknownCommand,
  VIEW,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { withoutMark } from '../fencing/holder-marks.js'
import type { WriteKind } from '../quota/size-limit.js'

/** The precondition of a change: the entry's current version, 0 if it must be absent, or 'any' for none. */
export type Expected = number | 'any'

export interface MapChangeRequest {
  readonly map: string
  readonly key: string
  /** Undefined deletes the entry. */
  readonly value: Uint8Array | undefined
  readonly expected: Expected
  readonly isEphemeral: boolean
  readonly ttlMs: number
  /** The owner's wall-clock time in microseconds. */
  readonly clock: number
}

/** One write of a transaction. 'keep' inherits the property from the entry that the write replaces. */
export interface MapWriteRequest {
  readonly key: string
  /** Undefined deletes the entry. */
  readonly value: Uint8Array | undefined
  readonly isEphemeral: boolean | 'keep'
  /** 0 means no expiry. */
  readonly ttlMs: number | 'keep'
}

/** A condition of a transaction. `map.getEntry` returns the current version of an entry. */
export interface VersionCondition {
  /** The key of the entry. The transaction need not write it. */
  readonly key: string
  /** The version that the entry must have, or 0 if there must be no entry. */
  readonly version: number
}

/** EXPECTED applies to `change` only, KEEP_TTL and KEEP_OWNER to `transact` only. */
export const MapFlag = { DELETE: 1, EXPECTED: 2, EPHEMERAL: 4, KEEP_TTL: 8, KEEP_OWNER: 16 } as const

const FIRST_COMMANDS = {
  change: [1, recordOf({ flags: U32, map: TEXT, key: TEXT, expected: U53, ttlMs: U53, clock: U53, value: REST })],
  clear: [2, recordOf({ map: TEXT })],
  expire: [3, recordOf({ entries: listOf(recordOf({ map: TEXT, key: TEXT, version: U53 })) })],
} as const
const WRITE = recordOf({ flags: U32, key: TEXT, ttlMs: U53, value: VIEW })
const FIRST_COMMAND = variantOf(FIRST_COMMANDS, unknownCommand)
const COMMAND = variantOf(
  {
    ...FIRST_COMMANDS,
    transact: [
      4,
      recordOf({ map: TEXT, conditions: listOf(recordOf({ key: TEXT, version: U53 })), writes: listOf(WRITE) }),
    ],
    increment: [5, recordOf({ map: TEXT, key: TEXT, isNegative: FLAG, amount: U53, ttlMs: U53 })],
    clearPrefix: [6, recordOf({ map: TEXT, prefix: TEXT })],
  },
  unknownCommand,
)

export type MapCommand<Kind = Decoded<typeof COMMAND>['kind']> = Extract<Decoded<typeof COMMAND>, { kind: Kind }>
export type MapWrite = Decoded<typeof WRITE>

const NO_VALUE = new Uint8Array()

export const isExpireCommand = COMMAND.hasKind('expire')
const isClearPrefixCommand = COMMAND.hasKind('clearPrefix')

/** True if a release of this feature level would skip the command as unknown. */
export function isUnknownMapCommand(bytes: Uint8Array, level: number): boolean {
  return !hasRule(level, 'prefixClears') && bytes.length >= U32.minBytes && isClearPrefixCommand(bytes)
}

/** Throws a RangeError for a malformed command, and without `isTimed` for one of feature level 4. */
export function decodeMapCommand(bytes: Uint8Array, isTimed: boolean): MapCommand {
  // rule: map-commands-begin-at-switch
  if (!isTimed) return decodeWith(FIRST_COMMAND, bytes)
  return decodeWith(COMMAND, bytes)
}

/** The map with the node list of embedded nodes. */
export const NODE_LIST_MAP = 'corosync-ts/nodes'
/** The map with the credentials of clients. A full cluster must still be able to revoke one. */
export const CREDENTIALS_MAP = 'corosync-ts/credentials'
/** These maps are no data of the user. */
export const INTERNAL_MAPS: readonly string[] = [NODE_LIST_MAP, CREDENTIALS_MAP]

export function changesCredentials(bytes: Uint8Array): boolean {
  const command = tryDecodeWith(COMMAND, withoutMark(bytes))
  if (command?.kind === 'expire') return command.entries.some(({ map }) => map === CREDENTIALS_MAP)
  return command?.map === CREDENTIALS_MAP
}

export function isBulkDelete(command: MapCommand): command is MapCommand<'clear' | 'clearPrefix' | 'expire'> {
  return command.kind === 'clear' || command.kind === 'clearPrefix' || command.kind === 'expire'
}

export function writeKindOf(bytes: Uint8Array): WriteKind | undefined {
  const command = tryDecodeWith(COMMAND, bytes)
  if (command === undefined || isBulkDelete(command)) return undefined
  if (INTERNAL_MAPS.includes(command.map)) return 'essential'
  if (command.kind === 'increment') return 'value'
  const writes = command.kind === 'change' ? [command] : command.writes
  return writes.some(({ flags }) => (flags & MapFlag.DELETE) === 0) ? 'value' : 'removal'
}

/** True if the command stores a user's entry that is not ephemeral. `isEphemeral` is undefined for an absent entry. */
export function writesPersistentEntry(
  bytes: Uint8Array,
  isEphemeral: (map: string, key: string) => boolean | undefined,
): boolean {
  if (writeKindOf(bytes) !== 'value') return false
  const command = decodeWith(COMMAND, bytes)
  // An increment is never ephemeral: it creates an ordinary entry if the ephemeral one is gone by then.
  if (command.kind !== 'transact') return !makesEphemeral(bytes)
  // An update keeps the owner of an ephemeral entry. If the entry is gone, its condition fails.
  const staysEphemeral = ({ flags, key }: MapWrite): boolean =>
    (flags & MapFlag.KEEP_OWNER) !== 0 &&
    command.conditions.some(condition => condition.key === key && condition.version !== 0) &&
    isEphemeral(command.map, key) !== false
  return command.writes.some(
    write => (write.flags & (MapFlag.DELETE | MapFlag.EPHEMERAL)) === 0 && !staysEphemeral(write),
  )
}

/** True if the command may make its sender the owner of an ephemeral entry. Throws a RangeError if it is malformed. */
export function makesEphemeral(bytes: Uint8Array): boolean {
  const command = decodeWith(COMMAND, withoutMark(bytes))
  if (command.kind === 'change') return (command.flags & MapFlag.EPHEMERAL) !== 0
  return command.kind === 'transact' && command.writes.some(({ flags }) => (flags & MapFlag.EPHEMERAL) !== 0)
}

export function changeCommand({ map, key, value, expected, isEphemeral, ttlMs, clock }: MapChangeRequest): Uint8Array {
  const isExpected = expected !== 'any'
  return encodeWith(COMMAND, {
    kind: 'change',
    flags: flagsOf(value, isEphemeral) | (isExpected ? MapFlag.EXPECTED : 0),
    map,
    key,
    expected: isExpected ? expected : 0,
    ttlMs: Math.ceil(ttlMs),
    clock,
    value: value ?? NO_VALUE,
  })
}

export function clearCommand(map: string): Uint8Array {
  return encodeWith(COMMAND, { kind: 'clear', map })
}

export function clearPrefixCommand(map: string, prefix: string): Uint8Array {
  return encodeWith(COMMAND, { kind: 'clearPrefix', map, prefix })
}

/** Sent by any replica. Deletes entries whose TTL has elapsed, unless they have been replaced since. */
export function expireEntriesCommand<Entry extends MapCommand<'expire'>['entries'][number]>(
  entries: readonly Entry[],
): Uint8Array {
  return encodeWith(COMMAND, { kind: 'expire', entries })
}

/** Applies all writes if all conditions hold, and otherwise none. No two writes may have the same key. */
export function transactCommand(
  map: string,
  conditions: readonly VersionCondition[],
  requests: readonly MapWriteRequest[],
): Uint8Array {
  const writes = requests.map(({ key, value, isEphemeral, ttlMs }) => ({
    flags: flagsOf(value, isEphemeral) | (ttlMs === 'keep' ? MapFlag.KEEP_TTL : 0),
    key,
    ttlMs: ttlMs === 'keep' ? 0 : Math.ceil(ttlMs),
    value: value ?? NO_VALUE,
  }))
  return encodeWith(COMMAND, { kind: 'transact', map, conditions, writes })
}

/** Encodes an increment of a counter. `ttlMs` applies only if the entry has no expiry yet. */
export function incrementCommand(map: string, key: string, by: number, ttlMs: number): Uint8Array {
  return encodeWith(COMMAND, {
    kind: 'increment',
    map,
    key,
    isNegative: by < 0,
    amount: Math.abs(by),
    ttlMs: Math.ceil(ttlMs),
  })
}

function flagsOf(value: Uint8Array | undefined, isEphemeral: boolean | 'keep'): number {
  if (isEphemeral === 'keep') return flagsOf(value, false) | MapFlag.KEEP_OWNER
  return (value === undefined ? MapFlag.DELETE : 0) | (isEphemeral ? MapFlag.EPHEMERAL : 0)
}
