// A binding to libcpg.so.4, the stock client library for closed process groups, with one membership in one group. In:
// joins, messages. Out: the library's callbacks, during `dispatch` only. Result codes are the library's CS_* values.

import { type CallbackBinding, callbackBinding, NativeMemory } from './native.js'

const LIBRARY = 'libcpg.so.4'
const CPG_MODEL_V1 = 1
/** Flag: also report the ring that exists when the member joins. */
const DELIVER_INITIAL_TOTEM_CONF = 1
const CPG_TYPE_AGREED = 2
const CS_DISPATCH_ALL = 2
/** The maximum length of a group name in struct cpg_name, where it follows a u32 length. */
const NAME_BYTES_MAX = 128
/** The number of u32 fields in struct cpg_address: node id, process id and reason. */
const ADDRESS_WORDS = 3
/** The size of struct cpg_model_v1_data_t, and the offsets of its three callbacks and its flags. */
const MODEL_DATA = { size: 40, deliver: 8, membership: 16, ring: 24, flags: 32 }
/** The size of struct iovec, in bytes. */
const IOVEC_BYTES = 16

export const CsCode = { OK: 1, LIBRARY: 2, TRY_AGAIN: 6 } as const

export interface CpgLibraryAddress {
  readonly nodeId: number
  readonly pid: number
  /** A CPG_REASON_* value. */
  readonly reason: number
}

/** Callbacks that run during `dispatch`. Message bytes are copied. */
export interface CpgLibraryListener {
  message(nodeId: number, pid: number, bytes: Uint8Array): void
  membership(
    members: readonly CpgLibraryAddress[],
    left: readonly CpgLibraryAddress[],
    joined: readonly CpgLibraryAddress[],
  ): void
  ring(ring: { readonly nodeId: number; readonly seq: number }, members: readonly number[]): void
}

/** The error thrown when a libcpg call fails. */
export class CpgLibraryError extends Error {
  readonly code: number

  constructor(call: string, code: number) {
    super(`${call}: error ${code}`)
    this.code = code
  }
}

interface Functions {
  cpg_model_initialize(handle: bigint, model: number, data: bigint, context: null): number
  cpg_finalize(handle: bigint): number
  cpg_fd_get(handle: bigint, fd: bigint): number
  cpg_local_get(handle: bigint, nodeId: bigint): number
  cpg_dispatch(handle: bigint, types: number): number
  cpg_join(handle: bigint, name: bigint): number
  cpg_leave(handle: bigint, name: bigint): number
  cpg_mcast_joined(handle: bigint, guarantee: number, iovec: bigint, count: number): number
}

const SIGNATURES: Readonly<Record<keyof Functions, readonly string[]>> = {
  cpg_model_initialize: ['void *', 'int', 'void *', 'void *'],
  cpg_finalize: ['uint64_t'],
  cpg_fd_get: ['uint64_t', 'void *'],
  cpg_local_get: ['uint64_t', 'void *'],
  cpg_dispatch: ['uint64_t', 'int'],
  cpg_join: ['uint64_t', 'void *'],
  cpg_leave: ['uint64_t', 'void *'],
  cpg_mcast_joined: ['uint64_t', 'int', 'void *', 'uint'],
}

interface Library {
  readonly functions: Functions
  readonly binding: CallbackBinding
}

let loaded: Library | undefined

function load(): Library {
  if (loaded !== undefined) return loaded
  const binding = callbackBinding()
  const library = binding.load(LIBRARY)
  const functions: Record<string, unknown> = {}
  for (const [name, parameters] of Object.entries(SIGNATURES)) functions[name] = library.func(name, 'int', parameters)
  binding.struct('cpg_ring_id', { nodeid: 'uint32_t', seq: 'uint64_t' })
  binding.proto('void cpg_deliver(uint64_t, void *, uint32_t, uint32_t, void *, size_t)')
  binding.proto('void cpg_membership(uint64_t, void *, void *, size_t, void *, size_t, void *, size_t)')
  binding.proto('void cpg_ring(uint64_t, cpg_ring_id, uint32_t, void *)')
  loaded = { functions: functions as unknown as Functions, binding }
  return loaded
}

type Pointer = bigint | null
/** Koffi passes a size_t as either a number or a bigint. */
type Count = number | bigint

/** One connection to the daemon of this host. */
export class Libcpg {
  readonly nodeId: number
  /** A descriptor that becomes readable when `dispatch` has events to process. */
  readonly fd: number
  readonly #functions: Functions
  readonly #binding: CallbackBinding
  readonly #handle: bigint
  readonly #callbacks: readonly bigint[]
  readonly #name = new NativeMemory(4 + NAME_BYTES_MAX)
  readonly #iovec = new NativeMemory(IOVEC_BYTES)
  #message = new NativeMemory(1 << 16)
  #failure: unknown

