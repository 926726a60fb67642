// One udp or udpu link: its interface state, sockets, peer addresses, and send and receive paths (spec: totem 7). 3.x
// has one such link; older generations have up to two rings. In: packets, interface changes. Out: datagrams, and
// packets for the attached receiver.

import type { LogLevel } from '../../../base/log-types.js'
import { SysError } from '../../../base/sys/errno.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import type { InterfaceAddress } from '../../../base/sys/netlink.js'
import { SOCKADDR_SIZE } from '../../../base/sys/sockaddr.js'
import { type IpAddress, parseIp } from '../../../engine/config/ip.js'
import type { Refusals } from '../../../engine/knet/refusals.js'
import { TransportError } from '../../net/driver.js'
import { LinkState } from '../../net/link-state.js'
import { ADDRESS_PLACES, AddressBook, GROUP_PLACE } from '../../net/members.js'
import type { TransportStats } from '../../net/stats.js'
import type { PlainTransportConfig, TransportMember } from '../../net/transport.js'
import { macAddressOf, refreshNeighbours } from './neighbour-refresh.js'
import { PlainErrors } from './plain-errors.js'
import { type DatagramTaker, Receiver } from './plain-receive.js'
import { closeRingSockets, openRingSockets, type RingSockets } from './plain-sockets.js'
import { Transmitter } from './plain-transmit.js'
import { SideSender } from './side-sender.js'
import type { TransportEnvironment } from './transport.js'

export interface PlainLinkOptions {
  readonly config: PlainTransportConfig
  readonly host: TransportEnvironment
  readonly stats: TransportStats
  /** Records rejected packets, which explain why a node does not join. */
  readonly refusals: Refusals
  /** The node may start although the interface is missing. */
  readonly mayStartDown: boolean
  /** Addresses are learned from the sources of datagrams. */
  readonly learn: boolean
  /** If true, `errors` collects the hosts that refuse datagrams. */
  readonly keepsErrors: boolean
  /** Called when the interface first appears, or is found missing where that is allowed. */
  readonly started: (now: number) => void
  /** The link came up with a new address after the start. */
  readonly changed: (now: number) => void
}

export class PlainLink {
  readonly book: AddressBook
  readonly transmitter: Transmitter
  readonly receiver: Receiver
  readonly state: LinkState
  readonly errors: PlainErrors
  readonly #config: PlainTransportConfig
  readonly #host: TransportEnvironment
  #sockets: RingSockets | undefined
  #taker: DatagramTaker | undefined
  #announcedMac: string | undefined
  #sideSender: SideSender | undefined
  #failure: TransportError | undefined

  constructor({ config, host, stats, refusals, mayStartDown, learn, keepsErrors, started, changed }: PlainLinkOptions) {
    this.#config = config
    this.#host = host
    const { bindExact, downcheckMs, nodeId, offload } = config
    const bind = parseIp(config.bindAddress)
    if (bind === undefined) throw new TransportError(`'${config.bindAddress}' is not a numeric address`)
    const sockaddrs = host.sockets.memory(ADDRESS_PLACES * SOCKADDR_SIZE)
    this.book = new AddressBook(config.port, sockaddrs.bytes)
    this.#fillBook()
    const errors = new PlainErrors(host.sockets, this.book, keepsErrors)
    this.errors = errors
    const mayRetry = (fd: number, errno: number): boolean => errors.wasEarlier(fd, errno)
    this.transmitter = new Transmitter(
      host.sockets,
      this.book,
      sockaddrs,
      offload,
      stats,
      host.log,
      host.clock,
      mayRetry,
    )
    const blockUnlisted = config.transport === 'udpu' && config.blockUnlistedIps
    this.receiver = new Receiver({ host, book: this.book, nodeId, blockUnlisted, learn, stats, refusals, errors })
    this.state = new LinkState(
      { bind, bindExact, mayStartDown, downcheckMs },
      {
        open: at => this.#openSockets(at),
        close: () => this.#closeSockets(),
        started,
        changed,
        fatal: reason => {
          this.#failure = new TransportError(reason)
        },
        log: (level: LogLevel, message: string) => host.log(level, 'TOTEM', message),
      },
    )
  }

  get arenas(): readonly NativeMemory[] {
    return [...this.transmitter.arenas, ...this.receiver.arenas]
  }

  /** How many bytes the receive buffer holds; 0 while the link is down. */
  get receiveRoom(): number {
    return this.#sockets?.receiveRoom ?? 0
  }

