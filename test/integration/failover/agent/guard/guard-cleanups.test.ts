// The cleanups that a guard runs, and the records from which the next agent learns of them.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, describe, it } from 'node:test'
import { ComponentCleanups } from '../../../../../src/failover/agent/components/component-cleanups.js'
import {
  monitorOf,
  startCommand,
  statusMonitorOf,
} from '../../../../../src/failover/agent/components/component-commands.js'
import { ComponentProbes } from '../../../../../src/failover/agent/components/component-probes.js'
import { ComponentStarts } from '../../../../../src/failover/agent/components/component-starts.js'
import { Findings } from '../../../../../src/failover/agent/components/findings.js'
import { askMonitor } from '../../../../../src/failover/agent/components/monitor-results.js'
import { UnstoppableCopies } from '../../../../../src/failover/agent/components/unstoppable-copies.js'
import { GuardCleanups } from '../../../../../src/failover/agent/guard/guard-cleanups.js'
import type { Cleanup } from '../../../../../src/failover/agent/guard/guard-messages.js'
import { guardProcessesOf, killFamilies } from '../../../../../src/failover/agent/guard/guard-processes.js'
import { findRecordFile, writeRecordFile } from '../../../../../src/failover/agent/guard/record-files.js'
import { openRunFolder, readLeftovers } from '../../../../../src/failover/agent/guard/run-records.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { hostClock } from '../../../../../src/failover/agent/processes/host-clock.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { discard, STATES } from '../../../../support/availability/component-states.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'
import { recordScript } from '../../../../support/availability/record-script.js'
import { eventually } from '../../../../support/processes/eventually.js'
import { isAlive } from '../../../../support/processes/is-alive.js'

const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-cleanups-'))

function shell(script: string, timeoutMs = 60_000) {
  return { path: '/bin/sh', arguments: ['-c', `cd ${FOLDER}; ${script}`], environment: {}, timeoutMs }
}

function stopWith(script: string, others: Partial<Cleanup> = {}): Cleanup {
  return { component: 'c', unit: 'u', command: shell(script), isStopCommand: true, state: STATES.running, ...others }
}

function run(cleanup: Cleanup, groups: number[] = []): Promise<string | undefined> {
  const cleanups = new GuardCleanups(SYSTEM_HOST)
  cleanups.keep(
    'c',
    cleanup,
    groups.map(pid => ({ pid })),
  )
  return cleanups.run('c', false)
}

after(() => rmSync(FOLDER, { recursive: true }))

describe('a container that is restarted on the same node after a restart of its container engine', {
  timeout: 240_000,
}, () => {
  it('is still stopped before the engine during a cleanup', async () => {
    process.env.COROSYNC_AMF_RUN_DIR = join(FOLDER, 'restarts')
    const stops = join(FOLDER, 'stop-order')
    const block = (name: string) =>
      `component = ${name} {\nstart = /bin/true\nstop = /bin/sh -c 'echo ${name} >>${stops}; exit 1'\nmonitor = /bin/false\n}\n`
    const model = readModel(`service = s {\nnodes = n1\n${block('engine')}${block('box')}}`)
    const [engine, box] = model.applications[0]!.groups[0]!.units[0]!.components
    const cleanups = new ComponentCleanups(SYSTEM_HOST, () => {})
    cleanups.starting('box,u', box!, false)
    cleanups.apply('box,u', { on: 'started', hasProcesses: false })
    await assert.rejects(
      cleanups.run('box,u', false, () => undefined),
      { doubt: 'inconclusive' },
    )
    cleanups.starting('engine,u', engine!, false)
    cleanups.starting('box,u', box!, false)
    await cleanups.run('engine,u', true, () => undefined)
    discard(cleanups, 'box,u')
    assert.equal(readFileSync(stops, 'utf8'), 'box\nbox\nengine\n')
  })
})

