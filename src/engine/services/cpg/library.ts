// Handles client requests to the closed process group service (IPC name `cpg`; spec: services 2.2, 2.4, 2.9, 2.10). In:
// requests as bytes. Out: responses and events as bytes. This file only encodes and decodes; the logic is in service.ts
// and connection.ts. Each IPC connection, or each of its slots, has its own connection to the service.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import {
  CpgRequest,
  CpgRequestLength,
  CpgResponse,
  DELIVER_DATA,
  ITERATION_ANSWER_HANDLE,
  ITERATION_HANDLE,
  ITERATION_LENGTH,
  ITERATION_TYPE,
  JOIN_FLAGS,
  JOIN_PID,
  LEAVE_PID,
  LOCAL_GET_LENGTH,
  LOCAL_GET_NODE,
  MCAST_DATA,
  MCAST_DATA_LENGTH,
  MCAST_GUARANTEE,
  MEMBERSHIP_LENGTH,
  membershipEvent,
  NEXT_LENGTH,
  PARTIAL_DATA,
  PARTIAL_DATA_LENGTH,
  PARTIAL_EVENT_DATA,
  PARTIAL_TOTAL,
  PARTIAL_TYPE,
  plainResponse,
  readRequestName,
  ringEvent,
  setDeliver,
  setPartial,
  writeDeliverHead,
  writeIterationEnd,
  writeIterationEntry,
  writeMembership,
  writePartialHead,
} from '../../../base/wire/cpg-ipc.js'
import {
  ANSWERED_GUARANTEE,
  CpgSafetyEvent,
  JOIN_DIRECT_RECEIPTS,
  JOIN_EARLY_RECEIPTS,
  JOIN_SAFELY,
  JOIN_SAFETY_FLAGS,
  safetyEvent,
} from '../../../base/wire/cpg-safety-ipc.js'
import { CPG_SLOTS_MAX, JOIN_IN_SLOT, readCpgSlot, setCpgSlot } from '../../../base/wire/cpg-slots-ipc.js'
import { readU32, writeU32 } from '../../../base/wire/cursor.js'
import { RESPONSE_HEADER_LENGTH, writeResponseHeader } from '../../../base/wire/service.js'
import type { RingIdentity } from '../../totem/types.js'
import type { Client, LibraryInterface, LibraryRequest } from '../library.js'
import { CpgIteration, type CpgIterationEntry, type CpgIterationType } from './iteration.js'
import type { CpgService } from './service.js'
import {
  type CpgConnection,
  type CpgListener,
  type CpgMembershipChange,
  CpgPartial,
  type CpgPartialType,
} from './types.js'
import { ZeroCopyBuffers } from './zero-copy.js'

const NOTHING = new Uint8Array(0)
const NO_GROUP = new Uint8Array()

/** The maximum number of open iterations per client. The client libraries close theirs after use. */
export const ITERATIONS_MAX = 1024

interface Iteration {
  readonly owner: Client
  readonly entries: readonly CpgIterationEntry[]
  next: number
}

/** Caches events that go to many clients, so that each is encoded only once. */
class SharedEvents {
  #change: CpgMembershipChange | undefined
  #changeEvent: Uint8Array = NOTHING
  #ring: RingIdentity | undefined
  #members: readonly number[] = []
  #ringEvent: Uint8Array = NOTHING

  membership(change: CpgMembershipChange): Uint8Array {
    if (change !== this.#change) {
      this.#change = change
      this.#changeEvent = membershipEvent(change.group, change.members, change.left, change.joined)
    }
    return this.#changeEvent
  }

  ring(ring: RingIdentity, members: readonly number[]): Uint8Array {
    if (ring !== this.#ring || members !== this.#members) {
      this.#ring = ring
      this.#members = members
      this.#ringEvent = ringEvent(ring.nodeId, ring.seq, members)
    }
    return this.#ringEvent
  }
}

/** Encodes one client's events and sends them over IPC. */
class ProgramListener implements CpgListener {
  readonly #client: Client
  readonly #shared: SharedEvents
  readonly #slot: number
  readonly #deliverHead = new Uint8Array(DELIVER_DATA)
  readonly #partialHead = new Uint8Array(PARTIAL_EVENT_DATA)

  constructor(client: Client, shared: SharedEvents, slot = 0) {
    this.#slot = slot
    this.#client = client
    this.#shared = shared
  }

