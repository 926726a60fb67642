// A session whose calls the coordination server executes. In: calls with the application's handles. Out: calls with the
// server's handles, results, callbacks. If the server exits, the next call moves the session to the new server, or into
// this process if there is none. Must not know: the replicated state.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { CallMessage } from '../../connection/call-protocol/messages.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import {
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_LIBRARY,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_OK,
  SA_DISPATCH_ALL,
  SA_DISPATCH_ONE,
  SA_HANDLE_INVALID,
} from '../common/ais.js'
import { codeOf, findSaSession, resultOf, SaError } from '../common/session.js'
import { explainSplitProtection } from '../common/split-errors.js'
import type { SaEvtEventFilterT } from '../evt/filters.js'
import { ownSaProcess, type SaProcess } from '../fencing/process.js'
import { SA_LCK_RESOURCE_CREATE } from '../lck/api.js'
import { tracksChanges } from '../msg/tracking.js'
import type { SaReply } from '../server-functions/connection.js'
import { SA_INTERFACES } from '../server-functions/functions.js'
import { detachedCopy } from './arguments.js'
import type { TakenCallback } from './bulk-calls.js'
import { RemoteCallbacks } from './callbacks.js'
import { RemoteEvtChannel } from './channel.js'
import { RemoteIteration } from './iteration.js'
import { SaLink } from './link.js'
import { callLocally, FENCED_SERVICES, initializeLocally } from './local.js'

/** The callback of each asynchronous function, and what it gets between the invocation and an error. */
const COMPLETIONS: Readonly<Record<string, readonly [string, ...unknown[]]>> = {
  saCkptCheckpointOpenAsync: ['saCkptCheckpointOpenCallback', SA_HANDLE_INVALID],
  saCkptCheckpointSynchronizeAsync: ['saCkptCheckpointSynchronizeCallback'],
  saEvtChannelOpenAsync: ['saEvtChannelOpenCallback', undefined],
  saLckResourceOpenAsync: ['saLckResourceOpenCallback', undefined],
  saLckResourceLockAsync: ['saLckLockGrantCallback', undefined],
  saLckResourceUnlockAsync: ['saLckResourceUnlockCallback'],
  saMsgQueueOpenAsync: ['saMsgQueueOpenCallback', undefined],
  saMsgMessageSendAsync: ['saMsgMessageDeliveredCallback'],
  saMsgMessageReplyAsync: ['saMsgMessageDeliveredCallback'],
}
const COMPLETION_CALLBACKS = new Set(Object.values(COMPLETIONS).map(([callback]) => callback))
/** The position of the handle among the arguments of the other callbacks. */
const HANDLE_ARGUMENTS: Readonly<Record<string, number>> = {
  saLckLockWaiterCallback: 1,
  saMsgMessageReceivedCallback: 0,
}
/** The name of the handle that each of these callbacks gets. */
const OPENED_FIELDS: Readonly<Record<string, string>> = {
  saCkptCheckpointOpenCallback: 'checkpointHandle',
  saEvtChannelOpenCallback: 'channelHandle',
  saLckResourceOpenCallback: 'lockResourceHandle',
  saMsgQueueOpenCallback: 'queueHandle',
}
const REOPENED_FIELDS = ['checkpointHandle', 'lockResourceHandle']
const CHECKPOINT_CHANGE = /^saCkpt.*(Set|Unlink|Create|Delete|Write|Overwrite)$/
export const HANDLE_FIELD = /Handle$|^lockId$/

const SESSIONS = new Map<bigint, RemoteSaSession>()

export interface RemoteSaOptions {
  /** The prefix of the service's functions. */
  readonly service: string
  readonly cluster: ClusterHandle
  /** The argument of `saUseCluster` at the initialization. */
  readonly chosen: ClusterHandle | undefined
  readonly callbacks: CallMessage
  readonly version: CallMessage
}

/** Where the session runs: on a server, or without `link` in this process. */
interface Placement {
  readonly link?: SaLink
  readonly release?: () => Promise<void>
  readonly id: bigint
}

interface Invocation {
  readonly name: string
  readonly fields: CallMessage
}

