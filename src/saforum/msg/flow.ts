// Moves messages from a queue to the clients that wait for them (spec: ais 6.5). In: ordered messages and requests.
// Out: results. A waiting client receives a message even if the queue has no room for it. Must not know: how a queue
// was found, who may read it.

import { type MsgAnswer, type MsgMessage, msgAnswer } from './commands.js'
import { firstMessage, hasMsgSpace, type MsgQueue, putMessage, takeMessage } from './queues.js'
import type { MsgRequest, MsgRequests } from './requests.js'

export interface FlowOutput {
  /** Called when a waiting request gets its result. */
  answered(request: MsgRequest): void
  /** Called when a message arrives in a queue, or returns to it, while no request is waiting. */
  arrived(queue: MsgQueue): void
}

export class MsgFlow {
  readonly #requests: MsgRequests
  readonly #output: FlowOutput
  readonly #usageChanged: (queue: MsgQueue) => void
  /** The waiting `get` requests, keyed by queue id. */
  readonly #gets = new Map<number, Set<MsgRequest>>()

  constructor(requests: MsgRequests, output: FlowOutput, usageChanged: (queue: MsgQueue) => void) {
    this.#requests = requests
    this.#output = output
    this.#usageChanged = usageChanged
  }

  /** Registers a request, whether it is waiting or already has a result. */
  add(request: MsgRequest): void {
    this.#requests.add(request)
    if (request.answer !== undefined || request.queue === 0) return
    const gets = this.#gets.get(request.queue) ?? new Set()
    this.#gets.set(request.queue, gets.add(request))
  }

  answer(request: MsgRequest, answer: MsgAnswer): void {
    this.#gets.get(request.queue)?.delete(request)
    this.#requests.answer(request, answer)
    this.#output.answered(request)
  }

  /** Removes an abandoned request. */
  end(request: MsgRequest): void {
    this.#gets.get(request.queue)?.delete(request)
    this.#requests.delete(request)
  }

  /** Returns false if the queue is full, unless a waiting client takes the message directly. */
  deliver(queue: MsgQueue, message: MsgMessage): boolean {
    const [get] = this.#gets.get(queue.id) ?? []
    const isAwaited = get !== undefined && message.data.length <= get.room && queue.areas[message.priority]!.size > 0
    if (!isAwaited && !hasMsgSpace(queue, message)) return false
    putMessage(queue, message)
    if (get === undefined) this.#arrived(queue)
    this.#settle(queue)
    return true
  }

  /**
   * Handles `count` messages that have returned to the queue. Signals their arrival again, or the client might never
   * read them.
   */
  returned(queue: MsgQueue, count: number): void {
    const awaited = this.#gets.get(queue.id)?.size ?? 0
    this.#settle(queue)
    for (let n = awaited; n < count; n++) this.#arrived(queue)
  }

  #arrived(queue: MsgQueue): void {
    queue.arrivals++
    this.#output.arrived(queue)
  }

  /** Hands queued messages to waiting requests, both in FIFO order. */
  #settle(queue: MsgQueue): void {
    for (const get of this.#gets.get(queue.id) ?? []) {
      if (firstMessage(queue) === undefined) break
      this.answer(get, this.take(queue, get.room))
    }
    this.#usageChanged(queue)
  }

  /** Takes the first message. If it is larger than `room`, it stays in the queue. */
  take(queue: MsgQueue, room: number): MsgAnswer {
    const size = firstMessage(queue)!.data.length
    if (size > room) return msgAnswer('no space', { size })
    const message = takeMessage(queue)
    this.#usageChanged(queue)
    return msgAnswer('done', { message, queue: queue.id })
  }

  /** Interrupts all requests that wait for a message. Returns false if there are none. */
  interrupt(queue: MsgQueue): boolean {
    const gets = [...(this.#gets.get(queue.id) ?? [])]
    for (const get of gets) this.answer(get, msgAnswer('interrupted'))
    return gets.length > 0
  }

  /** Drops the wait list of a deleted queue. */
  forget(queue: MsgQueue): void {
    this.#gets.delete(queue.id)
  }
}