  /**
   * Connects to the local daemon. Throws CpgLibraryError if the daemon is unavailable or refuses the connection, or the
   * loader's error if libcpg is not installed.
   */
  constructor(listener: CpgLibraryListener) {
    const { functions, binding } = load()
    this.#functions = functions
    this.#binding = binding
    this.#callbacks = this.#register(listener)
    const data = new NativeMemory(MODEL_DATA.size)
    data.words[0] = CPG_MODEL_V1
    for (const [i, at] of [MODEL_DATA.deliver, MODEL_DATA.membership, MODEL_DATA.ring].entries()) {
      data.view.setBigUint64(at, this.#callbacks[i]!, true)
    }
    data.words[MODEL_DATA.flags >> 2] = DELIVER_INITIAL_TOTEM_CONF
    const out = new NativeMemory(8)
    try {
      expectOk('cpg_model_initialize', functions.cpg_model_initialize(out.pointer, CPG_MODEL_V1, data.pointer, null))
    } catch (error) {
      this.#unregister()
      throw error
    }
    this.#handle = out.view.getBigUint64(0, true)
    expectOk('cpg_fd_get', functions.cpg_fd_get(this.#handle, out.pointer))
    this.fd = out.view.getInt32(0, true)
    expectOk('cpg_local_get', functions.cpg_local_get(this.#handle, out.pointer))
    this.nodeId = out.view.getUint32(0, true)
  }

  /** Returns a CsCode: OK, TRY_AGAIN, or a permanent error. */
  join(group: string): number {
    const name = new TextEncoder().encode(group)
    if (name.length > NAME_BYTES_MAX) throw new RangeError(`a group name may have at most ${NAME_BYTES_MAX} bytes`)
    this.#name.words[0] = name.length
    this.#name.bytes.set(name, 4)
    return this.#functions.cpg_join(this.#handle, this.#name.pointer)
  }

  leave(): number {
    return this.#functions.cpg_leave(this.#handle, this.#name.pointer)
  }

  send(bytes: Uint8Array): number {
    if (this.#message.bytes.length < bytes.length) this.#message = new NativeMemory(bytes.length)
    this.#message.bytes.set(bytes)
    this.#iovec.setPointer(0, this.#message.address)
    this.#iovec.setSize(8, bytes.length)
    return this.#functions.cpg_mcast_joined(this.#handle, CPG_TYPE_AGREED, this.#iovec.pointer, 1)
  }

  /** Calls the listener for all pending events. Throws CpgLibraryError if the daemon has disconnected. */
  dispatch(): void {
    const code = this.#functions.cpg_dispatch(this.#handle, CS_DISPATCH_ALL)
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure
    if (code !== CsCode.OK && code !== CsCode.TRY_AGAIN) throw new CpgLibraryError('cpg_dispatch', code)
  }

  close(): void {
    this.#functions.cpg_finalize(this.#handle)
    this.#unregister()
  }

  #unregister(): void {
    for (const callback of this.#callbacks) this.#binding.unregister(callback)
  }

  #register(listener: CpgLibraryListener): bigint[] {
    const { decode } = this.#binding
    const bytesAt = (pointer: Pointer, length: number): Uint8Array =>
      pointer === null || length === 0 ? new Uint8Array(0) : decode(pointer, 'uint8_t', length)
    const wordsAt = (pointer: Pointer, count: number): Uint32Array =>
      pointer === null || count === 0 ? new Uint32Array(0) : decode(pointer, 'uint32_t', count)
    const addressesAt = (pointer: Pointer, count: number): CpgLibraryAddress[] => {
      const words = wordsAt(pointer, count * ADDRESS_WORDS)
      return Array.from({ length: count }, (_, i) => {
        const [nodeId, pid, reason] = words.subarray(i * ADDRESS_WORDS)
        return { nodeId: nodeId!, pid: pid!, reason: reason! }
      })
    }
    // Catch exceptions in callbacks, because they must not unwind through libcpg's C stack frames. `dispatch` rethrows
    // them.
    const guarded = (act: () => void): void => {
      try {
        act()
      } catch (error) {
        this.#failure ??= error
      }
    }
    const { register } = this.#binding
    return [
      register(
        (_handle: bigint, _group: Pointer, nodeId: number, pid: number, buf: Pointer, length: Count) =>
          guarded(() => listener.message(nodeId, pid, bytesAt(buf, Number(length)))),
        'cpg_deliver *',
      ),
      register(
        (
          _handle: bigint,
          _group: Pointer,
          members: Pointer,
          a: Count,
          left: Pointer,
          b: Count,
          joined: Pointer,
          c: Count,
        ) =>
          guarded(() =>
            listener.membership(
              addressesAt(members, Number(a)),
              addressesAt(left, Number(b)),
              addressesAt(joined, Number(c)),
            ),
          ),
        'cpg_membership *',
      ),
      register(
        (_handle: bigint, ring: { nodeid: number; seq: Count }, count: number, members: Pointer) =>
          guarded(() => listener.ring({ nodeId: ring.nodeid, seq: Number(ring.seq) }, [...wordsAt(members, count)])),
        'cpg_ring *',
      ),
    ]
  }
}

function expectOk(call: string, code: number): void {
  if (code !== CsCode.OK) throw new CpgLibraryError(call, code)
}
