// The binding to librdmacm and libibverbs (spec: iba 9), which are loaded at the first call. Pointers are numbers.
// Out: their functions, fields of their structures, and a SysError for a failed call.

import { bindFunctions, callbackBinding, errno, sysError } from './native.js'

type Call = (...args: (number | Uint8Array)[]) => number

/** The result type, then the parameter types: i is an int, p a pointer or a size, and b the address of a byte array. */
const TYPES: Readonly<Record<string, string>> = { i: 'int', p: 'size_t', b: 'void *', v: 'void' }
// biome-ignore format: a table
const VERBS = {
  ibv_fork_init: 'i', ibv_query_port: 'ipib', ibv_alloc_pd: 'pp', ibv_dealloc_pd: 'ip', ibv_reg_mr: 'ppppi',
  ibv_dereg_mr: 'ip', ibv_create_comp_channel: 'pp', ibv_destroy_comp_channel: 'ip', ibv_create_cq: 'ppippi',
  ibv_destroy_cq: 'ip', ibv_get_cq_event: 'ipbb', ibv_ack_cq_events: 'vpi', ibv_create_ah: 'ppb', ibv_destroy_ah: 'ip',
  ibv_wc_status_str: 'pi',
}
// biome-ignore format: a table
const MANAGER = {
  rdma_create_event_channel: 'p', rdma_destroy_event_channel: 'vp', rdma_get_cm_event: 'ipb', rdma_ack_cm_event: 'ip',
  rdma_create_id: 'ipbpi', rdma_destroy_id: 'ip', rdma_bind_addr: 'ipb', rdma_create_qp: 'ippb', rdma_destroy_qp: 'vp',
  rdma_resolve_addr: 'ippbi', rdma_resolve_route: 'ipi', rdma_connect: 'ipb', rdma_listen: 'ipi', rdma_accept: 'ipb',
  rdma_join_multicast: 'ipbp', rdma_leave_multicast: 'ipb', rdma_get_devices: 'pp', rdma_free_devices: 'vp',
}

export type RdmaFunction = keyof typeof VERBS | keyof typeof MANAGER

const RTLD_LAZY = 1
let functions: Readonly<Record<RdmaFunction, Call>> | undefined

function signature(letters: string): readonly [string, readonly string[]] {
  const [result, ...parameters] = [...letters].map(letter => TYPES[letter]!)
  return [result!, parameters]
}

function bind<Name extends string>(library: string | null, table: Record<Name, string>): Record<Name, Call> {
  const signatures = Object.entries<string>(table).map(([name, letters]) => [name, signature(letters)])
  return bindFunctions(library, Object.fromEntries(signatures))
}

/** Throws if a library is not installed. */
export function rdma(): Readonly<Record<RdmaFunction, Call>> {
  if (functions === undefined) {
    functions = { ...bind('libibverbs.so.1', VERBS), ...bind('librdmacm.so.1', MANAGER) }
    // The library keeps its devices open. If it were unloaded with this thread, their descriptors would leak.
    bind(null, { dlopen: 'pbi' }).dlopen(Buffer.from('librdmacm.so.1\0'), RTLD_LAZY)
    // Before Linux 5.12, starting a child process would otherwise detach the buffers from the device.
    functions.ibv_fork_init()
  }
  return functions
}

/** Calls a function that returns 0, or else -1 or an error number. */
export function rdmaCall(name: RdmaFunction, ...args: Parameters<Call>): void {
  const result = rdma()[name](...args)
  if (result !== 0) throw sysError(result < 0 ? errno() : result, name)
}

/** Calls a function that returns a pointer. */
export function rdmaCreate(name: RdmaFunction, ...args: Parameters<Call>): number {
  const pointer = rdma()[name](...args)
  if (pointer === 0) throw sysError(errno(), name)
  return pointer
}

/** Makes librdmacm close the devices that are being removed. Some drivers block the removal until then. */
export function refreshRdmaDevices(): void {
  const list = functions?.rdma_get_devices(0) ?? 0
  if (list !== 0) rdma().rdma_free_devices(list)
}

/** Copies memory that the libraries own. */
export function peekBytes(address: number, length: number): Buffer {
  return Buffer.from(callbackBinding().decode(BigInt(address), 'uint8_t', length))
}

export function peekInt(address: number): number {
  return peekBytes(address, 4).readInt32LE()
}

export function peekPointer(address: number): number {
  return Number(peekBytes(address, 8).readBigUInt64LE())
}

const verbs = new Map<number, Call>()

/** Binds a verb that has no symbol, through the function pointer that is stored at this address. */
export function inlineVerb(address: number, letters: string): Call {
  const pointer = peekPointer(address)
  const koffi = callbackBinding()
  // Cached, because koffi never frees a prototype.
  if (!verbs.has(pointer)) verbs.set(pointer, koffi.decode(BigInt(pointer), koffi.proto(...signature(letters))) as Call)
  return verbs.get(pointer)!
}
