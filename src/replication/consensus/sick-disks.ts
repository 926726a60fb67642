// Tracks the members whose disk fails, hangs or is very slow. In: the condition of this replica's storage, and DISK
// messages. Out: this replica's DISK messages, and the nodes that are not to be relied on. No commit depends on this:
// entries count when they are reported as stored, whatever their disk's condition.

import { compareAddresses, type ReplicaAddress } from './replica-id.js'

export class SickDisks {
  /** A local write has failed, and the log has not been stored again since. */
  hasFailed = false
  /** Local writes take too long. */
  isStalled = false
  /** The state of the local disk as last reported. Undefined if the members may disagree. */
  #reported: boolean | undefined = false
  #members: readonly ReplicaAddress[] = []

  get isLocalSick(): boolean {
    return this.hasFailed || this.isStalled
  }

  has(nodeId: number): boolean {
    return this.#members.some(member => member.nodeId === nodeId)
  }

  /** Returns the condition to send, if the members do not know it. */
  takeReport(): boolean | undefined {
    if (this.#reported === this.isLocalSick) return undefined
    this.#reported = this.isLocalSick
    return this.#reported
  }

  hear(sender: ReplicaAddress, isSick: boolean): void {
    const others = this.#members.filter(member => compareAddresses(member, sender) !== 0)
    this.#members = isSick ? [...others, sender] : others
  }

  membersChanged(left: readonly ReplicaAddress[]): void {
    for (const member of left) this.hear(member, false)
    if (this.#reported) this.#reported = undefined
  }

  ringChanged(): void {
    this.#members = []
    this.#reported = false
  }
}
