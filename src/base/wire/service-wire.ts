// The differences between wire generations above the ring layer: the order of header fields, the numbers of services
// and functions, and the kind of synchronisation (spec: legacy 7 to 9, 20). Services use only the 3.x message format
// (service.ts); messages are translated when sent and received. The object is chosen once, when a node is created. Does
// not interpret the services' messages.

import { readS32 } from './cursor.js'
import {
  checkServiceMessage,
  functionOf,
  messageId,
  SERVICE_COUNT_MAX,
  SERVICE_HEADER_LENGTH,
  ServiceId,
  type ServiceName,
  serviceOf,
  writeServiceHeader,
} from './service.js'
import { SYNC_LAYOUT, SYNC_LAYOUT_14, SYNC_LAYOUT_24, type SyncLayout } from './sync.js'

/** How a ring is synchronised (spec: legacy 8). */
export interface SyncScheme {
  readonly layout: SyncLayout
  /**
   * The wire numbers of the services that are synchronised first. Every node takes part for these, even if it lacks the
   * service. If omitted, all services are on the lists that the nodes exchange.
   */
  readonly first?: readonly number[]
  /** If true, service lists and the barriers after them go to group `syncv2`; otherwise to `sync`. */
  readonly ownGroup: boolean
}

/** The properties of a service in one wire generation. */
interface ServiceEntry {
  /** The service's number on the wire. For services that send nothing, it only determines their order. */
  readonly number: number
  /** The number of its functions that match those of 3.x; 0 if the service sends no cluster messages. */
  readonly functions: number
  /** Whether the nodes synchronise it together. */
  readonly synchronised?: boolean
}

interface ServiceWireOptions {
  /** If omitted, the services are the same as in 3.x. */
  readonly services?: Partial<Record<ServiceName, ServiceEntry>>
  /** True if the message header starts with the size, and has the id at offset 8. */
  readonly sizeFirst: boolean
  readonly sync: SyncScheme
  /** If true, pload and votequorum use their older messages, and votes are exchanged outside the synchronisation. */
  readonly oldMessages: boolean
  /** True if nodes must send the synchronisation messages of the openais services CLM and EVT. */
  readonly openais: boolean
}

/** A service number that no protocol version uses. */
const NO_SERVICE = SERVICE_COUNT_MAX - 1

export class ServiceWire {
  readonly sync: SyncScheme
  readonly oldMessages: boolean
  readonly openais: boolean
  /**
   * True if some 3.x services or functions are missing or encoded differently in this protocol version; see `speaks`
   * and `toRing`.
   */
  readonly differs: boolean
  readonly #sizeFirst: boolean
  /** The service entries, indexed by ServiceId. */
  readonly #entries: readonly (ServiceEntry | undefined)[]
  /** Maps a service's number on the wire to its ServiceId. */
  readonly #ids: readonly number[]

  constructor(options: ServiceWireOptions) {
    this.sync = options.sync
    this.oldMessages = options.oldMessages
    this.openais = options.openais
    this.differs = options.services !== undefined
    this.#sizeFirst = options.sizeFirst
    const entries = new Array<ServiceEntry | undefined>(SERVICE_COUNT_MAX).fill(undefined)
    const ids = new Array<number>(SERVICE_COUNT_MAX).fill(NO_SERVICE)
    for (const [name, entry] of Object.entries(options.services ?? {})) {
      const id = ServiceId[name as ServiceName]
      entries[id] = entry
      ids[entry.number] = id
    }
    this.#entries = entries
    this.#ids = ids
  }

