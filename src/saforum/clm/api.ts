// The cluster membership service of the SA Forum, B.01.01, under the names of its C header saClm.h (spec: ais 3). In:
// calls. Out: results, and callbacks that the client dispatches. It works without a quorum. Must not know: how nodes
// agree on a view.

import { isIPv6 } from 'node:net'
import { U32_MAX } from '../../connection/core/validation/arguments.js'
import {
  SA_AIS_ERR_INIT,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_LIBRARY,
  SA_AIS_ERR_NO_SPACE,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_OK,
  SA_TIME_END,
  SA_TIME_ONE_SECOND,
  SA_TRACK_CHANGES,
  SA_TRACK_CHANGES_ONLY,
  SA_TRACK_CURRENT,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaInvocationT,
  type SaNameT,
  type SaTimeT,
  type SaVersionT,
} from '../common/ais.js'
import { acquireCluster } from '../common/cluster.js'
import {
  checkTrackFlags,
  codeOf,
  msOf,
  resultOf,
  resultWith,
  roomIn,
  type SaCallback,
  SaError,
  type SaNotificationRoom,
  type SaSelectionObject,
  SaService,
  SaSession,
} from '../common/session.js'
import { type Memberships, membershipsOf, type ViewChange } from './memberships.js'
import type { DescribedNode, NodeChange } from './state.js'

/** A handle of the cluster membership service, from `saClmInitialize`. */
export type SaClmHandleT = bigint
/** The id of a node, as in the nodelist. */
export type SaClmNodeIdT = number

/** Stands for this node in `saClmClusterNodeGet`. */
export const SA_CLM_LOCAL_NODE_ID: SaClmNodeIdT = U32_MAX
/** The maximum length of a node's address in the C API, in bytes. */
export const SA_CLM_MAX_ADDRESS_LENGTH = 64

/** Address family: IPv4. */
export const SA_CLM_AF_INET = 1
/** Address family: IPv6. */
export const SA_CLM_AF_INET6 = 2
/** Whether a node's address is IPv4 or IPv6. */
export type SaClmNodeAddressFamilyT = typeof SA_CLM_AF_INET | typeof SA_CLM_AF_INET6

/** The node is still a member, and unchanged. */
export const SA_CLM_NODE_NO_CHANGE = 1
/** The node has joined the cluster. */
export const SA_CLM_NODE_JOINED = 2
/** The node has left the cluster. */
export const SA_CLM_NODE_LEFT = 3
/** A reload has changed the node's name or address. */
export const SA_CLM_NODE_RECONFIGURED = 4
/** How a node has changed: one of the `SA_CLM_NODE_` constants. */
export type SaClmClusterChangesT = 1 | 2 | 3 | 4

/** The network address of a node. */
export interface SaClmNodeAddressT {
  readonly family: SaClmNodeAddressFamilyT
  /** The address as text; empty if this node does not know it. */
  readonly value: string
}

/** A node of the cluster. Its name and address come from the nodelist. */
export interface SaClmClusterNodeT {
  readonly nodeId: SaClmNodeIdT
  readonly nodeAddress: SaClmNodeAddressT
  readonly nodeName: SaNameT
  readonly member: boolean
  /** The node's boot time, or 0 while no client on that node uses this service. */
  readonly bootTimestamp: SaTimeT
  readonly initialViewNumber: bigint
}

/** A node, and how it has changed. */
export interface SaClmClusterNotificationT {
  readonly clusterNode: SaClmClusterNodeT
  readonly clusterChange: SaClmClusterChangesT
}

/** The nodes that `saClmClusterTrack` reports. `viewNumber` is the same on all nodes of a ring. */
export interface SaClmClusterNotificationBufferT {
  readonly viewNumber: bigint
  /** The total number of notifications. With NO_SPACE, `notification` has fewer. */
  readonly numberOfItems: number
  readonly notification: readonly SaClmClusterNotificationT[]
}

/** Stands in for the buffer of a C client in `saClmClusterTrack`. Pass `{}` for an unlimited one. */
export type SaClmNotificationRoom = SaNotificationRoom

/** The callbacks for `saClmInitialize`: the result of an asynchronous query, and membership changes. */
export interface SaClmCallbacksT {
  readonly saClmClusterNodeGetCallback?: (
    invocation: SaInvocationT,
    clusterNode: SaClmClusterNodeT | undefined,
    error: SaAisErrorT,
  ) => void
  readonly saClmClusterTrackCallback?: (
    notificationBuffer: SaClmClusterNotificationBufferT,
    numberOfMembers: number,
    error: SaAisErrorT,
  ) => void
}

const CHANGES: Readonly<Record<NodeChange['change'], SaClmClusterChangesT>> = {
  none: SA_CLM_NODE_NO_CHANGE,
  joined: SA_CLM_NODE_JOINED,
  left: SA_CLM_NODE_LEFT,
  reconfigured: SA_CLM_NODE_RECONFIGURED,
}
const TRACK_BOTH = SA_TRACK_CHANGES | SA_TRACK_CHANGES_ONLY

