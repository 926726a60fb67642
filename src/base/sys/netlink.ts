// The host's addresses and the state of the interfaces that carry them, from rtnetlink: a list on request and a
// descriptor that becomes readable when something about them changed. Unlike node:os this also shows an interface's
// administrative state apart from its cable. It also adds and deletes addresses.

import { Errno, type SysError } from './errno.js'
import { Socket } from './layout.js'
import { checkResult, errno, NativeMemory, native, sysError } from './native.js'
import { closeFd, closeWithThread } from './thread-fd.js'

export interface InterfaceAddress {
  readonly name: string
  readonly index: number
  /** Whether the interface is administratively up (IFF_UP), regardless of carrier. */
  readonly up: boolean
  readonly family: 4 | 6
  /** The IP address, as 4 or 16 bytes. */
  readonly address: Uint8Array
  readonly prefixLength: number
  /** The name of an IPv4 alias, such as eth0:1. */
  readonly label?: string
  /** The remaining lifetime, unless the address is permanent. */
  readonly lifetimeSeconds?: number
}

const RTM_NEWLINK = 16
const RTM_GETLINK = 18
const RTM_NEWADDR = 20
const RTM_DELADDR = 21
const RTM_GETADDR = 22
const NLMSG_ERROR = 2
const NLMSG_DONE = 3
const NLM_F_REQUEST_DUMP = 0x301
const NLM_F_REQUEST_ACK = 0x5
const NLM_F_CREATE_REPLACE = 0x500
/** The netlink notification groups to subscribe to: RTMGRP_LINK, RTMGRP_IPV4_IFADDR and RTMGRP_IPV6_IFADDR. */
const GROUPS = 0x1 | 0x10 | 0x100
const IFF_UP = 0x1
const IFF_NOARP = 0x80
/** IFF_RUNNING and IFF_LOWER_UP. */
const IFF_CARRIER = 0x10040
const IFLA_ADDRESS = 1
const IFLA_IFNAME = 3
const IFA_ADDRESS = 1
const IFA_LOCAL = 2
const IFA_LABEL = 3
const IFA_CACHEINFO = 6
const IFA_FLAGS = 8
const IFA_F_NODAD = 0x2
const IFA_F_NOPREFIXROUTE = 0x200
const LIFETIME_FOREVER = 0xffff_ffff
const MAC_BYTES = 6
/** An IPv6 address still being checked for duplicates cannot be bound to. */
const IFA_F_TENTATIVE = 0x40

const HEADER = 16
const LINK_MESSAGE = 16
const ADDRESS_MESSAGE = 8
/** The most bytes that the kernel returns per read of a dump. */
const BUFFER_SIZE = 32768
/** Maximum number of interfaces and of addresses kept; more are ignored. */
const ENTRIES_MAX = 65536
/** Set on messages of a dump during which something changed: it may be incomplete. */
const NLM_F_DUMP_INTR = 0x10
/** Maximum number of attempts when a dump is interrupted. */
const DUMP_ATTEMPTS_MAX = 5

export interface NetworkLink {
  readonly name: string
  readonly index: number
  readonly up: boolean
  readonly hasCarrier: boolean
  /** Set for an Ethernet interface whose neighbours resolve addresses. */
  readonly mac: Uint8Array | undefined
}

type ParsedAddress = Omit<InterfaceAddress, 'name' | 'up'> & { readonly tentative: boolean }

export type AddressChange = (address: Uint8Array, isAdded: boolean) => void

/** Parses and accumulates the kernel's replies to a dump request. Pure. */
export class InterfaceDump {
  readonly #links = new Map<number, NetworkLink>()
  readonly #addresses: ParsedAddress[] = []
  /** True if the interfaces changed during the dump, which must then be repeated. */
  interrupted = false