  /** The number by which the nodes of the ring know a service. */
  numberOf(service: number): number {
    return this.differs ? (this.#entries[service]?.number ?? NO_SERVICE) : service
  }

  /** Whether the nodes of the ring synchronise this service together. */
  synchronises(service: number): boolean {
    return !this.differs || this.#entries[service]?.synchronised === true
  }

  /** Whether the other nodes understand messages of this id. */
  speaks(id: number): boolean {
    return !this.differs || functionOf(id) < (this.#entries[serviceOf(id)]?.functions ?? 0)
  }

  /**
   * The 3.x id of a message received from the ring; -1 if it is malformed. A message that 3.x does not have gets the id
   * of a nonexistent service.
   */
  identify(buf: Uint8Array, off: number, len: number, little: boolean): number {
    if (!this.#sizeFirst) return checkServiceMessage(buf, off, len, little)
    // Ignore the leading size field, which 1.4 leaves uninitialized in some messages.
    if (len < SERVICE_HEADER_LENGTH) return -1
    const id = readS32(buf, off + 8, little)
    if (id < 0 || serviceOf(id) >= SERVICE_COUNT_MAX) return -1
    const known = messageId(this.#ids[serviceOf(id)]!, functionOf(id))
    return this.speaks(known) ? known : messageId(NO_SERVICE, 0)
  }

  /** Converts an outgoing message's header to the wire format, in place. Only for ids for which `speaks` is true. */
  toRing(buf: Uint8Array, off: number, little: boolean): void {
    if (!this.#sizeFirst) return
    const id = readS32(buf, off, little)
    const size = readS32(buf, off + 8, little)
    writeServiceHeader(buf, off, size, messageId(this.numberOf(serviceOf(id)), functionOf(id)), little)
  }

  /** Undoes `toRing`. */
  fromRing(buf: Uint8Array, off: number, little: boolean): void {
    if (!this.#sizeFirst) return
    const size = readS32(buf, off, little)
    const id = readS32(buf, off + 8, little)
    writeServiceHeader(buf, off, messageId(this.#ids[serviceOf(id)]!, functionOf(id)), size, little)
  }
}

export const SERVICE_WIRE = new ServiceWire({
  sizeFirst: false,
  sync: { layout: SYNC_LAYOUT, ownGroup: false },
  oldMessages: false,
  openais: false,
})

const WIRE_24 = new ServiceWire({
  services: {
    cmap: { number: 0, functions: 1, synchronised: true },
    cfg: { number: 1, functions: 4 },
    cpg: { number: 2, functions: 7, synchronised: true },
    quorum: { number: 3, functions: 0 },
    pload: { number: 4, functions: 2 },
    votequorum: { number: 5, functions: 4, synchronised: true },
    mon: { number: 6, functions: 0 },
    wd: { number: 7, functions: 0 },
  },
  sizeFirst: false,
  sync: { layout: SYNC_LAYOUT_24, ownGroup: false },
  oldMessages: false,
  openais: false,
})

const WIRE_14 = {
  services: {
    clm: { number: 1, functions: 1, synchronised: true },
    evt: { number: 4, functions: 2, synchronised: true },
    cfg: { number: 7, functions: 3 },
    cpg: { number: 8, functions: 6, synchronised: true },
    cmap: { number: 11, functions: 0 },
    quorum: { number: 12, functions: 0 },
    pload: { number: 13, functions: 2 },
    votequorum: { number: 15, functions: 3 },
    mon: { number: 20, functions: 0 },
    wd: { number: 21, functions: 0 },
  },
  sizeFirst: true,
  oldMessages: true,
  openais: true,
} as const

/** `compatibility` of corosync.conf, which all nodes of a 1.4 ring have in common. */
export type Compatibility = 'whitetank' | 'none'

/** The services that a whitetank-compatible ring synchronises first: CLM, AMF, CKPT and EVT of openais, and CPG. */
const WHITETANK_SERVICES = [1, 2, 3, 4, 8]

const WIRES: Readonly<Record<string, Readonly<Record<Compatibility, ServiceWire>>>> = {
  3: { whitetank: SERVICE_WIRE, none: SERVICE_WIRE },
  '2.4': { whitetank: WIRE_24, none: WIRE_24 },
  '1.4': {
    whitetank: new ServiceWire({
      ...WIRE_14,
      sync: { layout: SYNC_LAYOUT_14, first: WHITETANK_SERVICES, ownGroup: true },
    }),
    none: new ServiceWire({ ...WIRE_14, sync: { layout: SYNC_LAYOUT_14, ownGroup: true } }),
  },
}

/** The service wire for a WireGeneration name. Unknown names get that of 3.x. */
export function serviceWireOf(generation: string, compatibility: Compatibility = 'whitetank'): ServiceWire {
  return WIRES[generation]?.[compatibility] ?? SERVICE_WIRE
}
