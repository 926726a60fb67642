// The connection to the coordination server that the SA Forum sessions of a cluster handle share, so that the server
// sees one process. In: calls. Out: their replies, and notifications for the sessions. Must not know: local handles.

import { randomUUID } from 'node:crypto'
import { CallClient } from '../../connection/call-protocol/client.js'
import { type CallMessage, encodeCallMessage } from '../../connection/call-protocol/messages.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { type Closable, RefCounted } from '../../connection/core/ref-counted.js'
import { WaitQueue } from '../../coordination/claims/wait-queue.js'
import { SA_AIS_ERR_LIBRARY, SA_AIS_ERR_TIMEOUT, SA_AIS_ERR_TRY_AGAIN, SA_AIS_OK } from '../common/ais.js'
import { codeOf, msOf } from '../common/session.js'
import type { LockChange } from '../fencing/ledger.js'
import type { SaReply } from '../server-functions/connection.js'
import { detachedCopy } from './arguments.js'
import { START_WINDOW } from './bulk-calls.js'
import { ReplyDeadlines } from './deadlines.js'
import { LockLeases } from './lock-leases.js'
import { RoleAnnouncer } from './roles.js'

const SA_LINK = new FeatureKey<RefCounted<SaLink>>()

/** A longer I/O vector may exceed the text limit of a plain request. */
const PLAIN_VECTOR_MAX = 4096
const BLOCKING_CALLS = new Set(['saLckResourceLock', 'saMsgMessageGet', 'saMsgMessageSendReceive'])
const READS = /Read$|StatusGet$|IterationInitialize$|^sa\.sections$/
/** The call that releases each field of a result. */
const RELEASES: Readonly<Record<string, string>> = {
  ckptHandle: 'saCkptFinalize',
  checkpointHandle: 'saCkptCheckpointClose',
  sectionIterationHandle: 'saCkptSectionIterationFinalize',
  evtHandle: 'saEvtFinalize',
  channelHandle: 'saEvtChannelClose',
  lckHandle: 'saLckFinalize',
  lockResourceHandle: 'saLckResourceClose',
  lockId: 'saLckResourceUnlock',
  msgHandle: 'saMsgFinalize',
  queueHandle: 'saMsgQueueClose',
  receipt: 'sa.requeue',
}

export interface SaLinkListener {
  pendingChanged(isPending: boolean): void
  lockChanged(change: LockChange): void
  disconnected(): void
}

export class SaLink implements Closable {
  /** The sessions, by their handles on the server. */
  readonly listeners = new Map<bigint, SaLinkListener>()
  readonly deadlines: ReplyDeadlines
  readonly roles = new RoleAnnouncer((name, args) => this.callWithoutDeadline(name, args))
  readonly #client: CallClient
  /** The calls that wait for room in the window, or behind such a call. */
  readonly #waiting = new WaitQueue<() => void>()
  #starting = 0

  private constructor(cluster: ClusterHandle, path: string) {
    const client = new CallClient(path)
    const close = (): void => client.close()
    this.#client = client
    this.deadlines = new ReplyDeadlines(cluster, client)
    cluster.once('end', close)
    const leases = new LockLeases(cluster.context.timers, handle => {
      if (this.listeners.has(handle)) close()
    })
    client.onEvent = ({ event, handle, pending, sentAtMs, validMs, ...change }): void => {
      if (typeof validMs === 'number') leases.renew(handle as bigint, sentAtMs as number, validMs)
      if (event === 'sa.lock') this.listeners.get(handle as bigint)?.lockChanged(change as unknown as LockChange)
      if (event === 'sa.confirmRoles') this.roles.confirm(change.mark as string)
      if (event === 'sa.pending') this.listeners.get(handle as bigint)?.pendingChanged(pending === true)
    }
    client.closed.then(() => {
      cluster.off('end', close)
      for (const listener of this.listeners.values()) listener.disconnected()
    })
  }

