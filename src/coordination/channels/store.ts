// The interface between channels and their retained events. These are kept in a map for each channel, by event id.

import type { ScanTurn } from '../calls/event-sink.js'
import type { KeyedValue } from '../maps/watchers.js'
import type { StoreAccess } from '../service/store-access.js'
import type { RETAINED_WRITES } from './writes.js'

export interface RetainedStore {
  /** The events that have not expired, in the order of publication. */
  events(channel: string, turn?: ScanTurn): Promise<readonly KeyedValue[]>
}

export type RetainedAccess = StoreAccess<RetainedStore, typeof RETAINED_WRITES>
