// The messages that synchronise the services of a ring (spec: totem 10.2, legacy 8). In: messages without the group
// header, and the originator's byte order. Out: reusable records. Does not decide when they are sent. Unlike C nodes,
// this code converts all of them between byte orders.

import { readS32, readU32, readU64, writeU32, writeU64 } from './cursor.js'
import { createRingId, type RingId } from './generation.js'
import { SERVICE_COUNT_MAX, SERVICE_HEADER_LENGTH, writeServiceHeader } from './service.js'

/** The synchronisation message ids. `determine` only announces that its sender is a member; 1.4 rings require it. */
export const SyncMessage = { barrier: 0, serviceBuild: 1, determine: 2 } as const
export type SyncMessageId = (typeof SyncMessage)[keyof typeof SyncMessage]

/** The layout of the synchronisation messages in one protocol version. */
export interface SyncLayout {
  /** True if the message header starts with the size instead of the id. */
  readonly sizeFirst: boolean
  /** Offset of the ring's sequence number. */
  readonly ringSeq: number
  /** The length of all messages except a service build, whose list starts at this offset. */
  readonly barrierLength: number
}

// Barrier:        0 header | 16 rep u32 | 20 seq u64 (packed) | 28 pad | 32
// Service build:  ... as above ...                            | 32 entries s32 | 36 pad | 40 ids s32[128] | 552
export const SYNC_LAYOUT: SyncLayout = { sizeFirst: false, ringSeq: 20, barrierLength: 32 }
// Barrier:        0 header | 16 rep u32 | 20 family u16, address[16] | 38 seq u64 | 46 pad | 48
// Service build:  ... as above ...      | 48 entries s32 | 52 pad | 56 ids s32[128] | 568
export const SYNC_LAYOUT_24: SyncLayout = { sizeFirst: false, ringSeq: 38, barrierLength: 48 }
export const SYNC_LAYOUT_14: SyncLayout = { sizeFirst: true, ringSeq: 38, barrierLength: 48 }

const SYNC_RING_REP = 16
const SYNC_RING_ADDRESS = 20
/** The offset of the service ids in a service build, counted from the end of its barrier part. */
const BUILD_IDS = 8
/** The maximum number of service ids in a service build message. */
export const SERVICE_BUILD_ENTRIES_MAX = 128
/**
 * The last id slot, which the C engine sets to 0 and never reads, holds the mark 'long'. It means that the sender can
 * handle any number of members of one group joining or leaving at once. A C node overruns its memory beyond
 * CPG_MEMBERS_MAX.
 */
const BUILD_MARK = BUILD_IDS + 127 * 4
const LONG_LISTS_MARK = 0x676e6f6c

/** The lengths of a barrier and of a service build in 3.x. */
export const BARRIER_LENGTH = SYNC_LAYOUT.barrierLength
export const SERVICE_BUILD_LENGTH = serviceBuildLength(SYNC_LAYOUT)

/** Returns the length of a service build message. It is always sent at full length, because C nodes copy all of it. */
export function serviceBuildLength(layout: SyncLayout): number {
  return layout.barrierLength + BUILD_IDS + SERVICE_BUILD_ENTRIES_MAX * 4
}

/** A ring id in a synchronisation message. Its representative (`rep`) is a node id in every protocol version. */
export interface SyncRing extends RingId {
  /**
   * Generations before 3.x also name the representative by its address, which is compared byte by byte. After a read,
   * this is a view into the message, valid only as long as the message is.
   */
  address?: Uint8Array | undefined
}

export interface Barrier {
  ring: SyncRing
}

export interface ServiceBuild {
  ring: SyncRing
  services: number[]
  /** True if the sender supports process groups larger than the C engine's member limit. */
  longLists: boolean
}

export function createBarrier(): Barrier {
  return { ring: createRingId() }
}

export function createServiceBuild(): ServiceBuild {
  return { ring: createRingId(), services: [], longLists: false }
}

/** Returns the id of a synchronisation message; -1 if it is unknown or too short. */
export function checkSyncMessage(
  buf: Uint8Array,
  off: number,
  len: number,
  little: boolean,
  layout: SyncLayout = SYNC_LAYOUT,
): SyncMessageId | -1 {
  if (len < SERVICE_HEADER_LENGTH) return -1
  const first = readS32(buf, off, little)
  const second = readS32(buf, off + 8, little)
  const id = layout.sizeFirst ? second : first
  const size = layout.sizeFirst ? first : second
  if (size < SERVICE_HEADER_LENGTH || size > len) return -1
  switch (id) {
    case SyncMessage.barrier:
    case SyncMessage.determine:
      return len >= layout.barrierLength ? id : -1
    case SyncMessage.serviceBuild:
      return len >= serviceBuildLength(layout) ? id : -1
    default:
      return -1
  }
}