  /** Parses the messages of one read. Returns false at the end of the dump. `changed` is for notifications. */
  read(bytes: Uint8Array, length: number, changed?: AddressChange): boolean {
    const view = new DataView(bytes.buffer, bytes.byteOffset, length)
    let at = 0
    while (at + HEADER <= length) {
      const size = view.getUint32(at, true)
      const type = view.getUint16(at + 4, true)
      if ((view.getUint16(at + 6, true) & NLM_F_DUMP_INTR) !== 0) this.interrupted = true
      if (type === NLMSG_DONE || type === NLMSG_ERROR || size < HEADER || at + size > length) return false
      if (type === RTM_NEWLINK && size >= HEADER + LINK_MESSAGE) this.#readLink(bytes, view, at, at + size)
      else if ((type === RTM_NEWADDR || type === RTM_DELADDR) && size >= HEADER + ADDRESS_MESSAGE) {
        const entry = readAddress(bytes, view, at, at + size)
        if (entry !== undefined) changed?.(entry.address, type === RTM_NEWADDR)
        if (entry !== undefined && type === RTM_NEWADDR && this.#addresses.length < ENTRIES_MAX)
          this.#addresses.push(entry)
      }
      at += (size + 3) & ~3
    }
    return true
  }

  /** Lists the addresses. `tentative` includes IPv6 addresses that cannot be bound to yet. */
  list(tentative = false): InterfaceAddress[] {
    return this.#addresses.flatMap(({ tentative: unready, label, ...entry }) => {
      const link = this.#links.get(entry.index)
      const alias = label !== undefined && label !== link?.name && { label }
      return unready && !tentative ? [] : [{ ...entry, ...alias, name: link?.name ?? '', up: link?.up ?? false }]
    })
  }

  get links(): readonly NetworkLink[] {
    return [...this.#links.values()]
  }

  #readLink(bytes: Uint8Array, view: DataView, at: number, end: number): void {
    if (this.#links.size >= ENTRIES_MAX) return
    const index = view.getInt32(at + HEADER + 4, true)
    const flags = view.getUint32(at + HEADER + 8, true)
    let mac: Uint8Array | undefined
    let name = ''
    forEachAttribute(view, at + HEADER + LINK_MESSAGE, end, (kind, off, len) => {
      if (kind === IFLA_ADDRESS && len === MAC_BYTES && (flags & IFF_NOARP) === 0) mac = bytes.slice(off, off + len)
      if (kind === IFLA_IFNAME) name = textAt(bytes, off, len)
    })
    const hasCarrier = (flags & IFF_CARRIER) === IFF_CARRIER
    this.#links.set(index, { name, index, up: (flags & IFF_UP) !== 0, hasCarrier, mac })
  }
}

function textAt(bytes: Uint8Array, off: number, len: number): string {
  return new TextDecoder().decode(bytes.subarray(off, off + Math.max(len - 1, 0)))
}

function readAddress(bytes: Uint8Array, view: DataView, at: number, end: number): ParsedAddress | undefined {
  const family = bytes[at + HEADER]!
  const prefixLength = bytes[at + HEADER + 1]!
  let flags = bytes[at + HEADER + 2]!
  const index = view.getUint32(at + HEADER + 4, true)
  const wanted = family === Socket.AF_INET ? 4 : family === Socket.AF_INET6 ? 16 : 0
  let address: Uint8Array | undefined
  let local: Uint8Array | undefined
  const more: { label?: string; lifetimeSeconds?: number } = {}
  forEachAttribute(view, at + HEADER + ADDRESS_MESSAGE, end, (kind, off, len) => {
    if (kind === IFA_FLAGS && len >= 4) flags = view.getUint32(off, true)
    if (kind === IFA_LABEL) more.label = textAt(bytes, off, len)
    if (kind === IFA_CACHEINFO && len >= 8 && view.getUint32(off + 4, true) !== LIFETIME_FOREVER)
      more.lifetimeSeconds = view.getUint32(off + 4, true)
    if (len !== wanted) return
    // On point-to-point links IFA_ADDRESS is the other end.
    if (kind === IFA_LOCAL) local = bytes.slice(off, off + len)
    if (kind === IFA_ADDRESS) address = bytes.slice(off, off + len)
  })
  const own = local ?? address
  if (own === undefined) return undefined
  const tentative = (flags & IFA_F_TENTATIVE) !== 0
  return { index, family: wanted === 4 ? 4 : 6, address: own, prefixLength, tentative, ...more }
}

function forEachAttribute(
  view: DataView,
  from: number,
  end: number,
  visit: (kind: number, off: number, len: number) => void,
): void {
  let at = from
  while (at + 4 <= end) {
    const size = view.getUint16(at, true)
    if (size < 4 || at + size > end) return
    visit(view.getUint16(at + 2, true), at + 4, size - 4)
    at += (size + 3) & ~3
  }
}

export class InterfaceMonitor {
  /** A descriptor that becomes readable when an interface or an address changes. */
  readonly fd: number
  readonly #dump: number
  readonly #memory = new NativeMemory(BUFFER_SIZE)

  constructor() {
    this.fd = openNetlink(GROUPS)
    this.#dump = openNetlink(0)
  }

