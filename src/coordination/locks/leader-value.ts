// The value that a leader publishes: JSON text of a bounded size. In: values of the application, and stored leaders.
// Out: bytes for commands, and leaders as the application sees them.

import { ArgumentError } from '../../connection/core/validation/arguments.js'
import type { Strictness } from '../../connection/core/validation/ignored-input.js'
import { JSON_VALUES, valueFormatOf } from '../../connection/core/validation/values.js'
import { LEADER_VALUE_BYTES_MAX } from './kind.js'
import type { Leader, StoredLeader } from './store.js'

export function encodeLeaderValue(name: string, value: unknown, strictness: Strictness): Uint8Array {
  return checkedLeaderValue(valueFormatOf(name, {}, 'the election', strictness).encode(value))
}

export function checkedLeaderValue(bytes: Uint8Array): Uint8Array {
  if (bytes.length > LEADER_VALUE_BYTES_MAX)
    throw new ArgumentError(
      `a leader's value may have at most ${LEADER_VALUE_BYTES_MAX} bytes as JSON, not ${bytes.length}`,
    )
  if (tryDecode(bytes) === undefined) throw new ArgumentError("a leader's value must be JSON text")
  return bytes
}

export function decodeLeader<Value>(leader: StoredLeader | undefined): Leader<Value> | undefined {
  return (leader?.value ? { ...leader, value: tryDecode(leader.value) } : leader) as Leader<Value> | undefined
}

/** True if the term and the value are the same. */
export function isSameLeader(a: StoredLeader | undefined, b: StoredLeader | undefined): boolean {
  if (a?.term !== b?.term) return false
  return a?.value && b?.value ? Buffer.compare(a.value, b.value) === 0 : a?.value === b?.value
}

function tryDecode(bytes: Uint8Array): unknown {
  try {
    return JSON_VALUES.decode(bytes)
  } catch {
    return undefined
  }
}
