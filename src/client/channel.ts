// Channels of a client, whose server is the member of the process group (spec: coordination-calls 6). In: calls. Out:
// events. They are not in a log, so a publication is never repeated, and a subscription reports a possible gap.

import { abortedWriteError } from '../connection/core/abortable.js'
import { invokeCallback } from '../connection/core/callbacks.js'
import {
  ClosedError,
  type ClusterError,
  NoQuorumError,
  ResultUnknownError,
  withFate,
} from '../connection/core/errors.js'
import { type DisposableTracking, EventStream, stoppedIfUnreachable } from '../connection/core/event-stream.js'
import { checkFunction } from '../connection/core/validation/arguments.js'
import { type CallOptions, signalIn } from '../connection/core/validation/call-options.js'
import { checkOptions } from '../connection/core/validation/options.js'
import type { ValueFormat } from '../connection/core/validation/values.js'
import { allAccepted, sizeOfPublication } from '../coordination/channels/batches.js'
import {
  PUBLISH_CHECKS,
  type PublishOptions,
  type ReceivedEvent,
  SUBSCRIBE_CHECKS,
  type SubscribeOptions,
} from '../coordination/channels/options.js'
import type { ServerCaller } from '../coordination/server-connection/server-caller.js'
import { ServerStreamReader } from '../coordination/server-connection/stream-reader.js'
import type { OwnershipPeriod } from '../coordination/service/store-access.js'
import { isInterruption } from '../coordination/sessions/protocol.js'
import type { PublishBatcher } from './publish-batcher.js'
import type { SessionAccess } from './session-access.js'

const RESUBSCRIBE_MS = 50

/** The options of a network client's `channel.subscribe`. */
export interface ClientSubscribeOptions<Value> extends SubscribeOptions<Value> {
  /** Called when events may have been lost, once the subscription receives events again. */
  readonly onGap?: () => void
}

/** An event of a channel, as a network client receives it. */
export interface ClientEvent<Value> extends ReceivedEvent<Value> {
  /** True if events before this one may have been lost. */
  readonly isAfterGap: boolean
}

type ServedEvent = ReceivedEvent<Uint8Array> | { readonly isGap: true }

/** A channel on one connection. */
interface OpenedChannel {
  readonly handle: number
  /** The server accepts `values` and `push`, which that of 0.5.0 does not. */
  readonly sharesFrames: true | undefined
}

/** The server's handle for all instances of one channel. */
interface SharedHandle {
  users: number
  opened?: { readonly server: ServerCaller; readonly reply: Promise<OpenedChannel> } | undefined
}

type ChannelAction<Result> = (server: ServerCaller, channel: OpenedChannel) => Promise<Result>

/** The state that all channels of a client share. */
export interface ChannelAccess {
  readonly access: SessionAccess<ServerCaller, Record<string, never>>
  /** The calls in flight that cannot be repeated. */
  readonly unrepeatable: Set<Promise<unknown>>
  readonly handles: Map<string, SharedHandle>
  readonly batcher: PublishBatcher
}

/**
 * A network client's publish/subscribe channel, from `client.channel()`. Subscribers that stay connected receive the
 * same events in the same order, at most once. A subscription may miss events, as when the client changes its server.
 */
export class ClientChannel<Value> {
  /** The name of the channel. */
  readonly name: string
  readonly #shared: ChannelAccess
  readonly #format: ValueFormat<Value>
  readonly #streams = new Set<EventStream<ClientEvent<Value>>>()
  readonly #handle: SharedHandle
  #isClosed = false