describe('a component that is a foreground process', { timeout: 240_000 }, () => {
  it('keeps running until the stop command of a later component, which may need it, has finished', async () => {
    // The deadline stays a little ahead, so half of the time has passed almost at once.
    const cleanups = new GuardCleanups(SYSTEM_HOST, () => hostClock() + 50)
    cleanups.keep('engine', { component: 'e', unit: 'u', isStopCommand: false, state: STATES.running, graceMs: 1000 })
    const { family } = cleanups.spawn('engine', shell('exec sleep 1000'))
    cleanups.keep('c', stopWith(`sleep 0.5; kill -0 ${family!.pid}`))
    await cleanups.runAll()
    assert.deepEqual([cleanups.isEmpty, family!.isAlive], [true, false])
  })
})

describe("the component cleanups that the availability agent's guard process runs", { timeout: 240_000 }, () => {
  it('run once, in reverse start order', async () => {
    const cleanups = new GuardCleanups(SYSTEM_HOST)
    cleanups.keep('address', stopWith('echo address >> order'))
    cleanups.keep('server', stopWith('sleep 0.2; echo server >> order'))
    await Promise.all([cleanups.runAll(), cleanups.run('server', false)])
    await cleanups.runAll()
    assert.equal(readFileSync(join(FOLDER, 'order'), 'latin1'), 'server\naddress\n')
  })

  it('ignore a failed stop command only if no start of the component was attempted', async () => {
    for (const [path, isExcused] of [
      ['/bin/false', false],
      ['/missing', true],
    ] as const) {
      const cleanups = new GuardCleanups(SYSTEM_HOST)
      cleanups.keep('c', stopWith('exit 2', { state: STATES.prepared }))
      await cleanups.spawn('c', { ...shell(''), path }).ended
      assert.equal((await cleanups.run('c', false)) === undefined, isExcused, path)
    }
    // A new guard does not know whether the start command was spawned.
    assert.match(`${await run(stopWith('exit 2', { state: STATES.starting }))}`, /exit code 2$/)
    assert.equal(await run(stopWith('exit 2', { state: STATES.neverStarted })), undefined)
    assert.match((await run(stopWith('exit 2')))!, /\/bin\/sh': exit code 2$/)
    assert.match((await run(stopWith('exit 2', { state: STATES.neverStarted, isStopCommand: false })))!, /exit code 2$/)
    const hanging = stopWith('', { state: STATES.neverStarted, command: shell('sleep 1000', 20) })
    assert.match((await run(hanging))!, /has not ended within 20 ms$/)
  })

  it('use the monitor to check whether a component still runs after a failed stop command', async () => {
    const checked = (state: keyof typeof STATES, code: number) =>
      run(
        stopWith('echo busy; exit 1', {
          state: STATES[state],
          monitor: { ...shell(`exit ${code}`), stoppedCodes: [7], kind: 'agent' },
        }),
      )
    assert.deepEqual([await checked('running', 7), await checked('neverStarted', 1)], [undefined, undefined])
    for (const failure of [
      await checked('neverStarted', 0),
      await checked('starting', 1),
      await checked('running', 1),
    ]) {
      assert.match(failure!, /exit code 1; last output: busy$/)
    }
  })

  it('kill an unfinished start command before running the stop command, and other processes afterwards', async () => {
    for (const state of ['starting', 'running'] as const) {
      const pid = guardProcessesOf(SYSTEM_HOST).spawnGroup(shell('exec sleep 1000')).family!.pid
      const script = `if grep -qs '^State:.[RSD]' /proc/${pid}/status; then echo running; else echo starting; fi > seen`
      assert.equal(await run(stopWith(script, { state: STATES[state] }), [pid]), undefined)
      assert.equal(readFileSync(join(FOLDER, 'seen'), 'latin1').trim(), state)
      assert.equal(isAlive(pid), false)
    }
  })

  it('wait for a stop that the agent has already begun, and do not repeat it', async () => {
    const cleanups = new GuardCleanups(SYSTEM_HOST)
    const cleanup = stopWith('echo >> begun; until [ -e go ]; do sleep 0.01; done')
    cleanups.keep('c', cleanup)
    cleanups.step('c', { on: 'stop', mode: 'planned' })
    const { ended } = cleanups.spawn('c', cleanup.command!)
    const cleaning = cleanups.run('c', false)
    await eventually(() => existsSync(join(FOLDER, 'begun')))
    writeFileSync(join(FOLDER, 'go'), '')
    assert.deepEqual([await cleaning, await ended], [undefined, 0])
    assert.equal(readFileSync(join(FOLDER, 'begun'), 'latin1'), '\n')
  })

  it('repeat a hung stop command after a frozen process of the component is killed', async t => {
    const pid = guardProcessesOf(SYSTEM_HOST).spawnGroup(shell('exec sleep 1000')).family!.pid
    const command = shell(`! grep -qs '^State:.[RSD]' /proc/${pid}/status || { touch hung; sleep 1000; }`)
    const timers = t.mock.method(globalThis, 'setTimeout')
    const cleaning = run(stopWith('', { command }), [pid])
    await eventually(() => existsSync(join(FOLDER, 'hung')))
    const timeOut = timers.mock.calls.find(call => call.arguments[1] === command.timeoutMs)!.arguments[0] as () => void
    timeOut()
    assert.equal(await cleaning, undefined)
  })

  it('honour a timeout above 2^31 ms', async () => {
    assert.equal(await run(stopWith('', { command: shell('sleep 0.1', 5_000_000_000) })), undefined)
  })

  it('survive a command that cannot be spawned', async () => {
    const command = { ...shell(''), arguments: ['x'.repeat(200_000)] }
    assert.match((await run(stopWith('', { command })))!, /spawn E2BIG$/)
  })

  it("keep the component's on-disk record after a failed stop, until an administrator deletes it", async () => {
    const file = join(FOLDER, 'failed.json')
    const cleanups = new GuardCleanups(SYSTEM_HOST)
    cleanups.keep('c', stopWith('exit 1', { file }))
    for (const _ of [1, 2]) assert.match((await cleanups.run('c', false))!, /exit code 1/)
    rmSync(file)
    assert.equal(await cleanups.run('c', false), undefined)
  })
})

describe('the monitor of an OCF resource agent or a systemd unit', { timeout: 240_000 }, () => {
  const DN = 'safComp=c,safSu=s-n1,safSg=s,safApp=s'
  const fileWith = (lines: string) => `service = s {\nnodes = n1\ncomponent = c {\n${lines}\n}\n}`
  const componentOf = (lines: string) => readModel(fileWith(lines)).applications[0]!.groups[0]!.units[0]!.components[0]!

  function probe(cleanups: ComponentCleanups, component: never, starts = new ComponentStarts(SYSTEM_HOST, cleanups)) {
    const access = { manager: new ManagerSide(fileWith('ocf = a:b')).manager, submit: () => assert.fail(), warn() {} }
    const unstoppable = new UnstoppableCopies(SYSTEM_HOST, 'safAmfNode=n1', { access, runnable: () => component })
    const findings = new Findings(SYSTEM_HOST, 'safAmfNode=n1', access, cleanups.states, unstoppable)
    const host = { access, cleanups, starts, findings, runnable: () => component, endAll: () => assert.fail() }
    return new ComponentProbes(SYSTEM_HOST, 'safAmfNode=n1', host).probe()
  }

  /** Its start and its monitor exit with that code. Its stop and its health check fail. */
  function agentWith(exitCode: number) {
    process.env.COROSYNC_AMF_RUN_DIR = join(FOLDER, 'agents')
    const path = join(FOLDER, `agent-${exitCode}`)
    writeFileSync(path, `#!/bin/sh\n[ $1 != stop ] && exit ${exitCode}`, { mode: 0o755 })
    const text = JSON.stringify(componentOf('ocf = a:b\nmonitor = /bin/false'))
    return JSON.parse(text.replaceAll('/usr/lib/ocf/resource.d/a/b', path))
  }

  async function excusedCodes(prepare: (cleanups: ComponentCleanups, component: never) => Promise<unknown>) {
    const excused: number[] = []
    for (const code of [0, 1, 5, 6, 7, 190]) {
      const cleanups = new ComponentCleanups(SYSTEM_HOST, () => {})
      await prepare(cleanups, agentWith(code) as never)
      await cleanups
        .run(DN, false, () => undefined)
        .then(
          () => excused.push(code),
          () => discard(cleanups, DN),
        )
    }
    return excused
  }

  it('must report "not running" for a failed stop to be ignored, whatever a health check reports', async () => {
    const excused = await excusedCodes((cleanups, component) => {
      cleanups.starting(DN, component, false)
      return startCommand(SYSTEM_HOST, DN, component, 'instantiate').ended
    })
    assert.deepEqual(excused, [7])
  })

  it('lets a failed stop be ignored if the initial check and the start both reported a setup error', async () => {
    const excused = await excusedCodes(async (cleanups, component) => {
      const starts = new ComponentStarts(SYSTEM_HOST, cleanups)
      await probe(cleanups, component, starts)
      discard(cleanups, DN)
      starts.begin(DN, component)
      const outcome = await startCommand(SYSTEM_HOST, DN, component, 'instantiate').ended
      starts.exited(DN, undefined, outcome === 0, outcome)
    })
    assert.deepEqual(excused, [5, 6, 7])
  })

  it('lets a failed stop be ignored if it reports a setup error and no start was attempted', async () => {
    assert.deepEqual(await excusedCodes(probe), [5, 6, 7])
  })

  for (const [keys, codes, verdict] of [
    [['ocf = a:b'], [190], 'running'],
    [['ocf = a:b'], [1], 'unclear'],
    [['ocf = a:b', 'monitor = /check'], [190], 'stopped'],
    [['systemd = db'], [1, 1, 0], 'running'],
    [['systemd = db'], [1, 7], 'stopped'],
    [['systemd = db', 'monitor_timeout = 1'], [1], 'unclear'],
  ] as const) {
    it(`reports "${verdict}" if it exits with ${codes.join(', then ')} (configured with "${keys.join('; ')}")`, async () => {
      const lines = keys.join('\n')
      const left: number[] = [...codes]
      const run = async () => ({ outcome: left.shift() ?? assert.fail('repeated'), text: '' })
      assert.equal(
        (await askMonitor(SYSTEM_HOST, monitorOf(SYSTEM_HOST, DN, componentOf(lines))!, run)).verdict,
        verdict,
      )
    })
  }

  it("queries the unit's state even if the component also has a health check", () => {
    const monitor = statusMonitorOf(SYSTEM_HOST, DN, componentOf('systemd = db@main\nmonitor = /check'))!
    assert.match(monitor.arguments.join(' '), /ActiveState.* db@main\.service$/)
  })
})

describe('the on-disk records of running components', { timeout: 240_000 }, () => {
  /** Writes a record as a guard that has exited would leave it. */
  function leave(name: string, groups: object[], change: object = {}): string {
    const file = join(FOLDER, name)
    const call = [file, stopWith('true'), groups].map(value => JSON.stringify(value)).join()
    spawnSync(process.execPath, ['-e', recordScript(`writeRunRecord(host, ${call})`)])
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...change }))
    return file
  }

  it('are reused only if their guard process died since the last boot, and never match a recycled process id', async () => {
    const family = guardProcessesOf(SYSTEM_HOST).spawnGroup(shell('exec sleep 1000')).family!
    const { pid } = family
    const startTime = readFileSync(`/proc/${pid}/stat`, 'latin1').split(' ')[21]
    const file = leave('n1+1.json', [
      { pid, startTime },
      { pid: process.pid, startTime: '1' },
    ])
    const stale = leave('n1+2.json', [], { bootId: 'earlier' })
    leave('n1+3.json', [], { network: 'another container' })
    writeFileSync(join(FOLDER, 'n1+4.json'), '{')
    new GuardCleanups(SYSTEM_HOST).keep('c', stopWith('true', { file: join(FOLDER, 'n1+5.json') }))
    const warnings: string[] = []
    const leftovers = readLeftovers(SYSTEM_HOST, FOLDER, 'n1+', line => warnings.push(line))
    await killFamilies([family])
    assert.deepEqual(leftovers[0], {
      cleanup: stopWith('true', { file }),
      groups: [{ pid, startTime }],
      guard: undefined,
    })
    assert.deepEqual(
      leftovers.map(({ guard }) => guard),
      [undefined, process.pid],
    )
    assert.equal(existsSync(stale), false)
    assert.match(warnings.join('\n'), /^ignoring \S+n1\+4\.json, which cannot be read: .*$/)
  })

  it('let the next agent ignore a failed stop of a component only if an earlier stop of it succeeded', async () => {
    const cleanups = new GuardCleanups(SYSTEM_HOST)
    const cleanup = stopWith('rm address', { file: join(FOLDER, 'n3+1.json') })
    const repeat = () => run(readLeftovers(SYSTEM_HOST, FOLDER, 'n3+', assert.fail)[0]!.cleanup)
    cleanups.keep('c', cleanup)
    assert.match(`${await repeat()}`, /exit code 1/)
    writeFileSync(join(FOLDER, 'address'), '')
    cleanups.step('c', { on: 'stop', mode: 'planned' })
    await cleanups.spawn('c', cleanup.command!).ended
    assert.equal(await repeat(), undefined)
  })

  it("keep a leaderless process group only if a member has the component's name in its environment", async () => {
    // A process has no environment in the middle of an exec.
    const script = 'sleep 1000 & until grep -qs sleep /proc/$!/comm && grep -qs NAME /proc/$!/environ; do :; done'
    const groups = ['c', 'another'].map(name =>
      guardProcessesOf(SYSTEM_HOST).spawnGroup({ ...shell(script), environment: { SA_AMF_COMPONENT_NAME: name } }),
    )
    const pids = groups.map(({ family }) => family!.pid)
    await Promise.all(groups.map(({ ended }) => ended))
    leave(
      'n2+1.json',
      pids.map(pid => ({ pid, startTime: '1' })),
    )
    const leftovers = readLeftovers(SYSTEM_HOST, FOLDER, 'n2+', assert.fail)
    await killFamilies(groups.map(({ family }) => family!))
    assert.deepEqual(leftovers[0]?.groups, [{ pid: pids[0], startTime: '1' }])
  })

  it('are never kept in a folder that other users can write to', () => {
    process.env.COROSYNC_AMF_RUN_DIR = join(FOLDER, 'run')
    chmodSync(openRunFolder(SYSTEM_HOST), 0o777)
    assert.throws(() => openRunFolder(SYSTEM_HOST), /that no other user can write/)
  })
})

