// Moves a running node to the new address of a ring (docs/reference/network.md). In: the rings' addresses, the size of
// the membership. Out: an order to rebind, or to restart the node. On wires 1.4 and 2.4, the address of ring 0 is the
// node's name. Without `nodeid` it is also its id, which clients keep, and which the next holder of the address gets.

import type { LogSink } from '../base/log-types.js'
import type { Configuration } from '../engine/config/types.js'
import type { RingAddresses } from './ring-addresses.js'

export interface MovingNode {
  rebind(address: string): void
  /** `isUrgent`: the node stops before its programs do. */
  restart(isUrgent: boolean): void
}

export class AddressFollower {
  readonly #configuration: Configuration
  readonly #addresses: Pick<RingAddresses, 'rings' | 'addressOf' | 'isPresent'>
  readonly #node: MovingNode
  readonly #log: LogSink
  /** By ring: the address that the node uses, and the new one of which the log has told. */
  readonly #bound: Map<number, string>
  readonly #announced = new Map<number, string>()
  #isAlone = false
  #state: 'running' | 'restarting' | 'displaced' = 'running'

  constructor(
    configuration: Configuration,
    addresses: Pick<RingAddresses, 'rings' | 'addressOf' | 'isPresent'>,
    node: MovingNode,
    log: LogSink,
  ) {
    this.#configuration = configuration
    this.#addresses = addresses
    this.#node = node
    this.#log = log
    this.#bound = new Map(configuration.links.map(({ number, localAddress }) => [number, localAddress]))
  }

  ringFormed(members: number): void {
    this.#isAlone = members === 1
  }

  /** Call it after each poll of the addresses. */
  review(): void {
    for (const ring of this.#addresses.rings) {
      const address = this.#newAddress(ring)
      if (address === undefined || this.#state !== 'running') continue
      const change = `The address of ring ${ring} has changed from ${this.#bound.get(ring)} to ${address}.`
      if (this.#canRebind(ring)) {
        this.#bound.set(ring, address)
        this.#node.rebind(address)
      } else if (/* rule: restart-only-alone */ this.#isAlone) {
        this.#state = 'restarting'
        this.#log('warning', 'MAIN', `${change} The node restarts, and disconnects its clients.`)
        this.#node.restart(false)
      } else if (this.#announced.get(ring) !== address) {
        // A restart would cost the clients a membership that the other ring still provides.
        this.#announced.set(ring, address)
        this.#log('warning', 'MAIN', `${change} The node moves to it once it is alone, or at its next start.`)
      }
    }
  }

  /** Another host has joined with this node's address of ring 0. `by` is its address on ring 1. */
  addressTaken(by: string): void {
    const isGone = !this.#addresses.isPresent(0) || this.#newAddress(0) !== undefined
    // rule: yield-a-taken-address
    if (!isGone || this.#state === 'displaced') return
    this.#state = 'displaced'
    const taken = `The host at ${by} now has the address ${this.#bound.get(0)}, which names this node.`
    this.#log('warning', 'MAIN', `${taken} The node stops, and starts again once ring 0 has an address.`)
    this.#node.restart(true)
  }

  #newAddress(ring: number): string | undefined {
    const address = this.#addresses.addressOf(ring)
    return this.#addresses.isPresent(ring) && address !== this.#bound.get(ring) ? address : undefined
  }

  #canRebind(ring: number): boolean {
    const { transport, wire, map } = this.#configuration
    // rule: id-follows-address
    return transport !== 'iba' && (ring > 0 || (wire === '3' && transport === 'udp' && map.has('totem.nodeid')))
  }
}
