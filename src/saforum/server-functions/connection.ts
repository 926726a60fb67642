// The SA Forum sessions of one connection (spec: sa-calls 3 and 4). In: validated calls. Out: calls
// of the TypeScript functions on behalf of the client, its callbacks as data, and events for its selection objects.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { CallSession } from '../../connection/call-protocol/session.js'
import { ConnectionShare } from '../../coordination/calls/share.js'
import * as amfA01 from '../amf/a01-calls.js'
import * as amf from '../amf/api.js'
import * as ckpt from '../ckpt/api.js'
import { checkOpening } from '../ckpt/checks.js'
import { CHECKPOINTS, reopenCheckpoint, SECTION_ITERATIONS } from '../ckpt/session.js'
import * as clm from '../clm/api.js'
import {
  SA_AIS_ERR_NO_RESOURCES,
  SA_AIS_ERR_TRY_AGAIN,
  SA_AIS_OK,
  SA_DISPATCH_ONE,
  type SaAisErrorT,
} from '../common/ais.js'
import { type CancellableCall, SaClient } from '../common/client.js'
import { refusedBesideOpenais } from '../common/openais.js'
import { findSaSession, resultWith, type SaSession, within } from '../common/session.js'
import * as evs from '../evs/api.js'
import * as evt from '../evt/api.js'
import { EvtSession } from '../evt/session.js'
import * as lck from '../lck/api.js'
import * as msg from '../msg/api.js'
import * as tmr from '../tmr/api.js'
import { SA_INTERFACES, saLifecycleOf } from './functions.js'
import { AFTER_EVENTS } from './pipelined-events.js'
import { deliveredEventOf, SaStreams } from './streams.js'

export type SaReply = { readonly rc: SaAisErrorT } & Record<string, unknown>

export interface Callback {
  readonly callback: string
  readonly args: readonly unknown[]
}

/** A session has queues of its own, and one of AMF has a socket, so sessions have a lower limit than other handles. */
export const CLIENT_SESSIONS_MAX = 1024
/** The asynchronous calls whose commands are not committed yet. */
const CLIENT_OPERATIONS_MAX = 1024
/** With more uncommitted calls, the reply to an asynchronous send waits for the oldest. */
const SEND_WINDOW = 256
const SENDS = /^saMsgMessage(Send|Reply)Async$/
/** How long the reply to an asynchronous call waits for the commit. */
const COMMIT_MS = 250
/** How long pipelined writes may keep the locks and the active replicas of a process that has exited. */
const EXIT_FLUSH_MS = 1000
/** The calls that create handles, timers, subscriptions, patterns or receipts. Each dispatched event has a handle. */
const ALLOCATES =
  /Initialize$|Open|reopen$|AttributesSet$|MessageGet$|Allocate$|EventSubscribe$|TimerStart$|^saEvtDispatch$/

const FUNCTIONS: Readonly<Record<string, unknown>> = refusedBesideOpenais({
  ...amf,
  ...amfA01,
  ...ckpt,
  ...clm,
  ...evs,
  ...evt,
  ...lck,
  ...msg,
  ...tmr,
  'sa.reopen': reopenCheckpoint,
  saCkptCheckpointOpen: openCheckpoint,
  saCkptCheckpointOpenAsync: openCheckpointLater,
  saCkptSectionIterationNext: nextSectionOf,
  saEvtEventDataGet: eventDataOf,
})

/** Adds the id for `sa.reopen`. */
async function openCheckpoint(...args: Parameters<typeof ckpt.saCkptCheckpointOpen>): Promise<SaReply> {
  const reply = await ckpt.saCkptCheckpointOpen(...args)
  return reply.checkpointHandle === undefined
    ? reply
    : { ...reply, checkpointId: CHECKPOINTS.find(reply.checkpointHandle)?.id }
}

