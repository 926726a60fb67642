// Reports the status of redundant rings to clients (spec: legacy 13.8). In: the state of the rings, the members. Out:
// status texts in the format of 1.4 and 2.4, and responses to the status requests of 3.x.

import type { NodeLinkStatus, NodeStatus, RingStatusText } from '../../../base/wire/cfg-ipc.js'
import { parseIp } from '../../../engine/config/ip.js'
import type { LinkStatusSource } from '../../../engine/services/cfg/types.js'
import type { RingReading } from '../../observe/snapshot.js'
import type { RingView } from './plain-status.js'

export interface RingsStatusOptions {
  readonly rings: () => readonly RingReading[]
  /** Numeric addresses of a node by ring, '' where none is known. */
  readonly addressesOf: (nodeId: number) => readonly string[]
  /** Returns the ring. A function, because the ring may not exist yet. */
  readonly ring: () => RingView
  readonly reenable: () => void
}

export class RingsStatus implements LinkStatusSource {
  readonly reenable: () => void
  readonly #options: RingsStatusOptions

  constructor(options: RingsStatusOptions) {
    this.#options = options
    this.reenable = options.reenable
  }

  ringStatus(): RingStatusText[] {
    return this.#options.rings().map(({ address, status }) => ({ name: address, status }))
  }

  /**
   * Reports a node's status. Connectivity is not measured per node, so a member counts as connected on every ring that
   * is not FAULTY.
   */
  nodeStatus(nodeId: number): NodeStatus {
    const { rings, addressesOf, ring } = this.#options
    const { members, frameRoom } = ring()
    const reachable = members.includes(nodeId)
    const theirs = addressesOf(nodeId)
    const links = rings().map(
      ({ number, address, faulty }): NodeLinkStatus => ({
        enabled: true,
        connected: reachable && !faulty,
        dynamicallyConnected: false,
        mtu: frameRoom,
        source: address,
        destination: theirs[number] ?? '',
      }),
    )
    return { reachable, remote: false, external: false, onwireMin: 0, onwireMax: 0, onwire: 0, links }
  }

  nodeAddresses(nodeId: number): Uint8Array[] {
    return this.#options.addressesOf(nodeId).flatMap(text => parseIp(text)?.bytes ?? [])
  }
}
