// Finding all descendants of a command, the time that they get to exit, and the user that they run as.

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { checkUser, commandOf } from '../../../../../src/failover/agent/components/component-commands.js'
import { GuardCleanups } from '../../../../../src/failover/agent/guard/guard-cleanups.js'
import type { Cleanup } from '../../../../../src/failover/agent/guard/guard-messages.js'
import { ProcessGroup } from '../../../../../src/failover/agent/guard/process-group.js'
import { guardOf } from '../../../../../src/failover/agent/guard/process-guard.js'
import { killDeadline } from '../../../../../src/failover/agent/guard/stop-deadlines.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { hostClock } from '../../../../../src/failover/agent/processes/host-clock.js'
import { delegatedCgroup, inNewCgroup } from '../../../../../src/failover/agent/processes/process-cgroups.js'
import { ProcessFamily, scanProcesses } from '../../../../../src/failover/agent/processes/process-family.js'
import { readProcess } from '../../../../../src/failover/agent/processes/process-table.js'
import { unitDnOf } from '../../../../../src/failover/manager/model/catalog.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { STATES } from '../../../../support/availability/component-states.js'
import { eventually } from '../../../../support/processes/eventually.js'
import { isAlive } from '../../../../support/processes/is-alive.js'
import { unless } from '../../../../support/requirements.js'

const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-supervisor-'))
const SWEEPER = fileURLToPath(new URL('../../../../support/availability/sweeping-process.js', import.meta.url))
const PROGRAM: Cleanup = { component: 'c', unit: 'u', isStopCommand: false, state: STATES.running, graceMs: 600_000 }

function shell(script: string, timeoutMs = 60_000) {
  return { path: '/bin/sh', arguments: ['-c', `cd ${FOLDER}; ${script}`], environment: {}, timeoutMs }
}

/** A script that forks twice, starts a session, clears the environment and closes its output. */
function daemonize(name: string): string {
  return `env -i setsid sh -c 'sleep 1000 & echo $! > ${name}' >/dev/null 2>&1`
}

async function pidIn(t: TestContext, name: string): Promise<number> {
  const file = join(FOLDER, name)
  await eventually(() => existsSync(file) && readFileSync(file, 'latin1').endsWith('\n'))
  const pid = Number(readFileSync(file, 'latin1'))
  t.after(() => isAlive(pid) && process.kill(pid, 'SIGKILL'))
  return pid
}

after(() => rmSync(FOLDER, { recursive: true }))

describe("a process that a component's command has daemonized", { timeout: 240_000 }, () => {
  it("is stopped with that command's processes and no others, and is reaped", { skip: unless('linux') }, async t => {
    const groups = ['a', 'b'].map(name => new ProcessGroup(SYSTEM_HOST, shell(`${daemonize(name)}; exec sleep 1000`)))
    const [a, b] = [await pidIn(t, 'a'), await pidIn(t, 'b')]
    await eventually(() => [a, b].every(pid => readProcess(SYSTEM_HOST, pid)?.parent === guardOf(SYSTEM_HOST).pid()))
    await groups[0]!.end('SIGTERM', 30_000)
    assert.deepEqual([isAlive(a), isAlive(b)], [false, true])
    await groups[1]!.end('SIGKILL', 30_000)
    await eventually(() => [a, b].every(pid => readProcess(SYSTEM_HOST, pid) === undefined))
  })

  it('is stopped even if it has reset the inherited markers that identify it', { skip: unless('binding') }, async t => {
    const script = `echo 50000 > /proc/$$/timerslack_ns; prlimit --locks=1000 ${daemonize('unmarked')}`
    execFileSync(process.execPath, [SWEEPER, `cd ${FOLDER}; ${script}`])
    const pid = await pidIn(t, 'unmarked')
    assert.equal(isAlive(pid), false)
  })

  it("is found from the command's recorded identity, even when the supervisor process is gone", {
    skip: unless('linux'),
  }, async t => {
    const { family, ended } = new GuardCleanups(SYSTEM_HOST).spawn(undefined, shell(daemonize('left')))
    const recorded = JSON.stringify(family!.identity)
    await ended
    const pid = await pidIn(t, 'left')
    await new ProcessFamily(SYSTEM_HOST, JSON.parse(recorded)).kill()
    assert.equal(isAlive(pid), false)
  })
})

describe('cgroup-based process tracking', () => {
  const scope = join(FOLDER, 'own.scope')
  mkdirSync(scope)
  writeFileSync(join(scope, 'cgroup.procs'), '')

  it("is used only if the cgroup is the guard process's own systemd scope", () => {
    const found = ['own', 'other', undefined].map(name => delegatedCgroup(SYSTEM_HOST, name, '0::/own.scope\n', FOLDER))
    assert.deepEqual(found, [scope, undefined, undefined])
    assert.equal(delegatedCgroup(SYSTEM_HOST, 'own', '1:name=systemd:/own.scope\n', FOLDER), undefined)
    assert.deepEqual(
      inNewCgroup(SYSTEM_HOST, join(FOLDER, 'missing'), () => 'started'),
      ['started'],
    )
  })

  it('attributes all processes in the cgroup to the command, except the supervisor', t => {
    const [child, cgroup] = inNewCgroup(SYSTEM_HOST, scope, () =>
      spawn('sleep', ['1000'], { detached: true, stdio: 'ignore' }),
    )
    t.after(() => child.kill())
    assert.equal(dirname(cgroup!), scope)
    for (const each of [scope, cgroup!])
      assert.equal(readFileSync(join(each, 'cgroup.procs'), 'latin1'), `${process.pid}`)
    writeFileSync(join(cgroup!, 'cgroup.procs'), `${process.pid}\n${child.pid}\n`)
    const family = new ProcessFamily(SYSTEM_HOST, { pid: 0, hasLeftSession: true, reapers: [process.pid], cgroup })
    assert.deepEqual([...family.find(scanProcesses(SYSTEM_HOST, [])!)], [child.pid])
  })
})

