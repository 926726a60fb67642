// Forged multicast payloads: process-group packets whose counts, lengths and fragment numbers range from valid to
// absurd. They carry messages for the sync barrier and for known and unknown services. Input: a random generator and
// the observed group names and rings. Output: the bytes after a multicast header. Must not depend on how payloads reach
// the ring.

import { CMAP_MCAST_LENGTH_MAX, CmapReason, writeCmapMcast } from '../../base/wire/cmap.js'
import {
  CPG_DOWN_LIST_LENGTH,
  CPG_NAME_MAX,
  CpgFunction,
  type CpgProcess,
  cpgJoinListLength,
  writeCpgDownList,
  writeCpgDownListOld,
  writeCpgJoinList,
  writeCpgMcastHeader,
  writeCpgPartialMcastHeader,
  writeCpgProc,
} from '../../base/wire/cpg.js'
import { DIRECT_RECEIPT_TYPE } from '../../base/wire/cpg-safety-ipc.js'
import { writeU16, writeU32 } from '../../base/wire/cursor.js'
import { createRingId, type WireGeneration } from '../../base/wire/generation.js'
import {
  GROUP_SERVICES,
  GROUP_SYNC,
  GROUP_SYNC_V2,
  packetDataOffset,
  writeGroupHeader,
  writePacketHeader,
  writePieceLength,
} from '../../base/wire/pg.js'
import { messageId, SERVICE_COUNT_MAX, SERVICE_HEADER_LENGTH, writeServiceHeader } from '../../base/wire/service.js'
import { type ServiceWire, serviceWireOf } from '../../base/wire/service-wire.js'
import { SERVICE_BUILD_ENTRIES_MAX, SyncMessage, writeBarrier, writeServiceBuild } from '../../base/wire/sync.js'
import type { Values } from './values.js'

/** The categories under which forged payloads are counted. */
export const PAYLOADS = ['pg', 'sync', 'cpg', 'cmap', 'other service'] as const
export type Payload = (typeof PAYLOADS)[number]

const PIECES_MAX = 5
const ANY_LENGTH_MAX = 200
/** Longer than any message header. Corrupting a byte within this length is likely to hit a field. */
const FIELDS_LENGTH = 240
const MESSAGE_ROOM = 8192
/** The magic and the version of a replica's message, and its type. */
const RECEIPT_START = Uint8Array.of(0x52, 0x4d, 2, DIRECT_RECEIPT_TYPE)

export class PayloadForge {
  /** The category of the most recently written payload. */
  about: Payload = 'pg'
  readonly #values: Values
  readonly #message = new Uint8Array(MESSAGE_ROOM)
  readonly #ring = createRingId()
  /** The group names that the simulated clients use. */
  readonly #groups: readonly Uint8Array[]
  readonly #pids: () => number
  readonly #generation: WireGeneration
  readonly #wire: ServiceWire
  /** Counts sync messages, to alternate between the two sync groups in generations that have both. */
  #syncs = 0

  constructor(values: Values, groups: readonly Uint8Array[], pids: () => number, generation: WireGeneration) {
    this.#values = values
    this.#groups = groups
    this.#pids = pids
    this.#generation = generation
    this.#wire = serviceWireOf(generation.name)
  }

