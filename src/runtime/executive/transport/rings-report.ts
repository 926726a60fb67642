// Reports the state of redundant rings as log lines, readings and map keys (spec: legacy 13.8). In: ring events. Out:
// texts. Makes no decisions.

import type { LogSink } from '../../../base/log-types.js'
import type { RingStatus, RrpEvent } from '../../../engine/rrp/types.js'
import { type RingText, ringLogLine, ringStatusText } from '../../../engine/rrp/words.js'
import type { LiveMap } from '../../../engine/services/cmap/live-map.js'
import type { RingsTransportConfig } from '../../net/transport.js'
import type { RingReading } from '../../observe/snapshot.js'

export interface RingsReportOptions {
  readonly config: Pick<RingsTransportConfig, 'rings' | 'redundancy'>
  readonly statusOf: (ring: number) => RingStatus
  readonly log: LogSink
}

export class RingsReport {
  readonly #options: RingsReportOptions
  #map: LiveMap | undefined

  constructor(options: RingsReportOptions) {
    this.#options = options
  }

  event(event: RrpEvent): void {
    const line = ringLogLine(event, this.#namesOf(event.ring))
    if (line !== undefined) this.#options.log(line.level, 'TOTEM', line.text)
    this.#tell(event.ring)
  }

  readings(): RingReading[] {
    const { config, statusOf } = this.#options
    return config.rings.map((_, number) => {
      const status = statusOf(number)
      const names = this.#namesOf(number)
      return { number, address: names.address, faulty: status.faulty, status: ringStatusText(number, status, names) }
    })
  }

  /** Starts publishing in the map which rings are FAULTY. */
  publish(map: LiveMap): void {
    this.#map = map
    for (const [ring] of this.#options.config.rings.entries()) this.#tell(ring)
  }

  #tell(ring: number): void {
    const value = this.#options.statusOf(ring).faulty ? 1 : 0
    this.#map?.set(`runtime.totem.pg.mrp.rrp.${ring}.faulty`, { type: 'u8', value })
  }

  #namesOf(ring: number): RingText {
    const { rings, redundancy } = this.#options.config
    return { address: rings[ring]!.bindAddress, threshold: redundancy.parameters.problemCountThreshold }
  }
}
