// The connection to the coordination server that the SA Forum sessions of a cluster handle share, so that the server
// sees one process. In: calls. Out: their replies, and notifications for the sessions. Must not know: local handles.

import { randomUUID } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { CallClient } from '../../connection/call-protocol/client.js'
import { type CallMessage, encodeCallMessage } from '../../connection/call-protocol/messages.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { type Closable, RefCounted } from '../../connection/core/ref-counted.js'
import { LOOP_STALL_MS, type Timer, type Timers } from '../../connection/core/timers.js'
import { WaitQueue } from '../../coordination/claims/wait-queue.js'
import { ServerWatchdog } from '../../coordination/server-connection/server-watchdog.js'
import { SA_AIS_ERR_LIBRARY, SA_AIS_ERR_TIMEOUT, SA_AIS_ERR_TRY_AGAIN, SA_AIS_OK } from '../common/ais.js'
import { codeOf, msOf } from '../common/session.js'
import type { LockChange } from '../fencing/ledger.js'
import type { SaReply } from '../server-functions/connection.js'
import { detachedCopy } from './arguments.js'
import { START_WINDOW } from './bulk-calls.js'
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

// The leases of forwarded lock sessions (spec: sa-calls 8). A frozen server cannot report a lost lock, so its client
// watches the time itself. In: the times in the server's events. Out: the expiry.

/** After a stall of this process, the server has this time to report, because it may have been paused too. */
const GRACE_MS = 500

class LockLeases {
  readonly #timers: Timers
  readonly #expired: (handle: bigint) => void
  readonly #running = new Map<bigint, Timer>()
  /** This clock minus the server's, from the event that was read soonest. */
  #offsetMs = Number.POSITIVE_INFINITY

  constructor(timers: Timers, expired: (handle: bigint) => void) {
    this.#timers = timers
    this.#expired = expired
  }

  /** `validMs` is 0 if the session holds no lock. */
  renew(handle: bigint, sentAtMs: number, validMs: number): void {
    this.#offsetMs = Math.min(this.#offsetMs, this.#timers.now() - sentAtMs)
    this.#running.get(handle)?.cancel()
    this.#running.delete(handle)
    if (validMs > 0) this.#expireAt(handle, sentAtMs + this.#offsetMs + validMs, true)
  }

  #expireAt(handle: bigint, end: number, allowsGrace: boolean): void {
    const timer = this.#timers.after(Math.max(0, Math.ceil(end - this.#timers.now())), async () => {
      // An event may be waiting to be read.
      await nextTurn()
      if (this.#running.get(handle) !== timer) return
      this.#running.delete(handle)
      const now = this.#timers.now()
      if (allowsGrace && now > end + LOOP_STALL_MS) this.#expireAt(handle, now + GRACE_MS, false)
      else this.#expired(handle)
    })
    timer.unref()
    this.#running.set(handle, timer)
  }
}

// Ends the waits for a frozen coordination server (spec: sa-calls 7). In: pending replies. Out: each reply, or
// undefined once it is late. Must not know: what a call means.

/** A live server reports a timeout itself, so the client waits this much longer. */
const SERVER_FIRST_MS = 2000

interface Wait {
  readonly mayBlock: boolean
  readonly expire: () => void
}

class ReplyDeadlines {
  readonly #client: CallClient
  readonly #timers: Timers
  readonly #watchdog: ServerWatchdog
  readonly #watched = new Set<Wait>()
  #isPinging = false

  constructor(cluster: ClusterHandle, client: CallClient) {
    this.#client = client
    this.#timers = cluster.context.timers
    this.#watchdog = new ServerWatchdog(cluster, {
      hasCalls: () => {
        if (this.#watched.size > 0 && !this.#isPinging) this.#ping().catch(() => {})
        return this.#watched.size > 0
      },
      reject: () => {
        for (const { expire } of this.#watched) expire()
      },
    })
    client.onData = () => this.#watchdog.heard()
    client.socket.on('close', () => this.#watchdog.stop())
  }

  /** `mayBlock`: the call waits for other clients, so only its timeout ends it once the server has read it. */
  wait<Reply>(reply: Promise<Reply>, timeoutMs?: number, mayBlock = false): Promise<Reply | undefined> {
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined
      const end = (result?: Reply): void => {
        timer?.cancel()
        this.#watched.delete(wait)
        resolve(result)
      }
      const wait = { mayBlock, expire: (): void => end() }
      if (timeoutMs !== undefined) {
        // Two timers, so that a process whose event loop was blocked reads its replies first.
        timer = this.#timers.after(timeoutMs, () => {
          timer = this.#timers.after(SERVER_FIRST_MS, wait.expire)
        })
      }
      this.#watched.add(wait)
      this.#watchdog.start()
      reply.then(end, error => {
        reject(error)
        end()
      })
    })
  }

  /** Distinguishes a slow call from a frozen server. */
  async #ping(): Promise<void> {
    const blocking = [...this.#watched].filter(({ mayBlock }) => mayBlock)
    this.#isPinging = true
    await this.#client.ready
    await this.#client.call('ping')
    this.#isPinging = false
    for (const wait of blocking) this.#watched.delete(wait)
  }
}
