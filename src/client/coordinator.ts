// The part of the client's API that every `Cluster` has too. Types only.

import type { DisposableTracking } from '../connection/core/event-stream.js'
import type { CallOptions } from '../connection/core/validation/call-options.js'
import type { ByteOptions, JsonOptions } from '../connection/core/validation/values.js'
import type { ReceivedEvent, SubscribeOptions } from '../coordination/channels/options.js'
import type { ClientChannel } from './channel.js'
import type { ClusterClient } from './client.js'

/**
 * The locks, elections, maps, queues and channels of a network client, an embedded node, a connection to the daemon, or
 * a node of a test cluster. Code that takes this type works with all four.
 *
 * @example
 * ```ts
 * import type { Coordinator } from 'corosync-ts/client'
 *
 * export function countVisit(coordinator: Coordinator): Promise<number> {
 *   return coordinator.map<number>('visits').increment('today')
 * }
 * ```
 */
export interface Coordinator
  extends Pick<ClusterClient, 'lock' | 'locks' | 'elect' | 'leader' | 'followLeader' | 'map' | 'queue' | 'close'> {
  /** Opens the publish/subscribe channel of that name, with byte arrays as values instead of JSON. */
  channel(name: string, options: ByteOptions & CallOptions): Promise<CoordinatorChannel<Uint8Array>>
  /**
   * Opens the publish/subscribe channel of that name, with JSON values. Subscribers that stay connected receive the
   * same events in the same order, at most once.
   */
  channel<Value>(name: string, options?: JsonOptions & CallOptions): Promise<CoordinatorChannel<Value>>
  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>
}

/** The publish/subscribe channel of a {@link Coordinator}: what the channels of clients and of nodes have in common. */
export interface CoordinatorChannel<Value> extends Pick<ClientChannel<Value>, 'name' | 'publish' | 'clear' | 'close'> {
  /** Subscribes to the channel. Read the events with `for await`, and end the subscription with `stop()`. */
  subscribe(options?: SubscribeOptions<Value>): Promise<DisposableTracking<ReceivedEvent<Value>>>
  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>
}