/** The function reports invalid arguments through its callback, but C programs expect them as its result. */
function openCheckpointLater(
  ...[handle, invocation, name, attributes, flags, validateFirst]: [
    ...Parameters<typeof ckpt.saCkptCheckpointOpenAsync>,
    boolean?,
  ]
): Promise<SaReply> {
  return resultWith(() => {
    if (validateFirst) checkOpening(name, attributes, flags)
    return ckpt.saCkptCheckpointOpenAsync(handle, invocation, name, attributes, flags)
  })
}

/** Adds the handles whose closing ends the iteration, so that a C client knows when to free the section id. */
async function nextSectionOf(handle: bigint): Promise<SaReply> {
  const { checkpointHandle, opened } = SECTION_ITERATIONS.find(handle) ?? {}
  return { ...(await ckpt.saCkptSectionIterationNext(handle)), checkpointHandle, ckptHandle: opened?.session.handle }
}

/** Returns the data that the function copies into a buffer of `size` bytes. */
async function eventDataOf(eventHandle: bigint, size: number | undefined): Promise<SaReply> {
  const buffer = size === undefined ? undefined : Buffer.allocUnsafe(Math.min(size, evt.SA_EVT_DATA_MAX_LEN))
  const result = await evt.saEvtEventDataGet(eventHandle, buffer)
  return { ...result, eventData: buffer?.subarray(0, result.eventDataSize ?? 0) }
}

export class SaConnection {
  readonly client: SaClient
  /** The client reports a loss of pipelined writes even if the server has exited. */
  allowsPipelinedWrites = false
  readonly #session: CallSession
  /** The name of the finalizing function of each open session. */
  readonly #sessions = new Map<bigint, string>()
  #initializing = 0
  /** The first send waits for its commit, because the replica may still be starting. */
  #hasSent = false
  #lastSend: Promise<unknown> | undefined
  /** The callback that the running dispatch has taken. */
  #taken: Callback | undefined
  #streams: SaStreams | undefined

  constructor(session: CallSession) {
    const { cluster, peer, connection } = session
    this.client = new SaClient(cluster, peer.pid, connection, async () => ConnectionShare.of(session).turn())
    this.client.received = () => session.received()
    this.#session = session
  }

  call(name: string, args: readonly unknown[], running?: CancellableCall): Promise<SaReply> {
    const streams = this.#streams
    if (streams?.events === undefined || !AFTER_EVENTS.test(name)) return this.#run(name, args, running)
    const reply = streams.events.runAfter(name, args[0] as bigint, () => this.#run(name, args, running))
    // A dispatch right after the reply must find the events that the call has delivered.
    return reply.finally(() => streams.pushAll())
  }

  #run(name: string, args: readonly unknown[], running: CancellableCall | undefined): Promise<SaReply> {
    if (this.client.handles.isFull && ALLOCATES.test(name)) return Promise.resolve({ rc: SA_AIS_ERR_NO_RESOURCES })
    if (name.startsWith('saLckResourceOpen')) this.client.thread = args.at(-1) as number | undefined
    const { logSaCall } = this.client.cluster.context
    logSaCall?.(name, this.client.pid)
    const reply = this.client.run(() => (FUNCTIONS[name] as (...args: unknown[]) => Promise<SaReply>)(...args), running)
    if (logSaCall !== undefined) reply.then(({ rc }) => logSaCall(name, this.client.pid, rc)).catch(() => {})
    return reply
  }

  /** Programs written for openais expect that an asynchronous call has taken effect when it returns. */
  async callAsync(name: string, args: readonly unknown[]): Promise<SaReply> {
    const { operations } = this.client
    if (operations.size >= CLIENT_OPERATIONS_MAX) return { rc: SA_AIS_ERR_TRY_AGAIN }
    const reply = await this.call(name, args)
    const latest = [...operations].at(-1)
    if (reply.rc !== SA_AIS_OK) return reply
    const isSend = SENDS.test(name)
    if (isSend) this.#lastSend = latest
    if (!isSend || !this.#hasSent) await this.#committed(latest)
    else if (operations.size > SEND_WINDOW) await this.#committed(operations.values().next().value)
    this.#hasSent ||= isSend
    return reply
  }

  /** Sends return before their commit, so the calls that would reveal this wait instead. */
  sendsCommitted(): Promise<void> | undefined {
    const last = this.#lastSend
    this.#lastSend = undefined
    return last && this.#committed(last)
  }

  async #committed(operation: Promise<unknown> | undefined): Promise<void> {
    if (operation === undefined) return
    await within(this.client.cluster.context.timers, COMMIT_MS, operation).catch(() => {})
    await nextTurn()
  }