/** Decodes a barrier or `determine` message, which share one layout. Returns false if it is malformed. */
export function readBarrier(
  buf: Uint8Array,
  off: number,
  len: number,
  little: boolean,
  into: Barrier,
  layout: SyncLayout = SYNC_LAYOUT,
): boolean {
  const id = checkSyncMessage(buf, off, len, little, layout)
  return id !== -1 && id !== SyncMessage.serviceBuild && readRing(buf, off, little, into.ring, layout)
}

export function writeBarrier(
  barrier: Barrier,
  buf: Uint8Array,
  off: number,
  little: boolean,
  layout: SyncLayout = SYNC_LAYOUT,
  id: typeof SyncMessage.barrier | typeof SyncMessage.determine = SyncMessage.barrier,
): number {
  writeHeader(buf, off, id, layout.barrierLength, little, layout)
  writeRing(buf, off, barrier.ring, little, layout)
  return layout.barrierLength
}

export function readServiceBuild(
  buf: Uint8Array,
  off: number,
  len: number,
  little: boolean,
  into: ServiceBuild,
  layout: SyncLayout = SYNC_LAYOUT,
): boolean {
  if (checkSyncMessage(buf, off, len, little, layout) !== SyncMessage.serviceBuild) return false
  if (!readRing(buf, off, little, into.ring, layout)) return false
  const list = off + layout.barrierLength
  const entries = readU32(buf, list, little)
  if (entries > SERVICE_BUILD_ENTRIES_MAX) return false
  into.services.length = entries
  for (let i = 0; i < entries; i++) {
    const id = readS32(buf, list + BUILD_IDS + i * 4, little)
    if (id < 0 || id >= SERVICE_COUNT_MAX) return false
    into.services[i] = id
  }
  into.longLists = entries < SERVICE_BUILD_ENTRIES_MAX && readU32(buf, list + BUILD_MARK, little) === LONG_LISTS_MARK
  return true
}

/**
 * Writes a service build message. It may list at most SERVICE_BUILD_ENTRIES_MAX services, with ids below
 * SERVICE_COUNT_MAX.
 */
export function writeServiceBuild(
  build: ServiceBuild,
  buf: Uint8Array,
  off: number,
  little: boolean,
  layout: SyncLayout = SYNC_LAYOUT,
): number {
  const length = serviceBuildLength(layout)
  const list = off + layout.barrierLength
  writeHeader(buf, off, SyncMessage.serviceBuild, length, little, layout)
  writeRing(buf, off, build.ring, little, layout)
  buf.fill(0, list, off + length)
  writeU32(buf, list, build.services.length, little)
  if (build.longLists) writeU32(buf, list + BUILD_MARK, LONG_LISTS_MARK, little)
  for (let i = 0; i < build.services.length; i++) {
    writeU32(buf, list + BUILD_IDS + i * 4, build.services[i]!, little)
  }
  return length
}

function writeHeader(
  buf: Uint8Array,
  off: number,
  id: number,
  size: number,
  little: boolean,
  { sizeFirst }: SyncLayout,
): void {
  if (sizeFirst) writeServiceHeader(buf, off, size, id, little)
  else writeServiceHeader(buf, off, id, size, little)
}

function readRing(buf: Uint8Array, off: number, little: boolean, into: SyncRing, { ringSeq }: SyncLayout): boolean {
  const seq = readU64(buf, off + ringSeq, little)
  if (seq < 0) return false
  into.rep = readU32(buf, off + SYNC_RING_REP, little)
  into.seq = seq
  if (ringSeq > SYNC_RING_ADDRESS) into.address = buf.subarray(off + SYNC_RING_ADDRESS, off + ringSeq)
  return true
}

function writeRing(buf: Uint8Array, off: number, ring: SyncRing, little: boolean, layout: SyncLayout): void {
  const { ringSeq, barrierLength } = layout
  writeU32(buf, off + SYNC_RING_REP, ring.rep, little)
  buf.fill(0, off + SYNC_RING_ADDRESS, off + barrierLength)
  if (ringSeq > SYNC_RING_ADDRESS && ring.address !== undefined) buf.set(ring.address, off + SYNC_RING_ADDRESS)
  writeU64(buf, off + ringSeq, ring.seq, little)
}