export class RemoteSaSession {
  readonly queue = new RemoteCallbacks((limit, blocking) => this.#fetch(limit, blocking))
  readonly channels = new Map<bigint, RemoteEvtChannel>()
  readonly iterations = new Map<bigint, RemoteIteration>()
  readonly #options: RemoteSaOptions
  readonly #handleField: string
  readonly #pages = new HandlePages<RemoteSaSession>(SESSIONS, this)
  readonly #invocations = new Map<bigint, Invocation>()
  /** The call with which each checkpoint or lock resource is opened again after the server has exited. */
  readonly #openings = new Map<bigint, readonly [string, CallMessage]>()
  /** The replacements for those handles, and for the session's own. */
  readonly #restored = new Map<bigint, Promise<bigint>>()
  /** Undefined except for locks and checkpoints. */
  readonly #process: SaProcess | undefined
  /** How many locks the process had lost when it opened each checkpoint. A new server does not know of those. */
  readonly #losses = new Map<bigint, number>()
  readonly #trackedGroups = new Set<unknown>()
  #placement: Placement | undefined
  /** The running `sa.take`, which outlasts its dispatch if the server is frozen. */
  #taking: Promise<SaReply> | undefined
  #lastInvocation = 0n
  #handle: bigint = SA_HANDLE_INVALID

  constructor(options: RemoteSaOptions) {
    this.#options = options
    this.#process = FENCED_SERVICES.includes(options.service) ? ownSaProcess(options.chosen) : undefined
    this.#handleField = SA_INTERFACES[options.service]!.handle
  }

  /** The session to which a handle of any kind belongs. */
  static of(service: string, handle: unknown): RemoteSaSession | undefined {
    const session = HandlePages.ownerOf(SESSIONS, handle)
    return session !== undefined && session.#options.service === service ? session : undefined
  }

  get handle(): bigint {
    return this.#handle
  }

  /** Returns the result of the initialization, or undefined if no server accepts it. */
  async initialize(): Promise<SaReply | undefined> {
    const reply = await this.#placeOnServer()
    if (reply === undefined) return undefined
    this.#process?.ledger.add(this.queue)
    this.#handle = this.#pages.toLocal(reply[this.#handleField] as bigint)
    return { ...reply, [this.#handleField]: this.#handle }
  }

  async finalize(): Promise<SaReply> {
    this.#pages.close()
    for (const channel of this.channels.values()) channel.close()
    this.queue.onFinalize(async () => {
      await Promise.allSettled(this.#restored.values())
      const placement = this.#placement
      if (placement === undefined) return
      await this.#send(`${this.#options.service}Finalize`, { [this.#handleField]: placement.id })
      if (this.#placement === placement) await this.#leave()
    })
    await this.queue.finalize()
    this.#process?.ledger.delete(this.queue)
    this.#pages.close()
    return { rc: SA_AIS_OK }
  }

  /** `field` is the name of the handle in `fields`. */
  call(name: string, field: string, fields: CallMessage): Promise<SaReply> {
    const calling = this.#call(name, field, fields)
    return CHECKPOINT_CHANGE.test(name) || fields.checkpointCreationAttributes
      ? this.#process!.roles.track(calling)
      : calling
  }

  async #call(name: string, field: string, fields: CallMessage): Promise<SaReply> {
    const handle = fields[field] as bigint
    const ledger = this.#process?.ledger
    const refusal = ledger?.refusalOf(this.#losses.get(handle))
    if (refusal !== undefined && CHECKPOINT_CHANGE.test(name)) return { rc: refusal }
    if (name.startsWith('saLckResourceLock'))
      ledger?.requested(String(this.#openings.get(handle)?.[1].lockResourceName ?? ''))
    const isClose = name.endsWith('Close') || name === 'saCkptSectionIterationFinalize'
    const restored = this.#restored.get(handle)
    if (isClose) this.#forget(handle, field)
    if (name === 'saEvtEventUnsubscribe')
      this.channels.get(handle)?.subscriptions.delete(fields.subscriptionId as number)
    try {
      const id = this.#pages.toServer(handle)
      if (id !== undefined) return await this.#forward(name, fields, { [field]: id })
      // The server that had this handle has closed it already.
      if (isClose && restored === undefined) return { rc: SA_AIS_OK }
      this.queue.checkConnected()
      const copy = copyOf(fields)
      return await this.#forward(name, copy, { [field]: await (restored ?? this.#restore(handle, field)) })
    } catch (error) {
      return { rc: codeOf(error) }
    }
  }

  async #forward(name: string, fields: CallMessage, handle: CallMessage): Promise<SaReply> {
    const args = { ...fields, ...handle }
    if (this.#placement?.link === undefined) return this.#send(name, args)
    const invocation = name in COMPLETIONS ? ++this.#lastInvocation : undefined
    const losses = this.#process?.ledger.losses
    const started = this.#send(name, { ...args, invocation })
    if (invocation !== undefined && fields.ackFlags !== 0)
      this.#invocations.set(invocation, { name, fields: { ...fields, losses } })
    const filters = detachedCopy(fields.filters) as SaEvtEventFilterT[] | undefined
    const { checkpointId, ...reply } = await started
    if (reply.rc !== SA_AIS_OK) {
      explainSplitProtection(this.#options.cluster, name, reply.rc)
      if (invocation !== undefined) this.#invocations.delete(invocation)
      return reply
    }
    if (filters !== undefined)
      this.channels.get(fields.channelHandle as bigint)?.subscriptions.set(fields.subscriptionId as number, filters)
    // The active replica outlasts the session, so this reference keeps the connection open until the cluster closes.
    if (name === 'saCkptActiveReplicaSet') SaLink.acquire(this.#options.cluster)
    if (name === 'saMsgQueueGroupTrackStop') this.#trackedGroups.delete(fields.queueGroupName)
    if (name === 'saMsgQueueGroupTrack' && tracksChanges(fields.trackFlags as number))
      this.#trackedGroups.add(fields.queueGroupName)
    for (const field in reply)
      if (HANDLE_FIELD.test(field))
        reply[field] = this.#adopt(reply[field] as bigint, { ...fields, checkpointId, losses })
    return reply
  }

  async #send(name: string, args: CallMessage): Promise<SaReply> {
    if (this.#placement === undefined) return { rc: SA_AIS_ERR_LIBRARY }
    if (this.#options.service === 'saCkpt') this.#placement.link?.roles.announce(this.#process!.roles.tenure)
    return this.#placement.link?.call(name, args) ?? callLocally(name, Object.values(args))
  }

  /** Returns the application's handle for one that a call with these arguments has created. */
  #adopt(
    id: bigint,
    { channelName, checkpointHandle, checkpointId, checkpointOpenFlags, lockResourceName, losses }: CallMessage,
  ): bigint {
    const handle = this.#pages.toLocal(id)
    if (channelName !== undefined) {
      const publish = (args: CallMessage): Promise<SaReply> =>
        this.call('sa.publish', 'channelHandle', { channelHandle: handle, ...args })
      this.channels.set(handle, new RemoteEvtChannel(handle, publish))
    } else if (checkpointHandle !== undefined) {
      const list = (args: CallMessage): Promise<SaReply> =>
        this.call('sa.sections', 'sectionIterationHandle', { sectionIterationHandle: handle, ...args })
      this.iterations.set(handle, new RemoteIteration(checkpointHandle, list))
    } else if (checkpointId !== undefined) {
      this.#losses.set(handle, losses as number)
      this.#openings.set(handle, ['sa.reopen', { checkpointId, checkpointOpenFlags }])
    } else if (lockResourceName !== undefined) {
      this.#openings.set(handle, ['saLckResourceOpen', { lockResourceName, resourceFlags: SA_LCK_RESOURCE_CREATE }])
    }
    return handle
  }

  #forget(handle: bigint, field: string): void {
    if (field === 'sectionIterationHandle') {
      this.iterations.delete(handle)
      return
    }
    this.channels.get(handle)?.close()
    this.channels.delete(handle)
    if (!this.#openings.delete(handle)) return
    this.#losses.delete(handle)
    this.#restored.delete(handle)
    for (const [each, { checkpointHandle }] of this.iterations)
      if (checkpointHandle === handle) this.iterations.delete(each)
    for (const [number, { fields }] of this.#invocations) if (fields[field] === handle) this.#invocations.delete(number)
  }

  async #fetch(limit: number, blocking: boolean): Promise<SaReply> {
    const { service } = this.#options
    const { link, id } = this.#placement ?? {}
    if (link !== undefined) {
      this.#taking ??= this.#take(link, { service, handle: id, limit, blocking })
      const reply = await link.deadlines.wait(this.#taking)
      if (!link.isOver) return reply ?? { rc: SA_AIS_OK }
    } else if (id !== undefined)
      return callLocally(`${service}Dispatch`, [id, limit === 1 ? SA_DISPATCH_ONE : SA_DISPATCH_ALL])
    return resultOf(() => {
      this.queue.checkConnected()
      return {}
    })
  }

  async #take(link: SaLink, args: CallMessage): Promise<SaReply> {
    const reply = await link.callWithoutDeadline('sa.take', args)
    const runs = ((reply.callbacks ?? []) as TakenCallback[]).map(taken => this.#prepare(taken))
    // The application must see the results that arrived together with these callbacks first.
    await nextTurn()
    for (const run of runs) this.queue.add(run)
    this.#taking = undefined
    return reply
  }

  /** Translates the handles now, while they are those of this server. Cancellation is checked when it runs. */
  #prepare({ callback, args, event, checkpointId }: TakenCallback): () => void {
    if (event !== undefined) {
      const channel = this.#pages.toLocal(event.channelHandle)
      return () => {
        const delivery = this.channels.get(channel)?.delivery(args[0] as number, event)
        if (delivery !== undefined) this.#run(callback, delivery)
      }
    }
    const position = HANDLE_ARGUMENTS[callback]
    if (position !== undefined) args[position] = this.#pages.toLocal(args[position] as bigint)
    if (!COMPLETION_CALLBACKS.has(callback)) return () => this.#run(callback, args)
    const [number, ...results] = args as [bigint, ...unknown[]]
    if (callback in OPENED_FIELDS && results[0]) {
      const fields = this.#invocations.get(number)?.fields
      // Without an invocation, the call has timed out.
      if (fields === undefined) this.#placement?.link?.releaseField(OPENED_FIELDS[callback]!, results[0])
      else results[0] = this.#adopt(results[0] as bigint, { ...fields, checkpointId })
    }
    return () => this.#complete(number, callback, results)
  }

  #complete(number: bigint, callback: string, results: readonly unknown[]): void {
    const invocation = this.#invocations.get(number)
    this.#invocations.delete(number)
    if (invocation !== undefined) this.#run(callback, [invocation.fields.invocation, ...results])
  }

  #run(callback: string, args: readonly unknown[]): void {
    const { callbacks } = this.#options
    Reflect.apply(callbacks[callback] as () => void, callbacks, args)
  }

  async #placeOnServer(): Promise<SaReply | undefined> {
    const { service, cluster, callbacks, version } = this.#options
    if (this.#process?.hasLocalSessions) return undefined
    const acquired = await SaLink.acquire(cluster)
    if (acquired === undefined) return undefined
    const { kept: link, release } = acquired
    const names = SA_INTERFACES[service]!.callbacks.filter(name => typeof callbacks[name] === 'function')
    const reply = await link.call(`${service}Initialize`, { callbacks: names, version })
    if (reply.rc !== SA_AIS_OK || this.#process?.hasLocalSessions) {
      if (reply.rc === SA_AIS_OK) link.releaseField(this.#handleField, reply[this.#handleField])
      await release()
      return undefined
    }
    const id = reply[this.#handleField] as bigint
    this.#placement = { link, release, id }
    if (this.#process !== undefined) this.#process.sessions.forwarded++
    link.listeners.set(id, {
      lockChanged: change => this.#process?.ledger.record(this.queue, change),
      pendingChanged: isPending => this.queue.pendingChanged(isPending),
      disconnected: () => this.#disconnected(),
    })
    link.call(`${service}SelectionObjectGet`, { [this.#handleField]: id })
    return reply
  }

  async #placeHere(): Promise<SaReply> {
    const { service, chosen, callbacks, version } = this.#options
    const reply = await initializeLocally(service, chosen, [callbacks, version])
    const id = reply[this.#handleField] as bigint
    const local = findSaSession(id)
    if (local !== undefined) {
      this.#placement = { id }
      local.onPending = (): void => this.queue.pendingChanged(local.isPending)
    }
    return reply
  }

  async #leave(): Promise<void> {
    const { link, id, release } = this.#placement!
    this.#placement = undefined
    link?.listeners.delete(id)
    if (link !== undefined && this.#process !== undefined) this.#process.sessions.forwarded--
    await release?.()
  }

  #disconnected(): void {
    this.#leave()
    this.#process?.ledger.loseAll(this.queue)
    this.#pages.expire()
    this.#restored.clear()
    this.queue.pendingChanged(false)
    for (const [number, { name }] of this.#invocations) {
      const [callback, ...results] = COMPLETIONS[name]!
      this.queue.add(() => this.#complete(number, callback, [...results, SA_AIS_ERR_LIBRARY]))
    }
    // The application has to learn that it misses notifications from now on.
    if (this.channels.size + this.#trackedGroups.size > 0) this.queue.lose()
  }

  /** Resolves with the replacement for a handle of an earlier server. */
  #restore(handle: bigint, field: string): Promise<bigint> {
    const restoring = this.#restored.get(handle) ?? this.#reopen(handle, field)
    this.#restored.set(handle, restoring)
    restoring.catch(() => this.#restored.get(handle) === restoring && this.#restored.delete(handle))
    return restoring
  }

  async #reopen(handle: bigint, field: string): Promise<bigint> {
    if (handle === this.#handle)
      return handleIn((await this.#placeOnServer()) ?? (await this.#placeHere()), this.#handleField)
    const opening = this.#openings.get(handle)
    if (opening === undefined || !REOPENED_FIELDS.includes(field))
      throw new SaError(field === 'lockId' ? SA_AIS_ERR_NOT_EXIST : SA_AIS_ERR_BAD_HANDLE)
    const [name, args] = opening
    const id = await this.#restore(this.#handle, this.#handleField)
    return handleIn(await this.#send(name, { [this.#handleField]: id, ...args }), field)
  }
}

function handleIn(reply: SaReply, field: string): bigint {
  if (reply.rc !== SA_AIS_OK) throw new SaError(reply.rc)
  return reply[field] as bigint
}

function copyOf(fields: CallMessage): CallMessage {
  return Object.fromEntries(
    Object.entries(fields).map(([field, value]) => [field, field === 'invocation' ? value : detachedCopy(value)]),
  )
}

// Translates between the server's handles and those that the application sees. The server's own values could collide
// with the handles of an embedded node, or with those of a restarted server. Only the upper half of a handle is
// replaced, so nothing is stored for each handle, and a closed handle keeps its value in a late callback.

const SHIFT = 32n
const LOWER_HALF = (1n << SHIFT) - 1n

/** Above the handles of this process, but below 2^53. A lock id has the node id here, which is unlikely to match. */
let lastPage = 0x11_0000n

/** The handles of one session. `owners` finds the session of any such handle. */
class HandlePages<Owner> {
  readonly #owners: Map<bigint, Owner>
  readonly #owner: Owner
  readonly #toLocal = new Map<bigint, bigint>()
  /** Undefined for the pages of an earlier connection. */
  readonly #toServer = new Map<bigint, bigint | undefined>()

  constructor(owners: Map<bigint, Owner>, owner: Owner) {
    this.#owners = owners
    this.#owner = owner
  }

  static ownerOf<Owner>(owners: ReadonlyMap<bigint, Owner>, handle: unknown): Owner | undefined {
    return typeof handle === 'bigint' ? owners.get(handle >> SHIFT) : undefined
  }

  toLocal(id: bigint): bigint {
    let page = this.#toLocal.get(id >> SHIFT)
    if (page === undefined) {
      page = ++lastPage
      this.#toLocal.set(id >> SHIFT, page)
      this.#toServer.set(page, id >> SHIFT)
      this.#owners.set(page, this.#owner)
    }
    return (page << SHIFT) | (id & LOWER_HALF)
  }

  /** Returns undefined for a handle from before `expire`. */
  toServer(handle: bigint): bigint | undefined {
    const page = this.#toServer.get(handle >> SHIFT)
    return page === undefined ? undefined : (page << SHIFT) | (handle & LOWER_HALF)
  }

  expire(): void {
    for (const page of this.#toLocal.values()) this.#toServer.set(page, undefined)
    this.#toLocal.clear()
  }

  close(): void {
    for (const page of this.#toServer.keys()) this.#owners.delete(page)
  }
}
