import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { RateLimitedLog } from '../../../../src/base/log-rate-limit.js'
import { Logger } from '../../../../src/runtime/log/logger.js'
import type { LogRecord } from '../../../../src/runtime/log/record.js'
import { LINES_WAITING_MAX, RECORDS_WAITING_MAX, RemoteLog } from '../../../../src/runtime/log/remote.js'
import { DEFAULT_LOGGING } from '../../../../src/runtime/log/settings.js'
import { LogFileError, SYSLOG_LINES_WAITING_MAX, Syslog } from '../../../../src/runtime/log/targets.js'

const { global } = DEFAULT_LOGGING
const base = { ...DEFAULT_LOGGING, timestamp: 'off' } as const

describe('the logger', () => {
  let folder: string
  let terminal: string[]
  let datagrams: string[]
  let logger: Logger

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-log-'))
    terminal = []
    datagrams = []
    logger = new Logger({
      speaker: { pid: 42, host: 'node2' },
      now: () => 0,
      writeTerminal: line => terminal.push(line),
      openSyslog: () => ({
        send(datagram) {
          datagrams.push(datagram)
          return 'sent'
        },
        close: () => {},
      }),
    })
  })

  afterEach(() => {
    logger.close()
    rmSync(folder, { recursive: true })
  })

  function file(name: string): string {
    return readFileSync(join(folder, name), 'utf8')
  }

  it('filters by the level of each destination, and uses the log file level for the terminal', () => {
    logger.configure({ ...base, global: { ...global, syslogLevel: 'error', fileLevel: 'warning' } })
    logger.log('warning', 'MAIN', 'one')
    logger.log('error', 'MAIN', 'two')
    logger.log('notice', 'MAIN', 'three')
    assert.deepEqual(terminal, ['warning [MAIN  ] one', 'error   [MAIN  ] two'])
    assert.equal(datagrams.length, 1)
    assert.match(datagrams[0] ?? '', /corosync\[42\]: {2}\[MAIN {2}\] two$/)
  })

  it('attributes a rate-limited line to its caller, not to the rate limiter or an adapter', () => {
    logger.configure({ ...base, fileLine: true, functionName: true })
    function complain() {
      new RateLimitedLog((...line) => logger.log(...line), 'warning', 'MAIN').write(0, 'x')
    }
    complain()
    assert.match(terminal.join(), /^warning \[MAIN {2}\] logger\.test\.js:complain:\d+ x$/)
  })

  it('captures a stack trace only for lines that show their source location', t => {
    const stacks = t.mock.method(Error, 'captureStackTrace')
    const counts = [base, { ...base, fileLine: true }].map(settings => {
      logger.configure(settings)
      for (const level of ['debug', 'notice'] as const) {
        logger.log(level, 'MAIN', 'x')
        new RemoteLog(logger.filter, new Int32Array(1), Date.now, () => {}).log(level, 'MAIN', 'x')
      }
      return stacks.mock.callCount()
    })
    assert.deepEqual(counts, [0, 2])
  })

  it('writes to the log file, and not to the terminal when terminal output is off', () => {
    logger.configure({ ...base, toStderr: false, global: { ...global, toFile: true, logFile: join(folder, 'log') } })
    logger.log('notice', 'CFG', 'x')
    assert.equal(file('log'), '[42] node2 corosyncnotice  [CFG   ] x\n')
    assert.deepEqual(terminal, [])
  })

  it('opens the log file even when nothing is to be written to it', () => {
    logger.configure({ ...base, global: { ...global, logFile: join(folder, 'log') } })
    logger.log('notice', 'CFG', 'x')
    assert.equal(file('log'), '')
  })

  it('writes the lines of a subsystem to its own file if it has one', () => {
    const toFile = { ...global, toFile: true, logFile: join(folder, 'log') }
    const subsystems = new Map([['CPG', { ...toFile, logFile: join(folder, 'cpg') }]])
    logger.configure({ ...base, global: toFile, subsystems })
    logger.log('notice', 'CPG', 'of cpg')
    logger.log('notice', 'MAIN', 'of main')
    assert.match(file('cpg'), /^.*of cpg\n$/)
    assert.match(file('log'), /^.*of main\n$/)
  })

  it('keeps its previous settings if it cannot open a log file, and reports the error as the C daemon does', () => {
    logger.configure({ ...base, global: { ...global, toFile: true, logFile: join(folder, 'log') } })
    const path = join(folder, 'missing', 'log')
    assert.throws(
      () => logger.configure({ ...base, toStderr: false, global: { ...global, logFile: path } }),
      (error: unknown) =>
        error instanceof LogFileError &&
        error.message === `Can't open logfile '${path}' for reason: No such file or directory (2)`,
    )
    logger.log('notice', 'MAIN', 'still here')
    assert.equal(terminal.length, 1)
    assert.match(file('log'), /still here/)
  })

  it('continues in a new file after a rotation', () => {
    logger.configure({ ...base, global: { ...global, toFile: true, logFile: join(folder, 'log') } })
    logger.log('notice', 'MAIN', 'before')
    renameSync(join(folder, 'log'), join(folder, 'log.1'))
    logger.log('notice', 'MAIN', 'between')
    assert.equal(existsSync(join(folder, 'log')), false)
    logger.reopen()
    logger.log('notice', 'MAIN', 'after')
    assert.match(file('log.1'), /before\n.*between\n$/)
    assert.match(file('log'), /^.*after\n$/)
  })

  it('writes unformatted text to the terminal and to syslog before it is configured', () => {
    logger.plain('error', 'parser error: a.conf:2: Line too long')
    assert.deepEqual(terminal, ['parser error: a.conf:2: Line too long'])
    assert.match(datagrams[0] ?? '', /^<27>.* corosync\[42\]: parser error: a\.conf:2: Line too long$/)
  })

  it('passes even filtered-out lines to the flight recorder, but only with `blackbox: on`', () => {
    const texts = () => logger.recorder.read().records.map(({ message }) => message)
    logger.configure(base)
    logger.log('trace', 'MAIN', 'nobody takes this')
    assert.deepEqual(terminal, [])
    logger.configure({ ...base, blackbox: false })
    logger.log('trace', 'MAIN', 'nor this')
    logger.log('notice', 'MAIN', 'the terminal does')
    assert.deepEqual(texts(), ['nobody takes this', 'the terminal does'])
  })
})

