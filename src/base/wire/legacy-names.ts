// Identifies processors and rings on a 1.4 or 2.4 ring, where a processor is named by its addresses, and a ring by its
// representative's (spec: legacy 2). In: address blocks of datagrams, in either byte order. Out: handles for the state
// machine, and the same blocks again, byte for byte. Does not know which messages contain the blocks.

import { readU16, readU32, writeU16, writeU32 } from './cursor.js'
import type { Processor, RingId } from './generation.js'
import { type InternedEntry, InternTable } from './intern-table.js'

// The byte layout of an address block:  0 node id u32 | 4 family u16 | 6 address[16], IPv4 in the first 4 | 22
export const ADDRESS_BLOCK_LENGTH = 22
const BLOCK_FAMILY = 4
const BLOCK_ADDRESS = 6
/** A processor name has two address blocks, for ring 0 and ring 1. */
export const PROCESSOR_BLOCKS_LENGTH = 2 * ADDRESS_BLOCK_LENGTH

/** Linux address family numbers. Other systems use a different one for IPv6, which senders do not convert. */
const FAMILY_NONE = 0
const FAMILY_IPV4 = 2
const FAMILY_IPV6 = 10
const IPV4_LENGTH = 4
const IPV6_LENGTH = 16

/** A processor's identity key: its family and address, padded with zeros. */
const KEY_LENGTH = 2 + IPV6_LENGTH

/**
 * The capacity of the processor table. It exceeds the processors that the state machine holds plus those that one
 * message can name.
 */
const PROCESSORS_MAX = 4096
const REPRESENTATIVES_MAX = 1024
const RECENT = 16

class KnownProcessor implements InternedEntry {
  readonly id: Processor
  readonly key: Uint8Array
  nodeId = 0
  /** True if this data comes from the processor itself, not from other nodes. */
  isFirstHand = false
  /** Both address blocks, in this node's byte order. */
  readonly blocks = new Uint8Array(PROCESSOR_BLOCKS_LENGTH)
  /** The processor's addresses on rings 0 and 1. */
  readonly addresses: (Uint8Array | undefined)[] = [undefined, undefined]

  constructor(id: Processor, key: Uint8Array) {
    this.id = id
    this.key = key
  }
}

class Representative implements InternedEntry {
  readonly id: number
  /** The address block in the ring id, in this node's byte order. */
  readonly key: Uint8Array
  /** The representative's address block without its node id. */
  readonly address: Uint8Array
  processor: Processor = 0

  constructor(id: number, key: Uint8Array) {
    this.id = id
    this.key = key
    this.address = key.subarray(BLOCK_FAMILY)
  }
}

