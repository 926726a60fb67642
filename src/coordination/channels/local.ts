// Retained events on a copy of the state in this process.

import type { ScanTurn } from '../calls/event-sink.js'
import { MapReader } from '../maps/local.js'
import type { KeyedValue } from '../maps/watchers.js'
import type { RetainedStore } from './store.js'

export class LocalRetainedStore extends MapReader implements RetainedStore {
  events(channel: string, turn?: ScanTurn): Promise<readonly KeyedValue[]> {
    return this.entries(channel, '', false, turn)
  }
}
