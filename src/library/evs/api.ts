// Open groups, the EVS of corosync 1.x (spec: ais 10): programs send to groups without being members, and nobody learns
// who is in them. In: groups to join, messages. Out: messages and configurations of the ring, in an order that is the
// same on all nodes. All of it travels in one process group, so nodes without this library need not know it.

import { CsError } from '../../base/cs-errors.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { type Bytes, bytesOf, checkWord, wrongArgument } from '../core/arguments.js'
import { ClosedError, ClusterError, callError } from '../core/errors.js'
import { EventStream, STREAM_EVENTS_MAX } from '../core/event-stream.js'
import type { GroupEvent, MessageEvent } from '../core/events.js'
import type { Group } from '../core/group.js'
import type { ClusterHandle } from '../core/handle.js'
import { checkOptions } from '../core/options.js'
import { type Closable, RefCounted } from '../core/ref-counted.js'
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

const GROUP = `${SHARED_GROUP_PREFIX}evs`
/** Of a message with the keys of its groups. */
export const EVS_MESSAGE_BYTES_MAX = 1 << 20
/** Groups in one call of `join`. */
export const EVS_JOIN_GROUPS_MAX = 50
/** What the events of one listener may take up while they wait to be read. */
const UNREAD_BYTES_MAX = 64 << 20

const GUARANTEES = ['unordered', 'fifo', 'agreed', 'safe'] as const

/** The first three are the same: all messages come in one order. */
export type EvsGuarantee = (typeof GUARANTEES)[number]

const MULTICAST_CHECKS = { guarantee: (name: string, value: unknown) => checkWord(name, value, GUARANTEES) }

export interface MulticastOptions {
  /**
   * With `safe`, the call resolves when every node of the ring has the message. A daemon of C corosync cannot tell, and
   * the call rejects with NOT_SUPPORTED. Default: `agreed`.
   */
  readonly guarantee?: EvsGuarantee
}

export type OpenGroupEvent = MessageEvent | EvsConfiguration

export interface EvsListener {
  /** To be answered by `taken` when the program has read it. */
  event(event: OpenGroupEvent): void
  /** There are no more events; with an error if the program did not end it. */
  ended(error: Error | undefined): void
}

