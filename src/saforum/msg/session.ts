// One session of the message service: its open queues, tracked groups and callbacks. In: requests, state change
// notifications. Out: results, callbacks that the client dispatches, and error codes as exceptions. Must not know: how
// the state is replicated.

import {
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_BAD_OPERATION,
  SA_AIS_ERR_BUSY,
  SA_AIS_ERR_EXIST,
  SA_AIS_ERR_INTERRUPT,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NO_RESOURCES,
  SA_AIS_ERR_NO_SPACE,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_QUEUE_FULL,
  SA_AIS_ERR_QUEUE_NOT_AVAILABLE,
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_ERR_TOO_BIG,
  SA_AIS_ERR_TRY_AGAIN,
  SA_AIS_OK,
  type SaAisErrorT,
} from '../common/ais.js'
import { callingSignal } from '../common/client.js'
import { Handles, type SaCallback, SaError, SaSession } from '../common/session.js'
import type { MsgAnswer, MsgBody, MsgOutcome } from './commands.js'
import type { MsgGroup } from './groups.js'
import type { MsgQueue } from './queues.js'
import type { CapacityChange, MsgState } from './replica.js'
import { GroupTracking, tracksChanges } from './tracking.js'
import {
  SA_MSG_QUEUE_CAPACITY_AVAILABLE,
  SA_MSG_QUEUE_CAPACITY_REACHED,
  SA_MSG_QUEUE_GROUP_CAPACITY_AVAILABLE,
  SA_MSG_QUEUE_GROUP_CAPACITY_REACHED,
  type SaMsgCallbacksT,
  type SaMsgQueueHandleT,
} from './types.js'

const CODES: Readonly<Record<MsgOutcome, SaAisErrorT>> = {
  done: SA_AIS_OK,
  waiting: SA_AIS_ERR_TRY_AGAIN,
  outdated: SA_AIS_ERR_TRY_AGAIN,
  absent: SA_AIS_ERR_NOT_EXIST,
  exists: SA_AIS_ERR_EXIST,
  busy: SA_AIS_ERR_BUSY,
  'too big': SA_AIS_ERR_TOO_BIG,
  'no resources': SA_AIS_ERR_NO_RESOURCES,
  full: SA_AIS_ERR_QUEUE_FULL,
  unavailable: SA_AIS_ERR_QUEUE_NOT_AVAILABLE,
  'no space': SA_AIS_ERR_NO_SPACE,
  // A request for a reply was sent to a broadcast group.
  'not supported': SA_AIS_ERR_INVALID_PARAM,
  'not possible': SA_AIS_ERR_BAD_OPERATION,
  invalid: SA_AIS_ERR_INVALID_PARAM,
  interrupted: SA_AIS_ERR_INTERRUPT,
  expired: SA_AIS_ERR_TIMEOUT,
  lost: SA_AIS_ERR_BAD_HANDLE,
}

export function msgCodeOf({ state }: MsgAnswer): SaAisErrorT {
  return CODES[state]
}

/** A queue that this process has opened. */
export interface OpenedQueue {
  readonly session: MsgSession
  /** The queue's id in the replicated state. */
  readonly queue: number
  /** The number of the request that opened the queue. */
  readonly open: number
  readonly isTold: boolean
  /** The number of arrivals that the client has been notified of. */
  arrivals: number
  /** The queued notifications, which a close cancels. */
  readonly callbacks: Set<SaCallback>
}

export const OPENED_QUEUES = new Handles<OpenedQueue>()
/** The messages that the coordination server has sent to a client, which has not confirmed them yet. */
export const MSG_RECEIPTS = new Handles<{ readonly session: MsgSession; readonly request: number }>()

export class MsgSession extends SaSession {
  readonly state: MsgState
  readonly callbacks: SaMsgCallbacksT
  readonly #connection: number
  /** The queue handles, keyed by the number of the request that opened them. */
  readonly #queues = new Map<number, SaMsgQueueHandleT>()
  readonly #receipts = new Set<bigint>()
  readonly #trackings = new Map<string, GroupTracking>()

