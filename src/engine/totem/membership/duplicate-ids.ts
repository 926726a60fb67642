// Rings of 1.4 and 2.4 identify nodes by address, so a cloned host can appear with the node id of a member. No ring can
// form with both. The members ignore the newcomer, and the owner of the id tells it to exit, so that it does not serve
// alone. In: the senders of messages. Out: whether to ignore them, a merge detect, and events.

import type { Join, MergeDetect, Processor, RingId } from '../../../base/wire/generation.js'
import type { ControlMessages } from '../control-messages.js'
import type { RingEnvironment } from '../environment.js'

interface CurrentRing {
  readonly ring: RingId
  readonly members: readonly Processor[]
  readonly messages: ControlMessages
}

export class DuplicateIds {
  readonly #environment: RingEnvironment
  readonly #current: CurrentRing
  #hadPeers = false
  #nextReplyAt = Number.NEGATIVE_INFINITY

  constructor(environment: RingEnvironment, current: CurrentRing) {
    this.#environment = environment
    this.#current = current
  }

  ringInstalled(): void {
    this.#hadPeers ||= this.#current.members.length > 1
  }

  /** Other nodes, such as C daemons, may have admitted the newcomer. */
  ringProposed(nodeIds: readonly number[]): void {
    const nodeId = nodeIds.find((id, i) => nodeIds.indexOf(id) < i)
    if (nodeId !== undefined) this.#environment.event({ kind: 'duplicateNodeId', nodeId })
  }

  /** A node that has crashed and moved is admitted once a ring has formed without its old address. */
  refuses(sender: Processor): boolean {
    const { wire, self, timers, event } = this.#environment
    const current = this.#current
    const nodeId = wire.nodeIdOf(sender)
    const owner = current.members.find(member => member !== sender && wire.nodeIdOf(member) === nodeId)
    if (owner === undefined || !this.#hadPeers) return false
    // Two nodes that have both had peers would otherwise reply to each other without a pause.
    if (owner !== self || timers.now < this.#nextReplyAt) return true
    this.#nextReplyAt = timers.now + timers.parameters.joinMs
    event({ kind: 'duplicateNodeId', nodeId })
    current.messages.sendMergeDetect(current.ring, nodeId)
    return true
  }

  /**
   * True for a join of a ring that still waits for this node's old address. Adopting its list would make the next ring
   * wait for that address again. A twin's own join is left to `joinCame`.
   */
  listsOldAddress({ systemFrom, procList }: Join): boolean {
    return !this.#hadPeers && procList.some(processor => processor !== systemFrom && this.#isTwin(processor))
  }

  #isTwin(processor: Processor): boolean {
    const { wire, self, nodeId } = this.#environment
    return processor !== self && wire.nodeIdOf(processor) === nodeId
  }

  /** The reply of `refuses` is addressed to its sender's own id. */
  mergeDetectCame({ systemFrom, targetNodeId }: MergeDetect, from: string): void {
    if (targetNodeId === this.#environment.nodeId) this.#yieldTo(systemFrom, from)
  }

  /** A C daemon sends no such reply, but its join shows that it has peers. */
  joinCame({ systemFrom, procList, leave }: Join, from: string): void {
    const { wire, nodeId } = this.#environment
    if (!leave && procList.some(processor => wire.nodeIdOf(processor) !== nodeId)) this.#yieldTo(systemFrom, from)
  }

  #yieldTo(sender: Processor, by: string): void {
    if (!this.#hadPeers && this.#isTwin(sender)) this.#environment.event({ kind: 'nodeIdTaken', by })
  }
}
