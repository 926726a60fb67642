// The RDMA resources of one ring (spec: iba 3 to 5): a queue pair for the group, one for tokens, the listener that
// announces it, and one lookup. In: calls of the connection manager, which throw SysError. Out: its events. The order
// of the calls is decided in engine/iba/connection.ts.

import { Errno } from './errno.js'
import { Socket } from './layout.js'
import { addressOf, checkResult, errno, native, sysError, viewMemory } from './native.js'
import { peekBytes, peekInt, peekPointer, type RdmaFunction, rdma, rdmaCall, rdmaCreate } from './rdma.js'
import { CM_EVENTS, type CmEvent, RDMA_CONSTANTS, RDMA_LAYOUT } from './rdma-layout.js'
import { RDMA_SLOT_BYTES, type RdmaDestination, RdmaQueue } from './rdma-queue.js'
import { encodeSockaddr, SOCKADDR_SIZE } from './sockaddr.js'

/** Each has room for several default windows. Further datagrams are lost, and Totem retransmits them. */
const SLOTS = { group: { receives: 256, sends: 128 }, tokens: { receives: 32, sends: 32 } }
const GROUP_BYTES = (SLOTS.group.receives + SLOTS.group.sends) * RDMA_SLOT_BYTES
export const RDMA_MEMORY_BYTES = GROUP_BYTES + (SLOTS.tokens.receives + SLOTS.tokens.sends) * RDMA_SLOT_BYTES
const RESOLVE_MS = 2000
const LISTEN_BACKLOG = 10
/** struct ibv_port_attr grows between releases. */
const PORT_ATTRIBUTES_BYTES = 128
const F_SETFL = 4
const PROT_READ_WRITE = 3
const MAP_PRIVATE_ANONYMOUS = 0x22
const MAP_FIXED = 0x10
const { rdma_cm_id: ID, rdma_cm_event: EVENT } = RDMA_LAYOUT

/** The buffers are not V8's, because a device may write to them after this thread has crashed. Addresses are reused. */
const spareMemory: Uint8Array[] = []

function mapMemory(): Uint8Array {
  const address = native().mmap(null, RDMA_MEMORY_BYTES, PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS, -1, 0)
  return new Uint8Array(viewMemory(BigInt(checkResult(address, 'mmap')), RDMA_MEMORY_BYTES))
}

function releaseMemory(memory: Uint8Array): void {
  native().mmap(memory, memory.length, PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS | MAP_FIXED, -1, 0)
  spareMemory.push(memory)
}

function sockaddr(address: Uint8Array, port: number): Uint8Array {
  const bytes = new Uint8Array(SOCKADDR_SIZE)
  encodeSockaddr(bytes, 0, address, port)
  return bytes
}

export interface RdmaAddresses {
  readonly local: Uint8Array
  readonly group: Uint8Array
  readonly port: number
}

export class RdmaPort {
  readonly eventFd: number
  readonly completionFd: number
  readonly gid: Uint8Array
  readonly group: RdmaQueue
  readonly tokens: RdmaQueue
  readonly destinations: Partial<Record<'group' | 'lookup', RdmaDestination>> = {}
  readonly #addresses: RdmaAddresses
  /** Run in reverse order by `close`. */
  readonly #releases: (() => unknown)[] = []
  readonly #events: number
  readonly #completions: number
  readonly #domain: number
  readonly #groupId: number
  readonly #result = Buffer.alloc(8)
  readonly #unused = Buffer.alloc(8)
  /** Address handles that a send in flight may still use. */
  readonly #retired: number[] = []
  #lookupId = 0

