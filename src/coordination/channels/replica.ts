// Assembles the channels of one cluster handle from the state machine of retained events, its stores and the service.

import { abortableOpen } from '../../connection/core/abortable.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { CALL_CHECKS, type CallOptions } from '../../connection/core/validation/call-options.js'
import type { ValueOptions } from '../../connection/core/validation/values.js'
import { valueFormatOf } from '../../connection/core/validation/values.js'
import { EntryExpiry } from '../maps/entry-expiry.js'
import type { MapAnswer, MapTable } from '../maps/state.js'
import { StoreReplica } from '../service/store-replica.js'
import { ChannelService, EventChannel } from './api.js'
import { LocalRetainedStore } from './local.js'
import { RemoteRetainedStore } from './remote.js'
import type { RetainedStore } from './store.js'
import { RETAINED_WRITES } from './writes.js'

const CHANNELS = new FeatureKey<ChannelReplica>()

export function channelsOf(cluster: ClusterHandle): ChannelReplica {
  return cluster.context.feature(CHANNELS, () => new ChannelReplica(cluster))
}

export async function openChannel<Value>(
  cluster: ClusterHandle,
  name: string,
  options?: ValueOptions & CallOptions,
): Promise<EventChannel<Value>> {
  const format = valueFormatOf<Value>(name, options, 'channel', cluster.context, CALL_CHECKS)
  const service = channelsOf(cluster).service
  return abortableOpen(options?.signal, async () => new EventChannel(service, name, format, await service.open(name)))
}

export class ChannelReplica {
  readonly replica: StoreReplica<MapTable, MapAnswer, RetainedStore, RetainedStore, typeof RETAINED_WRITES>
  readonly expiry: EntryExpiry
  readonly service: ChannelService

  constructor(cluster: ClusterHandle) {
    this.replica = new StoreReplica(cluster, {
      service: 'events',
      // Retained events have no watches.
      createMachine: () => this.expiry.createTable({ historyChanges: 0 }),
      writes: RETAINED_WRITES,
      local: (copy): RetainedStore => new LocalRetainedStore(copy, this),
      remote: ({ server }): RetainedStore => new RemoteRetainedStore(server),
      listener: {
        replaced: () => {},
        activeChanged: isActive => this.expiry.activeChanged(isActive),
        closed: () => this.expiry.closed(),
      },
    })
    this.expiry = new EntryExpiry(this.replica)
    this.service = new ChannelService(this.replica)
  }
}