  /** Sets the group name for all later deliveries. */
  joined(group: Uint8Array): void {
    writeDeliverHead(group, this.#deliverHead)
    writePartialHead(group, this.#partialHead)
    setCpgSlot(this.#deliverHead, this.#slot)
    setCpgSlot(this.#partialHead, this.#slot)
  }

  #notify(event: Uint8Array): void {
    this.#client.notifyShared(this.#slot === 0 ? event : setCpgSlot(event.slice(), this.#slot))
  }

  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    setDeliver(this.#deliverHead, nodeId, pid, len)
    this.#client.notify(this.#deliverHead, 0, DELIVER_DATA, buf, off, len)
  }

  deliverPartial(
    nodeId: number,
    pid: number,
    type: CpgPartialType,
    total: number,
    buf: Uint8Array,
    off: number,
    len: number,
  ): void {
    setPartial(this.#partialHead, nodeId, pid, type, total, len)
    this.#client.notify(this.#partialHead, 0, PARTIAL_EVENT_DATA, buf, off, len)
  }

  membershipChanged(change: CpgMembershipChange): void {
    this.#notify(this.#shared.membership(change))
  }

  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    this.#notify(this.#shared.ring(ring, members))
  }

  uncertain(nodes: readonly number[]): void {
    this.#notify(safetyEvent(CpgSafetyEvent.uncertain, { messages: 0, nodes }))
  }

  torn(): void {
    this.#notify(safetyEvent(CpgSafetyEvent.torn, { messages: 0, nodes: [] }))
  }

  sendsAnswered(messages: number, unknown: readonly number[]): void {
    this.#notify(safetyEvent(CpgSafetyEvent.answered, { messages, nodes: unknown }))
  }
}

interface Membership {
  readonly connection: CpgConnection
  readonly listener: ProgramListener
}

interface Program extends Membership {
  readonly buffers: ZeroCopyBuffers
  /** Undefined until the client has joined with JOIN_IN_SLOT. */
  slots: Map<number, Membership> | undefined
}

export class CpgLibrary implements LibraryInterface {
  readonly name = 'cpg'
  readonly requests: readonly LibraryRequest[]
  readonly #service: CpgService
  readonly #programs = new Map<Client, Program>()
  readonly #events = new SharedEvents()
  /** The open iterations of all clients, which share one handle space. */
  readonly #iterations = new Map<number, Iteration>()
  #lastIteration = 0
  readonly #answer = new Uint8Array(MEMBERSHIP_LENGTH)

  constructor(service: CpgService) {
    this.#service = service
    const table: Record<(typeof CpgRequest)[keyof typeof CpgRequest], LibraryRequest> = {
      [CpgRequest.join]: request('join', CpgRequestLength.join, true, (client, buf, off) => {
        this.#join(client, buf, off)
      }),
      [CpgRequest.leave]: request('leave', CpgRequestLength.leave, true, (client, buf, off) => {
        this.#leave(client, buf, off)
      }),
      [CpgRequest.mcast]: {
        name: 'mcast',
        minLength: CpgRequestLength.mcast,
        flowControl: true,
        silent: true,
        handle: (client, buf, off, len) => this.#mcast(client, buf, off, len),
      },
      [CpgRequest.membership]: request('membership', CpgRequestLength.membership, false, (client, buf, off) => {
        const name = readRequestName(buf, off)
        writeMembership(name === undefined ? [] : this.#service.members(name), this.#answer)
        client.respond(this.#answer, 0, MEMBERSHIP_LENGTH)
      }),
      [CpgRequest.localGet]: request('local_get', CpgRequestLength.localGet, false, client => {
        writeResponseHeader(this.#answer, 0, CpgResponse.localGet, LOCAL_GET_LENGTH, CsError.OK, true)
        writeU32(this.#answer, LOCAL_GET_NODE, this.#service.port.nodeId, true)
        writeU32(this.#answer, LOCAL_GET_NODE + 4, 0, true)
        client.respond(this.#answer, 0, LOCAL_GET_LENGTH)
      }),
      [CpgRequest.iterationInitialize]: request(
        'iteration_initialize',
        CpgRequestLength.iterationInitialize,
        false,
        (client, buf, off) => {
          this.#iterationInitialize(client, buf, off)
        },
      ),
      [CpgRequest.iterationNext]: request(
        'iteration_next',
        CpgRequestLength.iterationNext,
        false,
        (client, buf, off) => {
          this.#iterationNext(client, buf, off)
        },
      ),
      [CpgRequest.iterationFinalize]: request(
        'iteration_finalize',
        CpgRequestLength.iterationFinalize,
        false,
        (client, buf, off) => {
          const known = this.#iterations.delete(this.#iterationHandle(buf, off))
          this.#respond(client, CpgResponse.iterationFinalize, known ? CsError.OK : CsError.LIBRARY)
        },
      ),
      [CpgRequest.finalize]: request('finalize', CpgRequestLength.finalize, true, (client, buf, off) => {
        // Stop sending events now. Other members see the process go down, as they would when it disconnects shortly
        // after.
        const program = this.#programs.get(client)
        const slot = readCpgSlot(buf, off)
        const membership = program?.slots === undefined ? program : program.slots.get(slot)
        membership?.connection.close()
        program?.slots?.delete(slot)
        this.#respond(client, CpgResponse.finalize, CsError.OK)
      }),
      [CpgRequest.zeroCopyAlloc]: request('zc_alloc', CpgRequestLength.zeroCopyAlloc, true, (client, buf, off) => {
        const result = this.#programs.get(client)?.buffers.allocate(buf, off) ?? CsError.BAD_HANDLE
        this.#respond(client, CpgResponse.zeroCopy, result)
      }),
      [CpgRequest.zeroCopyFree]: request('zc_free', CpgRequestLength.zeroCopyFree, true, (client, buf, off) => {
        this.#programs.get(client)?.buffers.free(buf, off)
        this.#respond(client, CpgResponse.zeroCopy, CsError.OK)
      }),
      [CpgRequest.zeroCopySend]: request('zc_execute', CpgRequestLength.zeroCopySend, true, (client, buf, off) => {
        const program = this.#programs.get(client)
        const result = program?.buffers.send(program.connection, buf, off) ?? CsError.BAD_HANDLE
        this.#respond(client, CpgResponse.mcast, result)
      }),
      [CpgRequest.partialMcast]: request(
        'partial_mcast',
        CpgRequestLength.partialMcast,
        true,
        (client, buf, off, len) => {
          this.#respond(client, CpgResponse.partialMcast, this.#partialMcast(client, buf, off, len))
        },
      ),
    }
    this.requests = Object.values(table)
  }

  connected(client: Client): void {
    const listener = new ProgramListener(client, this.#events)
    const connection = this.#service.connect(listener)
    this.#programs.set(client, { listener, connection, buffers: new ZeroCopyBuffers(client), slots: undefined })
  }

  disconnected(client: Client): void {
    const program = this.#programs.get(client)
    program?.connection.close()
    for (const { connection } of program?.slots?.values() ?? []) connection.close()
    program?.buffers.clear()
    this.#programs.delete(client)
    for (const [handle, iteration] of this.#iterations) if (iteration.owner === client) this.#iterations.delete(handle)
  }

  /** The membership that a request is for. */
  #membershipOf(client: Client, buf: Uint8Array, off: number): Membership | undefined {
    const program = this.#programs.get(client)
    return program?.slots === undefined ? program : program.slots.get(readCpgSlot(buf, off))
  }

  #openSlot(client: Client, slot: number): void {
    const program = this.#programs.get(client)
    if (program === undefined) return
    program.slots ??= new Map()
    if (program.slots.has(slot) || program.slots.size >= CPG_SLOTS_MAX) return
    const listener = new ProgramListener(client, this.#events, slot)
    program.slots.set(slot, { listener, connection: this.#service.connect(listener) })
  }

  #join(client: Client, buf: Uint8Array, off: number): void {
    const flags = readU32(buf, off + JOIN_FLAGS, true)
    if ((flags & JOIN_IN_SLOT) !== 0) this.#openSlot(client, readCpgSlot(buf, off))
    const program = this.#membershipOf(client, buf, off)
    const name = readRequestName(buf, off)
    if (program === undefined || name === undefined) {
      this.#respond(client, CpgResponse.join, program === undefined ? CsError.NO_RESOURCES : CsError.NAME_TOO_LONG)
      return
    }
    const pid = readU32(buf, off + JOIN_PID, true)
    if ((flags & JOIN_SAFELY) !== 0) {
      program.connection.deliverSafely((flags & JOIN_EARLY_RECEIPTS) !== 0, (flags & JOIN_DIRECT_RECEIPTS) !== 0)
    }
    const result = program.connection.join(name, pid, flags & ~(JOIN_SAFETY_FLAGS | JOIN_IN_SLOT))
    if (result === CsError.OK) program.listener.joined(name)
    this.#respond(client, CpgResponse.join, result)
  }

  #leave(client: Client, buf: Uint8Array, off: number): void {
    const name = readRequestName(buf, off)
    const connection = this.#membershipOf(client, buf, off)?.connection
    const result =
      name === undefined
        ? CsError.NAME_TOO_LONG
        : connection?.leave(name, readU32(buf, off + LEAVE_PID, true), client.actsOnlyForItself)
    this.#respond(client, CpgResponse.leave, result ?? CsError.BAD_HANDLE)
  }

  /** Handles a multicast, which has no response. As in the C engine, a client that is not a member gets no error. */
  #mcast(client: Client, buf: Uint8Array, off: number, len: number): void {
    const length = readU32(buf, off + MCAST_DATA_LENGTH, true)
    if (length > len - MCAST_DATA) client.drop('sent a multicast with an invalid length')
    else this.#membershipOf(client, buf, off)?.connection.mcast(buf, off + MCAST_DATA, length, isAnswered(buf, off))
  }

  #partialMcast(client: Client, buf: Uint8Array, off: number, len: number): CsErrorCode {
    const length = readU32(buf, off + PARTIAL_DATA_LENGTH, true)
    const type = readU32(buf, off + PARTIAL_TYPE, true)
    if (length > len - PARTIAL_DATA || type < CpgPartial.FIRST || type > CpgPartial.LAST) return CsError.INVALID_PARAM
    const connection = this.#membershipOf(client, buf, off)?.connection
    if (connection === undefined) return CsError.BAD_HANDLE
    const total = readU32(buf, off + PARTIAL_TOTAL, true)
    return connection.mcastPartial(type as CpgPartialType, total, buf, off + PARTIAL_DATA, length, isAnswered(buf, off))
  }

  #iterationInitialize(client: Client, buf: Uint8Array, off: number): void {
    const error = this.#openIteration(client, readRequestName(buf, off), readU32(buf, off + ITERATION_TYPE, true))
    writeResponseHeader(this.#answer, 0, CpgResponse.iterationInitialize, ITERATION_LENGTH, error, true)
    writeU32(this.#answer, ITERATION_ANSWER_HANDLE, error === CsError.OK ? this.#lastIteration : 0, true)
    writeU32(this.#answer, ITERATION_ANSWER_HANDLE + 4, 0, true)
    client.respond(this.#answer, 0, ITERATION_LENGTH)
  }

  #openIteration(client: Client, name: Uint8Array | undefined, type: number): CsErrorCode {
    if (!isIterationType(type)) return CsError.INVALID_PARAM
    // If no group was given, libcpg sends uninitialised memory as the name, so ignore it.
    const group = type === CpgIteration.ONE_GROUP ? name : NO_GROUP
    if (group === undefined) return CsError.NAME_TOO_LONG
    let open = 0
    for (const iteration of this.#iterations.values()) if (iteration.owner === client) open++
    if (open >= ITERATIONS_MAX) return CsError.NO_RESOURCES
    this.#iterations.set(++this.#lastIteration, { owner: client, entries: this.#service.iterate(type, group), next: 0 })
    return CsError.OK
  }

  #iterationNext(client: Client, buf: Uint8Array, off: number): void {
    const iteration = this.#iterations.get(this.#iterationHandle(buf, off))
    const entry = iteration?.entries[iteration.next]
    if (iteration === undefined) writeIterationEnd(CsError.LIBRARY, this.#answer)
    else if (entry === undefined) writeIterationEnd(CsError.NO_SECTIONS, this.#answer)
    else {
      iteration.next++
      writeIterationEntry(entry, this.#answer)
    }
    client.respond(this.#answer, 0, NEXT_LENGTH)
  }

  /** Reads an iteration handle. Valid handles range from 1 to 2^32 - 1; anything else yields 0. */
  #iterationHandle(buf: Uint8Array, off: number): number {
    return readU32(buf, off + ITERATION_HANDLE + 4, true) === 0 ? readU32(buf, off + ITERATION_HANDLE, true) : 0
  }

  #respond(client: Client, id: number, error: CsErrorCode): void {
    plainResponse(id, error, this.#answer)
    client.respond(this.#answer, 0, RESPONSE_HEADER_LENGTH)
  }
}

function request(
  name: string,
  minLength: number,
  flowControl: boolean,
  handle: LibraryRequest['handle'],
): LibraryRequest {
  return { name, minLength, flowControl, handle }
}

function isAnswered(buf: Uint8Array, off: number): boolean {
  return readU32(buf, off + MCAST_GUARANTEE, true) === ANSWERED_GUARANTEE
}

function isIterationType(type: number): type is CpgIterationType {
  return type === CpgIteration.NAME_ONLY || type === CpgIteration.ONE_GROUP || type === CpgIteration.ALL
}