  /** The number of datagrams that the kernel dropped because the receive buffer was full. */
  get dropped(): number {
    return (this.#sockets?.group ?? this.#sockets?.token)?.dropped ?? 0
  }

  get hasUnread(): boolean {
    return this.#sockets?.group?.hasUnread === true || this.#sockets?.token.hasUnread === true
  }

  /** Sets the receiver of incoming packets. */
  attach(taker: DatagramTaker): void {
    this.#taker = taker
    this.receiver.attach(taker)
  }

  /** Updates the link from the host's current addresses. Throws TransportError if the ring is unreachable. */
  update(now: number, interfaces: readonly InterfaceAddress[]): void {
    this.state.update(now, interfaces)
    if (this.#failure !== undefined) throw this.#failure
    this.#announceMac()
  }

  /** Replaces the list of members. Members without an address are skipped. */
  setMembers(members: readonly TransportMember[]): void {
    const { nodeId: own, transport } = this.#config
    const { log } = this.#host
    const udpu = transport === 'udpu'
    const wanted = new Map<number, IpAddress>()
    for (const { nodeId, addresses } of members) {
      const parsed = parseIp(addresses[0] ?? '')
      if (nodeId !== own && parsed !== undefined) wanted.set(nodeId, parsed)
    }
    for (const { nodeId, address } of [...this.book.members()]) {
      if (wanted.has(nodeId)) continue
      this.book.remove(nodeId)
      if (udpu) log('notice', 'TOTEM', `removing UDPU member {${address.text}}`)
    }
    for (const [nodeId, address] of wanted) {
      const known = this.book.get(nodeId) !== undefined
      if (!this.book.set(nodeId, address)) log('error', 'TOTEM', `Cannot add node ${nodeId}: too many members`)
      else if (!known && udpu) log('notice', 'TOTEM', `adding new UDPU member {${address.text}}`)
    }
    if (this.#sockets === undefined) return
    this.transmitter.flush()
    this.transmitter.use(this.#sockets.sender.fd, this.#multicastPlaces())
  }

  sendTo(address: Uint8Array, buf: Uint8Array, off: number, len: number): void {
    this.transmitter.unicast(this.book.placeOf(address), buf, off, len)
  }

  sendSide(address: string, port: number, bytes: Uint8Array): void {
    if (this.#sockets === undefined) return
    this.#sideSender ??= new SideSender(this.#host.sockets)
    this.#sideSender.send(this.#sockets.token.fd, this.state.current?.index ?? 0, address, port, bytes)
  }

  close(): void {
    this.transmitter.finish()
    this.#closeSockets()
  }

  #openSockets(at: InterfaceAddress): string | undefined {
    const opened = openRingSockets(this.#host.sockets, this.#config, at, this.#host.log)
    if (typeof opened === 'string') return opened
    this.#sockets = opened
    this.book.setScope(at.index)
    try {
      // Without the error queue, the kernel does not report a full transmit queue either.
      opened.sender.keepErrors()
      this.receiver.use(opened, at.address)
    } catch (error) {
      if (!(error instanceof SysError)) throw error
      this.#closeSockets()
      return `cannot listen to the sockets of the ring: ${error.message}`
    }
    this.transmitter.use(opened.sender.fd, this.#multicastPlaces())
    this.#announcedMac = undefined
    return undefined
  }

  #announceMac(): void {
    const at = this.state.current
    if (at === undefined || this.#sockets?.group === undefined || this.#taker === undefined) return
    const mac = macAddressOf(at) ?? this.#announcedMac ?? ''
    if (mac === this.#announcedMac) return
    this.#announcedMac = mac
    // Every daemon sends from the port below the ring's, and ignores what arrives there.
    const send = (address: string): void => this.sendSide(address, this.#config.port - 1, new Uint8Array())
    refreshNeighbours(this.receiver, this.#taker, send)
  }

  #closeSockets(): void {
    const sockets = this.#sockets
    if (sockets === undefined) return
    this.transmitter.flush()
    this.transmitter.use(-1, [])
    this.receiver.use(undefined, undefined)
    closeRingSockets(sockets)
    this.#sockets = undefined
  }

  #fillBook(): void {
    const { members, nodeId: own, group } = this.#config
    for (const { nodeId, addresses } of members) {
      // The name of a member without an address has not resolved yet.
      if (nodeId === own || addresses[0] === '') continue
      const address = parseIp(addresses[0] ?? '')
      if (address === undefined) throw new TransportError(`'${addresses[0] ?? ''}' is not a numeric address`)
      if (!this.book.set(nodeId, address)) throw new TransportError('too many members')
    }
    const parsed = group === undefined ? undefined : parseIp(group)
    if (parsed !== undefined) this.book.setGroup(parsed)
  }

  #multicastPlaces(): number[] {
    if (this.#config.transport === 'udp') return [GROUP_PLACE]
    return [...this.book.members()].map(member => member.place)
  }
}
