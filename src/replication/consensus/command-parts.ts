// Splits commands into log entries and reassembles them. Each part of a long command is a separate entry, so other
// commands can be interleaved. Incomplete commands are part of the state, so a replica that joins midway receives the
// first parts in the snapshot. In: the entries of each replica, in order. Out: whole commands.

import { withHeader } from '../../base/pooled-bytes.js'
import type { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { type ReplicaId, replicaNumber } from './replica-id.js'

/**
 * The maximum size of a part. Unprivileged clients cannot send much larger messages to a daemon. With all headers, it
 * fits two frames of knet: a third one for a few bytes would count as a whole frame in the window of the ring.
 */
export const PART_BYTES = 127 * 1024

/** First byte of an entry. BOOKKEEPING is a whole command that stores no data; it needs feature level 4. */
const Part = { WHOLE: 0, FIRST: 1, NEXT: 2, LAST: 3, BOOKKEEPING: 4 } as const

/** The minimum encoded size of an incomplete command: the replica and the number of parts. */
const UNFINISHED_LEAST_BYTES = 12

/** Splits a command into log entries. */
export function splitCommand(command: Uint8Array, partBytes = PART_BYTES, storesNoData = false): readonly Uint8Array[] {
  if (command.length <= partBytes) return [entryOf(storesNoData ? Part.BOOKKEEPING : Part.WHOLE, command)]
  const entries: Uint8Array[] = []
  for (let at = 0; at < command.length; at += partBytes) {
    const part = at === 0 ? Part.FIRST : at + partBytes >= command.length ? Part.LAST : Part.NEXT
    entries.push(entryOf(part, command.subarray(at, at + partBytes)))
  }
  return entries
}

export function isBookkeeping(entry: Uint8Array): boolean {
  return entry[0] === Part.BOOKKEEPING
}

function entryOf(part: number, bytes: Uint8Array): Uint8Array {
  const entry = withHeader(1, bytes)
  entry[0] = part
  return entry
}

export class CommandParts {
  readonly #unfinished = new Map<number, Uint8Array[]>()

  /**
   * Consumes a replica's next entry. Returns the command that it completes, `more` if parts are still to come, or
   * `void` if earlier parts are missing, in which case no replica applies the command. `at` skips a time stamp.
   */
  take(from: ReplicaId, entry: Uint8Array, at = 0): Uint8Array | 'more' | 'void' {
    const bytes = entry.subarray(at + 1)
    const kind = entry[at]
    if (kind === Part.WHOLE || kind === Part.BOOKKEEPING) return bytes
    const replica = replicaNumber(from)
    if (kind === Part.FIRST) this.#unfinished.set(replica, [])
    const parts = this.#unfinished.get(replica)
    if (kind !== Part.LAST) {
      parts?.push(bytes)
      return 'more'
    }
    if (parts === undefined) return 'void'
    this.#unfinished.delete(replica)
    return joined([...parts, bytes])
  }

  /** Discards the incomplete command of a replica that has left. */
  drop(replica: ReplicaId): void {
    this.#unfinished.delete(replicaNumber(replica))
  }

  write(fields: FieldWriter): void {
    fields.list([...this.#unfinished], ([replica, parts]) => {
      fields.u53(replica)
      fields.list(parts, part => fields.bytes(part))
    })
  }

  static read(fields: FieldReader): CommandParts {
    const read = new CommandParts()
    const unfinished = fields.list(
      UNFINISHED_LEAST_BYTES,
      () => [fields.u53(), fields.list(4, () => fields.bytes().slice())] as const,
    )
    for (const [replica, parts] of unfinished) read.#unfinished.set(replica, parts)
    return read
  }
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0))
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.length
  }
  return whole
}
