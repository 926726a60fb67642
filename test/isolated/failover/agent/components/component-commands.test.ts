// Components and their monitors as commands of the configuration.

import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, describe, it, type TestContext } from 'node:test'
import timers from 'node:timers/promises'
import type { Component } from '../../../../../src/engine/config/amf/model.js'
import { AwareProgram } from '../../../../../src/failover/agent/components/aware-program.js'
import { StartedByCommand } from '../../../../../src/failover/agent/components/component-commands.js'
import { MonitoredProgram } from '../../../../../src/failover/agent/components/component-monitor.js'
import type { WorkAssignment } from '../../../../../src/failover/agent/components/component-program.js'
import { LocalProgram } from '../../../../../src/failover/agent/components/local-program.js'
import { PolledProgram } from '../../../../../src/failover/agent/components/polled-program.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { ComponentRegistry } from '../../../../../src/failover/agent/registration/component-registry.js'
import { amfModel } from '../../../../support/availability/amf-models.js'
import { eventually, WAIT_MS } from '../../../../support/processes/eventually.js'
import { isAlive } from '../../../../support/processes/is-alive.js'

const FOLDER = mkdtempSync(join(tmpdir(), 'amf-commands-'))
const DN = 'safComp=c,safSu=u1,safSg=g,safApp=a'
let scripts = 0

/** The path of a script with these lines. */
function script(lines: string): string {
  const path = join(FOLDER, `script${++scripts}`)
  writeFileSync(path, `#!/bin/sh\ncd ${FOLDER}\n${lines}\n`)
  chmodSync(path, 0o755)
  return path
}

/** A component with these commands, keyed by their names in the configuration. */
function componentWith(commands: Readonly<Record<string, string>>, others = ''): Component {
  const lines = Object.entries(commands).map(([name, text]) => `saAmfComp${name}Cmd=${script(text)}`)
  const component = [...lines, others].join('\n')
  const { applications } = amfModel({
    group: 'saAmfSGRedundancyModel=2n',
    units: ['n1'],
    work: ['w'],
    category: 'local',
    component,
  })
  return applications[0]!.groups[0]!.units[0]!.components[0]!
}

async function read(name: string): Promise<string> {
  const file = join(FOLDER, name)
  await eventually(() => existsSync(file) && readFileSync(file, 'latin1').endsWith('\n'))
  return readFileSync(file, 'latin1').trim()
}

/** Extends the 100 ms after which a program counts as started, so that even a slow exit is a failed start. */
function extendStartup(t: TestContext): void {
  const pause = timers.setTimeout
  const { mock } = t.mock.method(timers, 'setTimeout', (...args: Parameters<typeof pause>) =>
    args[0] === 100 ? pause(WAIT_MS, undefined, { ref: false }) : pause(...args),
  )
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
}

after(() => rmSync(FOLDER, { recursive: true }))

