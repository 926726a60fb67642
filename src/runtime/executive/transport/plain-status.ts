// The link and node status of udp and udpu: one link, the nodes in the configuration or address book, and no
// measurements (spec: services 6.1). In: the node's ring, the loop. Out: status and addresses, for clients and for the
// map.

import type { NodeStatus, RingStatusText } from '../../../base/wire/cfg-ipc.js'
import { parseIp } from '../../../engine/config/ip.js'
import type { LinkStatusSource } from '../../../engine/services/cfg/types.js'
import type { SingleRing } from '../../../engine/totem/single-ring.js'

/** The part of the transport that the status needs. */
export interface LinkView {
  /** The interface is bound. */
  readonly linkUp: boolean
  /** The numeric addresses of any node, in link order. */
  addressesOf(nodeId: number): readonly string[]
}

/** The part of the ring that the status needs. */
export type RingView = Pick<SingleRing, 'members' | 'frameRoom'>

export class PlainLinkStatus implements LinkStatusSource {
  readonly #nodeId: number
  readonly #link: LinkView
  readonly #ring: () => RingView

  /** `ring` is a function, because the ring may not exist yet. */
  constructor(nodeId: number, link: LinkView, ring: () => RingView) {
    this.#nodeId = nodeId
    this.#link = link
    this.#ring = ring
  }

  ringStatus(): RingStatusText[] {
    return this.#link.addressesOf(this.#nodeId).map((address, link) => ({ name: `${link} ${address}`, status: 'OK' }))
  }

  /** Like the C daemon, reports the queried node's address in the source field; tools print it unchanged. */
  nodeStatus(nodeId: number): NodeStatus {
    const { members, frameRoom } = this.#ring()
    const reachable = members.includes(nodeId)
    const [source] = this.#link.addressesOf(nodeId)
    const plain = { remote: false, external: false, onwireMin: 0, onwireMax: 0, onwire: 0 }
    if (source === undefined) return { ...plain, reachable, links: [] }
    const link = {
      enabled: this.#link.linkUp,
      connected: reachable,
      dynamicallyConnected: false,
      mtu: frameRoom,
      source,
      destination: '',
    }
    return { ...plain, reachable, links: [link] }
  }

  nodeAddresses(nodeId: number): Uint8Array[] {
    return this.#link.addressesOf(nodeId).flatMap(text => parseIp(text)?.bytes ?? [])
  }
}