  /** Resolves with undefined if the server is absent, frozen, inaccessible or of an older release. */
  static async acquire(
    cluster: ClusterHandle,
  ): Promise<{ readonly kept: SaLink; release(): Promise<void> } | undefined> {
    const path = cluster.context.serverSocket
    if (path === undefined) return undefined
    const open = async (): Promise<SaLink> => {
      const link = new SaLink(cluster, path)
      // Closing makes `ready` reject.
      if ((await link.deadlines.wait(link.#client.ready)) === undefined) await link.close()
      await link.#client.ready
      link.#send('sa.identify', { process: randomUUID() })
      return link
    }
    const shared = cluster.context.feature(SA_LINK, () => new RefCounted(open))
    return shared.acquire().catch(() => undefined)
  }

  get isOver(): boolean {
    return this.#client.socket.destroyed
  }

  async close(): Promise<void> {
    this.#client.close()
  }

  /** Calls start on the server in this order. The caller may reuse its buffers at once. Never rejects. */
  async call(name: string, args: CallMessage): Promise<SaReply> {
    const { timeout } = args
    const cancellation = 'timeout' in args ? new AbortController() : undefined
    const timeoutMs = typeof timeout === 'bigint' && timeout > 0n ? msOf(timeout) : undefined
    const replying = this.callWithoutDeadline(name, args, cancellation?.signal)
    const reply = await this.deadlines.wait(replying, timeoutMs, BLOCKING_CALLS.has(name))
    if (reply === undefined) {
      // A late unlock is better than none.
      if (name !== 'saLckResourceUnlock') cancellation?.abort()
      replying.then(late => late.rc === SA_AIS_OK && this.#undo(name, args, late))
      return { rc: READS.test(name) ? SA_AIS_ERR_TRY_AGAIN : SA_AIS_ERR_TIMEOUT }
    }
    if (reply.receipt === undefined) return reply
    const { receipt, ...result } = reply
    this.#send('sa.confirm', { receipt })
    return result
  }

  callWithoutDeadline(name: string, args: CallMessage, signal?: AbortSignal): Promise<SaReply> {
    if (this.#starting < START_WINDOW) return this.#send(name, args, signal)
    const copy = detachedCopy(args)
    return new Promise(resolve => this.#waiting.add(() => resolve(this.#send(name, copy, signal))))
  }

  /** Releases what a call has obtained after the application got an error for it. */
  #undo(name: string, { channelHandle, subscriptionId }: CallMessage, late: SaReply): void {
    if (name === 'saEvtEventSubscribe') this.#send('saEvtEventUnsubscribe', { channelHandle, subscriptionId })
    for (const field in late) this.releaseField(field, late[field])
  }

  /** Releases the handle, lock or message in a field of a result. Ignores other fields. */
  releaseField(field: string, value: unknown): void {
    if (field in RELEASES) this.#send(RELEASES[field]!, { [field]: value })
  }

  async #send(call: string, args: CallMessage, signal?: AbortSignal): Promise<SaReply> {
    const isStart = call.endsWith('Async')
    if (isStart) this.#starting++
    try {
      return detachedCopy(
        await (isStart ? this.#client.call<SaReply>('sa.start', { call, args }) : this.#request(call, args, signal)),
      )
    } catch (error) {
      if (!this.isOver) return { rc: codeOf(error) }
      // The sessions must learn of the loss before the application repeats the call.
      await this.#client.closed
      return { rc: SA_AIS_ERR_LIBRARY }
    } finally {
      if (isStart) this.#started()
    }
  }

  #request(call: string, args: CallMessage, signal?: AbortSignal): Promise<SaReply> {
    const isLong = Array.isArray(args.ioVector) && args.ioVector.length > PLAIN_VECTOR_MAX
    if (!isLong) return this.#client.call(call, args, signal)
    return this.#client.call('sa.vector', {
      call,
      frame: encodeCallMessage(args).subarray(Uint32Array.BYTES_PER_ELEMENT),
    })
  }

  #started(): void {
    this.#starting--
    for (const send of this.#waiting) {
      if (this.#starting >= START_WINDOW) return
      this.#waiting.delete(send)
      send()
    }
  }
}
