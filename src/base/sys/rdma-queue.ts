// One queue pair for unreliable datagrams, with its buffers (spec: iba 6 and 8). In: datagrams to send. Out: received
// datagrams, and the first failure of any work request, after which the queue pair is unusable.

import { copyBytes } from '../wire/copy.js'
import { addressOf, callbackBinding, NativeMemory, sysError } from './native.js'
import { inlineVerb, peekInt, peekPointer, rdma, rdmaCall } from './rdma.js'
import { RDMA_CONSTANTS, RDMA_LAYOUT } from './rdma-layout.js'

/** The global route header, and a datagram of the largest MTU. */
export const RDMA_SLOT_BYTES = 40 + 4096

const { ibv_send_wr: REQUEST, ibv_sge: SEGMENT, ibv_wc: COMPLETION } = RDMA_LAYOUT
/** The scratch memory has a work request, its segment, a completion, and room for an unused result. */
const SEGMENT_AT = REQUEST.size
const COMPLETION_AT = SEGMENT_AT + SEGMENT.size
const UNUSED_AT = COMPLETION_AT + COMPLETION.size

export interface RdmaDestination {
  readonly handle: number
  readonly queuePair: number
  readonly key: number
}

export interface RdmaQueueOptions {
  /** A bound identifier of the connection manager, which will own the queue pair. */
  readonly id: number
  readonly domain: number
  readonly sendCompletions: number
  readonly receiveCompletions: number
  /** Registered memory, with the receive slots before the send slots. */
  readonly bytes: Uint8Array
  readonly memoryKey: number
  readonly receives: number
  readonly sends: number
}

/** The route header precedes the datagram in `buf`. `sender` is the number of the sending queue pair. */
export type RdmaReceiver = (buf: Uint8Array, off: number, len: number, sender: number) => void

export class RdmaQueue {
  readonly number: number
  failure: string | undefined
  /** The sends that the device has not completed. */
  inFlight = 0
  readonly #options: RdmaQueueOptions
  readonly #pair: number
  readonly #scratch = new NativeMemory(UNUSED_AT + 8)
  readonly #verbs: Record<'poll' | 'notify' | 'send' | 'receive', ReturnType<typeof inlineVerb>>
  #sent = 0

  constructor(options: RdmaQueueOptions) {
    const { ibv_qp_init_attr: init, ibv_qp_cap: cap, ibv_context: ops, rdma_cm_id, ibv_qp } = RDMA_LAYOUT
    this.#options = options
    const attributes = new NativeMemory(init.size)
    attributes.setPointer(init.send_cq, options.sendCompletions)
    attributes.setPointer(init.recv_cq, options.receiveCompletions)
    attributes.words[(init.cap + cap.max_send_wr) / 4] = options.sends
    attributes.words[(init.cap + cap.max_recv_wr) / 4] = options.receives
    attributes.words[(init.cap + cap.max_send_sge) / 4] = 1
    attributes.words[(init.cap + cap.max_recv_sge) / 4] = 1
    attributes.words[init.qp_type / 4] = RDMA_CONSTANTS.IBV_QPT_UD
    rdmaCall('rdma_create_qp', options.id, options.domain, attributes.bytes)
    this.#pair = peekPointer(options.id + rdma_cm_id.qp)
    this.number = peekInt(this.#pair + ibv_qp.qp_num)
    const context = peekPointer(options.id + rdma_cm_id.verbs)
    this.#verbs = {
      poll: inlineVerb(context + ops['ops.poll_cq'], 'ipip'),
      notify: inlineVerb(context + ops['ops.req_notify_cq'], 'ipi'),
      send: inlineVerb(context + ops['ops.post_send'], 'ippp'),
      receive: inlineVerb(context + ops['ops.post_recv'], 'ippp'),
    }
    // A receive request is the beginning of a send request, so both use the same memory.
    const scratch = this.#scratch
    scratch.setPointer(REQUEST.sg_list, scratch.address + SEGMENT_AT)
    scratch.words[REQUEST.num_sge / 4] = 1
    scratch.words[REQUEST.opcode / 4] = RDMA_CONSTANTS.IBV_WR_SEND
    scratch.words[REQUEST.send_flags / 4] = RDMA_CONSTANTS.IBV_SEND_SIGNALED
    scratch.words[(SEGMENT_AT + SEGMENT.lkey) / 4] = options.memoryKey
    this.arm()
    for (let slot = 0; slot < options.receives; slot++) this.#post('receive', slot, RDMA_SLOT_BYTES)
  }

