import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { readFlightData } from '../../../src/base/wire/flight-data.js'
import type { Script } from '../../support/daemon/scripted-executive.js'
import { Child } from '../../support/processes/child.js'

const program = fileURLToPath(new URL('../../support/daemon/scripted-daemon.js', import.meta.url))

let folder: string
let child: Child | undefined

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-ways-'))
  writeFileSync(join(folder, 'pid'), '')
})

afterEach(async () => {
  await child?.stop()
  rmSync(folder, { recursive: true })
})

function start(script: Script): Child {
  child = new Child(process.execPath, [program, script, folder, join(folder, 'pid')])
  return child
}

function flightRecord(): Record<string, unknown> {
  const names = readdirSync(folder).filter(name => name.startsWith('flight-'))
  assert.equal(names.length, 1, `flight records: ${names.join(' ')}`)
  return JSON.parse(readFileSync(join(folder, names[0] ?? ''), 'utf8'))
}

/** Removes the stall warnings that a daemon logs on a busy machine. */
function withoutStalls(text: string): string {
  return text.replace(/^.*(was not scheduled|The executive is running again).*\n/gm, '')
}

describe('a running daemon', () => {
  it('logs the messages of its protocol thread, and notifies the service manager when it is ready', async () => {
    const daemon = start('obey')
    await daemon.until(/READY=1/)
    assert.equal(withoutStalls(daemon.stderr), 'notice  [SERV  ] Service engine loaded: test [2]\n')
    assert.equal(readFileSync(join(folder, 'pid'), 'utf8'), `${daemon.process.pid}\n`)
  })

  it('ignores SIGUSR2 and SIGPIPE', async () => {
    const daemon = start('obey')
    await daemon.until(/READY=1/)
    daemon.kill('SIGUSR2')
    daemon.kill('SIGPIPE')
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
  })
})

describe('a termination signal to the daemon', { timeout: 600_000 }, () => {
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1'] as const) {
    it(`causes a clean exit with status 0, and removes the pid file (${signal})`, async () => {
      const daemon = start('obey')
      await daemon.until(/READY=1/)
      const before = daemon.stderr.length
      daemon.kill(signal)
      assert.equal((await daemon.ended).code, 0)
      assert.equal(
        withoutStalls(daemon.stderr.slice(before)),
        'notice  [MAIN  ] Node was shut down by a signal\n' +
          'notice  [SERV  ] Unloading all Corosync service engines.\n' +
          'notice  [MAIN  ] Corosync Cluster Engine exiting normally\n',
      )
      assert.equal(existsSync(join(folder, 'pid')), false)
    })
  }

  it('is logged once even if it arrives twice', async () => {
    const daemon = start('obey')
    await daemon.until(/READY=1/)
    daemon.kill('SIGTERM')
    daemon.kill('SIGINT')
    assert.equal((await daemon.ended).code, 0)
    assert.equal(daemon.stderr.match(/shut down by a signal/g)?.length, 1)
  })

  it('stops the process in bounded time, with a flight data dump, even if the protocol thread ignores it', async () => {
    const daemon = start('ignore the wish to leave')
    await daemon.until(/READY=1/)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 15)
    assert.match(daemon.stderr, /error {3}\[MAIN {2}\] The executive did not leave the ring within 5000 ms\.\n/)
    assert.match(daemon.stderr, /exiting with status 15 at daemon\.js:\d+\.\n$/)
    assert.equal(flightRecord().reason, 'the executive did not leave the ring')
    assert.equal(existsSync(join(folder, 'pid')), true)
  })
})

describe("an unexpected exit of the daemon's protocol thread", () => {
  it('causes a flight data dump and exit status 15 if the cause is an exception', async () => {
    const daemon = start('throw')
    assert.equal((await daemon.ended).code, 15)
    assert.match(daemon.stderr, /crit {4}\[MAIN {2}\] The executive died: scripted failure\n/)
    assert.match(daemon.stderr, /Flight record written to .*flight-.*\.json\n/)
    const record = flightRecord()
    assert.equal(record.reason, 'The executive died: scripted failure')
    assert.match((record.error as { stack: string }).stack, /scripted-executive/)
    assert.equal(record.exitCode, 15)
    assert.equal(record.pid, daemon.process.pid)
    assert.ok((record.lines as string[]).some(line => line.includes('Service engine loaded')))
    const flightData = readFlightData(readFileSync(join(folder, 'fdata'))).records.map(({ message }) => message)
    assert.ok(flightData.includes('The executive died: scripted failure'))
    assert.match(flightData.at(-1) ?? '', /exiting with status 15/)
    assert.equal(existsSync(join(folder, 'pid')), true)
  })

  it('is detected if the thread calls process.exit', async () => {
    const daemon = start('exit')
    assert.equal((await daemon.ended).code, 15)
    assert.match(daemon.stderr, /The executive died: thread exit code 3\n/)
    assert.equal(flightRecord().reason, 'The executive died: thread exit code 3')
  })

  it('sets the exit status of the fatal error that caused it', async () => {
    const daemon = start('fatal')
    assert.equal((await daemon.ended).code, 21)
    assert.match(daemon.stderr, /error {3}\[MAIN {2}\] Unable to store new ring id\n/)
    assert.match(daemon.stderr, /Corosync Cluster Engine exiting with status 21 at daemon\.js:\d+\.\n$/)
  })
})

describe("the daemon's main thread", { timeout: 600_000 }, () => {
  it('logs and records an uncaught exception, stops the protocol thread and exits with 15', async () => {
    const daemon = start('main throws')
    assert.equal((await daemon.ended).code, 15)
    assert.match(daemon.stderr, /crit {4}\[MAIN {2}\] The main thread failed: scripted failure on main\n/)
    assert.match((flightRecord().error as { message: string }).message, /scripted failure on main/)
  })

  it('treats an unhandled rejection as an uncaught exception', async () => {
    const daemon = start('main rejects')
    assert.equal((await daemon.ended).code, 15)
    assert.match(daemon.stderr, /The main thread failed: scripted rejection on main\n/)
  })

  it('does not hang in process.exit, and keeps the exit status', async () => {
    const daemon = start('main exits')
    const end = await daemon.ended
    assert.equal(end.code, 5)
  })

  it('waits only a bounded time for an unresponsive protocol thread when it exits', async () => {
    const daemon = start('main throws, executive deaf')
    const end = await daemon.ended
    assert.equal(end.code, 15)
  })
})

describe("a stall of the daemon's protocol thread", () => {
  it('is logged when it is detected, and again when the thread resumes', async () => {
    const daemon = start('stall')
    await daemon.until(/was not scheduled/)
    daemon.kill('SIGWINCH')
    await daemon.until(/The executive is running again/)
    assert.match(
      daemon.stderr,
      /warning \[MAIN {2}\] Corosync main process was not scheduled \(@\d+\) for \d+\.\d{4} ms \(threshold is 500\.0000 ms\)\. Consider token timeout increase\. stalls=1\n/,
    )
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
  })
})

describe('a failure to write the flight data dump', () => {
  it('is logged, and has no other effect', async () => {
    child = new Child(process.execPath, [program, 'throw', join(folder, 'missing')])
    assert.equal((await child.ended).code, 15)
    assert.match(child.stderr, /Flight record could not be written: ENOENT/)
  })
})
