// Assembles the maps of one cluster handle from the state machine, the two stores and the service.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { ValueOptions } from '../../connection/core/validation/values.js'
import { valueFormatOf } from '../../connection/core/validation/values.js'
import type { StateListener } from '../service/store-access.js'
import { StoreReplica } from '../service/store-replica.js'
import { SharedMap } from './api.js'
import { expireEntriesCommand } from './commands.js'
import { EntryExpiry } from './entry-expiry.js'
import { LocalMapStore } from './local.js'
import { RemoteMapStore } from './remote.js'
import { MapService } from './service.js'
import type { MapAnswer, MapTable } from './state.js'
import type { MapStore } from './store.js'
import { MAP_WRITES } from './writes.js'

const MAPS = new FeatureKey<MapReplica>()

export function mapsOf(cluster: ClusterHandle): MapReplica {
  return cluster.context.feature(MAPS, () => new MapReplica(cluster))
}

export function openMap<Value>(cluster: ClusterHandle, name: string, options?: ValueOptions): SharedMap<Value> {
  return new SharedMap(mapsOf(cluster).service, name, valueFormatOf<Value>(name, options, 'map', cluster.context))
}

export class MapReplica implements StateListener {
  readonly replica: StoreReplica<MapTable, MapAnswer, MapStore, LocalMapStore, typeof MAP_WRITES>
  readonly expiry: EntryExpiry
  readonly service: MapService

  constructor(cluster: ClusterHandle) {
    this.replica = new StoreReplica(cluster, {
      service: 'maps',
      createMachine: () => this.expiry.createTable({ observer: this.service.watchers }),
      writes: MAP_WRITES,
      local: (copy): LocalMapStore => new LocalMapStore(copy, this, this.service.watchers),
      remote: ({ server }): MapStore => new RemoteMapStore(server, this.service.watchers),
      listener: this,
      emptyCommand: expireEntriesCommand([]),
    })
    this.expiry = new EntryExpiry(this.replica)
    this.service = new MapService(this.replica)
  }

  replaced(): void {}

  activeChanged(isActive: boolean, reason: string, keepsOwnership: boolean): void {
    this.expiry.activeChanged(isActive)
    this.service.activeChanged(isActive, reason, keepsOwnership)
  }

  closed(error: Error, willRestart: boolean): void {
    this.expiry.closed()
    if (willRestart) this.service.watchers.suspend(this.replica.machine, error.message)
    else this.service.watchers.end(error)
  }
}
