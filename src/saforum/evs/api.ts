// The open groups of corosync 1.x under the names of their C header evs.h (spec: ais 10). In: calls. Out: codes of
// cs_error_t, callbacks that the program dispatches. Each handle has groups of its own.

import { returnBytes } from '../../base/borrowed-bytes.js'
import { CsError } from '../../base/cs-errors.js'
import { argumentBytes, type Bytes } from '../../connection/core/validation/arguments.js'
import { type EvsGuarantee, keysOf } from '../../connection/evs/api.js'
import type { SaDispatchFlagsT } from '../common/ais.js'
import { resultOf, SaError, type SaSelectionObject, SaService } from '../common/session.js'
import { type EvsCallbacksT, type EvsHandleT, EvsSession } from './session.js'

export type { EvsCallbacksT, EvsHandleT, EvsRingIdT } from './session.js'

/** An error code of corosync. Those of the SA Forum have the same numbers. */
export type CsErrorT = number

/** Delivery guarantee: no order is requested. Messages are still totally ordered. */
export const EVS_TYPE_UNORDERED = 0
/** Delivery guarantee: in the order of each sender. Messages are still totally ordered. */
export const EVS_TYPE_FIFO = 1
/** Delivery guarantee: one total order for all receivers. */
export const EVS_TYPE_AGREED = 2
/** Delivery guarantee: the call resolves when every node has the message. C corosync does not support this. */
export const EVS_TYPE_SAFE = 3
/** The delivery guarantee of a message: one of the `EVS_TYPE_` constants. */
export type EvsGuaranteeT = 0 | 1 | 2 | 3

/** The call has succeeded. */
export const CS_OK = CsError.OK
/** `evs_join` would exceed a limit on the number of groups. */
export const CS_ERR_TOO_MANY_GROUPS = CsError.TOO_MANY_GROUPS
/** Dispatch flag: run one queued callback, if there is any. */
export const CS_DISPATCH_ONE = 1
/** Dispatch flag: run all queued callbacks, and return. */
export const CS_DISPATCH_ALL = 2
/** Dispatch flag: run callbacks as they arrive, until the handle is finalized or fails. */
export const CS_DISPATCH_BLOCKING = 3

// Figures: EVS_KEY_BYTES
/** The name of an open group, of up to 32 bytes. */
export type EvsGroupT = Bytes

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

const EVS = new SaService<EvsSession>(VERSION)

/**
 * Opens the extended virtual synchrony service (EVS), which delivers messages and configuration changes in total order.
 * For new applications, `cluster.evs` is easier to use.
 *
 * @returns A corosync error code in `rc`, and the `handle` if that is `CS_OK`.
 * @example
 * ```ts
 * import * as sa from 'corosync-ts/sa'
 *
 * const { handle = 0n } = await sa.evs_initialize({ evs_deliver_fn: (_, nodeid, msg) => console.log(nodeid, msg) })
 * await sa.evs_join(handle, ['news'])
 * await sa.evs_mcast_joined(handle, sa.EVS_TYPE_AGREED, 'hello')
 * await sa.evs_dispatch(handle, sa.CS_DISPATCH_BLOCKING)
 * ```
 */
export async function evs_initialize(callbacks?: EvsCallbacksT): Promise<{ rc: CsErrorT; handle?: EvsHandleT }> {
  const { rc, handle } = await EVS.initialize(VERSION, () => new EvsSession(callbacks ?? {}).open())
  return handle === undefined ? { rc } : { rc, handle }
}

/** Closes the handle, and leaves its groups. */
export function evs_finalize(handle: EvsHandleT): Promise<{ rc: CsErrorT }> {
  return EVS.finalize(handle)
}

/** Returns a selection object instead of the file descriptor of the C API. */
export function evs_fd_get(handle: EvsHandleT): Promise<{ rc: CsErrorT; fd?: SaSelectionObject }> {
  return resultOf(() => ({ fd: EVS.get(handle).selectionObject }))
}

/** Returns the value that `evs_context_set` has stored. */
export function evs_context_get(handle: EvsHandleT): Promise<{ rc: CsErrorT; context?: unknown }> {
  return resultOf(() => ({ context: EVS.get(handle).context }))
}

/** Stores a value of the application with the handle. */
export function evs_context_set(handle: EvsHandleT, context: unknown): Promise<{ rc: CsErrorT }> {
  return resultOf(() => {
    EVS.get(handle).context = context
    return {}
  })
}

/** Runs queued callbacks, as `dispatchTypes` selects. Rejects if a callback throws. */
export function evs_dispatch(handle: EvsHandleT, dispatchTypes: SaDispatchFlagsT): Promise<{ rc: CsErrorT }> {
  return EVS.dispatch(handle, dispatchTypes)
}

/** Starts receiving the messages of these groups. A group that is joined twice must be left twice. */
export function evs_join(handle: EvsHandleT, groups: readonly EvsGroupT[]): Promise<{ rc: CsErrorT }> {
  return resultOf(() => {
    const { client, connection } = EVS.get(handle)
    if (client !== undefined && connection.groupCount >= CLIENT_GROUPS_MAX) throw new SaError(CsError.TOO_MANY_GROUPS)
    connection.join(keysOf(groups))
    return {}
  })
}

/**
 * Leaves the groups in order. Returns NOT_EXIST at the first group that is not joined; the groups before it are left.
 */
export function evs_leave(handle: EvsHandleT, groups: readonly EvsGroupT[]): Promise<{ rc: CsErrorT }> {
  return resultOf(() => {
    EVS.get(handle).connection.leave(keysOf(groups))
    return {}
  })
}

/** Sends a message to all groups that the handle has joined. */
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
    const bytes = argumentBytes('msg', msg)
    await EVS.get(handle).connection.multicast(bytes, word, keys)
    // In the coordination server, this is the last use of the client's request.
    returnBytes(bytes)
    return {}
  })
  // Clients written for corosync 1.x expect TRY_AGAIN, on which they wait and retry.
  return { rc: rc === CsError.QUEUE_FULL ? CsError.TRY_AGAIN : rc }
}
