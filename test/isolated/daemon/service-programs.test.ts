// Programs that live with the daemon: shell scripts stand in for pacemakerd.
import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { ProgramUnit, programPath, ServicePrograms } from '../../../src/daemon/service-programs.js'
import { Logger } from '../../../src/runtime/log/logger.js'
import { DEFAULT_LOGGING } from '../../../src/runtime/log/settings.js'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'

const scriptedDaemon = fileURLToPath(new URL('../../support/daemon/scripted-daemon.js', import.meta.url))
const PLACE = { file: 'corosync.conf', line: 1, column: 1 }

/** A script that exits on SIGTERM, and logs that in the file `story`. */
const OBEDIENT = "trap 'echo stopped >> story; exit 0' TERM\necho started >> story\nwhile :; do sleep 0.05; done\n"
/** A script that ignores SIGTERM, and exits only when the file `go` exists. */
const STUBBORN = "trap '' TERM\necho started >> story\nuntil [ -e go ]; do sleep 0.05; done\n"

let folder: string
let lines: string[]
let programs: ServicePrograms | undefined
let daemon: Child | undefined

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-programs-'))
  writeFileSync(join(folder, 'story'), '')
  lines = []
})

afterEach(async () => {
  writeFileSync(join(folder, 'go'), '')
  await programs?.stop()
  await daemon?.stop()
  programs = undefined
  daemon = undefined
  rmSync(folder, { recursive: true })
})

function install(script: string, name = 'pacemakerd'): void {
  const file = join(folder, name)
  writeFileSync(file, `#!/bin/sh\ncd ${folder}\n${script}`)
  chmodSync(file, 0o755)
}

function create(
  services: readonly (readonly [name: string, version: number])[],
  stopMs?: number,
  unit?: string,
): ServicePrograms {
  // A program that outlives its test must not log into the next one.
  const log = lines
  const logger = new Logger({
    speaker: { pid: 1, host: 'test' },
    now: Date.now,
    writeTerminal: line => log.push(line.replace(/pid=\d+/, 'pid=N')),
  })
  logger.configure({ ...DEFAULT_LOGGING, timestamp: 'off', toSyslog: false })
  programs = new ServicePrograms({
    services: services.map(([name, version]) => ({ name, version, place: PLACE })),
    path: folder,
    unit,
    logger,
    ...(stopMs === undefined ? {} : { stopMs }),
  })
  return programs
}

const story = () => readFileSync(join(folder, 'story'), 'utf8')

describe('a program that the daemon starts for a service section, such as pacemakerd,', () => {
  it('is started once, and stopped with the daemon', async () => {
    install(OBEDIENT)
    const started = create([['pacemaker', 0]])
    started.start()
    started.start()
    await eventually(() => story() === 'started\n')
    assert.equal(started.running, true)
    await started.stop()
    assert.equal(story(), 'started\nstopped\n')
    assert.equal(started.running, false)
    assert.deepEqual(lines, [
      `notice  [MAIN  ] Started ${folder}/pacemakerd. pid=N`,
      'notice  [MAIN  ] Stopping pacemakerd before this node leaves the ring. pid=N',
      'notice  [MAIN  ] pacemakerd exited with status 0. pid=N',
    ])
  })

  it('is not started with ver: 1, or for a service that has no executable', () => {
    install(OBEDIENT)
    const none = create([
      ['pacemaker', 1],
      ['corosync_cpg', 0],
      ['something', 0],
    ])
    none.start()
    assert.deepEqual([none.running, lines], [false, []])
  })

  it('is reported if it is not installed', () => {
    create([['pacemaker', 0]]).start()
    assert.deepEqual(lines, [
      'error   [MAIN  ] service pacemaker: pacemakerd is not installed on this host and is not started.',
    ])
  })

  it('is also searched for in the sbin directories', () => {
    assert.match(programPath('/opt/bin'), /^\/opt\/bin:.*:\/usr\/sbin:/)
    assert.match(programPath(undefined), /^\/usr\/local\/sbin:/)
  })

  it('is logged and not restarted if it exits unexpectedly', async () => {
    install('exit 7\n')
    const started = create([['pacemaker', 0]])
    started.start()
    await eventually(() => lines.length === 2)
    assert.equal(lines[1], 'error   [MAIN  ] pacemakerd exited with status 7. pid=N')
    started.start()
    assert.equal(started.running, false)
  })

  it('is reported if it cannot be started', async () => {
    install('')
    writeFileSync(join(folder, 'pacemakerd'), '#!/no/such/interpreter\n')
    create([['pacemaker', 0]]).start()
    await eventually(() => lines.length > 0)
    assert.match(lines[0] ?? '', /^error {3}\[MAIN {2}\] pacemakerd could not be started: .*ENOENT/)
  })

  it('is given only a limited time to stop', async () => {
    install(STUBBORN)
    const started = create([['pacemaker', 0]], 300)
    started.start()
    await eventually(() => story() === 'started\n')
    await started.stop()
    assert.match(
      lines.at(-1) ?? '',
      /^error .* pacemakerd did not stop within 300 ms; this node leaves the ring without waiting for it/,
    )
    writeFileSync(join(folder, 'go'), '')
    await eventually(() => !started.running)
  })
})