  constructor(state: MsgState, callbacks: SaMsgCallbacksT, release: () => Promise<void>, pid: number) {
    super()
    this.state = state
    this.callbacks = callbacks
    this.#connection = state.connect(pid)
    this.onFinalize(release)
    this.onFinalize(() => {
      for (const receipt of this.#receipts) MSG_RECEIPTS.delete(receipt)
    })
    this.onFinalize(() => state.closeConnection(this.#connection, this.client?.exited.aborted))
    const unwatch = state.watch({
      arrived: open => this.#tellArrivals(open),
      groupsChanged: () => this.#reviewTrackings(),
      capacityChanged: change => this.#tellCapacity(change),
      replaced: () => {
        for (const open of this.#queues.keys()) this.#tellArrivals(open)
        this.#reviewTrackings()
      },
    })
    this.onFinalize(() => {
      unwatch()
      for (const handle of this.#queues.values()) OPENED_QUEUES.delete(handle)
      this.#queues.clear()
    })
  }

  ask(body: MsgBody, waitMs?: number): Promise<{ readonly number: number } & MsgAnswer> {
    const needsReceipt = this.client !== undefined && body.kind === 'get'
    return this.state.ask(this.#connection, body, { waitMs, signal: callingSignal(), needsReceipt })
  }

  addReceipt(request: number, bytes: number): bigint {
    const receipt = MSG_RECEIPTS.add({ session: this, request }, this.client, bytes)
    this.#receipts.add(receipt)
    return receipt
  }

  async settleReceipt(receipt: bigint, isReceived: boolean): Promise<void> {
    const { request } = MSG_RECEIPTS.get(receipt)
    MSG_RECEIPTS.delete(receipt)
    this.#receipts.delete(receipt)
    if (isReceived) this.state.confirm(this.#connection, request)
    else await this.state.requeue(request)
  }

  /** Submits a request, and throws its error code unless the result is 'done'. */
  async order(body: MsgBody, waitMs?: number): Promise<{ readonly number: number } & MsgAnswer> {
    const answer = await this.ask(body, waitMs)
    if (answer.state !== 'done') throw new SaError(msgCodeOf(answer))
    return answer
  }

  async open(body: MsgBody, isTold: boolean, waitMs?: number): Promise<SaMsgQueueHandleT> {
    const { number, queue } = await this.order(body, waitMs)
    const opened: OpenedQueue = { session: this, queue, open: number, isTold, arrivals: 0, callbacks: new Set() }
    const handle = OPENED_QUEUES.add(opened, this.client)
    this.#queues.set(number, handle)
    this.#tellArrivals(number)
    return handle
  }

  async close(handle: SaMsgQueueHandleT): Promise<void> {
    const { open, callbacks } = OPENED_QUEUES.get(handle)
    for (const callback of callbacks) this.withdraw(callback)
    OPENED_QUEUES.delete(handle)
    this.#queues.delete(open)
    await this.state.closeQueue(open)
  }

  /** Throws BAD_HANDLE if the cluster closed the queue while this node was partitioned. */
  queueOf({ queue, open }: OpenedQueue): MsgQueue {
    this.checkConnected()
    const found = this.state.opened(queue, open)
    if (found === undefined) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
    return found
  }

  /** Starts tracking a group's changes, replacing any earlier tracking of it. */
  track(group: MsgGroup, trackFlags: number): void {
    if (tracksChanges(trackFlags)) this.#trackings.set(group.name, new GroupTracking(group, trackFlags))
  }

  stopTracking(name: string): void {
    if (!this.#trackings.delete(name)) throw new SaError(SA_AIS_ERR_NOT_EXIST)
  }

  #reviewTrackings(): void {
    for (const [name, tracking] of this.#trackings) {
      for (const { buffer, numberOfMembers, error } of tracking.review(this.state.table.group(name))) {
        if (error !== SA_AIS_OK) this.#trackings.delete(name)
        this.later(() => this.callbacks.saMsgQueueGroupTrackCallback?.(name, buffer, numberOfMembers, error))
      }
    }
  }

  #tellArrivals(open: number): void {
    const handle = this.#queues.get(open)
    if (handle === undefined) return
    const opened = OPENED_QUEUES.get(handle)
    const { arrivals } = this.state.opened(opened.queue, opened.open) ?? opened
    if (opened.isTold) {
      for (let count = opened.arrivals; count < arrivals; count++) {
        const callback = this.later(() => {
          opened.callbacks.delete(callback)
          this.callbacks.saMsgMessageReceivedCallback?.(handle)
        })
        opened.callbacks.add(callback)
      }
    }
    opened.arrivals = arrivals
  }

  #tellCapacity({ destination, isGroup, priority, isReached }: CapacityChange): void {
    const tell = this.callbacks.saMsgCapacityStatusCallback
    if (tell === undefined) return
    const ofQueue = isReached ? SA_MSG_QUEUE_CAPACITY_REACHED : SA_MSG_QUEUE_CAPACITY_AVAILABLE
    const ofGroup = isReached ? SA_MSG_QUEUE_GROUP_CAPACITY_REACHED : SA_MSG_QUEUE_GROUP_CAPACITY_AVAILABLE
    this.later(() => tell(destination, priority, isGroup ? ofGroup : ofQueue))
  }
}
