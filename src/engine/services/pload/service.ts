// A stub of the load generator (service 4), which accepts its messages but ignores them (spec: services 8.1). In the C
// daemon, the start message makes every node send until the cluster crashes, as that daemon itself warns. Here, a
// request only produces a log message.

import type { LogSink } from '../../../base/log-types.js'
import { PLOAD_MCAST_LENGTH, PLOAD_START_LENGTH, readPloadStart } from '../../../base/wire/pload.js'
import { SERVICE_DISPLAY_NAMES, ServiceId } from '../../../base/wire/service.js'
import { type LiveMap, MapEvent } from '../cmap/live-map.js'
import type { RingHandler, Service } from '../types.js'

const START_KEY = 'pload.start'

export class PloadService implements Service {
  readonly id = ServiceId.pload
  readonly name = SERVICE_DISPLAY_NAMES.pload
  readonly priority = 1
  readonly handlers: readonly RingHandler[]
  readonly sync = null
  /** True once a load test request has been logged; later ones are not. */
  #told = false

  /** `oldMessages` selects the 1.4 message format; see ServiceWire. */
  constructor(log: LogSink, map: LiveMap, oldMessages = false) {
    map.track(START_KEY, ({ event }) => {
      if (event !== MapEvent.DELETE)
        log(
          'warning',
          'PLOAD',
          `Ignoring ${START_KEY}: this daemon has no load generator. Use cpgbench to measure throughput.`,
        )
    })
    this.handlers = [
      {
        name: 'start',
        minLength: PLOAD_START_LENGTH,
        receive: (buf, off, len, origin, little) => {
          if (this.#told) return
          this.#told = true
          const { count, size } = readPloadStart(buf, off, len, little, oldMessages)
          log('warning', 'PLOAD', `Ignoring the load test that node ${origin} requested. count=${count} size=${size}`)
        },
      },
      { name: 'mcast', minLength: PLOAD_MCAST_LENGTH, receive() {} },
    ]
  }
}