describe('under systemd, a program for a service section, such as pacemakerd,', () => {
  function start(systemctl: string, unit = 'corosync.service'): ServicePrograms {
    install(OBEDIENT)
    install(`echo $1 >> story\n${systemctl}`, 'systemctl')
    const started = create([['pacemaker', 0]], undefined, unit)
    started.start()
    return started
  }

  it('is started and stopped once through its systemd unit, not as a child process', async () => {
    const started = start('echo active')
    await Promise.all([started.stop(), started.stop()])
    assert.equal(story(), 'start\nshow\nstop\n')
  })

  it('is not stopped again after systemd has stopped it', async () => {
    await start('echo inactive').stop()
    assert.equal(story(), 'start\nshow\n')
  })

  it('fails to stop if systemctl exits with an error', async () => {
    install('echo no bus >&2; exit 1', 'systemctl')
    await assert.rejects(new ProgramUnit('pacemaker.service', folder).stop(), { message: 'no bus' })
  })

  it('is not considered stopped while systemctl fails, and the stop is retried until a timeout', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const start = t.mock.method(ProgramUnit.prototype, 'start', async () => {})
    const stop = t.mock.method(ProgramUnit.prototype, 'stop', () => Promise.reject(new Error('no bus')))
    const started = create([['pacemaker', 0]], 12_000, 'corosync.service')
    started.start()
    const stopped = started.stop()
    for (let second = 0; second < 30; second++) {
      await new Promise(setImmediate)
      t.mock.timers.tick(1000)
    }
    await stopped
    assert.deepEqual([start.mock.callCount(), stop.mock.callCount(), started.running], [1, 3, true])
    assert.match(lines.at(-2)!, /Cannot stop pacemaker.service; retrying: no bus/)
  })

  it('runs as a child process if its unit is masked', async () => {
    start('echo Unit is masked. >&2; exit 1')
    await eventually(() => story() === 'start\nstarted\n')
    assert.match(lines[0]!, /without systemd: Unit is masked/)
  })

  it("runs as a child process if the daemon's own unit has a non-standard name", async () => {
    start('', 'openais.service')
    await eventually(() => story() === 'started\n')
  })
})

describe('a daemon with a program such as pacemakerd in a service section', () => {
  const run = () => {
    daemon = new Child(process.execPath, [scriptedDaemon, 'obey', folder], {
      env: { ...process.env, PATH: `${folder}:${process.env.PATH}`, SERVICES: 'pacemaker:0' },
    })
    return daemon
  }

  it('starts the program once the daemon is ready, and stops it before leaving the ring', async () => {
    install(OBEDIENT)
    const started = run()
    await eventually(() => story() === 'started\n')
    started.kill('SIGTERM')
    assert.equal((await started.ended).code, 0)
    assert.equal(story(), 'started\nstopped\n')
    const order = [
      'Node was shut down',
      'Stopping pacemakerd',
      'pacemakerd exited',
      'Unloading all',
      'exiting normally',
    ]
    const places = order.map(text => started.stderr.indexOf(text))
    assert.ok(
      places.every((place, i) => place > (places[i - 1] ?? 0)),
      started.stderr,
    )
  })
})
