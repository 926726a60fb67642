// Open groups, the EVS service of corosync 1.x (spec: ais 10): clients can send to a group without joining it, and
// group membership is not visible. In: groups to join, messages. Out: messages and ring configurations, in the same
// order on all nodes. All traffic uses one process group, so nodes without this library need no support for it.

import { returnBytes } from '../../base/borrowed-bytes.js'
import { CsError } from '../../base/cs-errors.js'
import { keptBytes } from '../../base/pooled-bytes.js'
import { EVS_GROUP } from '../../engine/services/cpg/shared-groups.js'
import { FeatureKey } from '../core/context.js'
import { ClosedError, ClusterError, callError } from '../core/errors.js'
import { EventStream, STREAM_EVENTS_MAX } from '../core/event-stream.js'
import type { GroupEvent, MessageEvent } from '../core/events.js'
import type { Group } from '../core/group.js'
import type { ClusterHandle } from '../core/handle.js'
import { type Closable, RefCounted } from '../core/ref-counted.js'
import { argumentBytes, type Bytes, checkWord, wrongArgument } from '../core/validation/arguments.js'
import { checkOptions } from '../core/validation/options.js'
import {
  Configurations,
  decodeEvsMessage,
  EVS_KEY_BYTES,
  type EvsConfiguration,
  type EvsMessage,
  encodeEvsMessage,
  groupKeyOf,
  JoinedGroups,
} from './state.js'

const EVS_FEATURE = new FeatureKey<RefCounted<EvsTraffic>>()

/** The maximum size of a message, including the keys of its groups. */
export const EVS_MESSAGE_BYTES_MAX = 1 << 20
/** The maximum number of groups in one call of `join`. */
export const EVS_JOIN_GROUPS_MAX = 50
/** The maximum size of one listener's unread events. */
const UNREAD_BYTES_MAX = 64 << 20

const GUARANTEES = ['unordered', 'fifo', 'agreed', 'safe'] as const

/** The delivery guarantee. The first three are equivalent: all messages are totally ordered. */
export type EvsGuarantee = (typeof GUARANTEES)[number]

const MULTICAST_CHECKS = { guarantee: (name: string, value: unknown) => checkWord(name, value, GUARANTEES) }

/** The options of `multicast` and `multicastTo` of `cluster.evs`. */
export interface MulticastOptions {
  /**
   * With `safe`, the call resolves when every node of the ring has the message. C corosync does not support this, so
   * there the call rejects with NOT_SUPPORTED. Default: `agreed`.
   */
  readonly guarantee?: EvsGuarantee
}

/** An event of `cluster.evs`. Switch on its `type`: `message` or `configuration`. */
export type OpenGroupEvent = MessageEvent | EvsConfiguration

export interface EvsListener {
  /** True if it does not change the data of messages, which then needs no copy. */
  readonly sharesData?: boolean
  /**
   * Returns true if it has consumed the message, which then gets no `event`. `data` is shared, and may be pooled. If it
   * is borrowed, it is valid only during the call.
   */
  forward?(nodeId: number, data: Uint8Array): boolean
  /** Delivers an event. Call `taken` on the connection when the application has read it. */
  event(event: OpenGroupEvent): void
  /** Called before `ended` if the unread events exceed a limit. */
  overflowed?(events: number, bytes: number): void
  /** Called after the last event, with an error unless the application closed the connection. */
  ended(error: Error | undefined): void
}

/** This process's membership in the underlying process group, shared by all its EVS connections. */
class EvsTraffic implements Closable {
  readonly #connections = new Set<EvsConnection>()
  readonly #configurations = new Configurations()
  #group: Group | undefined
  #begin: () => void = () => {}
  #end: { readonly error: Error | undefined } | undefined