describe('the on-disk record of a running component, if its usual folder is not writable,', () => {
  it('is kept in a fallback folder until the component has stopped', t => {
    const folder = join(FOLDER, 'no-folder')
    writeFileSync(folder, '')
    const [cleanups, file] = [new GuardCleanups(SYSTEM_HOST), join(folder, 'c.json')]
    cleanups.keep('c', stopWith('true', { file }))
    const fallback = dirname(findRecordFile(SYSTEM_HOST, file)!)
    t.after(() => rmSync(fallback, { recursive: true }))
    assert.equal(readLeftovers(SYSTEM_HOST, folder, '', assert.fail)[0]?.cleanup.file, file)
    cleanups.drop('c')
    assert.deepEqual(readLeftovers(SYSTEM_HOST, folder, '', assert.fail), [])
  })

  it('is not kept in a fallback folder that other users can write to', t => {
    const file = join(FOLDER, 'blocked', 'c.json')
    writeFileSync(dirname(file), '')
    const [first, second] = [1, 2].map(() => {
      writeRecordFile(SYSTEM_HOST, file, '')
      const fallback = dirname(findRecordFile(SYSTEM_HOST, file)!)
      t.after(() => rmSync(fallback, { recursive: true }))
      chmodSync(fallback, 0o777)
      return fallback
    })
    assert.equal(dirname(first!), dirname(second!))
    assert.equal(findRecordFile(SYSTEM_HOST, file), undefined)
  })

  it('prevents the component from starting if no folder is writable', async t => {
    // No folder belongs to this user.
    t.mock.method(process as { geteuid(): number }, 'geteuid', () => -1)
    const cleanups = new GuardCleanups(SYSTEM_HOST)
    cleanups.keep('c', stopWith('true', { file: join(FOLDER, 'c.json'), state: STATES.prepared }))
    const { family, ended } = cleanups.spawn('c', shell('true'))
    const reason = `${await ended}`
    for (const path of reason.match(/\S+corosync-amf-records\S+(?= must)/g) ?? [])
      rmSync(path, { recursive: true, force: true })
    assert.equal(family, undefined)
    assert.match(reason, /cannot record that c runs.*set COROSYNC_AMF_RUN_DIR/)
  })
})
