// Flight data as libqb writes them, read from its own files; and read from files that are damaged.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  encodeFlightRecord,
  FLIGHT_TEXT_MAX,
  FlightDataError,
  FlightHeader,
  readFlightData,
} from '../../../../src/base/wire/flight-data.js'
import { storedText } from '../../../../src/base/wire/stored-format.js'
import { flightSample } from '../../../support/captures/flight-samples.js'
import { fc } from '../../../support/properties.js'

const formats = flightSample('formats').file

function changed(change: (file: Uint8Array, view: DataView) => void): Uint8Array {
  const file = new Uint8Array(formats)
  change(file, new DataView(file.buffer))
  return file
}

describe('a flight recorder file of the C daemon', () => {
  it('is read up to its last record', () => {
    const { records, damage, words } = readFlightData(flightSample('corosync-3.1.7').file)
    assert.equal(damage, undefined)
    assert.equal(words, 0x200400)
    assert.equal(records.length, 357)
    assert.deepEqual(records[0], {
      timeMs: 1797564944967.6575,
      priority: 5,
      tag: 8,
      source: 'main',
      line: 1397,
      message: 'Corosync Cluster Engine 3.1.7 starting up',
    })
    assert.equal(records.at(-1)?.message, 'ENTERING my_posix_sem_destroy()')
  })
})

describe('a file that does not contain flight recorder data', () => {
  const refused = (file: Uint8Array, message: RegExp) =>
    assert.throws(
      () => readFlightData(file),
      (error: Error) => error instanceof FlightDataError && message.test(error.message),
    )

  it('is rejected with an error that names the problem', () => {
    refused(new Uint8Array(0), /not a corosync flight data file/)
    refused(
      new TextEncoder().encode('a text that is longer than the header of flight data'),
      /not a corosync flight data file/,
    )
    refused(formats.subarray(0, 20), /was not running/)
    refused(formats.subarray(0, 39), /ends in its header/)
    refused(
      changed((_, view) => view.setUint32(FlightHeader.write, 1, true)),
      /header of the file is damaged/,
    )
  })
})

describe('a damaged flight recorder file', () => {
  const whole = readFlightData(formats).records

  it('is read up to the damage, and the damage is reported', () => {
    const cut = readFlightData(formats.subarray(0, FlightHeader.bytes + 400))
    assert.match(cut.damage ?? '', /^the file is truncated \(\d+ of 1260 bytes are readable\)$/)
    assert.ok(cut.records.length >= 2)
    assert.deepEqual(cut.records, whole.slice(0, cut.records.length))
    const unmarked = readFlightData(changed((_, view) => view.setUint32(FlightHeader.bytes + 4, 0, true)))
    assert.deepEqual(unmarked.records, [])
    assert.match(unmarked.damage ?? '', /^a record has no valid marker/)
    const long = readFlightData(changed((_, view) => view.setUint32(FlightHeader.bytes, 0x7fffffff, true)))
    assert.match(long.damage ?? '', /^a record is longer than the ring/)
  })

  it('never crashes the reader or yields oversized records, whichever bytes are corrupt', () => {
    const damage = fc.array(fc.record({ at: fc.nat(1400), byte: fc.integer({ min: 0, max: 255 }) }), { maxLength: 12 })
    fc.assert(
      fc.property(damage, fc.nat(formats.length), fc.boolean(), (bytes, length, headerHolds) => {
        const file = changed(each => {
          for (const { at, byte } of bytes) each[headerHolds ? at + FlightHeader.bytes : at] = byte
        })
        try {
          const { records } = readFlightData(headerHolds ? file : file.subarray(0, length))
          for (const { message } of records) assert.ok(message.length <= 4 * 512)
        } catch (error) {
          assert.ok(error instanceof FlightDataError, String(error))
        }
      }),
      { numRuns: 3000 },
    )
  })
})

describe('a printf-style message in a flight recorder file', () => {
  const stored = (format: string, ...values: number[]) =>
    storedText(new Uint8Array([...new TextEncoder().encode(format), 0, ...values]))

  it('shows zeros and empty strings for missing arguments', () => {
    assert.equal(stored('%d %s| %lu %f %c|', 1, 0), '0 | 0 0.000000 |')
  })

  it('is limited to the length that libqb can write', () => {
    assert.ok(stored('%999999999d'.repeat(40)).length <= 2 * 512)
  })

  it('keeps unrecognised conversion specifiers as literal text', () => {
    assert.equal(stored('100%, %hd %'), '100%, %hd %')
  })
})

describe('a flight recorder record', () => {
  it('is truncated at a character boundary to the length that qb-blackbox can read', () => {
    const out = new Uint8Array(1024)
    const message = `${'x'.repeat(FLIGHT_TEXT_MAX - 1)}ü`
    const length = encodeFlightRecord(out, { timeMs: 0, priority: 5, tag: 8, source: 'daemon', line: 0, message })
    assert.equal(out[length - 1], 0)
    assert.equal(out[length - 2], 'x'.charCodeAt(0))
    assert.equal(length, 13 + 'daemon'.length + 1 + 20 + 3 + FLIGHT_TEXT_MAX - 1 + 1)
  })
})
