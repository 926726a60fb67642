// The paths from this node to its peers over all links. Each has a small number, which the endpoint and the sockets use
// (KnetPath in engine/knet/types). In: nodes with their addresses. Out: path numbers, and socket addresses by path
// number. Pure.

import { encodeSockaddr, SOCKADDR_SIZE } from '../../base/sys/sockaddr.js'
import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { parseIp } from '../../engine/config/ip.js'
import { KNET_LINKS_MAX, type KnetPath, type KnetPeer } from '../../engine/knet/types.js'
import type { TransportMember } from './transport.js'

export const KNET_PATHS_MAX = PROCESSOR_COUNT_MAX * KNET_LINKS_MAX

/** An address of this node. */
export interface LocalLink {
  readonly address: string
  /** The port at both ends of new paths. Existing paths keep their port. */
  readonly port: number
  /** Interface index for link-local addresses, or 0. */
  readonly scope: number
}

/** A local address that a socket is bound to, and the paths that start there. */
export interface LocalEnd extends LocalLink {
  readonly link: number
  readonly paths: readonly number[]
}

export class KnetPaths {
  /** Socket addresses, SOCKADDR_SIZE bytes a path. */
  readonly sockaddrs: Uint8Array
  readonly lengths: Uint8Array = new Uint8Array(KNET_PATHS_MAX)
  /** The link that each path belongs to. */
  readonly links: Uint8Array = new Uint8Array(KNET_PATHS_MAX)
  readonly #ports = new Uint16Array(KNET_PATHS_MAX)
  /** The path numbers in use, keyed by node id, link and both addresses. */
  #numbers: ReadonlyMap<string, number> = new Map()
  readonly #free: number[] = []
  #used = 0

  constructor(sockaddrs: Uint8Array) {
    this.sockaddrs = sockaddrs
  }

  /**
   * Assigns path numbers and returns the peers in the endpoint's format. A peer has the links for which both ends have
   * an address of the same family. `local` is indexed by link number. Numbers of removed paths are reused only by the
   * next call, when the endpoint has dropped them.
   */
  arrange(members: readonly TransportMember[], local: readonly (LocalLink | undefined)[]): KnetPeer[] {
    const numbers = new Map<string, number>()
    const peers = members.map(({ nodeId, addresses }) => ({
      nodeId,
      paths: addresses.flatMap((text, link): KnetPath[] => {
        const own = local[link]
        const address = parseIp(text)
        if (own === undefined || address === undefined || parseIp(own.address)?.family !== address.family) return []
        const key = `${nodeId} ${link} ${address.text} ${own.address}`
        const known = this.#numbers.get(key)
        const path = known ?? this.#take()
        if (path === undefined) return []
        numbers.set(key, path)
        if (known === undefined) this.#ports[path] = own.port
        this.links[path] = link
        const at = path * SOCKADDR_SIZE
        this.lengths[path] = encodeSockaddr(this.sockaddrs, at, address.bytes, this.#ports[path]!, own.scope)
        return [{ link, address: address.text, family: address.family, path }]
      }),
    }))
    for (const [key, path] of this.#numbers) if (!numbers.has(key)) this.#free.push(path)
    this.#numbers = numbers
    return peers
  }

  /** The addresses that need a socket, including those of links without peers. */
  ends(local: readonly (LocalLink | undefined)[]): LocalEnd[] {
    const all = [...this.#numbers.values()]
    return local.flatMap((own, link): LocalEnd[] => {
      if (own === undefined) return []
      const paths = all.filter(path => this.links[path] === link)
      const ports = paths.length === 0 ? [own.port] : [...new Set(paths.map(path => this.#ports[path]!))]
      return ports.map(port => ({ ...own, port, link, paths: paths.filter(path => this.#ports[path] === port) }))
    })
  }

  /** The path over one of `links` that leads to a socket address; undefined when none does. */
  leadingTo(sockaddr: Uint8Array, links: readonly number[]): number | undefined {
    for (const path of this.#numbers.values()) {
      if (links.includes(this.links[path]!) && this.#leadsTo(path, sockaddr)) return path
    }
    return undefined
  }

  /** Compares only the port and address, and ignores other fields of the socket address. */
  #leadsTo(path: number, sockaddr: Uint8Array): boolean {
    const at = path * SOCKADDR_SIZE
    const length = this.lengths[path] === SOCKADDR_SIZE ? SOCKADDR_SIZE - 4 : 8
    for (let i = 0; i < length; i++) {
      const isFlow = length > 8 && i >= 4 && i < 8
      if (!isFlow && this.sockaddrs[at + i] !== sockaddr[i]) return false
    }
    return true
  }

  /** Allocates a path number; undefined if all are in use. */
  #take(): number | undefined {
    const freed = this.#free.pop()
    if (freed !== undefined) return freed
    return this.#used < KNET_PATHS_MAX ? this.#used++ : undefined
  }
}