/** The membership of this program in the process group, and those that listen. */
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
    traffic.#group = await cluster.cpg.join(GROUP, {
      onEvent: event => traffic.#happened(event),
      onEnd: error => traffic.#ended(error),
    })
    await begun
    return traffic
  }

  get isOver(): boolean {
    return this.#end !== undefined
  }

  /** The connection gets the current configuration at once, and then all that happens. */
  add(connection: EvsConnection): void {
    const { current } = this.#configurations
    if (this.#end !== undefined) throw this.#end.error ?? new ClosedError('the cluster')
    this.#connections.add(connection)
    if (current !== undefined) connection.offer(current)
  }

  remove(connection: EvsConnection): void {
    this.#connections.delete(connection)
  }

  async send(bytes: Uint8Array, isSafe: boolean): Promise<void> {
    await this.#group?.send(bytes, isSafe ? { safe: true } : undefined)
  }

  async close(): Promise<void> {
    await this.#group?.leave()
  }

  #happened(event: GroupEvent): void {
    if (event.type === 'message') {
      const message = decodeEvsMessage(event.data)
      if (message === undefined) return
      for (const connection of this.#connections) connection.deliver(event, message)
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

/** A listener with the groups that it has joined. A program may have several. */
export class EvsConnection {
  readonly #traffic: EvsTraffic
  readonly #release: () => Promise<void>
  readonly #listener: EvsListener
  readonly #groups = new JoinedGroups()
  #unread = 0
  #unreadBytes = 0
  #error: Error | undefined
  #members: readonly number[] = []

  private constructor(traffic: EvsTraffic, release: () => Promise<void>, listener: EvsListener) {
    this.#traffic = traffic
    this.#release = release
    this.#listener = listener
  }

  /** Rejects as `join` of a process group does. */
  static async open(cluster: ClusterHandle, listener: EvsListener): Promise<EvsConnection> {
    const shared = cluster.context.feature('evs', () => new RefCounted(() => EvsTraffic.open(cluster)))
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

  /** Nodes of the last configuration. */
  get members(): readonly number[] {
    return this.#members
  }

  join(keys: readonly string[]): void {
    this.#check()
    if (keys.length > EVS_JOIN_GROUPS_MAX) {
      const limit = `one call joins at most ${EVS_JOIN_GROUPS_MAX} groups, not ${keys.length}`
      throw callError(CsError.TOO_MANY_GROUPS, 'joining open groups', limit)
    }
    this.#groups.join(keys)
  }

  leave(keys: readonly string[]): void {
    this.#check()
    const unknown = this.#groups.leave(keys)
    if (unknown !== undefined) throw new ClusterError(CsError.NOT_EXIST, `the open group '${unknown}' is not joined`)
  }

  /** Without `keys`, to the groups that are joined. */
  async multicast(data: Uint8Array, guarantee: EvsGuarantee, keys?: readonly string[]): Promise<void> {
    this.#check()
    const bytes = encodeEvsMessage({ groups: keys ?? this.#groups.keys, data })
    if (bytes.length > EVS_MESSAGE_BYTES_MAX) {
      const limit = `messages have at most ${EVS_MESSAGE_BYTES_MAX} bytes with the names of their groups`
      throw callError(CsError.TOO_BIG, 'sending to open groups', `${limit}, not ${bytes.length}`)
    }
    await this.#traffic.send(bytes, guarantee === 'safe')
  }

  deliver({ type, nodeId, pid }: MessageEvent, message: EvsMessage): void {
    // A copy: others in this program may get the message, too.
    if (this.#groups.hear(message)) this.offer({ type, nodeId, pid, data: message.data.slice() })
  }

  offer(event: OpenGroupEvent): void {
    if (event.type === 'configuration') this.#members = event.members
    this.#unread++
    this.#unreadBytes += sizeOf(event)
    if (this.#unread <= STREAM_EVENTS_MAX && this.#unreadBytes <= UNREAD_BYTES_MAX) this.#listener.event(event)
    else this.end(new ClusterError(CsError.NO_RESOURCES, 'the open groups have ended: too much was left unread'))
  }

  taken(event: OpenGroupEvent): void {
    this.#unread--
    this.#unreadBytes -= sizeOf(event)
  }

  /** Calls fail from now on. */
  end(error: Error): void {
    this.#error ??= error
    this.#traffic.remove(this)
    this.#listener.ended(error instanceof ClosedError ? undefined : error)
  }

  async close(): Promise<void> {
    this.end(new ClosedError('the connection to the open groups'))
    await this.#release()
  }

  #check(): void {
    if (this.#error !== undefined) throw this.#error
  }
}

/**
 * The open groups of a cluster. The events are those since the first call: a configuration, then messages to the groups
 * that are joined, and further configurations. After an error, `close` makes a new beginning possible.
 */
export class OpenGroups implements AsyncIterable<OpenGroupEvent> {
  readonly #cluster: ClusterHandle
  #opened: Promise<{ readonly connection: EvsConnection; readonly events: EventStream<OpenGroupEvent> }> | undefined

  /** Created by `evs` of a cluster. */
  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** From now on, messages to these groups come. One that is joined twice has to be left twice. */
  async join(groups: readonly Bytes[]): Promise<void> {
    const keys = keysOf(groups)
    const { connection } = await this.#open()
    connection.join(keys)
  }

  /** Rejects with NOT_EXIST at the first group that is not joined; those before it are left. */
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

  /** One iterator at a time. Leaving the loop does not leave the groups. */
  async *[Symbol.asyncIterator](): AsyncGenerator<OpenGroupEvent, void, undefined> {
    const { connection, events } = await this.#open()
    for await (const event of events) {
      connection.taken(event)
      yield event
    }
  }

  /** Leaves all groups. The next call begins anew. */
  async close(): Promise<void> {
    // There is nothing to close if it could not be opened.
    const opened = this.#opened?.catch(() => undefined)
    this.#opened = undefined
    await (await opened)?.connection.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #send(data: Bytes, options: MulticastOptions, keys?: readonly string[]): Promise<void> {
    const bytes = bytesOf('data', data)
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

/** Names as they are compared. */
export function keysOf(groups: unknown): readonly string[] {
  if (!Array.isArray(groups)) throw wrongArgument('groups', 'an array', groups)
  return groups.map((group, index) => {
    const bytes = bytesOf(`groups[${index}]`, group)
    const key = groupKeyOf(bytes)
    if (key !== undefined) return key
    const limit = `names of open groups have at most ${EVS_KEY_BYTES} bytes, not ${bytes.length}`
    throw callError(CsError.NAME_TOO_LONG, 'naming an open group', limit)
  })
}

function sizeOf(event: OpenGroupEvent): number {
  return event.type === 'message' ? event.data.length : 0
}
