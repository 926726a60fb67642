// The request table of the message service: waiting requests, and results that their owners have not acknowledged
// (spec: ais 6.5). In: requests by owner and number, results. Out: the stored result for a retried request. A delivered
// message stays here until its client acknowledges it. Must not know: queues.

import { type Decoded, optional, recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import { OWNER, type Owner, ownerKey } from '../../coordination/claims/tickets.js'
import { MSG_ANSWER, type MsgAnswer } from './commands.js'

const REQUEST = {
  owner: OWNER,
  number: U53,
  connection: U53,
  /** The queue from which the request wants a message; 0 for none. */
  queue: U53,
  /** The slot for the reply; 0 if no reply is expected. */
  slot: U32,
  /** The size of the client's receive buffer in bytes. */
  room: U53,
}
/** A request in a snapshot. `answer` is undefined while it waits. */
export const MSG_REQUEST = recordOf({ ...REQUEST, answer: optional(MSG_ANSWER) })
const REQUEST_RECORD = recordOf(REQUEST)

export interface MsgRequest extends Decoded<typeof REQUEST_RECORD> {
  answer: MsgAnswer | undefined
}

export const MSG_CLIENT = recordOf({ owner: OWNER, epoch: U53 })

/** An owner, with its epoch and requests. */
export interface MsgClient extends Decoded<typeof MSG_CLIENT> {
  /** The owner's requests, keyed by number. */
  readonly requests: Map<number, MsgRequest>
}

export class MsgRequests {
  readonly #clients = new Map<string, MsgClient>()
  readonly #slots = new Map<number, MsgRequest>()
  lastSlot = 0

  client(owner: Owner): MsgClient | undefined {
    return this.#clients.get(ownerKey(owner))
  }

  addClient(owner: Owner, epoch: number): MsgClient {
    const client = { owner, epoch, requests: new Map() }
    this.#clients.set(ownerKey(owner), client)
    return client
  }

  deleteClient({ owner }: MsgClient): void {
    this.#clients.delete(ownerKey(owner))
  }

  add(request: MsgRequest): void {
    this.client(request.owner)!.requests.set(request.number, request)
    if (request.slot !== 0 && request.answer === undefined) this.#slots.set(request.slot, request)
  }

  delete({ owner, number, slot }: MsgRequest): void {
    this.client(owner)?.requests.delete(number)
    this.#slots.delete(slot)
  }

  answer(request: MsgRequest, answer: MsgAnswer): void {
    request.answer = answer
    this.#slots.delete(request.slot)
  }

  /** Returns the request that is waiting for a reply in that slot. */
  atSlot(slot: number): MsgRequest | undefined {
    return this.#slots.get(slot)
  }

  newSlot(): number {
    do this.lastSlot = this.lastSlot >= 0xffffffff ? 1 : this.lastSlot + 1
    while (this.#slots.has(this.lastSlot))
    return this.lastSlot
  }

  written(): readonly MsgClient[] {
    return [...this.#clients.values()]
  }
}