  /** Requests an event on the completion channel for the next datagram. */
  arm(): void {
    const error = this.#verbs.notify(this.#options.receiveCompletions, 0)
    if (error !== 0) this.failure ??= sysError(error, 'ibv_req_notify_cq').message
  }

  /** Returns false if the queue is full or has failed. */
  send({ handle, queuePair, key }: RdmaDestination, buf: Uint8Array, off: number, len: number): boolean {
    const { bytes, receives, sends } = this.#options
    if (this.inFlight === sends) this.completeSends()
    if (this.inFlight === sends || this.failure !== undefined) return false
    // Sends complete in order, so the oldest slot is free.
    const slot = receives + (this.#sent++ % sends)
    copyBytes(buf, off, bytes, slot * RDMA_SLOT_BYTES, len)
    this.#scratch.setPointer(REQUEST['wr.ud.ah'], handle)
    this.#scratch.words[REQUEST['wr.ud.remote_qpn'] / 4] = queuePair
    this.#scratch.words[REQUEST['wr.ud.remote_qkey'] / 4] = key
    this.inFlight++
    this.#post('send', slot, len)
    return this.failure === undefined
  }

  completeSends(): void {
    while (this.inFlight > 0 && this.#poll(this.#options.sendCompletions)) this.inFlight--
  }

  /** Reads at least the datagrams that have arrived so far, and returns their number. `take` may call any method. */
  receive(take: RdmaReceiver): number {
    const { bytes, receives, receiveCompletions } = this.#options
    const { words } = this.#scratch
    const header = RDMA_LAYOUT.ibv_grh.size
    let count = 0
    for (; count < receives && this.#poll(receiveCompletions); count++) {
      const slot = words[(COMPLETION_AT + COMPLETION.wr_id) / 4]!
      const length = words[(COMPLETION_AT + COMPLETION.byte_len) / 4]! - header
      take(bytes, slot * RDMA_SLOT_BYTES + header, length, words[(COMPLETION_AT + COMPLETION.src_qp) / 4]!)
      this.#post('receive', slot, RDMA_SLOT_BYTES)
    }
    return count
  }

  #post(verb: 'send' | 'receive', slot: number, length: number): void {
    const scratch = this.#scratch
    scratch.setSize(REQUEST.wr_id, slot)
    scratch.setPointer(SEGMENT_AT + SEGMENT.addr, addressOf(this.#options.bytes) + slot * RDMA_SLOT_BYTES)
    scratch.words[(SEGMENT_AT + SEGMENT.length) / 4] = length
    const error = this.#verbs[verb](this.#pair, scratch.address, scratch.address + UNUSED_AT)
    if (error !== 0) this.failure ??= sysError(Math.abs(error), `posting a ${verb} request`).message
  }

  /** Returns true if it has read a successful completion into the scratch memory. */
  #poll(queue: number): boolean {
    const count = this.#verbs.poll(queue, 1, this.#scratch.address + COMPLETION_AT)
    if (count < 0) this.failure ??= 'ibv_poll_cq failed'
    if (count <= 0) return false
    const status = this.#scratch.words[(COMPLETION_AT + COMPLETION.status) / 4]!
    if (status === 0) return true
    this.failure ??= `a work request failed: ${callbackBinding().decode(BigInt(rdma().ibv_wc_status_str(status)), 'char', -1)}`
    return false
  }
}
