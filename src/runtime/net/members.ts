// The address book: maps node ids to socket addresses for sending, and source addresses to members for receiving. With
// open membership (no nodelist), addresses are learned from the sources of datagrams. Pure.

import { encodeSockaddr, SOCKADDR_SIZE, sockaddrAddressOffset } from '../../base/sys/sockaddr.js'
import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { type IpAddress, ipFromBytes, isLinkLocal, sameIp } from '../../engine/config/ip.js'

export interface MemberAddress {
  readonly nodeId: number
  readonly address: IpAddress
  /** The index of the member's socket address in `AddressBook.sockaddrs`. */
  readonly place: number
}

/** Maximum number of non-member source addresses whose text is cached for the log. */
const UNKNOWN_SENDERS_MAX = 64
/** The index of the multicast group or broadcast address. */
export const GROUP_PLACE = PROCESSOR_COUNT_MAX
/** The index reserved for a token destination that is not in the address book. */
const TARGET_PLACE = GROUP_PLACE + 1
export const ADDRESS_PLACES = TARGET_PLACE + 1

export class AddressBook {
  readonly port: number
  /** The socket addresses, SOCKADDR_SIZE bytes each. A driver may supply its own memory. */
  readonly sockaddrs: Uint8Array
  readonly lengths: Uint8Array = new Uint8Array(ADDRESS_PLACES)
  readonly #byNode = new Map<number, MemberAddress>()
  readonly #bySource = new Map<number, MemberAddress[]>()
  readonly #unknownSenders = new Map<string, string>()
  readonly #freePlaces: number[] = []
  #scope = 0
  #target: IpAddress | undefined

  constructor(port: number, sockaddrs: Uint8Array = new Uint8Array(ADDRESS_PLACES * SOCKADDR_SIZE)) {
    this.port = port
    this.sockaddrs = sockaddrs
    for (let place = PROCESSOR_COUNT_MAX - 1; place >= 0; place--) this.#freePlaces.push(place)
  }

  /** The interface index that link-local members are reached through. */
  setScope(interfaceIndex: number): void {
    this.#scope = interfaceIndex
    for (const member of this.#byNode.values()) this.#write(member.place, member.address)
    this.#target = undefined
  }

  setGroup(group: IpAddress): void {
    this.#write(GROUP_PLACE, group)
  }

  /** Adds a node, or gives it another address. False when the book is full. */
  set(nodeId: number, address: IpAddress): boolean {
    const before = this.#byNode.get(nodeId)
    if (before !== undefined && sameIp(before.address.bytes, address.bytes)) return true
    if (before !== undefined) this.remove(nodeId)
    const place = this.#freePlaces.pop()
    if (place === undefined) return false
    const member: MemberAddress = { nodeId, address, place }
    this.#write(place, address)
    this.#byNode.set(nodeId, member)
    const key = keyOf(address.bytes, 0, address.bytes.length)
    const list = this.#bySource.get(key)
    if (list === undefined) this.#bySource.set(key, [member])
    else list.push(member)
    return true
  }

  remove(nodeId: number): void {
    const member = this.#byNode.get(nodeId)
    if (member === undefined) return
    this.#byNode.delete(nodeId)
    this.#freePlaces.push(member.place)
    const key = keyOf(member.address.bytes, 0, member.address.bytes.length)
    const rest = (this.#bySource.get(key) ?? []).filter(other => other !== member)
    if (rest.length === 0) this.#bySource.delete(key)
    else this.#bySource.set(key, rest)
  }

  /**
   * Learns the address of `nodeId` from the source of its datagram. A full address book evicts the oldest learned
   * node, so that forged node ids cannot keep real nodes out permanently.
   */
  learn(nodeId: number, sockaddr: Uint8Array, off: number): void {
    const at = sockaddrAddressOffset(sockaddr, off)
    if (at < 0) return
    const known = this.#byNode.get(nodeId)
    const length = sockaddr[off] === 2 ? 4 : 16
    if (known !== undefined && sameAt(known.address.bytes, sockaddr, at, length)) return
    const address = ipFromBytes(sockaddr.subarray(at, at + length))
    if (!this.set(nodeId, address)) {
      const [oldest] = this.#byNode.keys()
      if (oldest !== undefined) this.remove(oldest)
      this.set(nodeId, address)
    }
  }

  /**
   * The index for sending a token to this address. A non-member address uses one shared slot until another replaces it,
   * since a ring successor rarely changes.
   */
  placeOf(address: Uint8Array): number {
    const member = this.#find(address, 0, address.length)
    if (member !== undefined) return member.place
    if (this.#target === undefined || !sameIp(this.#target.bytes, address)) {
      this.#target = ipFromBytes(address)
      this.#write(TARGET_PLACE, this.#target)
    }
    return TARGET_PLACE
  }

  get(nodeId: number): MemberAddress | undefined {
    return this.#byNode.get(nodeId)
  }

  members(): IterableIterator<MemberAddress> {
    return this.#byNode.values()
  }

  /** The member that has the source address of a datagram (its port does not matter), or undefined. */
  bySource(sockaddr: Uint8Array, off: number): MemberAddress | undefined {
    const at = sockaddrAddressOffset(sockaddr, off)
    return at < 0 ? undefined : this.#find(sockaddr, at, sockaddr[off] === 2 ? 4 : 16)
  }

  /** Text of a source address that is no member's, for the log. */
  unknownSenderText(sockaddr: Uint8Array, off: number): string {
    const at = sockaddrAddressOffset(sockaddr, off)
    if (at < 0) return 'unknown'
    const bytes = sockaddr.subarray(at, at + (sockaddr[off] === 2 ? 4 : 16))
    const key = bytes.join()
    let text = this.#unknownSenders.get(key)
    if (text === undefined) {
      text = ipFromBytes(bytes).text
      if (this.#unknownSenders.size >= UNKNOWN_SENDERS_MAX) this.#unknownSenders.clear()
      this.#unknownSenders.set(key, text)
    }
    return text
  }

  #find(bytes: Uint8Array, at: number, length: number): MemberAddress | undefined {
    const list = this.#bySource.get(keyOf(bytes, at, length))
    if (list === undefined) return undefined
    for (let i = 0; i < list.length; i++) {
      const member = list[i]!
      if (sameAt(member.address.bytes, bytes, at, length)) return member
    }
    return undefined
  }

  #write(place: number, address: IpAddress): void {
    const scope = isLinkLocal(address.bytes) ? this.#scope : 0
    this.lengths[place] = encodeSockaddr(this.sockaddrs, place * SOCKADDR_SIZE, address.bytes, this.port, scope)
  }
}

function keyOf(bytes: Uint8Array, at: number, length: number): number {
  let key = 0
  for (let i = 0; i < length; i++) key = (Math.imul(key, 31) + bytes[at + i]!) | 0
  return key
}

function sameAt(address: Uint8Array, bytes: Uint8Array, at: number, length: number): boolean {
  if (address.length !== length) return false
  for (let i = 0; i < length; i++) if (address[i] !== bytes[at + i]) return false
  return true
}
