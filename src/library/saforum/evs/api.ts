// The open groups of corosync 1.x under the names of their C header evs.h (spec: ais 10). In: calls. Out: codes of
// cs_error_t, callbacks that the program dispatches. Each handle has groups of its own.

import { CsError } from '../../../base/cs-errors.js'
import { argumentBytes, type Bytes } from '../../core/arguments.js'
import { EvsConnection, type EvsGuarantee, keysOf, type OpenGroupEvent } from '../../evs/api.js'
import type { SaDispatchFlagsT } from '../common/ais.js'
import { acquireCluster } from '../common/cluster.js'
import { resultOf, SaError, type SaSelectionObject, SaService, SaSession } from '../common/session.js'

export type EvsHandleT = bigint
/** An error code of corosync. Those of the SA Forum have the same numbers. */
export type CsErrorT = number

export const EVS_TYPE_UNORDERED = 0
export const EVS_TYPE_FIFO = 1
export const EVS_TYPE_AGREED = 2
export const EVS_TYPE_SAFE = 3
export type EvsGuaranteeT = 0 | 1 | 2 | 3

export const CS_OK = CsError.OK
export const CS_ERR_TOO_MANY_GROUPS = CsError.TOO_MANY_GROUPS
export const CS_DISPATCH_ONE = 1
export const CS_DISPATCH_ALL = 2
export const CS_DISPATCH_BLOCKING = 3

/** The name of an open group, of up to 32 bytes. */
export type EvsGroupT = Bytes

export interface EvsRingIdT {
  readonly nodeid: number
  readonly seq: number
}

export interface EvsCallbacksT {
  readonly evs_deliver_fn?: (handle: EvsHandleT, nodeid: number, msg: Uint8Array) => void
  /** Called first with the transitional configuration and the nodes that have left, then with the new configuration. */
  readonly evs_confchg_fn?: (
    handle: EvsHandleT,
    memberList: readonly number[],
    leftList: readonly number[],
    joinedList: readonly number[],
    ringId: EvsRingIdT,
  ) => void
}

const GUARANTEES: Readonly<Record<number, EvsGuarantee>> = {
  [EVS_TYPE_UNORDERED]: 'unordered',
  [EVS_TYPE_FIFO]: 'fifo',
  [EVS_TYPE_AGREED]: 'agreed',
  [EVS_TYPE_SAFE]: 'safe',
}
/** The groups of one handle of a client of the coordination server. */
const CLIENT_GROUPS_MAX = 4096
/** A placeholder, because evs.h has no version negotiation. */
const VERSION = { releaseCode: 'A', majorVersion: 1, minorVersion: 1 }

class EvsSession extends SaSession {
  readonly #callbacks: EvsCallbacksT
  #connection: EvsConnection | undefined
  localNodeId = 0
  context: unknown

  constructor(callbacks: EvsCallbacksT) {
    super()
    this.#callbacks = callbacks
  }

  async open(): Promise<this> {
    const { cluster, release } = await acquireCluster()
    this.onFinalize(release)
    try {
      this.localNodeId = cluster.nodeId
      const connection = await EvsConnection.open(cluster, {
        event: event => this.later(() => this.#tell(event), event.type === 'message' ? event.data.length : 0),
        ended: () => this.lose(),
      })
      this.#connection = connection
      this.onFinalize(() => connection.close())
      return this
    } catch (error) {
      await this.finalize()
      throw error
    }
  }

  get connection(): EvsConnection {
    return this.#connection!
  }

  #tell(event: OpenGroupEvent): void {
    this.connection.taken(event)
    const { evs_deliver_fn: deliver, evs_confchg_fn: change } = this.#callbacks
    if (event.type === 'message') deliver?.(this.handle, event.nodeId, event.data)
    else {
      const { ring, members, left, joined } = event
      change?.(this.handle, members, left, joined, { nodeid: ring.nodeId, seq: ring.seq })
    }
  }
}

