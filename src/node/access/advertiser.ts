// Keeps the advertised address of a listener up to date. In: its settings and certificate, and ring changes. Out: the
// address whenever it changes, and a log line that says why there is none.

import type { X509Certificate } from 'node:crypto'
import { type AddressInfo, isIP } from 'node:net'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { readNodeKeys } from '../../connection/core/nodelist/node-keys.js'
import {
  advertisedHost,
  covers,
  isLocalByMistake,
  isLocalListener,
  type ListenerPlace,
  THIS_HOST,
} from './advertised-address.js'
import { endpointText, type NetworkSettings } from './options.js'

/** While no host is found, the search is repeated this often: a new host's name may appear late. */
const SEARCH_MS = 30_000

export class Advertiser {
  readonly #cluster: ClusterHandle
  readonly #settings: NetworkSettings
  readonly #bound: AddressInfo
  readonly #advertise: (address: string | undefined) => void
  #searched: { readonly certificate: X509Certificate | undefined; readonly ringSeq: number } | undefined
  #retryAt = Number.POSITIVE_INFINITY
  #isSearching = false
  #hasWarned = false
  #found: { readonly place: ListenerPlace; readonly host: string | undefined } | undefined

  constructor(
    cluster: ClusterHandle,
    settings: NetworkSettings,
    bound: AddressInfo,
    advertise: (address: string | undefined) => void,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#bound = bound
    this.#advertise = advertise
  }

  /** Call it periodically. It does little unless the certificate or the ring has changed. */
  async review(certificate: X509Certificate | undefined): Promise<void> {
    const { ring, context } = this.#cluster
    const isCurrent = this.#searched?.ringSeq === ring.seq && this.#searched.certificate === certificate
    if (this.#isSearching || (isCurrent && context.timers.now() < this.#retryAt)) return
    this.#searched = { certificate, ringSeq: ring.seq }
    this.#isSearching = true
    this.#retryAt = Number.POSITIVE_INFINITY
    try {
      const host = await this.#host(certificate)
      const port = this.#settings.advertised?.port ?? this.#bound.port
      this.#advertise(host && endpointText({ host, port }))
    } catch {
      // The daemon is restarting, or the node is stopping. The previous address stays.
      this.#searched = undefined
    }
    this.#isSearching = false
  }

  async #host(certificate: X509Certificate | undefined): Promise<string | undefined> {
    const { host, advertised } = this.#settings
    if (advertised !== undefined || certificate === undefined) return advertised?.host
    const place = { host, boundAddress: this.#bound.address, ringHosts: await this.#ringHosts(), certificate }
    if (isLocalListener(place)) {
      if (!this.#hasWarned && isLocalByMistake(place)) this.#warnOfLoopback(place)
      return undefined
    }
    const last = this.#found
    const isSamePlace = last !== undefined && `${last.place.ringHosts}` === `${place.ringHosts}`
    const kept = isSamePlace && last.host !== undefined && covers(certificate, last.host) ? last.host : undefined
    if (kept !== undefined && last?.place.certificate === certificate) return kept
    const { context } = this.#cluster
    // A pending lookup keeps the process running.
    const lookUp = async (name: string): Promise<readonly string[]> =>
      context.departure.isClosed ? [] : THIS_HOST.lookUp(name)
    // An outage of the name server must not make clients forget this server.
    const found = (await advertisedHost(place, { ...THIS_HOST, lookUp })) ?? kept
    this.#found = { place, host: found }
    if (found !== undefined) return found
    this.#retryAt = context.timers.now() + SEARCH_MS
    if (last === undefined || last.host !== undefined) {
      const advice = 'Add this host with corosync-services init --renew --host, or set --advertise (listen.advertise)'
      context.log('notice', `Clients cannot learn of this server: its certificate covers none of its hosts. ${advice}.`)
    }
    return undefined
  }

  #warnOfLoopback({ host, boundAddress }: ListenerPlace): void {
    const cause = `${host} resolves to the loopback address ${boundAddress} here`
    const advice = 'Listen on 0.0.0.0 or on the address of this host, or correct /etc/hosts'
    this.#cluster.context.log('warning', `Clients on other hosts cannot reach this server: ${cause}. ${advice}.`)
    this.#hasWarned = true
  }

  async #ringHosts(): Promise<readonly string[]> {
    const { cmap, cfg, nodeId } = this.#cluster
    const listed = (await readNodeKeys(cmap)).find(node => Number(node.get('nodeid')) === nodeId)?.get('ring0_addr')
    const addresses = await cfg.addresses()
    return typeof listed === 'string' && isIP(listed) === 0 ? [listed, ...addresses] : addresses
  }
}