describe('a non-SA-aware component', { timeout: 240_000 }, () => {
  const programs: { cleanUp(): Promise<void> }[] = []
  const ends: string[] = []
  const local = (component: Component) => {
    const program = new LocalProgram(SYSTEM_HOST, DN, component, reason => ends.push(reason))
    programs.push(program)
    return program
  }
  afterEach(async () => {
    for (const program of programs.splice(0)) await program.cleanUp().catch(() => {})
    ends.length = 0
  })
  it('gets its name, its variables and the attributes of its assignment in its environment', async () => {
    const component = componentWith(
      { Instantiate: 'env > environment.part; mv environment.part environment; exec sleep 1000' },
      'saAmfCompCmdEnv {\nLANG=C\n}',
    )
    await local(component).instantiate([{ instance: 'i', part: 'p', attributes: { port: ['80'], hosts: ['a', 'b'] } }])
    const lines = (await read('environment')).split('\n')
    for (const line of [`SA_AMF_COMPONENT_NAME=${DN}`, 'LANG=C', 'port=80', 'hosts=a', 'b']) {
      assert.ok(lines.includes(line), line)
    }
  })

  it('may be a foreground process, which runs until SIGTERM', async () => {
    const program = local(componentWith({ Instantiate: 'echo $$ > program; exec sleep 1000' }))
    await program.instantiate([])
    const pid = await read('program')
    await program.terminate()
    assert.equal(isAlive(pid), false)
    assert.deepEqual(ends, [])
  })

  it('fails when its process exits unexpectedly', async () => {
    await local(componentWith({ Instantiate: 'until [ -e crash ]; do sleep 0.01; done; exit 3' })).instantiate([])
    writeFileSync(join(FOLDER, 'crash'), '')
    await eventually(() => ends.length > 0)
    assert.match(ends.join('\n'), /^'\S+script\d+': exit code 3$/)
  })

  it('fails when its process exits with an error, even if a child remains', async () => {
    const program = local(componentWith({ Instantiate: 'sleep 1000 & exit 1' }))
    await program.instantiate([]).catch(({ message }) => ends.push(message))
    await eventually(() => ends.length > 0)
    assert.match(ends.join('\n'), /^'\S+script\d+': exit code 1$/)
  })

  it('does not fail when a helper process of its start script exits, if it has a monitor', async () => {
    const commands = { Instantiate: 'sleep 1000 & echo $! > $PIDFILE', Terminate: 'exit 0' }
    const start = (name: string, monitor = {}) =>
      new LocalProgram(SYSTEM_HOST, DN, componentWith({ ...commands, ...monitor }), () => ends.push(name)).instantiate([
        { instance: 'i', part: 'p', attributes: { PIDFILE: [name] } },
      ])
    await start('monitored', { AmStart: 'exit 0' })
    process.kill(Number(await read('monitored')), 'SIGKILL')
    // Kill two other processes in turn; the first one's exit would have been reported by then.
    for (const name of ['plain', 'last']) {
      await start(name)
      process.kill(Number(await read(name)), 'SIGKILL')
      await eventually(() => ends.includes(name))
    }
    assert.deepEqual(ends, ['plain', 'last'])
  })

  it('may be controlled by a start script and a stop script', async () => {
    const program = local(
      componentWith({ Instantiate: 'sleep 1000 & echo $! > daemon', Terminate: 'kill $(cat daemon); echo > stopped' }),
    )
    await program.instantiate([])
    const pid = await read('daemon')
    assert.equal(isAlive(pid), true)
    await program.terminate()
    assert.equal(isAlive(pid), false)
    assert.equal(await read('stopped'), '')
    assert.deepEqual(ends, [])
  })

  it('fails when all processes launched by its start script have exited', async () => {
    const program = local(componentWith({ Instantiate: 'sleep 1000 & echo $! > lost', Terminate: 'exit 0' }))
    await program.instantiate([])
    process.kill(Number(await read('lost')), 'SIGKILL')
    await eventually(() => ends.length > 0)
    assert.match(ends.join('\n'), /^'\S+script\d+': exit code 0$/)
  })

  it('has all processes launched by its start script terminated by a cleanup', async () => {
    const program = local(componentWith({ Instantiate: 'sleep 1000 & echo $! > left', Terminate: 'exit 1' }))
    await program.instantiate([])
    const pid = await read('left')
    await assert.rejects(program.terminate(), /script\d+': exit code 1; its processes still run, and get SIGKILL/)
    assert.equal(isAlive(pid), true)
    await program.cleanUp()
    assert.equal(isAlive(pid), false)
  })

  it('is reported without a mention of SIGKILL if its stop fails and no process is left to kill', async () => {
    await assert.rejects(
      local(componentWith({ Instantiate: 'exit 0', Terminate: 'exit 1' })).terminate(),
      /exit code 1$/,
    )
  })

  it('reports why a command failed', async t => {
    extendStartup(t)
    const start = (text: string, others = '') =>
      local(componentWith({ Instantiate: text, Terminate: 'exit 0' }, others)).instantiate([])
    await assert.rejects(start('exit 4'), /script\d+': exit code 4$/)
    await assert.rejects(start('kill -KILL $$'), /script\d+': ended by SIGKILL$/)
    await assert.rejects(
      start('sleep 1000', 'saAmfCompInstantiateTimeout=50'),
      /start_timeout .* has not ended within 50 ms$/,
    )
    await start('sleep 0.1', 'saAmfCompInstantiateTimeout=5000000000')
    await assert.rejects(local(componentWith({})).instantiate([]), /there is no command to instantiate it$/)
    await assert.rejects(local(componentWith({ Instantiate: 'exit 5' })).instantiate([]), /exit code 5/)
  })
})

describe('the long-running monitor process of a component', { timeout: 240_000 }, () => {
  it('runs as long as the component, and reports a failure by exiting', async () => {
    const failures: string[] = []
    const component = componentWith({
      Instantiate: 'exec sleep 1000',
      AmStart: 'echo $$ > monitor; while [ ! -e sick ]; do sleep 0.01; done; exit 7',
    })
    const failed = (reason: string) => failures.push(reason)
    const program = new MonitoredProgram(
      SYSTEM_HOST,
      DN,
      component,
      new LocalProgram(SYSTEM_HOST, DN, component, failed),
      failed,
    )
    await program.instantiate([])
    const first = await read('monitor')
    assert.equal(isAlive(first), true)
    await program.terminate()
    assert.equal(isAlive(first), false)
    assert.deepEqual(failures, [])
    await program.instantiate([])
    writeFileSync(join(FOLDER, 'sick'), '')
    await eventually(() => failures.length > 0)
    assert.match(failures.join('\n'), /^'\S+script\d+': exit code 7$/)
    await program.cleanUp()
  })

  it('is started at most the configured number of times', async t => {
    extendStartup(t)
    const start = async (attempts: number) => {
      const component = componentWith(
        { Instantiate: 'exit 0', Terminate: 'exit 0', AmStart: 'echo >> tries; exit 1' },
        `saAmfCompNumMaxAmStartAttempt=${attempts}`,
      )
      const program = new MonitoredProgram(
        SYSTEM_HOST,
        DN,
        component,
        new LocalProgram(SYSTEM_HOST, DN, component, assert.fail),
        assert.fail,
      )
      await assert.rejects(program.instantiate([]), /exit code 1/)
      await program.cleanUp()
      const tries = readFileSync(join(FOLDER, 'tries')).length
      rmSync(join(FOLDER, 'tries'))
      return tries
    }
    assert.deepEqual([await start(1), await start(3)], [1, 3])
  })
})

describe('a component with start and stop commands', () => {
  it('is started only once despite repeated requests', async () => {
    const component = componentWith({ Instantiate: 'echo >> starts; exec sleep 1000' })
    const started = new StartedByCommand(SYSTEM_HOST, DN, component, ['instantiate', 'terminate'], () => {})
    await started.start()
    await read('starts')
    await started.start()
    assert.equal(readFileSync(join(FOLDER, 'starts'), 'latin1'), '\n')
    await started.kill()
  })
})

describe('the periodic monitor of a component', { timeout: 240_000 }, () => {
  /** The monitor exits with these codes in turn, and then with 0. */
  function polled(t: TestContext, codes: string, keys: string) {
    const monitor = script(`echo >> $0.runs; exit $(echo ${codes} | cut -c $(wc -l < $0.runs))`)
    const component = componentWith({ Instantiate: '' }, `monitor = ${monitor}\nmonitor_interval = 1\n${keys}`)
    const failures: string[] = []
    const warnings: string[] = []
    const done = async () => {}
    const inner = { instantiate: done, terminate: done, cleanUp: done, assign: done, adopt: async () => true }
    const program = new PolledProgram(
      SYSTEM_HOST,
      DN,
      component,
      () => inner,
      line => failures.push(line),
      line => warnings.push(line),
    )
    t.after(() => program.cleanUp())
    return { program, failures, warnings }
  }

  it('reports the first failure by default', async t => {
    const { program, failures } = polled(t, '102', '')
    await program.instantiate([])
    await eventually(() => failures.length > 0)
    assert.match(failures.join(), /exit code 2$/)
  })

  it('counts only consecutive failures towards monitor_failures, and logs the tolerated ones', async t => {
    const { program, failures, warnings } = polled(t, '10230456', 'monitor_failures = 3')
    await program.instantiate([])
    await eventually(() => failures.length > 0)
    assert.match(failures.join(), /exit code 6 \(3 failures in a row\)$/)
    assert.deepEqual(
      warnings.map(line => /failure (\d) of 3/.exec(line)?.[1]),
      ['1', '2', '1', '2'],
    )
  })

  it('also applies monitor_failures when maintenance mode ends', async t => {
    for (const [codes, isAdopted] of [
      ['10', true],
      ['11', false],
    ] as const) {
      const { program } = polled(t, codes, 'monitor_failures = 2')
      assert.equal(await program.adopt({}, []), isAdopted)
      await program.cleanUp()
    }
  })

  it('fails with an error that names start_timeout if it does not succeed in time', async t => {
    const { program } = polled(t, '11', 'saAmfCompInstantiateTimeout=1')
    await assert.rejects(
      program.instantiate([]),
      /start_timeout .* has expired: it is not running 1 ms after its start/,
    )
  })
})

describe('an SA-aware component whose callbacks fail', { timeout: 240_000 }, () => {
  it('gets an error that mentions SIGKILL only if the callback was for termination or assignment removal', async t => {
    const registry = new ComponentRegistry(SYSTEM_HOST, () => {})
    t.mock.method(registry, 'expect', () => read('aware'))
    const program = new AwareProgram(
      SYSTEM_HOST,
      DN,
      componentWith({ Instantiate: 'echo > aware; exec sleep 1000' }),
      registry,
    )
    t.after(() => program.cleanUp())
    await program.instantiate()
    const client = { call: () => Promise.reject(new Error('no reply')) }
    for (const method of ['programOf', 'demand'] as const) t.mock.method(registry, method, () => client)
    const work = { instance: 'i', part: 'p', attributes: {} }
    await assert.rejects(program.assign({ work, to: 'active' } as WorkAssignment), /no reply$/)
    await assert.rejects(program.assign({ work, to: 'quiesced' } as WorkAssignment), /no reply; .*SIGKILL/)
    await assert.rejects(program.terminate(), /no reply; .*SIGKILL/)
  })
})
