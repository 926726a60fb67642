// One EVS handle (spec: ais 10). In: the events of its connection. Out: callbacks that the program dispatches.

import { EvsConnection, type EvsListener, type OpenGroupEvent } from '../../connection/evs/api.js'
import { callingClient } from '../common/client.js'
import { acquireCluster } from '../common/cluster.js'
import { SaSession } from '../common/session.js'

const OVERFLOW = 'An EVS handle was disconnected, because its process has too many undispatched messages.'

/** A handle of the extended virtual synchrony service (EVS), from `evs_initialize`. */
export type EvsHandleT = bigint

/** Identifies a ring by its representative and its sequence number. */
export interface EvsRingIdT {
  readonly nodeid: number
  readonly seq: number
}

/** The callbacks for `evs_initialize`: messages, and configuration changes. */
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

export class EvsSession extends SaSession {
  readonly #callbacks: EvsCallbacksT
  #connection: EvsConnection | undefined
  localNodeId = 0
  context: unknown
  /** Lets a message skip the empty queue of callbacks. See `EvsListener.forward`. */
  forward: EvsListener['forward']

  constructor(callbacks: EvsCallbacksT) {
    super()
    this.#callbacks = callbacks
  }

  async open(): Promise<this> {
    const client = callingClient()
    const { cluster, release } = await acquireCluster()
    this.onFinalize(release)
    try {
      this.localNodeId = cluster.nodeId
      const connection = await EvsConnection.open(cluster, {
        sharesData: client !== undefined,
        forward: (nodeId, data) =>
          !this.isPending && this.#callbacks.evs_deliver_fn !== undefined && this.forward?.(nodeId, data) === true,
        event: event => this.later(() => this.#tell(event), event.type === 'message' ? event.data.length : 0),
        overflowed: (events, bytes) => {
          // The pid is 0 for a client outside the server's pid namespace.
          const pid = (client ?? process).pid || 'unknown'
          cluster.context.alert('warning', `${OVERFLOW} pid=${pid} unread_events=${events} unread_bytes=${bytes}`)
        },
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