  /** Use `client.channel()` to create an instance. */
  constructor(shared: ChannelAccess, name: string, format: ValueFormat<Value>) {
    this.name = name
    this.#shared = shared
    this.#format = format
    this.#handle = shared.handles.get(name) ?? { users: 0 }
    this.#handle.users++
    shared.handles.set(name, this.#handle)
  }

  /** @internal */
  open(): Promise<this> {
    return this.#withHandle(async () => this).catch(error => {
      this.#release()
      throw error
    })
  }

  /**
   * Publishes an event to the current subscribers, at most once. With `retainMs`, later ones can get it too.
   *
   * @throws {@link ResultUnknownError} if the server fails meanwhile. The event may have been delivered, and the client
   * does not repeat it.
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * const news = await client.channel<string>('news')
   * await news.publish('rain', { retainMs: 60_000 })
   * ```
   */
  async publish(value: Value, options: PublishOptions = {}): Promise<void> {
    checkOptions(options, PUBLISH_CHECKS, 'channel.publish', this.#shared.access.cluster.context)
    const retainMs = options.retainMs === Number.POSITIVE_INFINITY ? 'forever' : options.retainMs
    const signal = options.signal ?? undefined
    const bytes = this.#format.encode(value)
    const { access, batcher } = this.#shared
    if ((retainMs ?? signal) === undefined && !this.#isClosed) await batcher.add(this.#publishAll, access.period, bytes)
    else
      await this.#callOnce(
        (server, { handle }) => server.call('channel.publish', { handle, value: bytes, retainMs }),
        signal,
        sizeOfPublication(bytes),
      )
  }

  readonly #publishAll = (values: readonly Uint8Array[], bytes: number, period: OwnershipPeriod): Promise<void> =>
    this.#callOnce(
      (server, { handle, sharesFrames }) =>
        sharesFrames
          ? server.call('channel.publish', { handle, values })
          : allAccepted(values.map(value => server.call('channel.publish', { handle, value }))),
      undefined,
      bytes,
      period,
    )

  /**
   * Subscribes to the channel. The subscription continues on the next server, without the retained events, and reports
   * a possible loss with `onGap` and `isAfterGap`. Leaving the loop does not stop it: call `stop()`, or declare it with
   * `await using`.
   *
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * const news = await client.channel<string>('news')
   * await using events = await news.subscribe({ onGap: () => console.warn('events may be missing') })
   * for await (const { value } of events) console.log(value)
   * ```
   */
  async subscribe(options: ClientSubscribeOptions<Value> = {}): Promise<DisposableTracking<ClientEvent<Value>>> {
    const { cluster, timers } = this.#shared.access
    checkOptions(options, { ...SUBSCRIBE_CHECKS, onGap: checkFunction }, 'channel.subscribe', cluster.context)
    let reader: ServerStreamReader<ServedEvent> | undefined
    let isAfterGap = false
    const signal = options.signal ?? undefined
    const stream: EventStream<ClientEvent<Value>> = new EventStream(`the channel '${this.name}'`, async () => {
      this.#streams.delete(stream)
      await reader?.stop()
    })
    const deliver = (event: ServedEvent): void => {
      if ('isGap' in event) {
        isAfterGap = true
        invokeCallback(() => options.onGap?.())
      } else if (this.#push(stream, event, isAfterGap, options.filter)) isAfterGap = false
    }
    const start = (retained: boolean): Promise<void> =>
      this.#withHandle(async (server, channel) => {
        const { handle } = await server.call<{ handle: number }>('channel.subscribe', {
          handle: channel.handle,
          retained,
          gaps: true,
        })
        if (!this.#streams.has(stream) || reader !== undefined) return server.closeHandles({ handle })
        reader = new ServerStreamReader(server, handle, ({ events }) => events.forEach(deliver), channel.sharesFrames)
      }, signal)
    const follow = async (): Promise<void> => {
      for (;;) {
        await reader?.ended
        reader = undefined
        await new Promise<void>(resolve => timers.after(RESUBSCRIBE_MS, resolve))
        if (!this.#streams.has(stream)) return
        await start(false).catch(error => (error instanceof NoQuorumError ? undefined : Promise.reject(error)))
        if (reader !== undefined) deliver({ isGap: true })
      }
    }
    this.#streams.add(stream)
    await start(options.retained === true).catch(error => {
      this.#streams.delete(stream)
      throw error
    })
    if (signal !== undefined) stream.stopOnAbort(signal)
    follow().catch(error => stream.end(error))
    // A callback may be the only use of the subscription.
    return options.filter || options.onGap ? stream : stoppedIfUnreachable(stream)
  }

  /** Deletes all retained events of the channel. */
  clear(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  clear(): Promise<void>
  async clear(options?: CallOptions): Promise<void> {
    const signal = signalIn(options, 'channel.clear', this.#shared.access.cluster.context)
    await this.#callOnce((server, { handle }) => server.call('channel.clear', { handle }), signal)
  }

  /** Closes this handle, and ends its subscriptions. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#shared.batcher.flush()
    this.#isClosed = true
    await Promise.all([...this.#streams].map(stream => stream.stop()))
    this.#release()
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #release(): void {
    const shared = this.#handle
    if (--shared.users > 0) return
    this.#shared.handles.delete(this.name)
    // Behind the publications that wait for a server.
    this.#shared.access
      .read(async server => server === shared.opened?.server && server.closeHandles(await shared.opened.reply))
      .catch(() => {})
  }

  /** Returns false if the event is filtered out, or cannot be decoded. */
  #push(
    stream: EventStream<ClientEvent<Value>>,
    { nodeId, pid, value, publishedAt, isRetained }: ReceivedEvent<Uint8Array>,
    isAfterGap: boolean,
    filter: SubscribeOptions<Value>['filter'],
  ): boolean {
    let event: ClientEvent<Value> | undefined
    try {
      event = {
        nodeId,
        pid,
        value: this.#format.decode(value),
        publishedAt: new Date(publishedAt),
        isRetained,
        isAfterGap,
      }
      if (!(filter?.(event.value, event) ?? true)) return false
      stream.push(event, value.length)
      return true
    } catch (error) {
      const { context } = this.#shared.access.cluster
      if (event === undefined)
        context.log('warning', `An event on '${this.name}' is lost: ${(error as Error).message}.`)
      else {
        stream.end(error as Error)
        stream.stop()
      }
      return false
    }
  }

  async #callOnce(
    send: ChannelAction<unknown>,
    signal: AbortSignal | undefined,
    requestBytes?: number,
    period: OwnershipPeriod = this.#shared.access.period,
  ): Promise<void> {
    const { access, unrepeatable } = this.#shared
    let sending: Promise<unknown> | undefined
    let isOver = false
    try {
      const failure = await this.#withHandle(
        async (server, channel) => {
          if (isOver || signal?.aborted) return undefined
          if (sending === undefined) access.session.checkConnected()
          if (sending === undefined && period.loss !== undefined) return withFate(period.loss, 'no')
          sending ??= send(server, channel)
          const sent = sending
          unrepeatable.add(sent)
          try {
            await sent
            return undefined
          } catch (error) {
            if ((error as ClusterError).applied !== 'no') return error as Error
            sending = undefined
            throw error
          } finally {
            unrepeatable.delete(sent)
          }
        },
        signal,
        requestBytes,
      )
      if (failure !== undefined) throw failure
    } catch (error) {
      isOver = true
      if (signal?.aborted && error === signal.reason) throw abortedWriteError(signal, sending !== undefined)
      if (sending === undefined || !isInterruption(error)) throw error
      throw new ResultUnknownError('unknown', error instanceof NoQuorumError ? error.reason : (error as Error).message)
    }
  }

  #withHandle<Result>(action: ChannelAction<Result>, signal?: AbortSignal, requestBytes?: number): Promise<Result> {
    if (this.#isClosed) return Promise.reject(withFate(new ClosedError(`the channel '${this.name}'`), 'no'))
    this.#shared.batcher.flush()
    return this.#shared.access.read(
      async server => {
        const shared = this.#handle
        if (shared.opened?.server !== server) {
          // A server without a majority would publish to its own side only.
          const probe = server.call('service.probe', { service: 'events' })
          shared.opened = { server, reply: probe.then(() => openOn(server, this.name)) }
          shared.opened.reply.catch(() => {
            if (shared.opened?.server === server) shared.opened = undefined
          })
        }
        return action(server, await shared.opened.reply)
      },
      signal,
      requestBytes,
    )
  }
}

async function openOn(server: ServerCaller, name: string): Promise<OpenedChannel> {
  const { handle } = await server.call<{ handle: number }>('channel.open', { name })
  const hello = await server.client.ready
  return { handle, sharesFrames: hello.sharesFrames === true || undefined }
}
