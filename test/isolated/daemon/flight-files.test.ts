import assert from 'node:assert/strict'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { readFlightData } from '../../../src/base/wire/flight-data.js'
import { FlightFiles } from '../../../src/daemon/flight-files.js'
import { FlightRecorder } from '../../../src/runtime/log/flight-recorder.js'
import { Logger } from '../../../src/runtime/log/logger.js'
import { DEFAULT_LOGGING } from '../../../src/runtime/log/settings.js'

const EARLIER = 'fdata-2025-11-20T11:37:15-4711'

let folder: string
let said: string[]
let logger: Logger

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-flight-'))
  said = []
  logger = new Logger({ speaker: { pid: 1, host: 'h' }, now: () => 0, writeTerminal: line => said.push(line) })
  logger.configure({ ...DEFAULT_LOGGING, timestamp: 'off', toSyslog: false })
})
afterEach(() => {
  logger.recorder.close()
  rmSync(folder, { recursive: true })
})

function lastRecord(): string | undefined {
  return readFlightData(readFileSync(join(folder, 'fdata'))).records.at(-1)?.message
}

/** Writes the flight data that an earlier daemon left, including its final messages. */
function leave(...messages: readonly string[]): void {
  const recorder = new FlightRecorder(4096)
  for (const message of messages) recorder.record({ timeMs: 0, level: 'notice', subsystem: 'MAIN', message })
  recorder.save(join(folder, EARLIER))
  symlinkSync(EARLIER, join(folder, 'fdata'))
}

describe('the files of the flight recorder', () => {
  it('contain every record while the daemon runs, under the name that tools expect', () => {
    new FlightFiles(folder, logger).begin()
    logger.log('debug', 'TOTEM', 'a record')
    assert.equal(lastRecord(), 'a record')
    assert.match(
      readlinkSync(join(folder, 'fdata')),
      new RegExp(`^fdata-\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d-${process.pid}$`),
    )
  })

  it('exist only while the blackbox is enabled', () => {
    const files = new FlightFiles(folder, logger)
    logger.configure({ ...DEFAULT_LOGGING, toSyslog: false, blackbox: false })
    files.follow()
    assert.deepEqual(readdirSync(folder), [])
    logger.configure({ ...DEFAULT_LOGGING, toSyslog: false })
    files.follow()
    logger.log('notice', 'MAIN', 'on')
    logger.configure({ ...DEFAULT_LOGGING, toSyslog: false, blackbox: false })
    files.follow()
    logger.log('notice', 'MAIN', 'off')
    assert.equal(lastRecord(), 'on')
  })

  it('are also written on demand, as permanent copies', () => {
    const files = new FlightFiles(folder, logger)
    files.begin()
    files.save()
    const [, copy = ''] = /Writing flight data to (.*)$/.exec(said.at(-1) ?? '') ?? []
    assert.match(readFlightData(readFileSync(copy)).records.at(-1)?.message ?? '', /^Writing flight data/)
  })

  it('are kept after a crash, and are named in the log', () => {
    leave('A new membership (1.5) was formed.')
    new FlightFiles(folder, logger).begin()
    assert.ok(existsSync(join(folder, EARLIER)))
    assert.match(said.join(), /Flight data of an earlier daemon, up to 1970-01-01 \d\d:00:00, is kept in .*-4711$/)
  })

  for (const [words, stays] of [
    ['exiting normally', false],
    ['exiting with status 15 at daemon.js:1.', true],
  ] as const) {
    it(`are ${stays ? 'kept' : 'deleted'} at the next start if the last record is '${words}'`, () => {
      leave('something', `Corosync Cluster Engine ${words}`)
      new FlightFiles(folder, logger).begin()
      assert.equal(existsSync(join(folder, EARLIER)), stays)
    })
  }

  it('are pruned to the newest sixteen', () => {
    for (let day = 10; day < 30; day++) writeFileSync(join(folder, `fdata-2025-11-${day}T00:00:00-1`), '')
    new FlightFiles(folder, logger).begin()
    const kept = readdirSync(folder).filter(name => name.startsWith('fdata-2025'))
    assert.deepEqual([kept.length, kept.sort()[0]], [16, 'fdata-2025-11-14T00:00:00-1'])
  })

  it('are created once their directory is writable', t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const later = join(folder, 'later')
    new FlightFiles(later, logger).begin()
    mkdirSync(later)
    t.mock.timers.tick(60_000)
    logger.log('debug', 'TOTEM', 'a record')
    const { records } = readFlightData(readFileSync(join(later, 'fdata')))
    assert.deepEqual([records.at(-1)?.message, said.length], ['a record', 1])
  })

  it('cause only a log message if they cannot be written', () => {
    new FlightFiles(join(folder, 'missing'), logger).begin()
    assert.equal(said.length, 1)
    assert.match(
      said[0] ?? '',
      /^warning \[MAIN {2}\] Cannot write flight data to .*missing: No such file or directory$/,
    )
  })
})