const EVS = new SaService<EvsSession>(VERSION)

export async function evs_initialize(callbacks?: EvsCallbacksT): Promise<{ rc: CsErrorT; handle?: EvsHandleT }> {
  const { rc, handle } = await EVS.initialize(VERSION, () => new EvsSession(callbacks ?? {}).open())
  return handle === undefined ? { rc } : { rc, handle }
}

export function evs_finalize(handle: EvsHandleT): Promise<{ rc: CsErrorT }> {
  return EVS.finalize(handle)
}

/** Returns a selection object instead of the file descriptor of the C API. */
export function evs_fd_get(handle: EvsHandleT): Promise<{ rc: CsErrorT; fd?: SaSelectionObject }> {
  return resultOf(() => ({ fd: EVS.get(handle).selectionObject }))
}

export function evs_context_get(handle: EvsHandleT): Promise<{ rc: CsErrorT; context?: unknown }> {
  return resultOf(() => ({ context: EVS.get(handle).context }))
}

export function evs_context_set(handle: EvsHandleT, context: unknown): Promise<{ rc: CsErrorT }> {
  return resultOf(() => {
    EVS.get(handle).context = context
    return {}
  })
}

export function evs_dispatch(handle: EvsHandleT, dispatchTypes: SaDispatchFlagsT): Promise<{ rc: CsErrorT }> {
  return EVS.dispatch(handle, dispatchTypes)
}

export function evs_join(handle: EvsHandleT, groups: readonly EvsGroupT[]): Promise<{ rc: CsErrorT }> {
  return resultOf(() => {
    const { client, connection } = EVS.get(handle)
    if (client !== undefined && connection.groupCount >= CLIENT_GROUPS_MAX) throw new SaError(CsError.TOO_MANY_GROUPS)
    connection.join(keysOf(groups))
    return {}
  })
}

/** Returns NOT_EXIST at the first group that is not joined; the groups before it are left. */
export function evs_leave(handle: EvsHandleT, groups: readonly EvsGroupT[]): Promise<{ rc: CsErrorT }> {
  return resultOf(() => {
    EVS.get(handle).connection.leave(keysOf(groups))
    return {}
  })
}

export function evs_mcast_joined(handle: EvsHandleT, guarantee: EvsGuaranteeT, msg: Bytes): Promise<{ rc: CsErrorT }> {
  return multicast(handle, guarantee, msg)
}

/** Sends to the given groups. The sender need not have joined them. */
export function evs_mcast_groups(
  handle: EvsHandleT,
  guarantee: EvsGuaranteeT,
  groups: readonly EvsGroupT[],
  msg: Bytes,
): Promise<{ rc: CsErrorT }> {
  return multicast(handle, guarantee, msg, groups)
}

/** Returns the nodes of the ring. The members of a group are not available. */
export function evs_membership_get(
  handle: EvsHandleT,
): Promise<{ rc: CsErrorT; localNodeid?: number; memberList?: readonly number[] }> {
  return resultOf(() => {
    const { localNodeId, connection } = EVS.get(handle)
    return { localNodeid: localNodeId, memberList: connection.members }
  })
}

async function multicast(
  handle: EvsHandleT,
  guarantee: EvsGuaranteeT,
  msg: Bytes,
  groups?: readonly EvsGroupT[],
): Promise<{ rc: CsErrorT }> {
  const { rc } = await resultOf(async () => {
    const word = GUARANTEES[guarantee]
    if (word === undefined) throw new SaError(CsError.INVALID_PARAM)
    const keys = groups === undefined ? undefined : keysOf(groups)
    await EVS.get(handle).connection.multicast(argumentBytes('msg', msg), word, keys)
    return {}
  })
  // Clients written for corosync 1.x expect TRY_AGAIN, on which they wait and retry.
  return { rc: rc === CsError.QUEUE_FULL ? CsError.TRY_AGAIN : rc }
}
