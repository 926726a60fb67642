// Reports the status of knet's links and nodes to clients (spec: knet 12.1 and 12.2). In: the endpoint's view of its
// hosts, the addresses of nodes by link. Out: texts and records in the C daemon's format. Read-only.

import type { NodeLinkStatus, NodeStatus, RingStatusText } from '../../../base/wire/cfg-ipc.js'
import { parseIp } from '../../../engine/config/ip.js'
import type { KnetEndpointApi, KnetHostView, KnetLinkView } from '../../../engine/knet/types.js'
import type { LinkStatusSource } from '../../../engine/services/cfg/types.js'

export interface KnetStatusOptions {
  readonly nodeId: number
  readonly endpoint: Pick<KnetEndpointApi, 'hosts'>
  /** Numeric addresses of a node, this one or another, at the index of the link's number; '' where it has none. */
  readonly addressesOf: (nodeId: number) => readonly string[]
}

const ENABLED = 1
const CONNECTED = 2
/** The C daemon shows this scope behind every IPv6 address, whatever the interface. */
const SCOPE = '%2'

export class KnetStatus implements LinkStatusSource {
  readonly #options: KnetStatusOptions

  constructor(options: KnetStatusOptions) {
    this.#options = options
  }

  /**
   * One status string per local link, with one character per host. A host's links are listed without gaps: if it lacks
   * a link, its next one appears in that position, and `d` at the end.
   */
  ringStatus(): RingStatusText[] {
    const { nodeId, endpoint, addressesOf } = this.#options
    const hosts = endpoint.hosts()
    const own = addressesOf(nodeId).flatMap((address, link) => (address === '' ? [] : [`${link} ${address}`]))
    return own.map((name, place) => ({
      name,
      status: hosts.map(host => (host.nodeId === nodeId ? 'n' : linkCharacter(host.links[place]))).join(''),
    }))
  }

  nodeStatus(nodeId: number): NodeStatus | undefined {
    const host = this.#options.endpoint.hosts().find(candidate => candidate.nodeId === nodeId)
    if (host === undefined) return undefined
    return {
      reachable: host.reachable,
      remote: false,
      external: false,
      onwireMin: 0,
      onwireMax: 0,
      onwire: 0,
      links: this.#linksOf(host),
    }
  }

  nodeAddresses(nodeId: number): Uint8Array[] {
    return this.#options.addressesOf(nodeId).flatMap(text => parseIp(text)?.bytes ?? [])
  }

  #linksOf(host: KnetHostView): (NodeLinkStatus | undefined)[] {
    const { nodeId, addressesOf } = this.#options
    const [sources, destinations] = [addressesOf(nodeId), addressesOf(host.nodeId)]
    const links: (NodeLinkStatus | undefined)[] = []
    // A peer whose name has no address has no link yet. Show it as disconnected, or tools would omit the whole link.
    const missing = sources.flatMap((source, link) =>
      source !== '' && destinations[link] === '' ? [{ link, enabled: true, connected: false, mtu: 0 }] : [],
    )
    for (const { link, enabled, connected, mtu } of [...missing, ...host.links]) {
      // The loopback link is always number 0, so report this node's first configured address for it.
      const place = host.nodeId === nodeId ? sources.findIndex(address => address !== '') : link
      links[link] = {
        enabled,
        connected,
        dynamicallyConnected: false,
        mtu,
        source: scoped(sources[place]),
        destination: scoped(destinations[place]),
      }
    }
    return links
  }
}

function linkCharacter(link: KnetLinkView | undefined): string {
  if (link === undefined) return 'd'
  return String((link.enabled ? ENABLED : 0) | (link.connected ? CONNECTED : 0))
}

function scoped(address = ''): string {
  return address.includes(':') ? address + SCOPE : address
}
