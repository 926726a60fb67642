// The messages of one priority area, in FIFO order. They are stored outside the heap, encoded as in a snapshot.

import { decodeWith, encodeWith, U32 } from '../../connection/codecs/codecs.js'
import { FieldPacker } from '../../connection/codecs/packing.js'
import { RecordTree } from '../../connection/codecs/record-tree.js'
import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { encodedView } from '../../coordination/state-machine/steps.js'
import { MSG_MESSAGE, type MsgMessage } from './commands.js'

const KEY = new FieldPacker()
/** Leaves room for messages that return to the front. */
const FIRST_POSITION = 2 ** 30

export class MessageLine {
  readonly #records = new RecordTree()
  #position = FIRST_POSITION
  #encodedBytes = 0
  /** The first message, once it has been decoded. */
  #first: MsgMessage | undefined

  get length(): number {
    return this.#records.size
  }

  get first(): MsgMessage | undefined {
    if (this.length > 0) this.#first ??= decodeWith(MSG_MESSAGE, this.#records.get(keyOf(this.#position))!)
    return this.#first
  }

  push(message: MsgMessage): void {
    if (this.length === 0) this.#first = message
    this.#store(this.#position + this.length, message)
  }

  /** Puts a message at the front of the queue. */
  unshift(message: MsgMessage): void {
    this.#first = message
    this.#store(--this.#position, message)
  }

  shift(): MsgMessage | undefined {
    const { first } = this
    if (first === undefined) return undefined
    const key = keyOf(this.#position++)
    this.#encodedBytes -= this.#records.get(key)!.length
    this.#records.delete(key)
    this.#first = undefined
    return first
  }

  /** The counted list of the messages. */
  openSnapshot(): SnapshotView {
    const { length } = this
    const view = this.#records.openView()
    return encodedView(U32.minBytes + this.#encodedBytes, view, function* (fields) {
      fields.u32(length)
      while (view.next()) {
        if (view.value !== undefined) fields.raw(view.value)
        yield
      }
    })
  }

  #store(position: number, message: MsgMessage): void {
    const record = encodeWith(MSG_MESSAGE, message)
    this.#records.set(keyOf(position), record)
    this.#encodedBytes += record.length
  }
}

function keyOf(position: number): Uint8Array {
  return KEY.reset().uint(position).finish()
}
