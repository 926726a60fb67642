// Decides when a starting node may take part in the ring. Until then its engine is isolated, so a node with an outdated
// list or a superseded disk learns that before it can disturb the members. In: signs of peers, and the time. Out:
// whether the wait is over.

/** How long the other peers get to reply once one has. It is also the whole wait of a node without a disk. */
export const REPLIES_MS = 50
/** How long a node with a disk waits for a peer that runs but does not reply, such as a C daemon. */
export const MUTE_PEER_MS = 500

export class FirstContact {
  /** While the node reads its disk, it cannot report it, so replies do not count. */
  #state: 'opening' | 'asking' | 'connected' = 'opening'
  readonly #replied = new Set<number>()
  #hasSeenPeer = false
  #dueAt = Number.POSITIVE_INFINITY

  get state(): 'opening' | 'asking' | 'connected' {
    return this.#state
  }

  /** Infinity while no peer is known to run. A host that boots behind a closed port must still ask first. */
  get dueAt(): number {
    return this.#dueAt
  }

  opened(now: number, hasDisk: boolean): void {
    if (this.#state !== 'opening') return
    this.#state = 'asking'
    if (!hasDisk) this.#limit(now + REPLIES_MS)
    if (this.#hasSeenPeer) this.#limit(now + MUTE_PEER_MS)
  }

  /** A peer runs, but has not sent a greeting that this node accepts. */
  peerSeen(now: number): void {
    this.#hasSeenPeer = true
    this.#limit(now + MUTE_PEER_MS)
  }

  peerReplied(now: number, nodeId: number): void {
    if (this.#state !== 'asking') return
    this.#replied.add(nodeId)
    this.#limit(now + REPLIES_MS)
  }

  /** Returns true once, when the wait is over. */
  completes(now: number, peers: readonly number[]): boolean {
    if (this.#state !== 'asking') return false
    // rule: ask-before-ring
    if (now < this.#dueAt && !peers.every(nodeId => this.#replied.has(nodeId))) return false
    this.#state = 'connected'
    this.#dueAt = Number.POSITIVE_INFINITY
    return true
  }

  #limit(at: number): void {
    if (this.#state === 'asking') this.#dueAt = Math.min(this.#dueAt, at)
  }
}
