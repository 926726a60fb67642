// Results with long lists, which travel in parts (spec: coordination-calls 1). The server keeps
// references to the remaining items, so all parts show the same moment.

import { CsError } from '../../base/cs-errors.js'
import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import type { CallMessage } from '../../connection/call-protocol/messages.js'
import { GATED_BYTES_MIN } from '../../connection/call-protocol/request-gate.js'
import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { ClusterError, withCondition } from '../../connection/core/errors.js'
import { defineCall, HANDLE_CHECKS, type HandleArguments } from './define.js'
import { type Backlog, ConnectionShare } from './share.js'

/** A part, or a batch of events, ends with the item that reaches this size. */
export const REPLY_PART_BYTES = 1 << 20
/** The size counted for an item or event in addition to its key and value. */
export const ITEM_OVERHEAD_BYTES = 256
/** Listed items share their memory with the state or with other lists, so only this fraction of their size counts. */
const LISTED_SHARE = 1 / 16

interface SizedItem {
  readonly key?: string
  readonly name?: string
  readonly lastErrorDetails?: string
  readonly value?: Uint8Array | string | undefined
}

export function sizeOfItem({ key, name, value, lastErrorDetails }: SizedItem): number {
  return ITEM_OVERHEAD_BYTES + ((key ?? name ?? lastErrorDetails)?.length ?? 0) + (value?.length ?? 0)
}

/** The size that a list counts against the limits. It is capped, so that a list of any length can be read. */
export function listCharge(share: ConnectionShare, items: readonly object[], fraction = LISTED_SHARE): number {
  const bytes = items.reduce<number>((sum, item) => sum + sizeOfItem(item), 0)
  return Math.min(Math.ceil(bytes * fraction), share.unreadBytesMax / 2)
}

class ListCursor<Item extends object> implements Backlog {
  readonly isList = true
  /** The size of the last part. */
  partBytes = 0
  /** The size of the unsent items, in the terms of a socket. */
  writableLength = 0
  readonly #share: ConnectionShare
  readonly #format: (item: Item) => object
  /** Undefined after an overflow. */
  #lists: { readonly name: string; readonly items: readonly Item[]; next: number }[] | undefined

  constructor(
    share: ConnectionShare,
    lists: Readonly<Record<string, readonly Item[]>>,
    format: (item: Item) => object,
  ) {
    this.#share = share
    this.#format = format
    this.#lists = Object.entries(lists).map(([name, items]) => ({ name, items, next: 0 }))
  }

  get isDone(): boolean {
    return this.#lists?.every(({ items, next }) => next === items.length) ?? true
  }

  nextPart(): CallMessage {
    if (this.#lists === undefined) throw noRoomForList()
    const part: CallMessage = {}
    let bytes = 0
    for (const list of this.#lists) {
      const { name, items, next } = list
      while (list.next < items.length && bytes < REPLY_PART_BYTES) bytes += sizeOfItem(items[list.next++]!)
      part[name] = items.slice(next, list.next).map(this.#format)
    }
    this.partBytes = bytes
    return part
  }

  overflow(): void {
    this.close()
  }

  close(): void {
    this.#lists = undefined
    this.#share.charge(this, 0)
    this.#share.lists.closed(this)
  }
}

/** Returns the first part of these lists, with `more` if there are others. Copies count at their full size. */
export async function longResult<Item extends object>(
  session: CallSession,
  lists: Readonly<Record<string, readonly Item[]>>,
  format: (item: Item) => object = item => item,
  { areCopies = false, copiedBytes = 0 } = {},
): Promise<CallMessage> {
  const share = ConnectionShare.of(session)
  const cursor = new ListCursor(share, lists, format)
  const first = cursor.nextPart()
  if (!cursor.isDone) {
    const bytes = Math.max(...Object.values(lists).map(items => listCharge(share, items, areCopies ? 1 : LISTED_SHARE)))
    if (!share.hasRoomFor(bytes)) throw noRoomForList()
    share.charge(cursor, bytes)
    cursor.writableLength = bytes
    first.more = session.add(cursor)
  }
  if (cursor.partBytes < GATED_BYTES_MIN) return first
  cursor.writableLength = Math.max(cursor.writableLength, cursor.partBytes, copiedBytes)
  share.lists.wrote(cursor, cursor.partBytes)
  // Many clients may have begun their scans while there was room for a reply.
  await session.drained?.(true)
  if (cursor.isDone) cursor.close()
  return first
}

export const LIST_CALLS: CallTable = defineCall<HandleArguments>('more', {
  required: HANDLE_CHECKS,
  async run({ handle }, { session }) {
    await ConnectionShare.of(session).turn()
    const cursor = session.get(handle, ListCursor)
    try {
      return { ...cursor.nextPart(), more: cursor.isDone ? undefined : handle }
    } finally {
      if (cursor.isDone) session.remove(handle).close()
    }
  },
})

function noRoomForList(): ClusterError {
  return withCondition(new ClusterError(CsError.TRY_AGAIN, ERROR_SENTENCES.no_room_for_list), 'no_room_for_list')
}