  async initialize(prefix: string, callbackNames: readonly string[], version: unknown): Promise<SaReply> {
    if (this.#sessions.size + this.#initializing >= CLIENT_SESSIONS_MAX) return { rc: SA_AIS_ERR_NO_RESOURCES }
    const { initialize, finalize } = saLifecycleOf(prefix)
    const callbacks: Record<string, unknown> = {}
    for (const callback of callbackNames) {
      callbacks[callback] = (...args: unknown[]): void => {
        this.#taken = { callback, args }
      }
    }
    this.#initializing++
    const reply = await this.call(initialize, [callbacks, version])
    this.#initializing--
    if (reply.rc === SA_AIS_OK) this.#sessions.set(reply[SA_INTERFACES[prefix]!.handle] as bigint, finalize)
    if (this.client.exited.aborted) this.close()
    return reply
  }

  /** Starts the events that tell the client whether the session has callbacks. */
  async select(name: string, handle: bigint): Promise<SaReply> {
    const { rc } = await this.call(name, [handle])
    const session = findSaSession(handle)
    if (rc !== SA_AIS_OK || session === undefined) return { rc }
    session.notify = this.#session.notify
    let pending = false
    session.onPending ??= (): void => {
      if (pending === session.isPending) return
      pending = !pending
      this.#session.notify({ event: 'sa.pending', handle, pending })
    }
    session.onPending()
    return { rc }
  }

  /** Takes only one callback, because it may cancel the later ones. */
  async dispatch(name: string, handle: bigint, isBlocking = false): Promise<SaReply> {
    const dispatching = this.call(name, [handle, SA_DISPATCH_ONE])
    const taken = this.#taken
    this.#taken = undefined
    const reply = await dispatching
    const session = findSaSession(handle)
    if (isBlocking && session instanceof EvtSession && !session.isPending) session.bursts.caughtUp()
    return { ...reply, ...taken, pending: session?.isPending ?? false }
  }

  /** Adds what the callback of an event would otherwise ask for. */
  async dispatchWithEvent(name: string, handle: bigint, isBlocking: boolean): Promise<SaReply> {
    const reply: SaReply & Partial<Callback> = await this.dispatch(name, handle, isBlocking)
    reply.event = deliveredEventOf(reply)
    return reply
  }

  /** Takes the first queued callback. Undefined if the client has not registered it. */
  takeCallback(session: SaSession): Callback | undefined {
    session.runNext()
    const taken = this.#taken
    this.#taken = undefined
    return taken
  }

  get streams(): SaStreams {
    this.#streams ??= new SaStreams(this, this.#session)
    return this.#streams
  }

  async multicast(name: string, args: readonly unknown[]): Promise<SaReply> {
    const { rc } = await this.call(name, args)
    return { rc, window: rc === SA_AIS_OK ? this.#streams?.window : undefined }
  }

  finalize(name: string, handle: bigint): Promise<SaReply> {
    if (this.#sessions.get(handle) === name) this.#sessions.delete(handle)
    return this.call(name, [handle])
  }

  close(): void {
    const flushing = this.client.flushWrites?.()
    const exit = (): void => this.#exit()
    if (flushing === undefined) exit()
    else within(this.client.cluster.context.timers, EXIT_FLUSH_MS, flushing).then(exit, exit)
  }

  #exit(): void {
    // The exit comes first: finalizing would release orphan locks.
    this.client.exit()
    for (const [handle, name] of this.#sessions) this.finalize(name, handle)
  }
}