  /** Reads the pending notifications, and returns whether there were any. Call `list` for the current state. */
  drain(changed?: AddressChange): boolean {
    const libc = native()
    // Limit the reads, so that a flood of notifications cannot block the event loop. Any that remain keep the
    // descriptor readable.
    for (let i = 0; i < 256; i++) {
      const length = libc.recv(this.fd, this.#memory.pointer, BUFFER_SIZE, Socket.MSG_DONTWAIT)
      // Keep reading after ENOBUFS, which only means that some notifications were lost.
      if (length < 0 && errno() !== Errno.ENOBUFS) return i > 0
      if (length > 0 && changed !== undefined) new InterfaceDump().read(this.#memory.bytes, length, changed)
    }
    return true
  }

  /** Returns the host's addresses that a socket can be bound to. */
  list(): InterfaceAddress[] {
    return readDump(this.#dump, this.#memory).list()
  }

  close(): void {
    closeFd(this.fd)
    closeFd(this.#dump)
  }
}

/** Returns a snapshot of all addresses of this host, in the same order as getifaddrs. */
export function listAddresses(): InterfaceAddress[] {
  return readInterfaces().list(true)
}

export function readInterfaces(): InterfaceDump {
  const fd = openNetlink(0)
  try {
    return readDump(fd, new NativeMemory(BUFFER_SIZE))
  } finally {
    closeFd(fd)
  }
}

type AddressEntry = Pick<InterfaceAddress, 'index' | 'address' | 'prefixLength'>

/**
 * Adds an address, or sets its lifetime, which may be Infinity. An IPv6 address can be bound to at once, and is not
 * preferred as a source. `hasRoute`: another address owns the route to the subnet, which must not get this lifetime.
 */
export function replaceAddress(entry: AddressEntry, lifetimeSeconds: number, hasRoute: boolean): void {
  const valid = Math.min(lifetimeSeconds, LIFETIME_FOREVER)
  const isV6 = entry.address.length === 16
  changeAddress(RTM_NEWADDR, NLM_F_CREATE_REPLACE, entry, [
    attributeOf(IFA_CACHEINFO, Uint32Array.of(isV6 ? 0 : valid, valid, 0, 0)),
    attributeOf(IFA_FLAGS, Uint32Array.of(isV6 ? IFA_F_NODAD | (hasRoute ? IFA_F_NOPREFIXROUTE : 0) : 0)),
  ])
}

/** Succeeds if the address or its interface is gone already. */
export function deleteAddress(entry: AddressEntry): void {
  try {
    changeAddress(RTM_DELADDR, 0, entry, [])
  } catch (error) {
    const reason = (error as SysError).errno
    if (reason !== Errno.EADDRNOTAVAIL && reason !== Errno.ENODEV) throw error
  }
}

function attributeOf(kind: number, { buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return Uint8Array.of(4 + byteLength, 0, kind, 0, ...new Uint8Array(buffer, byteOffset, byteLength))
}

function changeAddress(type: number, flags: number, entry: AddressEntry, attributes: readonly Uint8Array[]): void {
  const { index, address, prefixLength } = entry
  const message = Buffer.concat([
    Buffer.alloc(HEADER + ADDRESS_MESSAGE),
    attributeOf(IFA_LOCAL, address),
    ...attributes,
  ])
  message.writeUInt32LE(message.length, 0)
  message.writeUInt16LE(type, 4)
  message.writeUInt16LE(NLM_F_REQUEST_ACK | flags, 6)
  message.set([address.length === 4 ? Socket.AF_INET : Socket.AF_INET6, prefixLength], HEADER)
  message.writeUInt32LE(index, HEADER + 4)
  const fd = openNetlink(0)
  try {
    checkResult(native().send(fd, message, message.length, 0), 'send(netlink)')
    checkResult(native().recv(fd, message, message.length, Socket.MSG_DONTWAIT), 'recv(netlink)')
    const reason = -message.readInt32LE(HEADER)
    if (reason !== 0) throw sysError(reason, 'netlink')
  } finally {
    closeFd(fd)
  }
}

function readDump(fd: number, memory: NativeMemory): InterfaceDump {
  for (let attempt = 1; ; attempt++) {
    const dump = new InterfaceDump()
    request(fd, memory, RTM_GETLINK, dump)
    request(fd, memory, RTM_GETADDR, dump)
    // Retry an interrupted dump: an incomplete list would make a healthy link look down.
    if (!dump.interrupted || attempt === DUMP_ATTEMPTS_MAX) return dump
  }
}

function request(fd: number, { bytes, view, pointer }: NativeMemory, type: number, dump: InterfaceDump): void {
  const libc = native()
  const size = HEADER + LINK_MESSAGE
  bytes.fill(0, 0, size)
  view.setUint32(0, size, true)
  view.setUint16(4, type, true)
  view.setUint16(6, NLM_F_REQUEST_DUMP, true)
  checkResult(libc.send(fd, pointer, size, 0), 'send(netlink)')
  for (;;) {
    // The kernel writes a dump while it is read, so there is never anything to wait for.
    const length = libc.recv(fd, pointer, BUFFER_SIZE, Socket.MSG_DONTWAIT)
    if (length < 0) {
      const reason = errno()
      if (reason === Errno.EINTR) continue
      if (reason === Errno.EAGAIN) return
      throw sysError(reason, 'recv(netlink)')
    }
    if (!dump.read(bytes, length)) return
  }
}

function openNetlink(groups: number): number {
  const libc = native()
  const fd = checkResult(
    libc.socket(Socket.AF_NETLINK, Socket.RAW | Socket.NONBLOCK | Socket.CLOEXEC, 0),
    'socket(netlink)',
  )
  // struct sockaddr_nl: family, padding, port id (0: the kernel chooses), groups.
  const address = new NativeMemory(16)
  address.view.setUint16(0, Socket.AF_NETLINK, true)
  address.view.setUint32(8, groups, true)
  if (libc.bind(fd, address.pointer, 12) < 0) {
    const reason = errno()
    libc.close(fd)
    throw sysError(reason, 'bind(netlink)')
  }
  return closeWithThread(fd)
}