describe('logging to syslog', () => {
  /** A receiver with room for `places` messages; undefined means that it is gone. */
  function receiver(places: number | undefined) {
    const state = { places, got: [] as string[] }
    const syslog = new Syslog({
      send(datagram) {
        if (state.places === undefined) return 'failed'
        if (state.places === 0) return 'full'
        state.places--
        state.got.push(datagram)
        return 'sent'
      },
      close: () => {},
    })
    return { state, syslog }
  }

  it('delivers every line later, in order, if the syslog daemon has fallen behind', context => {
    context.mock.timers.enable({ apis: ['setTimeout'] })
    const { state, syslog } = receiver(2)
    for (const line of ['a', 'b', 'c', 'd', 'e']) syslog.write(line)
    assert.deepEqual(state.got, ['a', 'b'])
    state.places = 2
    syslog.write('f')
    assert.deepEqual(state.got, ['a', 'b'])
    context.mock.timers.tick(20)
    assert.deepEqual(state.got, ['a', 'b', 'c', 'd'])
    state.places = 9
    context.mock.timers.tick(20)
    assert.deepEqual(state.got, ['a', 'b', 'c', 'd', 'e', 'f'])
    assert.equal(syslog.lostLines, 0)
  })

  it('loses only the lines that are logged while the syslog daemon is down', () => {
    const { state, syslog } = receiver(undefined)
    syslog.write('a')
    state.places = 9
    syslog.write('b')
    assert.deepEqual(state.got, ['b'])
    assert.equal(syslog.lostLines, 1)
  })

  it('drops the oldest lines beyond the queue limit if the syslog daemon never reads', () => {
    const { state, syslog } = receiver(0)
    for (let i = 0; i < SYSLOG_LINES_WAITING_MAX + 3; i++) syslog.write(String(i))
    assert.equal(syslog.lostLines, 3)
    state.places = SYSLOG_LINES_WAITING_MAX
    syslog.close()
    assert.equal(state.got.length, SYSLOG_LINES_WAITING_MAX)
    assert.equal(state.got[0], '3')
  })

  it('does not prevent the process from exiting if the syslog daemon never reads', t => {
    const { syslog } = receiver(0)
    syslog.write('a')
    const wait = t.mock.method(Atomics, 'wait', () => 'timed-out')
    syslog.close()
    assert.equal(
      wait.mock.calls.reduce((ms, call) => ms + Number(call.arguments[3]), 0),
      200,
    )
  })
})

describe('the log queue of the protocol thread', () => {
  function remote(fileLevel: 'info' | 'debug', blackbox = false) {
    const waiting = new Int32Array(new SharedArrayBuffer(4))
    const posted: LogRecord[] = []
    const filter = new Logger({ speaker: { pid: 1, host: 'h' }, now: () => 0 })
    filter.configure({ ...base, blackbox, global: { ...global, fileLevel } })
    return {
      waiting,
      posted,
      log: new RemoteLog(
        filter.filter,
        waiting,
        () => 7,
        record => posted.push(record),
      ),
    }
  }

  it('does not forward a record that every log destination would filter out', () => {
    const { posted, log } = remote('info')
    log.log('debug', 'TOTEM', 'x')
    assert.deepEqual(posted, [])
  })

  it('forwards debug records for the flight recorder without displacing regular log records', () => {
    const { posted, waiting, log } = remote('info', true)
    for (let i = 0; i < RECORDS_WAITING_MAX + 5; i++) log.log('debug', 'TOTEM', 'x')
    assert.equal(posted.length, RECORDS_WAITING_MAX)
    log.log('notice', 'TOTEM', 'y')
    waiting[0] = 0
    log.log('notice', 'TOTEM', 'z')
    assert.deepEqual(
      posted.slice(RECORDS_WAITING_MAX).map(record => record.message),
      ['y', 'z'],
    )
  })

  it('forwards each record with its timestamp', () => {
    const { posted, waiting, log } = remote('debug')
    log.log('debug', 'TOTEM', 'x')
    assert.deepEqual(posted, [{ timeMs: 7, level: 'debug', subsystem: 'TOTEM', message: 'x' }])
    assert.equal(waiting[0], 1)
  })

  it('drops records at the queue limit, and reports their number when there is room again', () => {
    const { posted, waiting, log } = remote('info')
    for (let i = 0; i < LINES_WAITING_MAX + 5; i++) log.log('notice', 'TOTEM', 'x')
    assert.equal(posted.length, LINES_WAITING_MAX)
    waiting[0] = 0
    log.log('notice', 'TOTEM', 'y')
    const last = posted.slice(LINES_WAITING_MAX)
    assert.deepEqual(
      last.map(record => record.message),
      ['5 log messages were lost: the log targets are too slow.', 'y'],
    )
  })
})