describe('the grace period between SIGTERM and SIGKILL', { timeout: 240_000 }, () => {
  it('lets components save their data in reverse start order, even if they are frozen', {
    skip: unless('linux'),
  }, async t => {
    const cleanups = new GuardCleanups(SYSTEM_HOST, () => hostClock() + 600_000)
    for (const name of ['store', 'web']) {
      cleanups.keep(name, PROGRAM)
      cleanups.spawn(
        name,
        shell(`trap 'sleep 0.05; echo ${name} >> saved; exit' TERM; echo $$ > ${name}; kill -STOP $$`),
      )
      const pid = await pidIn(t, name)
      await eventually(() => readProcess(SYSTEM_HOST, pid)!.isStopped)
    }
    await cleanups.runAll()
    assert.equal(readFileSync(join(FOLDER, 'saved'), 'latin1'), 'web\nstore\n')
  })

  it('ends with SIGKILL at the lease deadline', async t => {
    const cleanups = new GuardCleanups(SYSTEM_HOST, () => 0)
    cleanups.keep('c', PROGRAM)
    const { ended } = cleanups.spawn('c', shell("trap '' TERM; echo $$ > deaf; exec sleep 1000"))
    await pidIn(t, 'deaf')
    const kill = t.mock.method(process, 'kill')
    const cleaning = cleanups.run('c', true)
    await new Promise(setImmediate)
    assert.deepEqual(
      kill.mock.calls
        .map(call => call.arguments[1])
        .filter(Boolean)
        .slice(0, 2),
      ['SIGTERM', 'SIGKILL'],
    )
    assert.deepEqual([await cleaning, await ended], [undefined, 'ended by SIGKILL'])
  })

  it('ends early enough to leave the remaining stop commands their full timeouts', () => {
    const script = (ms: number, unit = 'u'): Cleanup => ({
      ...PROGRAM,
      unit,
      isStopCommand: true,
      command: shell('', ms),
    })
    const all = new Map(Object.entries({ other: script(900, 'v'), disk: script(300), db: PROGRAM, ip: script(200) }))
    const lease = { until: 1000, stopBy: { node: 1900, units: {} } }
    const early = { until: 1000, stopBy: { node: 1900, units: { [unitDnOf(PROGRAM.component)]: 1500 } } }
    assert.equal(killDeadline('db', all, [early], false), 1200)
    assert.equal(killDeadline('db', all, [lease], false), 1600)
    assert.equal(killDeadline('db', all, [lease], true), 1000)
    assert.equal(killDeadline('db', all, [lease, { until: 700 }], false), 700)
    assert.equal(killDeadline('db', all, [], false), 0)
    assert.equal(killDeadline('db', all.set('db', { ...PROGRAM, isAbandoned: true }), [], false), Infinity)
  })
})

describe('the user setting of a component', { timeout: 240_000 }, () => {
  const componentOf = (lines: string) =>
    readModel(`service = s {\nnodes = n1\ncomponent = c {\n${lines}\n}\n}`).applications[0]!.groups[0]!.units[0]!
      .components[0]!

  it("runs the component's commands as that user", { skip: unless('root') }, async () => {
    const script = 'test "$(id -G)" = "$(id -G nobody)" && echo $(id -un) $USER $HOME $LD_X >/dev/stdout'
    const component = componentOf(`run = /bin/sh -c '${script}'\nuser = nobody\nenv = HOME=/srv LD_X=late`)
    const group = new ProcessGroup(SYSTEM_HOST, {
      ...commandOf(SYSTEM_HOST, 'c', component, 'instantiate')!,
      isQuiet: true,
    })
    assert.deepEqual([await group.ended, group.output()], [0, 'nobody nobody /srv late'])
  })

  it('fails for an unknown user, without an exit code that could be mistaken for "stopped"', async () => {
    const component = componentOf('run = /bin/true\nuser = no-such-user')
    await assert.rejects(
      checkUser(SYSTEM_HOST, component),
      /cannot run as user no-such-user: this host has no such user/,
    )
    const group = new ProcessGroup(SYSTEM_HOST, {
      ...commandOf(SYSTEM_HOST, 'c', component, 'instantiate')!,
      isQuiet: true,
    })
    assert.equal(await group.ended, 'ended by SIGKILL')
  })

  it('is refused for a systemd unit, and for an invalid user name', () => {
    assert.throws(() => componentOf('systemd = db\nuser = db'), /cannot have a user/)
    assert.throws(() => componentOf('run = /bin/true\nuser = a:b'), /is not a user name/)
    assert.throws(() => componentOf('run = /bin/true\nuser ='), /user/)
  })
})