class MembershipSession extends SaSession {
  readonly #callbacks: SaClmCallbacksT
  readonly #memberships: Memberships
  readonly #localNodeId: number
  /** The tracking mode: CHANGES or CHANGES_ONLY, or 0 while nothing is tracked. */
  #tracked = 0
  /** The queued notifications of changes, which `stop` cancels. */
  readonly #notifications = new Set<SaCallback>()

  constructor(callbacks: SaClmCallbacksT, memberships: Memberships, localNodeId: number) {
    super()
    this.#callbacks = callbacks
    this.#memberships = memberships
    this.#localNodeId = localNodeId
    this.onFinalize(
      memberships.follow({
        changed: change => this.#changed(change),
        ended: () => this.lose(),
      }),
    )
  }

  /** Throws INVALID_PARAM if the node is not a member. */
  node(nodeId: SaClmNodeIdT): SaClmClusterNodeT {
    const wanted = nodeId === SA_CLM_LOCAL_NODE_ID ? this.#localNodeId : nodeId
    const node = this.#view.nodes.find(each => each.nodeId === wanted)
    if (node === undefined) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    return clusterNode(node, true)
  }

  getLater(invocation: SaInvocationT, nodeId: SaClmNodeIdT): void {
    const { saClmClusterNodeGetCallback: tell } = this.#callbacks
    if (typeof tell !== 'function') throw new SaError(SA_AIS_ERR_INIT)
    let found: SaClmClusterNodeT | undefined
    let error: SaAisErrorT = SA_AIS_OK
    try {
      found = this.node(nodeId)
    } catch (cause) {
      error = codeOf(cause)
      if (error !== SA_AIS_ERR_INVALID_PARAM) throw cause
    }
    this.later(() => tell(invocation, found, error))
  }

  /** Starts tracking. Returns the current members if they were requested and the caller has supplied a buffer. */
  track(flags: number, hasRoom: boolean): SaClmClusterNotificationBufferT | undefined {
    const isCurrent = (flags & SA_TRACK_CURRENT) !== 0
    const changes = flags & TRACK_BOTH
    const { saClmClusterTrackCallback: tell } = this.#callbacks
    if (typeof tell !== 'function' && (changes !== 0 || !hasRoom)) throw new SaError(SA_AIS_ERR_INIT)
    const { viewNumber, nodes } = this.#view
    if (changes !== 0) this.#tracked = changes
    if (!isCurrent) return undefined
    const current = bufferOf(
      viewNumber,
      nodes.map(node => ({ node, change: 'none' })),
    )
    if (hasRoom) return current
    this.later(() => tell?.(current, nodes.length, SA_AIS_OK))
    return undefined
  }