export class LegacyNames {
  readonly self: Processor
  readonly #little: boolean
  readonly #nodeId: number
  readonly #processors = new InternTable(PROCESSORS_MAX, KEY_LENGTH, (id, key) => new KnownProcessor(id, key))
  /** The node ids of the processors, indexed by table slot. */
  readonly #nodeIds = new Uint32Array(PROCESSORS_MAX)
  readonly #representatives = new InternTable(
    REPRESENTATIVES_MAX,
    ADDRESS_BLOCK_LENGTH,
    (id, key) => new Representative(id, key),
  )
  readonly #ownRep: number
  #settled = false
  #held: readonly Processor[] = []
  /** The representatives of the rings that the state machine refers to. */
  #ringReps: readonly number[] = []
  /**
   * A cache of recently read processors, indexed by bits of their addresses. Nearly all messages come from a few
   * senders.
   */
  readonly #recent: (KnownProcessor | undefined)[] = Array(RECENT).fill(undefined)
  // Caches of the last lookups, which are nearly always repeated next.
  #lastRep: Representative | undefined
  #lastNamed: KnownProcessor | undefined

  readonly #blocks = new Uint8Array(PROCESSOR_BLOCKS_LENGTH)
  readonly #repBlock = new Uint8Array(ADDRESS_BLOCK_LENGTH)
  readonly #key = new Uint8Array(KEY_LENGTH)

  /** `own`: this node's addresses on ring 0 and 1. */
  constructor(littleEndian: boolean, nodeId: number, own: readonly Uint8Array[]) {
    this.#little = littleEndian
    this.#nodeId = nodeId
    const known = this.#learn(nodeId, own)
    if (known === undefined) throw new RangeError('a node of a legacy ring needs an IPv4 or IPv6 address')
    known.isFirstHand = true
    this.self = known.id
    this.#ownRep = this.repOf(known.id)
    this.hold([], [], false)
  }

  /** Starts a new datagram. The names in it stay valid until the next one starts, or longer if they are held. */
  beginMessage(): void {
    this.#processors.beginMessage()
    this.#representatives.beginMessage()
  }

  /**
   * Protects the processors and ring ids in use from eviction. If `settled`, the processors also keep their node ids.
   */
  hold(processors: readonly Processor[], rings: readonly RingId[], settled: boolean): void {
    this.#settled = settled
    this.#held = processors
    this.#lastNamed = undefined
    this.#ringReps = rings.map(({ rep }) => rep)
    this.#processors.hold([this.self, ...processors])
    this.#representatives.hold([this.#ownRep, ...this.#ringReps])
  }

  /** Orders processors by address family, then by address. */
  compare(a: Processor, b: Processor): number {
    const keyA = this.#known(a).key
    const keyB = this.#known(b).key
    for (let i = 0; i < KEY_LENGTH; i++) if (keyA[i] !== keyB[i]) return keyA[i]! - keyB[i]!
    return 0
  }

  /** The node id of a processor; 0 if it has been evicted. */
  nodeIdOf(processor: Processor): number {
    return this.#processors.get(processor)?.nodeId ?? 0
  }

  processorOfNode(nodeId: number): Processor {
    if (nodeId === this.#nodeId) return this.self
    if (nodeId === 0) return 0
    const last = this.#lastNamed
    if (last !== undefined && last.nodeId === nodeId && this.#processors.reuse(last)) return last.id
    // A node that has moved is also known under its old address.
    const held = this.#held.find(processor => this.nodeIdOf(processor) === nodeId)
    const named = held === undefined ? this.#processors.at(this.#nodeIds.indexOf(nodeId)) : this.#known(held)
    this.#lastNamed = named
    return named !== undefined && this.#processors.reuse(named) ? named.id : 0
  }

  addressOf(processor: Processor, ring: 0 | 1): Uint8Array | undefined {
    return this.#processors.get(processor)?.addresses[ring]
  }

  learn(nodeId: number, addresses: readonly Uint8Array[]): void {
    this.#learn(nodeId, addresses)
  }

  /** Changes this node's address on ring 1, and the node id in that block. */
  setSecondAddress(nodeId: number, address: Uint8Array): void {
    const own = this.#known(this.self)
    this.#blocks.set(own.blocks)
    this.#writeBlock(1, nodeId, address)
    this.#describe(own, this.#blocks)
  }

  /**
   * Reads the processor whose two address blocks are at `off`; 0 if they are malformed. `introduces`: the blocks
   * describe the message's own sender. If it is a ring member under another node id, it is rejected until the ring has
   * changed.
   */
  readProcessor(buf: Uint8Array, off: number, little: boolean, introduces: boolean): Processor {
    // Index the cache by the last byte of an IPv4 or IPv6 address.
    const place = (buf[off + BLOCK_ADDRESS + IPV4_LENGTH - 1]! ^ buf[off + ADDRESS_BLOCK_LENGTH - 1]!) % RECENT
    const recent = this.#recent[place]
    if (recent !== undefined && little === this.#little && startsWith(recent.blocks, buf, off)) {
      if ((recent.isFirstHand || !introduces) && this.#processors.reuse(recent)) return recent.id
    }
    this.#copyBlock(buf, off, little, this.#blocks, 0)
    this.#copyBlock(buf, off + ADDRESS_BLOCK_LENGTH, little, this.#blocks, ADDRESS_BLOCK_LENGTH)
    if (!isFamily(this.#familyAt(this.#blocks, ADDRESS_BLOCK_LENGTH), true)) return 0
    const known = this.#processorAt(this.#blocks)
    if (known === undefined || !this.#take(known, introduces)) return 0
    this.#recent[place] = known
    return known.id
  }

  /** Whether the name at `off` has this node's address on ring 0. */
  hasOwnAddress(buf: Uint8Array, off: number): boolean {
    return startsWith(this.addressOf(this.self, 0)!, buf, off + BLOCK_ADDRESS)
  }

  /** Writes a processor's name. `leaves` writes node id 0, which tells other nodes that it is leaving. */
  writeProcessor(processor: Processor, buf: Uint8Array, off: number, leaves: boolean): void {
    if (processor === 0) {
      buf.fill(0, off, off + PROCESSOR_BLOCKS_LENGTH)
      return
    }
    buf.set(this.#known(processor).blocks, off)
    if (leaves) writeU32(buf, off, 0, this.#little)
  }

  /** The `rep` of the ring id whose address block is at `off`; 0 if there is no address, -1 if it is malformed. */
  readRep(buf: Uint8Array, off: number, little: boolean): number {
    const last = this.#lastRep
    if (last !== undefined && little === this.#little && startsWith(last.key, buf, off)) {
      if (this.#representatives.reuse(last)) return last.id
    }
    const family = readU16(buf, off + BLOCK_FAMILY, little)
    if (family === FAMILY_NONE) return 0
    if (!isFamily(family, false)) return -1
    this.#copyBlock(buf, off, little, this.#repBlock, 0)
    const rep = this.#representatives.intern(this.#repBlock)
    this.#lastRep = rep
    return rep?.id ?? -1
  }

  writeRep(rep: number, buf: Uint8Array, off: number): void {
    if (rep === 0) {
      buf.fill(0, off, off + ADDRESS_BLOCK_LENGTH)
      return
    }
    const known = this.#representatives.get(rep)
    if (known === undefined) throw new RangeError(`${rep} is not a known ring representative`)
    buf.set(known.key, off)
  }

  processorOf(rep: number): Processor {
    const known = this.#representatives.get(rep)
    if (known === undefined) return 0
    if (this.#processors.get(known.processor) === undefined) known.processor = this.#processorAt(known.key)?.id ?? 0
    return known.processor
  }

  /**
   * The processor's `rep`. Ring ids in use take precedence, because its address block may have changed since they were
   * formed.
   */
  repOf(processor: Processor): number {
    for (const rep of this.#ringReps) if (this.processorOf(rep) === processor) return rep
    const block = this.#known(processor).blocks.subarray(0, ADDRESS_BLOCK_LENGTH)
    const known = this.#representatives.intern(block)
    if (known === undefined) throw new RangeError('there are too many rings')
    return known.id
  }

  ringAddressOf(nodeId: number): Uint8Array | undefined {
    const processor = this.processorOfNode(nodeId)
    return processor === 0 ? undefined : this.#representatives.get(this.repOf(processor))?.address
  }

  #known(processor: Processor): KnownProcessor {
    const known = this.#processors.get(processor)
    if (known === undefined) throw new RangeError(`${processor} is not a known processor`)
    return known
  }

  /** Registers a processor by its addresses. Returns undefined if the first address is invalid. */
  #learn(nodeId: number, addresses: readonly Uint8Array[]): KnownProcessor | undefined {
    this.#blocks.fill(0)
    for (const [ring, address] of addresses.slice(0, 2).entries()) this.#writeBlock(ring, nodeId, address)
    const known = this.#processorAt(this.#blocks)
    if (known !== undefined) this.#take(known, false)
    return known
  }

  #writeBlock(ring: number, nodeId: number, address: Uint8Array): void {
    const off = ring * ADDRESS_BLOCK_LENGTH
    writeU32(this.#blocks, off, nodeId, this.#little)
    writeU16(this.#blocks, off + BLOCK_FAMILY, familyOf(address), this.#little)
    this.#blocks.set(address, off + BLOCK_ADDRESS)
  }

  /**
   * Updates a processor from `#blocks`. Data from other nodes is used only until the processor has described itself,
   * and never while it is a member. Returns false if a member has changed its node id.
   */
  #take(known: KnownProcessor, introduces: boolean): boolean {
    const nodeId = readU32(this.#blocks, 0, this.#little)
    // Node id 0 marks a leave, which changes nothing else about the processor.
    if (nodeId === 0) return true
    if (startsWith(known.blocks, this.#blocks, 0)) {
      known.isFirstHand ||= introduces
      return true
    }
    const isSelf = known.id === this.self
    const isFixed = isSelf || (this.#settled && this.#processors.isHeld(known))
    if (!introduces) {
      if (!known.isFirstHand && !isFixed) this.#describe(known, this.#blocks)
      return true
    }
    if (isFixed && nodeId !== known.nodeId) return false
    // A forged message must not change this node's own name.
    if (isSelf) return true
    this.#describe(known, this.#blocks)
    known.isFirstHand = true
    return true
  }

  /** Returns the processor with the address in the first address block, or undefined if that block has no address. */
  #processorAt(blocks: Uint8Array): KnownProcessor | undefined {
    const family = this.#familyAt(blocks, 0)
    if (!isFamily(family, false)) return undefined
    const key = this.#key
    key.fill(0)
    writeU16(key, 0, family, false)
    const length = lengthOf(family)
    for (let i = 0; i < length; i++) key[2 + i] = blocks[BLOCK_ADDRESS + i]!
    const known = this.#processors.intern(key)
    if (known !== undefined && known.nodeId === 0) this.#describe(known, blocks)
    return known
  }

  /** Stores a processor's node id and addresses from one or two address blocks. */
  #describe(known: KnownProcessor, blocks: Uint8Array): void {
    known.nodeId = readU32(blocks, 0, this.#little)
    this.#nodeIds[this.#processors.placeOf(known)] = known.nodeId
    known.blocks.set(blocks)
    known.addresses[0] = this.#addressAt(known.blocks, 0)
    known.addresses[1] = this.#addressAt(known.blocks, ADDRESS_BLOCK_LENGTH)
  }

  #familyAt(blocks: Uint8Array, off: number): number {
    return readU16(blocks, off + BLOCK_FAMILY, this.#little)
  }

  #addressAt(blocks: Uint8Array, off: number): Uint8Array | undefined {
    const family = this.#familyAt(blocks, off)
    if (family === FAMILY_NONE) return undefined
    return blocks.subarray(off + BLOCK_ADDRESS, off + BLOCK_ADDRESS + lengthOf(family))
  }

  /**
   * Copies an address block into this node's byte order. The bytes after an IPv4 address are meaningless, but are part
   * of a ring id.
   */
  #copyBlock(buf: Uint8Array, off: number, little: boolean, to: Uint8Array, toOff: number): void {
    for (let i = 0; i < ADDRESS_BLOCK_LENGTH; i++) to[toOff + i] = buf[off + i]!
    if (little === this.#little) return
    writeU32(to, toOff, readU32(buf, off, little), this.#little)
    writeU16(to, toOff + BLOCK_FAMILY, readU16(buf, off + BLOCK_FAMILY, little), this.#little)
  }
}

function isFamily(family: number, orNone: boolean): boolean {
  return family === FAMILY_IPV4 || family === FAMILY_IPV6 || (orNone && family === FAMILY_NONE)
}

function familyOf(address: Uint8Array): number {
  return address.length === IPV4_LENGTH ? FAMILY_IPV4 : address.length === IPV6_LENGTH ? FAMILY_IPV6 : FAMILY_NONE
}

function lengthOf(family: number): number {
  return family === FAMILY_IPV4 ? IPV4_LENGTH : IPV6_LENGTH
}

function startsWith(bytes: Uint8Array, buf: Uint8Array, off: number): boolean {
  for (let i = 0; i < bytes.length; i++) if (bytes[i] !== buf[off + i]) return false
  return true
}
