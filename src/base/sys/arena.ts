// Reserved address space in which the files of other processes are mapped. In: sizes, descriptors. Out: slots, whose
// JavaScript views are created once and reused for different mappings. A view of mapped memory cannot be revoked, and
// accessing it while nothing is mapped kills the process. A slot is therefore never unmapped, only mapped over. Does
// not interpret the files' contents.

import { BusGuard } from './bus-guard.js'
import { SysError } from './errno.js'
import { checkResult, errno, native, sysError, viewMemory } from './native.js'

const PROT_NONE = 0
const PROT_READ_WRITE = 3
const MAP_SHARED = 1
const MAP_PRIVATE = 2
const MAP_FIXED = 0x10
const MAP_ANONYMOUS = 0x20
const MAP_NORESERVE = 0x4000
const SC_PAGESIZE = 30

/**
 * The address space to reserve, without allocating memory. It fits ten thousand connections with 1 MiB ring buffers.
 */
const RESERVED_BYTES = 64 * 2 ** 30

let pageBytes = 0

/** The size of a memory page, in bytes. */
export function pageSize(): number {
  if (pageBytes === 0) pageBytes = native().sysconf(SC_PAGESIZE)
  return pageBytes
}

export function roundToPages(bytes: number): number {
  const page = pageSize()
  return Math.ceil(bytes / page) * page
}

/** A range of the reserved address space. `words` and `bytes` are views of the same memory. */
export class ArenaSlot {
  readonly size: number
  readonly address: number
  readonly bytes: Uint8Array
  readonly words: Int32Array

  constructor(address: number, size: number) {
    this.address = address
    this.size = size
    // Map before creating the view, so that the view never refers to unmapped memory.
    this.clear()
    const memory = viewMemory(BigInt(address), size)
    this.bytes = new Uint8Array(memory)
    this.words = new Int32Array(memory)
  }

  /** The address of `offset`, for calls to the C library. Not for hot paths: it allocates a bigint. */
  pointer(offset: number): bigint {
    return BigInt(this.address + offset)
  }

  /** Maps the file's first `length` bytes at `offset` (a multiple of the page size). Throws SysError. */
  map(offset: number, length: number, fd: number): void {
    const at = native().mmap(this.pointer(offset), length, PROT_READ_WRITE, MAP_SHARED | MAP_FIXED, fd, 0)
    if (at === -1) throw sysError(errno(), 'mmap')
  }

  /** Replaces all file mappings, so that the slot reads as zeros. Throws SysError. */
  clear(): void {
    const flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED
    if (native().mmap(this.pointer(0), this.size, PROT_READ_WRITE, flags, -1, 0) === -1) throw sysError(errno(), 'mmap')
  }
}

/**
 * Reserved address space for mapping the files of other processes. Each thread that needs one creates it once and never
 * releases it.
 */
export class Arena {
  readonly #guard: BusGuard
  readonly #end: number
  #next: number
  /** Slots that still map files, because the kernel refused to map over them. */
  #uncleared: ArenaSlot[] = []
  /** Unused slots, by size. */
  readonly #free = new Map<number, ArenaSlot[]>()
  #claimed = 0

  /** Throws SysError if the address space cannot be reserved. */
  constructor(bytes = RESERVED_BYTES) {
    const flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE
    const at = native().mmap(null, bytes, PROT_NONE, flags, -1, 0)
    checkResult(at, 'mmap')
    this.#next = at
    this.#end = at + bytes
    this.#guard = new BusGuard(at, bytes, pageSize())
  }

  /**
   * The number of accesses past the end of a mapped file that are not yet attributed to a file. Code that accesses a
   * file compares this before and after, and claims the difference, so that no other client is blamed.
   */
  get unclaimedFaults(): number {
    return (this.#guard.faults - this.#claimed) >>> 0
  }

  claimFaults(count: number): void {
    this.#claimed += count
  }

  /**
   * Allocates a slot of exactly `size` bytes (whole pages), or returns undefined if the arena is full. Use few distinct
   * sizes, because a freed slot is reused only for the same size.
   */
  take(size: number): ArenaSlot | undefined {
    if (this.#uncleared.length > 0) this.#clearAgain()
    const free = this.#free.get(size)?.pop()
    if (free !== undefined) return free
    if (this.#next + size > this.#end) return undefined
    const slot = new ArenaSlot(this.#next, size)
    this.#next += size
    return slot
  }

  /**
   * Clears the slot for immediate reuse; the caller must not access it afterwards. If the kernel refuses to clear it
   * (ENOMEM: strict overcommit, or `vm.max_map_count`), the slot keeps its memory until a later call succeeds.
   */
  giveBack(slot: ArenaSlot): void {
    try {
      slot.clear()
    } catch (error) {
      if (!(error instanceof SysError)) throw error
      this.#uncleared.push(slot)
      return
    }
    const free = this.#free.get(slot.size)
    if (free === undefined) this.#free.set(slot.size, [slot])
    else free.push(slot)
  }

  #clearAgain(): void {
    const slots = this.#uncleared
    this.#uncleared = []
    for (const slot of slots) this.giveBack(slot)
  }
}

let shared: Arena | undefined

/** Returns this thread's arena, creating it on first use. */
export function sharedArena(): Arena {
  shared ??= new Arena()
  return shared
}