  stop(): void {
    if (this.#tracked === 0) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    this.#tracked = 0
    for (const callback of this.#notifications) this.withdraw(callback)
    this.#notifications.clear()
  }

  get #view(): Memberships['view'] {
    if (this.#memberships.isOver) throw new SaError(SA_AIS_ERR_LIBRARY)
    return this.#memberships.view
  }

  #changed({ view, changes }: ViewChange): void {
    if (this.#tracked === 0) return
    const told = this.#tracked === SA_TRACK_CHANGES ? changes : changes.filter(({ change }) => change !== 'none')
    const buffer = bufferOf(view.viewNumber, told)
    const callback = this.later(() => {
      this.#notifications.delete(callback)
      this.#callbacks.saClmClusterTrackCallback?.(buffer, view.nodes.length, SA_AIS_OK)
    })
    if (!this.hasOverflowed) this.#notifications.add(callback)
  }
}

const CLM = new SaService<MembershipSession>({ releaseCode: 'B', majorVersion: 1, minorVersion: 1 })

function bufferOf(viewNumber: number, changes: readonly NodeChange[]): SaClmClusterNotificationBufferT {
  const notification = changes.map(({ node, change }) => ({
    clusterNode: clusterNode(node, change !== 'left'),
    clusterChange: CHANGES[change],
  }))
  return { viewNumber: BigInt(viewNumber), numberOfItems: notification.length, notification }
}

function clusterNode({ nodeId, name, address, bootTime, initialView }: DescribedNode, member: boolean) {
  return {
    nodeId,
    nodeAddress: { family: isIPv6(address) ? SA_CLM_AF_INET6 : SA_CLM_AF_INET, value: address },
    nodeName: name,
    member,
    bootTimestamp: BigInt(bootTime) * SA_TIME_ONE_SECOND,
    initialViewNumber: BigInt(initialView),
  } as const
}

async function openSession(callbacks: SaClmCallbacksT): Promise<MembershipSession> {
  const { cluster, release } = await acquireCluster()
  try {
    const memberships = await membershipsOf(cluster).acquire()
    const session = new MembershipSession(callbacks, memberships.kept, cluster.nodeId)
    session.onFinalize(async () => {
      await memberships.release()
      await release()
    })
    return session
  } catch (error) {
    await release()
    throw error
  }
}

/**
 * Opens the cluster membership service (CLM), version B.01.01. It works without a quorum.
 *
 * @returns In `rc`: `SA_AIS_ERR_VERSION` for an unsupported version, or `SA_AIS_ERR_TRY_AGAIN` if the service is not
 *   available yet.
 * @example
 * ```ts
 * import { SA_AIS_OK, SA_CLM_LOCAL_NODE_ID, saClmClusterNodeGet, saClmInitialize } from 'corosync-ts/sa'
 *
 * const { rc, clmHandle = 0n } = await saClmInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })
 * if (rc === SA_AIS_OK) console.log(await saClmClusterNodeGet(clmHandle, SA_CLM_LOCAL_NODE_ID))
 * ```
 */
export async function saClmInitialize(
  clmCallbacks: SaClmCallbacksT | undefined,
  version: SaVersionT | undefined,
): Promise<{ rc: SaAisErrorT; clmHandle?: SaClmHandleT; version?: SaVersionT }> {
  const { handle, ...result } = await CLM.initialize(version, () => openSession(clmCallbacks ?? {}))
  return handle === undefined ? result : { ...result, clmHandle: handle }
}

/** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
export function saClmSelectionObjectGet(
  clmHandle: SaClmHandleT,
): Promise<{ rc: SaAisErrorT; selectionObject?: SaSelectionObject }> {
  return CLM.selectionObject(clmHandle)
}

/** Runs queued callbacks, as `dispatchFlags` selects. Rejects if a callback throws. */
export function saClmDispatch(clmHandle: SaClmHandleT, dispatchFlags: SaDispatchFlagsT): Promise<{ rc: SaAisErrorT }> {
  return CLM.dispatch(clmHandle, dispatchFlags)
}

/** Closes the handle, and stops its tracking. */
export function saClmFinalize(clmHandle: SaClmHandleT): Promise<{ rc: SaAisErrorT }> {
  return CLM.finalize(clmHandle)
}

/**
 * Reports the members of the cluster, and their changes. `trackFlags`: a combination of SA_TRACK_*. The current members
 * are returned in `notificationBuffer` if it is given, and passed to the callback otherwise. CURRENT alone does not
 * change the tracking mode; CHANGES and CHANGES_ONLY replace each other.
 */
export async function saClmClusterTrack(
  clmHandle: SaClmHandleT,
  trackFlags: number,
  notificationBuffer?: SaClmNotificationRoom,
): Promise<{ rc: SaAisErrorT; notificationBuffer?: SaClmClusterNotificationBufferT }> {
  return resultWith(async () => {
    checkTrackFlags(trackFlags)
    // As in openais, an invalid handle takes precedence over an empty buffer.
    const session = CLM.get(clmHandle)
    const room = roomIn(notificationBuffer)
    const current = session.track(trackFlags, room !== undefined)
    if (current === undefined) return { rc: SA_AIS_OK }
    const notification = current.notification.slice(0, room)
    const rc = notification.length < current.numberOfItems ? SA_AIS_ERR_NO_SPACE : SA_AIS_OK
    return { rc, notificationBuffer: { ...current, notification } }
  })
}

/** Stops tracking, and cancels the queued notifications of changes. */
export function saClmClusterTrackStop(clmHandle: SaClmHandleT): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    CLM.get(clmHandle).stop()
    return {}
  })
}

/** Returns information about a member node. `nodeId` may be SA_CLM_LOCAL_NODE_ID. */
export function saClmClusterNodeGet(
  clmHandle: SaClmHandleT,
  nodeId: SaClmNodeIdT,
  timeout: SaTimeT = SA_TIME_END,
): Promise<{ rc: SaAisErrorT; clusterNode?: SaClmClusterNodeT }> {
  return resultOf(() => {
    if (msOf(timeout) === 0) throw new SaError(SA_AIS_ERR_TIMEOUT)
    return { clusterNode: CLM.get(clmHandle).node(nodeId) }
  })
}

/**
 * Like `saClmClusterNodeGet`, but passes the node or the error to `saClmClusterNodeGetCallback`. A value that cannot be
 * a node id, such as 0, fails the call itself.
 */
export function saClmClusterNodeGetAsync(
  clmHandle: SaClmHandleT,
  invocation: SaInvocationT,
  nodeId: SaClmNodeIdT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    if (!Number.isInteger(nodeId) || nodeId < 1 || nodeId > U32_MAX) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    CLM.get(clmHandle).getLater(invocation, nodeId)
    return {}
  })
}
