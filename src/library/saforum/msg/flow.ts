// How messages get from a queue to the programs that wait for them (spec: ais 6.5). In: messages, requests, both in
// their order. Out: answers. A program that waits gets a message also if the queue has no room for it. Must not know:
// how a queue was found, who may ask.

import { type MsgAnswer, type MsgMessage, msgAnswer } from './commands.js'
import { firstMessage, hasMsgSpace, type MsgQueue, putMessage, takeMessage } from './queues.js'
import type { MsgRequest, MsgRequests } from './requests.js'

export interface FlowOutput {
  /** A request that has waited has its answer. */
  answered(request: MsgRequest): void
  /** A message has come, or come back, for which nobody waited. */
  arrived(queue: MsgQueue): void
}

export class MsgFlow {
  readonly #requests: MsgRequests
  readonly #output: FlowOutput
  readonly #usageChanged: (queue: MsgQueue) => void
  /** Who waits for a message, by queue. */
  readonly #gets = new Map<number, Set<MsgRequest>>()

  constructor(requests: MsgRequests, output: FlowOutput, usageChanged: (queue: MsgQueue) => void) {
    this.#requests = requests
    this.#output = output
    this.#usageChanged = usageChanged
  }

  /** Also one that has its answer already. */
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

  /** Nobody wants its answer. */
  end(request: MsgRequest): void {
    this.#gets.get(request.queue)?.delete(request)
    this.#requests.delete(request)
  }

  /** False if the queue is full. A program that waits gets the message also then. */
  deliver(queue: MsgQueue, message: MsgMessage): boolean {
    const [get] = this.#gets.get(queue.id) ?? []
    const isAwaited = get !== undefined && message.data.length <= get.room && queue.areas[message.priority]!.size > 0
    if (!isAwaited && !hasMsgSpace(queue, message)) return false
    putMessage(queue, message)
    if (get === undefined) this.#arrived(queue)
    this.#settle(queue)
    return true
  }

  /** So many messages are in the queue again. Its program may have read it meanwhile, and would wait for ever. */
  returned(queue: MsgQueue, count: number): void {
    const awaited = this.#gets.get(queue.id)?.size ?? 0
    this.#settle(queue)
    for (let n = awaited; n < count; n++) this.#arrived(queue)
  }

  #arrived(queue: MsgQueue): void {
    queue.arrivals++
    this.#output.arrived(queue)
  }

  /** Messages go to requests that wait, both in their order. */
  #settle(queue: MsgQueue): void {
    for (const get of this.#gets.get(queue.id) ?? []) {
      if (firstMessage(queue) === undefined) break
      this.answer(get, this.take(queue, get.room))
    }
    this.#usageChanged(queue)
  }

  /** The first message. One that does not fit stays. */
  take(queue: MsgQueue, room: number): MsgAnswer {
    const size = firstMessage(queue)!.data.length
    if (size > room) return msgAnswer('no space', { size })
    const message = takeMessage(queue)
    this.#usageChanged(queue)
    return msgAnswer('done', { message, queue: queue.id })
  }

  /** False if nobody waits for a message. */
  interrupt(queue: MsgQueue): boolean {
    const gets = [...(this.#gets.get(queue.id) ?? [])]
    for (const get of gets) this.answer(get, msgAnswer('interrupted'))
    return gets.length > 0
  }

  /** The queue has gone. */
  forget(queue: MsgQueue): void {
    this.#gets.delete(queue.id)
  }

  clear(): void {
    this.#gets.clear()
  }
}
