import assert from 'node:assert/strict'
import fs, { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it, type TestContext } from 'node:test'
import { FlightHeader, readFlightData } from '../../../../src/base/wire/flight-data.js'
import { FlightRecorder } from '../../../../src/runtime/log/flight-recorder.js'
import { flightLine, logLines, recordedObjects } from '../../../../src/runtime/log/flight-text.js'
import { flightSample } from '../../../support/captures/flight-samples.js'

process.env.TZ = 'UTC'

const SMALLEST = 4096
const HEADER_BYTES = FlightHeader.bytes

let folder: string
let path: string
let recorder: FlightRecorder

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-flight-'))
  path = join(folder, 'fdata')
  recorder = new FlightRecorder(SMALLEST)
})
afterEach(() => {
  recorder.close()
  rmSync(folder, { recursive: true })
})

function say(message: string): void {
  recorder.record({ timeMs: 0, level: 'debug', subsystem: 'CPG', message })
}

describe('the flight recorder', () => {
  it('keeps the latest records, whatever their number and length', () => {
    const said: string[] = []
    for (let i = 0; i < 500; i++) {
      said.push(`${i} ${'x'.repeat((i * 37) % 450)}`)
      say(said.at(-1)!)
      const { records, damage } = recorder.read()
      assert.equal(damage, undefined)
      assert.ok(records.length >= 2 || i < 2)
      assert.deepEqual(
        records.map(({ message }) => message),
        said.slice(-records.length),
      )
    }
  })

  it('writes each record to its file immediately', () => {
    say('before')
    recorder.open({ path, written() {}, failed: assert.fail })
    for (let i = 0; i < 100; i++) {
      say(`${i} ${'x'.repeat((i * 37) % 450)}`)
      assert.deepEqual(readFlightData(readFileSync(path)), recorder.read())
    }
  })

  it('saves a snapshot file that later records do not change', () => {
    say('one')
    recorder.save(path)
    say('two')
    assert.deepEqual(
      readFlightData(readFileSync(path)).records.map(({ message }) => message),
      ['one'],
    )
  })

  it('reports a write failure once, and updates its file when it is writable again', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const errors: Error[] = []
    const failed = (error: Error) => {
      errors.push(error)
      say('said about it')
    }
    recorder.open({ path, written() {}, failed })
    const full = t.mock.method(fs, 'writeSync', () => {
      throw new Error('ENOSPC')
    })
    syncBuiltinESMExports()
    say('one')
    say('two')
    await new Promise(resolve => setImmediate(resolve))
    full.mock.restore()
    syncBuiltinESMExports()
    assert.match(String(errors), /^Error: ENOSPC$/)
    const inFile = () => readFlightData(readFileSync(path)).records.map(({ message }) => message)
    assert.deepEqual(inFile(), [])
    t.mock.timers.tick(60_000)
    assert.deepEqual(inFile(), ['one', 'two', 'said about it'])
    say('a minute later')
    assert.deepEqual(inFile(), ['one', 'two', 'said about it', 'a minute later'])
  })

  /** Simulates a disk with `room` free bytes. A write that does not fit is short, and the next one fails. */
  const fillDisk = (t: TestContext, room: number) => {
    const { writeSync } = fs
    const mock = t.mock.method(
      fs,
      'writeSync',
      (fd: number, bytes: Uint8Array, from: number, length: number, at: number) => {
        // The header and what is behind the records have their place already.
        const taken = length <= HEADER_BYTES
        if (!taken && room === 0) throw new Error('ENOSPC')
        const fits = taken ? length : Math.min(length, room)
        if (!taken) room -= fits
        return writeSync(fd, bytes, from, fits, at)
      },
    )
    syncBuiltinESMExports()
    return () => {
      mock.mock.restore()
      syncBuiltinESMExports()
    }
  }

  for (const room of [0, 1, 50, 110])
    it(`keeps the existing records in its file when the disk fills up (free bytes: ${room})`, async t => {
      t.mock.timers.enable({ apis: ['setTimeout'] })
      const errors: Error[] = []
      recorder.open({ path, written() {}, failed: error => errors.push(error) })
      for (const text of ['one', 'two', 'three']) say(text)
      const before = readFileSync(path)
      const empty = fillDisk(t, room)
      for (let i = 0; i < 5; i++) {
        say(`${i} ${'x'.repeat(100)}`)
        t.mock.timers.tick(60_000)
      }
      assert.deepEqual(readFlightData(readFileSync(path)), readFlightData(before))
      // Readers of libqb go on until they find an empty header.
      const end = before.findLastIndex(byte => byte !== 0) + 1
      assert.deepEqual(readFileSync(path).subarray(end, end + 8), before.subarray(end, end + 8))
      await new Promise(resolve => setImmediate(resolve))
      assert.equal(errors.length, 1)
      assert.deepEqual(readdirSync(folder), ['fdata'])
      empty()
      t.mock.timers.tick(60_000)
      assert.deepEqual(readFlightData(readFileSync(path)), recorder.read())
      say('and after that')
      assert.deepEqual(readFlightData(readFileSync(path)), recorder.read())
    })

  it('creates its file later if the disk is full at startup', t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const events: string[] = []
    say('one')
    const empty = fillDisk(t, 0)
    recorder.open({ path, written: () => events.push('written'), failed: error => events.push(error.message) })
    t.mock.timers.tick(60_000)
    assert.deepEqual([events, readdirSync(folder)], [['ENOSPC'], []])
    empty()
    t.mock.timers.tick(60_000)
    assert.deepEqual(events, ['ENOSPC', 'written'])
    say('two')
    assert.deepEqual(readFlightData(readFileSync(path)), recorder.read())
  })

  it('keeps an older file of the same name when there is no room for a new one', t => {
    say('one')
    recorder.save(path)
    const before = readFileSync(path)
    say('two')
    const empty = fillDisk(t, 60)
    assert.throws(() => recorder.save(path), /ENOSPC/)
    empty()
    assert.deepEqual(readFileSync(path), before)
  })

  it('returns the structured objects that it has recorded, except partly overwritten ones', () => {
    const object = (n: number) => ({ n, text: `grüß ${'y'.repeat(1000)}` })
    for (let n = 0; n < 9; n++) {
      recorder.recordObject(0, 'TOTEM', 'test/1', object(n))
      say('in between')
    }
    const objects = recordedObjects(recorder.read().records, 'test/1')
    assert.ok(objects.length >= 1)
    assert.deepEqual(objects, [6, 7, 8].slice(-objects.length).map(object))
  })
})

describe('flight recorder records printed as text', () => {
  for (const name of ['corosync-3.1.7', 'formats'] as const) {
    it(`match the output of qb-blackbox for ${name === 'formats' ? 'a sample of printf formats' : 'a dump of corosync 3.1.7'}`, () => {
      const { file, printed } = flightSample(name)
      const lines = readFlightData(file).records.map(flightLine)
      assert.deepEqual(lines, printed.trimEnd().split('\n').slice(-lines.length))
    })
  }

  it('match the log format, and omit machine-readable records', () => {
    recorder.recordObject(0, 'TOTEM', 'test/1', {})
    say('one')
    say('two\x1b[2J')
    assert.deepEqual(logLines(recorder.read().records, 5), [
      'Jan 01 00:00:00.000 debug   [CPG   ] one',
      'Jan 01 00:00:00.000 debug   [CPG   ] two\\x1b[2J',
    ])
    assert.equal(logLines(recorder.read().records, 1).length, 1)
  })
})
