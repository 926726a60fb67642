// The open groups of corosync 1.x under the names of their C header evs.h (spec: ais 10). In: calls. Out: codes of
// cs_error_t, callbacks that the program dispatches. Each handle has groups of its own.

import { CsError } from '../../../base/cs-errors.js'
import { type Bytes, bytesOf } from '../../core/arguments.js'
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

/** A name of up to 32 bytes. */
export type EvsGroupT = Bytes

export interface EvsRingIdT {
  readonly nodeid: number
  readonly seq: number
}

export interface EvsCallbacksT {
  readonly evs_deliver_fn?: (handle: EvsHandleT, nodeid: number, msg: Uint8Array) => void
  /** Called for the nodes that come along, with those that have left, then for the new configuration. */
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
/** The header has no versions. */
const VERSION = { releaseCode: 'A', majorVersion: 1, minorVersion: 1 }

class EvsSession extends SaSession {
  readonly #callbacks: EvsCallbacksT
  #connection: EvsConnection | undefined
  localNodeId = 0
  /** Known as soon as callbacks can run. */
  handle: EvsHandleT = 0n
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
        event: event => this.later(() => this.#tell(event)),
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
  if (handle === undefined) return { rc }
  EVS.get(handle).handle = handle
  return { rc, handle }
}

export function evs_finalize(handle: EvsHandleT): Promise<{ rc: CsErrorT }> {
  return EVS.finalize(handle)
}

/** In place of the file descriptor. */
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
    EVS.get(handle).connection.join(keysOf(groups))
    return {}
  })
}

/** NOT_EXIST at the first group that is not joined; those before it are left. */
export function evs_leave(handle: EvsHandleT, groups: readonly EvsGroupT[]): Promise<{ rc: CsErrorT }> {
  return resultOf(() => {
    EVS.get(handle).connection.leave(keysOf(groups))
    return {}
  })
}

export function evs_mcast_joined(handle: EvsHandleT, guarantee: EvsGuaranteeT, msg: Bytes): Promise<{ rc: CsErrorT }> {
  return multicast(handle, guarantee, msg)
}

/** The sender need not be a member. */
export function evs_mcast_groups(
  handle: EvsHandleT,
  guarantee: EvsGuaranteeT,
  groups: readonly EvsGroupT[],
  msg: Bytes,
): Promise<{ rc: CsErrorT }> {
  return multicast(handle, guarantee, msg, groups)
}

/** The nodes of the ring. Who is in a group is not known. */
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
    await EVS.get(handle).connection.multicast(bytesOf('msg', msg), word, keys)
    return {}
  })
  // Programs of 1.x wait and call again after TRY_AGAIN.
  return { rc: rc === CsError.QUEUE_FULL ? CsError.TRY_AGAIN : rc }
}
