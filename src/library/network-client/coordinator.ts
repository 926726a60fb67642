// The part of the client's API that every `Cluster` has too. Types only.

import type { ReceivedEvent, SubscribeOptions } from '../coordination/channels/options.js'
import type { DisposableTracking } from '../core/event-stream.js'
import type { CallOptions } from '../core/validation/call-options.js'
import type { ByteOptions, JsonOptions } from '../core/validation/values.js'
import type { ClientChannel } from './channel.js'
import type { ClusterClient } from './client.js'

/** A client, an embedded node, a connection to the daemon, or a node of a test cluster. */
export interface Coordinator
  extends Pick<ClusterClient, 'lock' | 'locks' | 'elect' | 'leader' | 'followLeader' | 'map' | 'queue' | 'close'> {
  /** The event channel of that name. All subscribers receive the published events in the same order. */
  channel(name: string, options: ByteOptions & CallOptions): Promise<CoordinatorChannel<Uint8Array>>
  channel<Value>(name: string, options?: JsonOptions & CallOptions): Promise<CoordinatorChannel<Value>>
  [Symbol.asyncDispose](): Promise<void>
}

export interface CoordinatorChannel<Value> extends Pick<ClientChannel<Value>, 'name' | 'publish' | 'clear' | 'close'> {
  subscribe(options?: SubscribeOptions<Value>): Promise<DisposableTracking<ReceivedEvent<Value>>>
  [Symbol.asyncDispose](): Promise<void>
}
