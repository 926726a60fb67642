// Watches the cmap keys that an administrator writes to trigger an immediate action (spec: services 7.5, config 14.6).
// In: changes to these keys. Out: callbacks.

import type { LogSink } from '../../../base/log-types.js'
import type { MapValue } from '../../config/map.js'
import { type LiveMap, type LiveMapChange, MapEvent } from './live-map.js'

const FORCE_GATHER = 'runtime.force_gather'
const DUMP_FLIGHT_DATA = 'runtime.blackbox.dump_flight_data'
const DUMP_STATE = 'runtime.blackbox.dump_state'
const NO: MapValue = { type: 'str', value: 'no' }

export interface ControlKeysOptions {
  readonly map: LiveMap
  readonly log: LogSink
  /** Requests a new membership round. It is called during a map change, so the work must be deferred. */
  readonly forceGather: () => void
  /** Writes a flight data dump. */
  readonly dumpFlightData: () => void
  /** Logs the engine's current state. */
  readonly dumpState: () => void
}

export function watchControlKeys({ map, log, forceGather, dumpFlightData, dumpState }: ControlKeysOptions): void {
  const modified = { mask: MapEvent.MODIFY }
  for (const key of [FORCE_GATHER, DUMP_FLIGHT_DATA, DUMP_STATE]) map.set(key, NO)
  map.track(DUMP_FLIGHT_DATA, dumpFlightData, modified)
  map.track(DUMP_STATE, dumpState, modified)
  map.track(
    FORCE_GATHER,
    (change: LiveMapChange) => {
      if (change.after?.type === 'str' && change.after.value === 'no') return
      map.set(FORCE_GATHER, NO)
      log('error', 'MAIN', 'Forcing into GATHER state')
      forceGather()
    },
    modified,
  )
}