  constructor(addresses: RdmaAddresses) {
    this.#addresses = addresses
    try {
      this.#events = this.#own('rdma_destroy_event_channel', rdmaCreate('rdma_create_event_channel'))
      const [listener, groupId, tokenId] = [addresses.port, 0, 0].map(port =>
        this.#bind(this.#own('rdma_destroy_id', this.#createId()), port),
      )
      this.#groupId = groupId!
      this.gid = peekBytes(this.#groupId + ID['route.addr.addr.ibaddr.sgid'], 16)
      const context = peekPointer(this.#groupId + ID.verbs)
      const domain = this.#own('ibv_dealloc_pd', rdmaCreate('ibv_alloc_pd', context))
      this.#domain = domain
      this.#releases.push(() => this.#destroyHandles())
      const memory = spareMemory.pop() ?? mapMemory()
      this.#releases.push(() => releaseMemory(memory))
      const region = rdmaCreate(
        'ibv_reg_mr',
        domain,
        addressOf(memory),
        memory.length,
        RDMA_CONSTANTS.IBV_ACCESS_LOCAL_WRITE,
      )
      const memoryKey = peekInt(this.#own('ibv_dereg_mr', region) + RDMA_LAYOUT.ibv_mr.lkey)
      this.#completions = this.#own('ibv_destroy_comp_channel', rdmaCreate('ibv_create_comp_channel', context))
      const createQueue = (id: number, bytes: Uint8Array, slots: typeof SLOTS.group): RdmaQueue => {
        const completions = (entries: number): number =>
          this.#own('ibv_destroy_cq', rdmaCreate('ibv_create_cq', context, entries, 0, this.#completions, 0))
        const queues = { sendCompletions: completions(slots.sends), receiveCompletions: completions(slots.receives) }
        const queue = new RdmaQueue({ id, domain, bytes, memoryKey, ...slots, ...queues })
        this.#own('rdma_destroy_qp', id)
        return queue
      }
      this.group = createQueue(this.#groupId, memory, SLOTS.group)
      this.tokens = createQueue(tokenId!, memory.subarray(GROUP_BYTES), SLOTS.tokens)
      this.#releases.push(
        () => this.leaveGroup(),
        () => this.endLookup(),
      )
      rdmaCall('rdma_listen', listener!, LISTEN_BACKLOG)
      this.eventFd = peekInt(this.#events + RDMA_LAYOUT.rdma_event_channel.fd)
      this.completionFd = peekInt(this.#completions + RDMA_LAYOUT.ibv_comp_channel.fd)
      for (const fd of [this.eventFd, this.completionFd])
        checkResult(native().fcntl(fd, F_SETFL, BigInt(Socket.NONBLOCK)), 'fcntl')
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** The size of the largest datagram. */
  queryMtu(): number {
    const attributes = Buffer.alloc(PORT_ATTRIBUTES_BYTES)
    const id = this.#groupId
    rdmaCall('ibv_query_port', peekPointer(id + ID.verbs), peekBytes(id + ID.port_num, 1)[0]!, attributes)
    return 128 << attributes.readInt32LE(RDMA_LAYOUT.ibv_port_attr.active_mtu)
  }

  resolveGroup(): void {
    rdmaCall('rdma_resolve_addr', this.#groupId, 0, sockaddr(this.#addresses.group, 0), RESOLVE_MS)
  }

  joinGroup(): void {
    rdmaCall('rdma_join_multicast', this.#groupId, sockaddr(this.#addresses.group, 0), 0)
  }

  /** Has no effect unless the group was joined. */
  leaveGroup(): void {
    rdma().rdma_leave_multicast(this.#groupId, sockaddr(this.#addresses.group, 0))
    this.#retire('group')
  }

  startLookup(address: Uint8Array): void {
    this.#lookupId = this.#createId()
    rdmaCall('rdma_resolve_addr', this.#bind(this.#lookupId, 0), 0, sockaddr(address, this.#addresses.port), RESOLVE_MS)
  }

  resolveRoute(): void {
    rdmaCall('rdma_resolve_route', this.#lookupId, RESOLVE_MS)
  }

  connect(): void {
    rdmaCall('rdma_connect', this.#lookupId, Buffer.alloc(RDMA_LAYOUT.rdma_conn_param.size))
  }

  /** Forgets the lookup and its answer. Its pending events are dropped. */
  endLookup(): void {
    if (this.#lookupId !== 0) rdma().rdma_destroy_id(this.#lookupId)
    this.#lookupId = 0
    this.#retire('lookup')
  }

  /** Reads one event. It answers the lookups of other nodes, and stores the destination of a join or a lookup. */
  nextEvent(): CmEvent | undefined {
    if (rdma().rdma_get_cm_event(this.#events, this.#result) !== 0) {
      const error = errno()
      if (error === Errno.EAGAIN) return undefined
      throw sysError(error, 'rdma_get_cm_event')
    }
    const event = peekBytes(this.#resultPointer, EVENT['param.ud.qkey'] + 4)
    rdmaCall('rdma_ack_cm_event', this.#resultPointer)
    const id = Number(event.readBigUInt64LE(EVENT.id))
    const source = id === this.#groupId ? 'group' : id === this.#lookupId ? 'lookup' : 'other'
    const kind = CM_EVENTS[event.readInt32LE(EVENT.event)]
    if (kind === 'CONNECT_REQUEST') this.#accept(id)
    if (source !== 'other' && (kind === 'MULTICAST_JOIN' || kind === 'ESTABLISHED')) {
      const handle = rdma().ibv_create_ah(this.#domain, event.subarray(EVENT['param.ud.ah_attr']))
      if (handle === 0)
        return { source, kind: source === 'group' ? 'MULTICAST_ERROR' : 'CONNECT_ERROR', status: -errno() }
      this.#retire(source)
      const queuePair = event.readUInt32LE(EVENT['param.ud.qp_num'])
      this.destinations[source] = { handle, queuePair, key: event.readUInt32LE(EVENT['param.ud.qkey']) }
    }
    return kind && { source, kind, status: event.readInt32LE(EVENT.status) }
  }

  /** Call this when `completionFd` is readable, and then read both queues. */
  rearm(): void {
    const library = rdma()
    while (library.ibv_get_cq_event(this.#completions, this.#result, this.#unused) === 0)
      library.ibv_ack_cq_events(this.#resultPointer, 1)
    this.group.arm()
    this.tokens.arm()
  }

  completeSends(): void {
    this.group.completeSends()
    this.tokens.completeSends()
    if (this.group.inFlight + this.tokens.inFlight === 0) this.#destroyHandles()
  }

  close(): void {
    while (this.#releases.length > 0) this.#releases.pop()!()
  }

  get #resultPointer(): number {
    return Number(this.#result.readBigUInt64LE())
  }

  #own(release: RdmaFunction, pointer: number): number {
    this.#releases.push(() => rdma()[release](pointer))
    return pointer
  }

  #createId(): number {
    rdmaCall('rdma_create_id', this.#events, this.#result, 0, RDMA_CONSTANTS.RDMA_PS_UDP)
    return this.#resultPointer
  }

  #bind(id: number, port: number): number {
    rdmaCall('rdma_bind_addr', id, sockaddr(this.#addresses.local, port))
    // A loopback address binds without a device.
    if (peekPointer(id + ID.verbs) === 0) throw sysError(Errno.ENODEV, 'rdma_bind_addr')
    return id
  }

  /** If this fails, the other node's lookup fails too, and is repeated. */
  #accept(id: number): void {
    const parameters = Buffer.alloc(RDMA_LAYOUT.rdma_conn_param.size)
    parameters.writeInt32LE(this.tokens.number, RDMA_LAYOUT.rdma_conn_param.qp_num)
    rdma().rdma_accept(id, parameters)
    rdma().rdma_destroy_id(id)
  }

  #retire(name: 'group' | 'lookup'): void {
    const destination = this.destinations[name]
    if (destination !== undefined) this.#retired.push(destination.handle)
    delete this.destinations[name]
  }

  #destroyHandles(): void {
    while (this.#retired.length > 0) rdma().ibv_destroy_ah(this.#retired.pop()!)
  }
}
