// Keys that the engine writes and watches (spec: services 7.5).
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { SERVICE_WIRE } from '../../../../../src/base/wire/service-wire.js'
import { watchControlKeys } from '../../../../../src/engine/services/cmap/control-keys.js'
import { LiveMap, type LiveMapChange, MapEvent } from '../../../../../src/engine/services/cmap/live-map.js'
import { CmapService } from '../../../../../src/engine/services/cmap/service.js'
import { publishServices } from '../../../../../src/engine/services/cmap/service-keys.js'
import { PloadService } from '../../../../../src/engine/services/pload/service.js'
import { ServiceTable } from '../../../../../src/engine/services/table.js'
import type { RingPort } from '../../../../../src/engine/services/types.js'

const SILENT_PORT: RingPort = {
  nodeId: 1,
  littleEndian: true,
  wire: SERVICE_WIRE,
  position: 0,
  send: () => true,
  sendInSync: () => true,
  sendSurely() {},
  requestToken() {},
}
const str = (value: string) => ({ type: 'str', value }) as const

describe('each service of the daemon', () => {
  const log = () => {}
  const message = (fn: number) => {
    const bytes = new Uint8Array(24)
    const view = new DataView(bytes.buffer)
    view.setInt32(0, (4 << 16) | fn, true)
    view.setInt32(8, 24, true)
    return bytes
  }

  it('has cmap keys for its name, its id and message counters that are computed on read', () => {
    const map = new LiveMap()
    const table = new ServiceTable(log)
    table.register(new PloadService(log, map))
    publishServices(map, table.counters)
    table.receive(message(1), 0, 24, 1, true)
    table.receive(message(1), 0, 24, 1, true)
    table.countSent(4 << 16)
    assert.deepEqual(
      map.keys().map(key => `${key} ${map.get(key)?.type} ${map.get(key)?.value}`),
      [
        'internal_configuration.service.4.name str corosync_pload',
        'internal_configuration.service.4.ver u32 0',
        'runtime.services.pload.0.rx u64 0',
        'runtime.services.pload.0.tx u64 1',
        'runtime.services.pload.1.rx u64 2',
        'runtime.services.pload.1.tx u64 0',
        'runtime.services.pload.service_id u16 4',
      ],
    )
  })
})

describe('message counters in cmap', () => {
  it('are reported to trackers in batches, ten times a second, without an old value', () => {
    const map = new LiveMap()
    let count = 0n
    map.compute('runtime.services.x.0.tx', () => ({ type: 'u64', value: count }))
    const cmap = new CmapService({ port: SILENT_PORT, map, log: () => {}, shutdown: () => {} })
    assert.equal(cmap.nextDeadline(), Number.POSITIVE_INFINITY)
    const seen: LiveMapChange[] = []
    const tracker = map.track('runtime.services.', change => seen.push(change), { prefix: true })
    assert.ok(cmap.nextDeadline() <= 0)
    cmap.expire(1000)
    assert.deepEqual([seen.length, cmap.nextDeadline()], [0, 1100])
    count = 2n
    cmap.expire(1099)
    assert.equal(seen.length, 0)
    cmap.expire(1100)
    const after = { type: 'u64', value: 2n }
    assert.deepEqual(seen, [{ key: 'runtime.services.x.0.tx', event: MapEvent.MODIFY, before: undefined, after }])
    cmap.expire(1200)
    assert.equal(seen.length, 1)
    map.untrack(tracker)
    assert.equal(cmap.nextDeadline(), Number.POSITIVE_INFINITY)
  })

  it('are not polled if the only trackers watch other keys or other kinds of change', () => {
    const map = new LiveMap()
    map.compute('runtime.services.x.0.tx', () => ({ type: 'u64', value: 0n }))
    for (const [key, mask] of [
      ['runtime.services.x.0.tx', MapEvent.ADD | MapEvent.DELETE],
      ['runtime.services.y', 7],
    ] as const) {
      map.track(key, () => {}, { prefix: true, mask })
    }
    assert.equal(map.computedTracked, false)
  })
})

describe('the cmap keys that trigger administrative commands', () => {
  const start = () => {
    const map = new LiveMap()
    const seen: string[] = []
    const note = (what: string) => () => {
      seen.push(what)
    }
    watchControlKeys({
      map,
      log: (level, subsystem, message) => seen.push(`${level} ${subsystem} ${message}`),
      forceGather: note('gather'),
      dumpFlightData: note('flight data'),
      dumpState: note('state'),
    })
    return { map, seen }
  }

  it('initially have the value "no"', () => {
    const { map, seen } = start()
    for (const key of ['runtime.force_gather', 'runtime.blackbox.dump_flight_data', 'runtime.blackbox.dump_state']) {
      assert.equal(map.getString(key), 'no')
    }
    assert.deepEqual(seen, [])
  })

  it('include force_gather, which is reset to "no" before trackers are notified', () => {
    const { map, seen } = start()
    map.track('runtime.', ({ before, after }: LiveMapChange) => seen.push(`${before?.value} => ${after?.value}`), {
      prefix: true,
    })
    assert.equal(map.set('runtime.force_gather', str('yes')), CsError.OK)
    assert.deepEqual(seen, ['yes => no', 'error MAIN Forcing into GATHER state', 'gather', 'no => yes'])
    assert.equal(map.getString('runtime.force_gather'), 'no')
  })

  it('include force_gather, which also accepts a value that is not a string', () => {
    const { map, seen } = start()
    map.set('runtime.force_gather', { type: 'u8', value: 1 })
    assert.equal(seen.at(-1), 'gather')
    assert.equal(map.getString('runtime.force_gather'), 'no')
  })

  it('trigger a flight data or state dump for any new value, and keep that value', () => {
    const { map, seen } = start()
    map.set('runtime.blackbox.dump_flight_data', str('1700000000'))
    map.set('runtime.blackbox.dump_flight_data', str('1700000000'))
    map.set('runtime.blackbox.dump_state', str('x'))
    assert.deepEqual(seen, ['flight data', 'state'])
    assert.equal(map.getString('runtime.blackbox.dump_state'), 'x')
  })
})
