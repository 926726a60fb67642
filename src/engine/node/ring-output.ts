// Routes the ring's outgoing datagrams: to other nodes through the driver's network, and to this node through the
// loopback queue. Join and hold-cancel messages go to both. Datagrams for other nodes are not copied.

import type { LifeSigns, OwnDeathNotice, TotemLower } from '../totem/types.js'
import type { Loopback } from './loopback.js'
import type { NodeNetwork, NodeOutput } from './types.js'

export class RingOutput implements TotemLower {
  readonly forward: TotemLower['forward']
  /** While true, nothing is sent to other nodes. The owner must then drop what arrives from them. */
  isIsolated = false
  readonly #nodeId: number
  readonly #network: NodeNetwork
  readonly #loopback: Loopback
  readonly #output: NodeOutput

  constructor(nodeId: number, output: NodeOutput, loopback: Loopback) {
    this.#nodeId = nodeId
    this.#network = output.network
    this.forward = output.network.forward?.bind(output.network)
    this.#loopback = loopback
    this.#output = output
  }

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number, isRepeat?: boolean): void {
    if (nodeId === this.#nodeId) this.#loopback.push(buf, off, len)
    else if (!this.isIsolated) this.#network.unicast(nodeId, buf, off, len, isRepeat)
  }

  query(nodeId: number, buf: Uint8Array, off: number, len: number): void {
    if (this.#network.query === undefined) this.unicast(nodeId, buf, off, len)
    else if (!this.isIsolated) this.#network.query(nodeId, buf, off, len)
  }

  multicast(buf: Uint8Array, off: number, len: number, loopback: boolean): void {
    if (loopback) this.#loopback.push(buf, off, len)
    if (!this.isIsolated) this.#network.multicast(buf, off, len)
  }

  discardInput(): number {
    return this.#network.discardInput()
  }

  receiveRoom(): number {
    return this.#network.receiveRoom?.() ?? Number.POSITIVE_INFINITY
  }

  lossReported(): void {
    this.#network.lossReported?.()
  }

  droppedInput(): number {
    return this.#network.droppedInput?.() ?? 0
  }

  get signs(): LifeSigns | undefined {
    return this.#network.signs
  }

  get runId(): number | undefined {
    return this.#output.runId
  }

  get deathNotice(): OwnDeathNotice | undefined {
    return this.#output.deathNotice
  }

  get cutsAreMutual(): boolean {
    return this.#network.cutsAreMutual ?? false
  }

  joinReceived(nodeId: number): void {
    this.#network.joinReceived?.(nodeId)
  }

  outsiderReceived(nodeId: number): void {
    this.#network.outsiderReceived?.(nodeId)
  }

  persistRingSequence(seq: number): void {
    this.#output.persistRingSequence(seq)
  }
}