  /** Writes a payload of at most `room` bytes and returns its length. */
  write(buf: Uint8Array, off: number, room: number, little: boolean): number {
    const { prng } = this.#values
    const count = prng.chance(0.7) ? 1 : prng.int(PIECES_MAX)
    let data = off + packetDataOffset(count)
    this.about = 'pg'
    for (let i = 0; i < count; i++) {
      const length = Math.min(this.#writeMessage(little), off + room - data)
      if (length < 0) return this.#writeNoise(buf, off, room)
      buf.set(this.#message.subarray(0, length), data)
      writePieceLength(buf, off, i, length, little)
      data += length
    }
    const [fragmented, continuation] = this.#fragmentation()
    writePacketHeader(buf, off, fragmented, continuation, count, little)
    return this.#spoil(buf, off, data - off, room, count, little)
  }

  /** Writes the payload of a direct message, which is one service message, and returns its length. */
  writeDirect(buf: Uint8Array, off: number, little: boolean): number {
    const { prng } = this.#values
    const length = prng.chance(0.5) ? this.#writeReceipt(buf, off, little) : this.#writeService(buf, off, little)
    if (prng.chance(0.3)) writeU32(buf, off + prng.int(Math.min(length, FIELDS_LENGTH)), this.#values.u32(), little)
    return length
  }

  #writeReceipt(buf: Uint8Array, off: number, little: boolean): number {
    const { group, pid } = this.#process()
    const length = this.#values.prng.int(ANY_LENGTH_MAX)
    const header = writeCpgMcastHeader(group, pid, length, this.#values.nodeId(), 1, buf, off, little)
    buf.fill(0x41, off + header, off + header + length)
    buf.set(RECEIPT_START, off + header)
    return header + length
  }

  /** Chooses the fragment fields. Most packets are unfragmented, because only complete messages reach the services. */
  #fragmentation(): readonly [number, number] {
    const { prng } = this.#values
    if (prng.chance(0.8)) return [0, 0]
    return [prng.pick([0, 1, 2, 255, prng.int(256)]), prng.pick([0, 1, 2, 255, prng.int(256)])]
  }

  #spoil(buf: Uint8Array, off: number, length: number, room: number, count: number, little: boolean): number {
    const { prng } = this.#values
    if (prng.chance(0.75)) return length
    this.about = 'pg'
    switch (prng.int(4)) {
      case 0: // a number of pieces that are not there
        writeU16(buf, off + 6, this.#values.u32() & 0xffff, little)
        return length
      case 1: // a piece longer or shorter than it is
        if (count > 0) writePieceLength(buf, off, prng.int(count), this.#values.u32() & 0xffff, little)
        return length
      case 2:
        return prng.int(length + 1)
      default:
        return Math.min(room, length + prng.int(ANY_LENGTH_MAX))
    }
  }

  #writeNoise(buf: Uint8Array, off: number, room: number): number {
    const { prng } = this.#values
    const length = prng.int(Math.min(room, ANY_LENGTH_MAX))
    for (let i = 0; i < length; i++) buf[off + i] = prng.u32()
    return length
  }

  /** Writes a message with its group header to `#message`. */
  #writeMessage(little: boolean): number {
    const { prng } = this.#values
    const buf = this.#message
    const sync = prng.chance(0.3)
    const header = writeGroupHeader(sync === prng.chance(0.05) ? GROUP_SERVICES : this.#syncGroup(), buf, 0, little)
    const length = sync ? this.#writeSync(buf, header, little) : this.#writeService(buf, header, little)
    if (!sync) this.#wire.toRing(buf, header, little)
    if (prng.chance(0.3)) this.#spoilMessage(buf, header, length, little)
    return prng.chance(0.1) ? prng.int(header + length + 1) : header + length
  }

  #spoilMessage(buf: Uint8Array, header: number, length: number, little: boolean): void {
    const { prng } = this.#values
    switch (prng.int(3)) {
      case 0: // the group header
        writeU16(buf, prng.pick([0, 2]), this.#values.u32() & 0xffff, little)
        return
      case 1: // the size that the message gives itself
        writeU32(buf, header + 8, this.#values.u32(), little)
        return
      default: {
        const at = header + prng.int(Math.min(length, FIELDS_LENGTH))
        writeU32(buf, Math.min(at, MESSAGE_ROOM - 4), this.#values.u32(), little)
      }
    }
  }

  #syncGroup(): Uint8Array {
    return this.#wire.sync.ownGroup && ++this.#syncs % 2 === 0 ? GROUP_SYNC_V2 : GROUP_SYNC
  }

  #writeSync(buf: Uint8Array, off: number, little: boolean): number {
    const { prng } = this.#values
    const { layout, ownGroup } = this.#wire.sync
    this.about = 'sync'
    this.#values.ring(this.#ring)
    const generation = this.#generation
    this.#ring.rep = generation.nodeIdOf(generation.processorOf(this.#ring.rep))
    if (prng.chance(0.5)) {
      const message = ownGroup && this.#syncs % 5 === 0 ? SyncMessage.determine : SyncMessage.barrier
      return writeBarrier({ ring: this.#ring }, buf, off, little, layout, message)
    }
    const count = prng.pick([0, 1, 3, prng.int(SERVICE_BUILD_ENTRIES_MAX + 1)])
    const services = Array.from({ length: count }, () => prng.int(prng.chance(0.7) ? 8 : SERVICE_COUNT_MAX))
    return writeServiceBuild({ ring: this.#ring, services, longLists: count % 2 === 0 }, buf, off, little, layout)
  }

  #writeService(buf: Uint8Array, off: number, little: boolean): number {
    const { prng } = this.#values
    const kind = prng.float()
    if (kind < 0.75) return this.#writeCpg(buf, off, little)
    if (kind < 0.85) {
      this.about = 'cmap'
      buf.fill(0, off, off + CMAP_MCAST_LENGTH_MAX)
      const configVersion = prng.pick([undefined, 0n, 1n, 2n ** 64n - 1n])
      return writeCmapMcast({ reason: prng.pick([CmapReason.sync, 77]), configVersion }, buf, off, little)
    }
    this.about = 'other service'
    const length = SERVICE_HEADER_LENGTH + prng.int(ANY_LENGTH_MAX)
    for (let i = SERVICE_HEADER_LENGTH; i < length; i++) buf[off + i] = prng.u32()
    const services = this.#wire.openais ? 10 : 8
    const id = messageId(prng.int(prng.chance(0.8) ? services : 0x10000), prng.int(prng.chance(0.8) ? 8 : 0x10000))
    writeServiceHeader(buf, off, id, prng.chance(0.5) ? length : this.#values.u32(), little)
    return length
  }

  #writeCpg(buf: Uint8Array, off: number, little: boolean): number {
    const { prng } = this.#values
    this.about = 'cpg'
    const process = this.#process()
    const nodeId = this.#values.nodeId()
    switch (prng.int(7)) {
      case 0:
        return writeCpgProc(CpgFunction.procJoin, { ...process, reason: this.#values.u32() & 7 }, buf, off, little)
      case 1:
        return writeCpgProc(CpgFunction.procLeave, { ...process, reason: this.#values.u32() & 7 }, buf, off, little)
      case 2: {
        const most = Math.floor(
          (MESSAGE_ROOM / 2 - cpgJoinListLength(0)) / (cpgJoinListLength(1) - cpgJoinListLength(0)),
        )
        const list = Array.from({ length: prng.pick([0, 1, 3, prng.int(most)]) }, () => this.#process())
        return writeCpgJoinList(list, buf, off, little)
      }
      case 3:
        return this.#writeData(
          buf,
          off,
          writeCpgMcastHeader(process.group, process.pid, this.#dataLength(), nodeId, 1, buf, off, little),
        )
      case 4: {
        const total = this.#values.u32()
        const part = prng.pick([1, 2, 3, 0, 4])
        const { group, pid } = process
        const length = this.#dataLength()
        return this.#writeData(
          buf,
          off,
          writeCpgPartialMcastHeader(group, pid, part, total, length, nodeId, 1, buf, off, little),
        )
      }
      case 5: {
        const left = this.#values.processors()
        buf.fill(0, off, off + CPG_DOWN_LIST_LENGTH)
        return writeCpgDownList({ oldMembers: this.#values.u32(), left }, buf, off, little)
      }
      default:
        return writeCpgDownListOld(this.#values.processors(), buf, off, little)
    }
  }

  #dataLength(): number {
    const { prng } = this.#values
    return prng.chance(0.8) ? prng.int(ANY_LENGTH_MAX) : this.#values.u32()
  }

  /** Appends data after a header, which may declare a different length. */
  #writeData(buf: Uint8Array, off: number, header: number): number {
    const length = this.#values.prng.int(ANY_LENGTH_MAX)
    buf.fill(0x41, off + header, off + header + length)
    return header + length
  }

  #process(): CpgProcess {
    const { prng } = this.#values
    if (prng.chance(0.6)) return { group: prng.pick(this.#groups), pid: this.#pids() }
    const group = new Uint8Array(prng.chance(0.5) ? prng.int(12) : prng.int(CPG_NAME_MAX + 1))
    for (let i = 0; i < group.length; i++) group[i] = prng.u32()
    return { group, pid: this.#values.u32() }
  }
}
