// Publishes the runtime.members.ID.* keys (spec: services 7.5). In: configuration changes and the members'
// config_version. Out: cmap keys. A node's keys remain after it has left.

import type { LogSink } from '../../../base/log-types.js'
import type { ConfigurationChange } from '../../totem/types.js'
import type { LiveMap } from './live-map.js'

/** Returns a node's numeric addresses, indexed by link number, with '' for unused links. Empty for an unknown node. */
export type AddressesOf = (nodeId: number) => readonly string[]

export class MemberKeys {
  readonly #map: LiveMap
  readonly #log: LogSink
  readonly #addressesOf: AddressesOf

  constructor(map: LiveMap, log: LogSink, addressesOf: AddressesOf = () => []) {
    this.#map = map
    this.#log = log
    this.#addressesOf = addressesOf
  }

  configurationChanged(change: ConfigurationChange): void {
    for (const node of change.left) this.#left(node)
    for (const node of change.joined) this.#joined(node)
    // A member announces a late or changed address of its second ring with a new membership.
    for (const node of change.members) {
      const [key, value] = [`${prefixOf(node)}ip`, this.#text(node)]
      if (value !== '' && this.#map.getString(key) !== value) this.#map.set(key, { type: 'str', value })
    }
  }

  /** Records a member's announced totem.config_version; 0 means that it has none. */
  version(node: number, version: bigint): void {
    this.#map.set(`${prefixOf(node)}config_version`, { type: 'u64', value: version })
  }

  #left(node: number): void {
    this.#log('debug', 'MAIN', `Member left: ${this.#text(node)}`)
    this.#map.set(`${prefixOf(node)}status`, { type: 'str', value: 'left' })
  }

  #joined(node: number): void {
    const map = this.#map
    this.#log('debug', 'MAIN', `Member joined: ${this.#text(node)}`)
    const countKey = `${prefixOf(node)}join_count`
    // A node may return under another address.
    map.set(`${prefixOf(node)}ip`, { type: 'str', value: this.#text(node) })
    if (map.has(countKey)) map.adjust(countKey, 1)
    else map.set(countKey, { type: 'u32', value: 1 })
    map.set(`${prefixOf(node)}status`, { type: 'str', value: 'joined' })
  }

  /** Formats a node's addresses. The trailing space is intentional, because tools match it. */
  #text(node: number): string {
    const addresses = this.#addressesOf(node)
    return addresses.map((address, link) => (address === '' ? '' : `r(${link}) ip(${address}) `)).join('')
  }
}

function prefixOf(node: number): string {
  return `runtime.members.${node}.`
}
