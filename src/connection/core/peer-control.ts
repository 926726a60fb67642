// Controls which peers an embedded node talks to, and at which addresses. Every call acts on the local node only and
// sends no ring message, so callers must make the nodes agree.

import type { PeerNode } from '../../engine/config/peer-node.js'

export type { PeerNode }

/** `address` is numeric. The listener may keep `bytes`, which include the magic prefix. */
export type DatagramListener = (bytes: Uint8Array, address: string, port: number) => void

export interface PeerControl {
  /** Why `setNodes` always rejects on this node: multicast, or an old wire. Undefined if the list can change. */
  readonly fixedReason: string | undefined
  /**
   * Replaces the node list: `nodelist.*` in the map, the expected votes, the token timeouts and the transport's
   * members. Other keys of a node that stays are kept. The list must contain the local node, whose address does not
   * change. A removed node that is on the ring stays connected for at most a second, so that it can leave without a
   * timeout. Rejects with the reason, and changes nothing, if the list is invalid or the transport cannot change its
   * members.
   */
  setNodes(nodes: readonly PeerNode[]): Promise<void>
  /**
   * Sends a side datagram (base/wire/side-datagram.ts) from the socket of link 0 to a numeric address. It is neither
   * encrypted nor authenticated, and may be lost. Throws if it lacks the magic prefix or is too long.
   */
  send(address: string, port: number, bytes: Uint8Array): void
  /** Adds a listener for side datagrams. They come from any source, and are rate-limited. */
  onDatagram(listener: DatagramListener): void
  /** The numeric address that link 0 uses for a node now; undefined if it is not listed or its name has no address. */
  addressOf(nodeId: number): string | undefined
  /**
   * Uses this numeric address for a listed peer, until a lookup of its name gives a different answer than before or
   * `setNodes` changes its address. `addressOf` follows asynchronously.
   */
  hint(nodeId: number, address: string): void
  /** Exchanges no ring traffic with these nodes. They stay listed, keep their addresses, and get side datagrams. */
  block(nodeIds: readonly number[]): void
  /** A node from a description runs at this numeric address. A named node takes its ring traffic only if admitted. */
  answered(address: string, isAdmitted: boolean): void
  /** Sets the listener for ring traffic of a peer whose cluster is unknown. */
  onUnanswered(listener: () => void): void
  /** Lets a node that has started isolated exchange ring traffic. */
  connect(): void
  /** Lets the node connect by itself, `ms` after this call or after the first datagram of any node. */
  limitIsolation(ms: number): void
  /** Resolves when ring traffic of another node has arrived during the isolation. */
  readonly ringTraffic: Promise<void>
  /** Looks up the name of a listed peer without waiting for the backoff. `source` is where it has greeted from. */
  lookUpNow(nodeId: number, source?: string): void
}