  static async open(cluster: ClusterHandle): Promise<EvsTraffic> {
    const traffic = new EvsTraffic()
    const begun = new Promise<void>(resolve => {
      traffic.#begin = resolve
    })
    traffic.#group = await cluster.cpg.join(EVS_GROUP, {
      onEvent: event => traffic.#happened(event),
      onEnd: error => traffic.#ended(error),
    })
    await begun
    return traffic
  }

  get isOver(): boolean {
    return this.#end !== undefined
  }

  /** Adds a connection, which immediately receives the current configuration, and then all later events. */
  add(connection: EvsConnection): void {
    const { current } = this.#configurations
    if (this.#end !== undefined) throw this.#end.error ?? new ClosedError('the cluster')
    this.#connections.add(connection)
    if (current !== undefined) connection.offer(current)
  }

  remove(connection: EvsConnection): void {
    this.#connections.delete(connection)
  }

  send(bytes: Uint8Array, isSafe: boolean): Promise<void> {
    return this.#group!.send(bytes, isSafe ? { safe: true } : undefined)
  }

  async close(): Promise<void> {
    await this.#group?.leave()
  }

  #happened(event: GroupEvent): void {
    if (event.type === 'message') {
      const message = decodeEvsMessage(event.data)
      if (message === undefined) return
      let isKept = false
      for (const connection of this.#connections) if (connection.deliver(event, message)) isKept = true
      if (!isKept) returnBytes(event.data)
    } else if (event.type === 'membership') {
      const lost = event.left.filter(({ reason }) => reason === 'nodedown')
      this.#configurations.lose(lost.map(({ nodeId }) => nodeId))
    } else {
      for (const change of this.#configurations.change(event.ring, event.members)) {
        for (const connection of this.#connections) connection.offer(change)
      }
      this.#begin()
    }
  }

  #ended(error: Error | undefined): void {
    this.#end = { error }
    this.#begin()
    for (const connection of this.#connections) connection.end(error ?? new ClosedError('the cluster'))
  }
}

/** A listener and the groups that it has joined. A process may have several. */
export class EvsConnection {
  readonly #traffic: EvsTraffic
  readonly #release: () => Promise<void>
  readonly #listener: EvsListener
  readonly #groups = new JoinedGroups()
  #unread = 0
  #unreadBytes = 0
  #error: Error | undefined
  #members: readonly number[] = []
  #lastPost = Promise.resolve()
  #hasLostPost = false

  private constructor(traffic: EvsTraffic, release: () => Promise<void>, listener: EvsListener) {
    this.#traffic = traffic
    this.#release = release
    this.#listener = listener
  }

  /** Opens a connection. Rejects with the same errors as `join` of a process group. */
  static async open(cluster: ClusterHandle, listener: EvsListener): Promise<EvsConnection> {
    const shared = cluster.context.feature(EVS_FEATURE, () => new RefCounted(() => EvsTraffic.open(cluster)))
    const { kept, release } = await shared.acquire()
    const connection = new EvsConnection(kept, release, listener)
    try {
      kept.add(connection)
      return connection
    } catch (error) {
      await release()
      throw error
    }
  }

  /** The node ids of the latest configuration. */
  get members(): readonly number[] {
    return this.#members
  }

  get groupCount(): number {
    return this.#groups.size
  }

  join(keys: readonly string[]): void {
    this.#check()
    if (keys.length > EVS_JOIN_GROUPS_MAX) {
      const limit = `one call may join at most ${EVS_JOIN_GROUPS_MAX} groups, not ${keys.length}`
      throw callError(CsError.TOO_MANY_GROUPS, 'joining open groups', limit)
    }
    this.#groups.join(keys)
  }

  leave(keys: readonly string[]): void {
    this.#check()
    const unknown = this.#groups.leave(keys)
    if (unknown !== undefined) throw new ClusterError(CsError.NOT_EXIST, `the open group '${unknown}' is not joined`)
  }

  /** Sends to the groups in `keys`, or by default to all joined groups. */
  async multicast(data: Uint8Array, guarantee: EvsGuarantee, keys?: readonly string[]): Promise<void> {
    this.#check()
    const bytes = encodeEvsMessage({ groups: keys ?? this.#groups.keys, data })
    if (bytes.length > EVS_MESSAGE_BYTES_MAX) {
      const limit = `a message and its group names may have at most ${EVS_MESSAGE_BYTES_MAX} bytes`
      throw callError(CsError.TOO_BIG, 'sending to open groups', `${limit}, not ${bytes.length}`)
    }
    await this.#traffic.send(bytes, guarantee === 'safe')
    returnBytes(bytes)
  }

  /**
   * Sends a short message whose sender does not wait. It is sent even if the listener has overflowed meanwhile. A
   * failure ends the connection and drops the later posts, so that receivers see no gap. Never rejects.
   */
  post(data: Uint8Array, keys: readonly string[] = this.#groups.keys): Promise<void> {
    if (this.#hasLostPost) return this.#lastPost
    this.#lastPost = this.#traffic.send(encodeEvsMessage({ groups: keys, data }), false).catch(cause => {
      this.#hasLostPost = true
      this.#error = new ClusterError(CsError.LIBRARY, 'an earlier message could not be sent', { cause })
      this.end(this.#error)
    })
    return this.#lastPost
  }

  /** Returns true if it keeps the message's own bytes for later. */
  deliver({ type, nodeId, pid }: MessageEvent, message: EvsMessage): boolean {
    if (!this.#groups.hear(message) || this.#listener.forward?.(nodeId, message.data)) return false
    // Other connections in this process may receive the same message.
    const data = this.#listener.sharesData ? keptBytes(message.data) : message.data.slice()
    this.offer({ type, nodeId, pid, data })
    return data === message.data
  }

  offer(event: OpenGroupEvent): void {
    if (event.type === 'configuration') this.#members = event.members
    this.#unread++
    this.#unreadBytes += sizeOf(event)
    if (this.#unread <= STREAM_EVENTS_MAX && this.#unreadBytes <= UNREAD_BYTES_MAX) this.#listener.event(event)
    else {
      this.#listener.overflowed?.(this.#unread, this.#unreadBytes)
      this.end(
        new ClusterError(CsError.NO_RESOURCES, 'the connection to the open groups was closed: too many unread events'),
      )
    }
  }

  taken(event: OpenGroupEvent): void {
    this.#unread--
    this.#unreadBytes -= sizeOf(event)
  }

  /** Ends the connection. All later calls fail with `error`. */
  end(error: Error): void {
    this.#error ??= error
    this.#traffic.remove(this)
    this.#listener.ended(error instanceof ClosedError ? undefined : error)
  }

  async close(): Promise<void> {
    this.end(new ClosedError('the connection to the open groups'))
    await this.#lastPost
    await this.#release()
  }

  #check(): void {
    if (this.#error !== undefined) throw this.#error
  }
}

/**
 * `cluster.evs`: open groups, to which a process can send without being a member. Events start at the first call: a
 * configuration, then messages to the joined groups, and further configurations. After an error, call `close` to start
 * over.
 *
 * @example
 * ```ts
 * await cluster.evs.join(['a'])
 * await cluster.evs.multicastTo(['a', 'b'], 'hello')
 * for await (const event of cluster.evs) console.log(event)
 * ```
 */
export class OpenGroups implements AsyncIterable<OpenGroupEvent> {
  readonly #cluster: ClusterHandle
  #opened: Promise<{ readonly connection: EvsConnection; readonly events: EventStream<OpenGroupEvent> }> | undefined

  /** Created by `evs` of a cluster. */
  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** Starts receiving messages sent to these groups. A group that is joined twice must be left twice. */
  async join(groups: readonly Bytes[]): Promise<void> {
    const keys = keysOf(groups)
    const { connection } = await this.#open()
    connection.join(keys)
  }

  /**
   * Leaves the groups in order. Rejects with NOT_EXIST at the first one that is not joined, after leaving the earlier
   * ones.
   */
  async leave(groups: readonly Bytes[]): Promise<void> {
    const keys = keysOf(groups)
    const { connection } = await this.#open()
    connection.leave(keys)
  }

  /** Sends to all groups that are joined. Resolves when the ring has accepted the message. */
  async multicast(data: Bytes, options: MulticastOptions = {}): Promise<void> {
    await this.#send(data, options)
  }

  /** Sends to these groups, whether they are joined or not. Each listener gets the message once. */
  async multicastTo(groups: readonly Bytes[], data: Bytes, options: MulticastOptions = {}): Promise<void> {
    await this.#send(data, options, keysOf(groups))
  }

  /** Iterates over the events; only one iterator may be open at a time. Exiting the loop does not leave the groups. */
  async *[Symbol.asyncIterator](): AsyncGenerator<OpenGroupEvent, void, undefined> {
    const { connection, events } = await this.#open()
    for await (const event of events) {
      connection.taken(event)
      yield event
    }
  }

  /** Leaves all groups. The next call opens a new connection. */
  async close(): Promise<void> {
    // There is nothing to close if the connection failed to open.
    const opened = this.#opened?.catch(() => undefined)
    this.#opened = undefined
    await (await opened)?.connection.close()
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #send(data: Bytes, options: MulticastOptions, keys?: readonly string[]): Promise<void> {
    const bytes = argumentBytes('data', data)
    checkOptions(options, MULTICAST_CHECKS, 'evs.multicast', this.#cluster.context)
    const { connection } = await this.#open()
    await connection.multicast(bytes, options.guarantee ?? 'agreed', keys)
  }

  #open() {
    if (this.#opened !== undefined) return this.#opened
    const opened = this.#connect()
    this.#opened = opened
    opened.catch(() => {
      if (this.#opened === opened) this.#opened = undefined
    })
    return opened
  }

  async #connect() {
    const events = new EventStream<OpenGroupEvent>('the open groups', async () => {})
    const connection = await EvsConnection.open(this.#cluster, {
      event: event => events.push(event),
      ended: error => events.end(error),
    })
    return { connection, events }
  }
}

/** Validates group names, and converts them to the keys by which they are compared. */
export function keysOf(groups: unknown): readonly string[] {
  if (!Array.isArray(groups)) throw wrongArgument('groups', 'an array', groups)
  return groups.map((group, index) => {
    const bytes = argumentBytes(`groups[${index}]`, group)
    const key = groupKeyOf(bytes)
    if (key !== undefined) return key
    const limit = `the name of an open group may have at most ${EVS_KEY_BYTES} bytes, not ${bytes.length}`
    throw callError(CsError.NAME_TOO_LONG, 'naming an open group', limit)
  })
}

function sizeOf(event: OpenGroupEvent): number {
  return event.type === 'message' ? event.data.length : 0
}
