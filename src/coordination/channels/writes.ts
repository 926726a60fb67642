// The writes of retained events. In: the checked arguments of a call. Out: a write to the map of the channel.

import type { MapAnswer } from '../maps/state.js'
import { MAP_WRITES } from '../maps/writes.js'
import type { CommandSink } from '../service/store-access.js'

interface RetainedEvent {
  readonly channel: string
  readonly id: string
  /** The event as message.ts encodes it. */
  readonly value: Uint8Array
  /** Undefined retains it until the channel is cleared. */
  readonly ttlMs?: number | undefined
}

export const RETAINED_WRITES = {
  'retained.add'(sink: CommandSink<MapAnswer>, { channel, id, value, ttlMs }: RetainedEvent): Promise<void> {
    return MAP_WRITES['map.set'](sink, { map: channel, key: id, value, ttlMs })
  },

  'retained.clear'(sink: CommandSink<MapAnswer>, { channel }: { readonly channel: string }): Promise<void> {
    return MAP_WRITES['map.clear'](sink, { map: channel })
  },
}
