// Keys of the configuration map by which an administrator makes the engine do something at once (spec: services 7.5,
// config 14.6). In: changes of these keys. Out: calls.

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
  /** A new ring must be formed. This is called during a change of the map, so the work must start later. */
  readonly forceGather: () => void
  /** Flight data are to be written. */
  readonly dumpFlightData: () => void
  /** What the engine is doing is to be logged. */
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
