// The main thread's part in changes of a running daemon, with real files.
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { absoluteLogFiles, LiveConfiguration } from '../../../src/daemon/live-configuration.js'
import type { MapEntry } from '../../../src/engine/services/cfg/types.js'
import { LogFilter } from '../../../src/runtime/log/filter.js'
import { Logger } from '../../../src/runtime/log/logger.js'
import { configured } from '../../support/engine/config-host.js'
import { unless } from '../../support/requirements.js'

let folder: string
let logger: Logger
let live: LiveConfiguration
let terminal: string[]

function text(more = ''): string {
  return `totem {
version: 2
transport: udpu
token: 1000
}
nodelist {
node {
ring0_addr: 127.0.0.1
nodeid: 1
}
}
logging {
logfile: log
to_logfile: yes
to_syslog: no
timestamp: off
${more}}
`
}

function logging(values: Readonly<Record<string, string>>): MapEntry[] {
  const whole = { to_logfile: 'yes', to_syslog: 'no', timestamp: 'off', logfile: 'log', ...values }
  return Object.entries(whole).map(([name, value]) => ({ key: `logging.${name}`, value: { type: 'str', value } }))
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-live-'))
  terminal = []
  logger = new Logger({
    speaker: { pid: 7, host: 'h' },
    now: Date.now,
    writeTerminal: line => terminal.push(line),
  })
  const start = configured(text())
  logger.configure(absoluteLogFiles(start.logging, folder))
  const path = join(folder, 'corosync.conf')
  writeFileSync(path, text())
  live = new LiveConfiguration({ start, path, directory: folder, environment: {}, logger })
})

afterEach(() => {
  logger.close()
  rmSync(folder, { recursive: true })
})

const logged = (name = 'log') => readFileSync(join(folder, name), 'utf8')

describe('rereading the configuration file of a running daemon', () => {
  it('returns the changed values', async () => {
    writeFileSync(join(folder, 'corosync.conf'), text().replace('token: 1000', 'token: 2000'))
    const read = await live.read()
    assert.ok(read.kind === 'valid')
    const token = read.file.find(entry => entry.key === 'totem.token')
    assert.deepEqual(token?.value, { type: 'u32', value: 2000 })
    assert.deepEqual(read.nodes, [{ nodeId: 1, addresses: ['127.0.0.1'] }])
    // The result must survive being sent to another thread.
    assert.deepEqual(structuredClone(read), read)
  })

  it('reports a syntax error, or a log file that cannot be opened', async () => {
    writeFileSync(join(folder, 'corosync.conf'), 'totem {\n')
    assert.equal((await live.read()).kind, 'unreadable')
    writeFileSync(join(folder, 'corosync.conf'), text('logfile: no/such/folder\n'))
    const read = await live.read()
    assert.ok(read.kind === 'invalid')
    assert.match(read.problem, /Can't open logfile/)
  })
})

describe('a reloaded legacy configuration file', () => {
  const old = (totem: string, quorum: string) =>
    `totem {\nversion: 2\nwire: 2.4\ntransport: udpu\n${totem}\n` +
    'interface {\nringnumber: 0\nbindnetaddr: 127.0.0.1\nmember {\nmemberaddr: 127.0.0.1\n}\n}\n}\n' +
    `quorum {\nprovider: corosync_votequorum\n${quorum}\n}\n`
  const read = (file: string) => {
    const path = join(folder, 'corosync.conf')
    writeFileSync(path, file)
    const start = configured(old('secauth: off', 'expected_votes: 3'))
    return new LiveConfiguration({ start, path, directory: folder, environment: {}, logger }).read()
  }

  it('may change expected_votes, but may not remove it', async () => {
    assert.equal((await read(old('secauth: off', 'expected_votes: 4'))).kind, 'valid')
    const without = await read(old('secauth: off', ''))
    assert.ok(without.kind === 'invalid')
    assert.match(without.problem, /nodelist or quorum\.expected_votes must be configured/)
  })

  it('may not change the encryption settings', async () => {
    const key = join(folder, 'key')
    writeFileSync(key, new Uint8Array(128))
    const encrypted = await read(old(`secauth: on\nkeyfile: ${key}`, 'expected_votes: 3'))
    assert.ok(encrypted.kind === 'invalid')
    assert.match(encrypted.problem, /ring of corosync 2\.4, the encryption settings and the key cannot change/)
  })
})

describe('a new encryption key in a reload', () => {
  it('is reported only once as weak and readable by other users', { skip: unless('binding') }, async () => {
    const start = configured(text().replace('transport: udpu', 'transport: knet'))
    const path = join(folder, 'corosync.conf')
    const key = join(folder, 'key')
    live = new LiveConfiguration({ start, path, directory: folder, environment: {}, logger })
    writeFileSync(path, text().replace('transport: udpu', `transport: knet\nsecauth: on\nkeyfile: ${key}`))
    writeFileSync(key, new Uint8Array(128), { mode: 0o644 })
    const warnings = () => logged().match(/warning .*$/gm) ?? []
    const read = await live.read()
    assert.ok(read.kind === 'valid')
    assert.equal(read.crypto?.key.length, 128)
    assert.match(warnings().join('|'), /encryption key in .* is weak: .*\|.* is readable by other users/)
    await live.read()
    assert.equal(warnings().length, 2)
  })
})

describe('the log of a running daemon', () => {
  it('applies changed logging settings', () => {
    logger.log('debug', 'CPG', 'before')
    const state = live.changeLogging(logging({ debug: 'on' }))
    logger.log('debug', 'CPG', 'after')
    assert.ok(state !== undefined && new LogFilter(state).enabled('debug', 'CPG'))
    assert.match(logged(), /CPG {3}\] after/)
    assert.doesNotMatch(logged(), /before/)
  })

  it('switches to a newly configured file', () => {
    live.changeLogging(logging({ logfile: 'other' }))
    logger.log('notice', 'MAIN', 'where')
    assert.match(logged('other'), /where/)
    assert.doesNotMatch(logged(), /where/)
  })

  it('keeps its settings, and logs why, if the new settings are invalid', () => {
    for (const values of [{ debug: 'maybe' }, { logfile: 'no/such/folder' }]) {
      assert.equal(live.changeLogging(logging(values)), undefined)
      assert.match(terminal.at(-1) ?? '', /The logging settings are unchanged/)
      assert.match(logged(), /The logging settings are unchanged/)
    }
  })

  it('is reopened by name after a log rotation', () => {
    logger.log('notice', 'MAIN', 'old')
    renameSync(join(folder, 'log'), join(folder, 'log.1'))
    assert.equal(live.reopenLogFiles(), true)
    logger.log('notice', 'MAIN', 'new')
    assert.match(logged(), /new/)
    assert.doesNotMatch(logged('log.1'), /new/)
  })

  it('continues in the old file if it cannot be reopened', () => {
    renameSync(folder, `${folder}-moved`)
    try {
      assert.equal(live.reopenLogFiles(), false)
      logger.log('notice', 'MAIN', 'still')
      assert.match(readFileSync(join(`${folder}-moved`, 'log'), 'utf8'), /still/)
      assert.equal(existsSync(folder), false)
    } finally {
      renameSync(`${folder}-moved`, folder)
    }
  })
})
