// corosync-amf on a daemon of this machine's loopback. The test's own program is the agent of a node.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { amfTool } from '../../../src/cli/amf.js'
import { servicesTool } from '../../../src/cli/services.js'
import { amfServiceOf } from '../../../src/failover/agent/manager-service.js'
import { Availability } from '../../../src/failover/api.js'
import { type Cluster, connect } from '../../../src/index.js'
import { amfModel, amfText } from '../../support/availability/amf-models.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { itInOwnNetwork } from '../../support/processes/own-network.js'
import { unless } from '../../support/requirements.js'

const AMF = fileURLToPath(new URL('../../../../bin/corosync-amf', import.meta.url))
const SERVICES = fileURLToPath(new URL('../../../../bin/corosync-services', import.meta.url))
const PREFIX = `corosync-amf-${process.pid}-`
const TIME = '\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d'

const MODEL = amfModel({
  group: 'saAmfSGRedundancyModel=2n',
  units: ['n1', 'n1', 'n2'],
  work: ['w'],
  category: 'local',
  component: 'saAmfCompInstantiateCmd=/bin/sleep\nsaAmfCompInstantiateCmdArgv=1000',
})

describe('corosync-amf', { skip: unless('binding') }, () => {
  let daemon: SingleDaemon
  let cluster: Cluster
  let server: Child | undefined
  before(async () => {
    // The token timeout also sets the agent's lease, which must outlast a stall.
    daemon = await SingleDaemon.start(PREFIX, { totem: 'token: 30000' })
    // Agents of other test files have the same node name, and would wait for these components.
    process.env.COROSYNC_AMF_RUN_DIR = join(daemon.folder, 'amf')
    await daemon.child.until(READY)
    cluster = await connect({ prefix: PREFIX })
  })
  after(async () => {
    await cluster?.close()
    await server?.stop()
    await daemon?.end()
  })

  const run = (...args: readonly string[]) => daemon.call(amfTool, ...args)

  it('reports invalid arguments', async () => {
    const wrong = async (...args: readonly string[]) => {
      const { code, stderr } = await run(...args)
      assert.equal(code, 1)
      return stderr.split('\n')[0]
    }
    assert.equal(await wrong('--jsn'), "corosync-amf: unrecognized option '--jsn'")
    assert.equal(await wrong('look'), "corosync-amf: unknown command: 'look'")
    assert.equal(await wrong('lock'), 'corosync-amf: lock needs a name')
    assert.equal(await wrong('lock', 'a', 'b'), "corosync-amf: unexpected argument: 'b'")
    assert.equal(await wrong('watch', 'a'), "corosync-amf: unexpected argument: 'a'")
    assert.equal(await wrong('lock', 'a', '--json'), 'corosync-amf: lock has no --json')
    assert.equal(await wrong('--timeout', '5'), 'corosync-amf: --timeout is for operations only')
    assert.match((await wrong('lock', 'a', '--timeout=x'))!, /--timeout must be 0 to 86400 seconds, not 'x'$/)
    assert.match((await run('--help')).stdout, /^usage: corosync-amf/)
  })

  it('explains how to enable the availability manager if it is disabled', async () => {
    assert.equal((await run('check')).code, 3)
    const { code, stderr } = await run()
    assert.equal(code, 1)
    assert.match(stderr, /this cluster manages no applications. Write 'amf \{ mode: enabled \}' into corosync.conf/)
  })

  it('shows, explains and changes the placement of services', async () => {
    await using availability = await cluster.availability({ node: 'n1', model: MODEL })
    const watching = new Child(process.execPath, [AMF, 'watch'], { env: daemon.environment })
    await watching.until(/Unit u1 is active for instance w/)
    assert.equal(await availability.settled('a'), true)
    const { code, stdout, stderr } = await daemon.run(AMF)
    assert.equal(code, 0, stderr)
    const wanted = [
      'cluster c',
      `  node n1: ready since ${TIME}`,
      `  node n2: no agent since ${TIME}`,
      'application a',
      `  instance w: active u1 on n1 since ${TIME}, standby u2`,
      '  group g \\(2n\\)',
      '    unit u1 on n1: active for w',
      '    unit u2 on n1: standby for w',
      '    unit u3 on n2: not in service',
      'To see why, and what to do: corosync-amf explain u3',
    ]
    assert.match(stdout, new RegExp(`^${wanted.join('\n')}\n$`))

    server = new Child(process.execPath, [SERVICES, 'serve', '--memory-only'], { env: daemon.environment })
    await server.until(/serves programs/)
    assert.equal((await daemon.call(servicesTool, '--ready')).stderr, '')
    assert.match((await run('explain', 'u3')).stdout, new RegExp(`node n2 has no agent \\(since ${TIME}\\)\\.\nStart `))
    const { schema, explanation } = JSON.parse((await run('explain', '--json', 'u3')).stdout)
    assert.deepEqual([schema, explanation.length], ['corosync-amf/1', 5])
    assert.match(explanation.slice(2).join('\n'), /^On n1.* running \(.*\nOn n1.* stopped \(.*\nOn n2.* stopped \(/)

    assert.deepEqual(await availability.check('w'), { status: 'ok', problems: [] })
    assert.match(await cluster.health.metrics(), /^corosync_amf_service_active_units\S+name="w"} 1$/m)
    const locked = await run('lock', 'u1')
    const checked = await run('check')
    assert.match(`${checked.code} ${checked.stdout}`, /^1 WARNING: w lacks a standby\n.*corosync-amf unlock u1/s)
    assert.match(
      locked.stdout,
      /^Instance w has no active unit\nComponent c of u1 has stopped\nComponent c of u2 has started\nUnit u2 is active for instance w, after an outage of \S+ m?s from its detection\nUnit u1 does not work: it is locked/,
    )
    assert.match((await run('lock', 'u1')).stdout, /^lock u1: already in that state\nUnit u1 does not work/)
    assert.equal(JSON.parse((await run('--json')).stdout).applications[0].instances[0].active[0], 'u2')
    await watching.until(/Administrative command: lock unit u1/)
    watching.kill('SIGTERM')
    assert.equal((await watching.ended).code, 0)
  })

  it('reports why an administrative command is refused', async () => {
    await using availability = await cluster.availability({ node: 'n1', model: MODEL })
    assert.equal(await availability.settled('a'), true)
    const refused = async (...args: readonly string[]) => {
      const { code, stderr } = await run(...args)
      assert.equal(code, 1)
      return stderr
    }
    assert.match(await refused('lock', 'u4'), /there is no 'u4' for lock/)
    assert.match(
      await refused('repair', 'u2'),
      /^repair u2: there is nothing to repair: it has no disabled unit or node$/m,
    )
    assert.match(await refused('swap', 'w', 'n2'), /^swap w: u3 is not ready to take over/m)
  })

  it('times out if the cluster stops replying during a command', async t => {
    const timers = t.mock.method(globalThis, 'setTimeout')
    let resume = (): void => {}
    t.mock.method(Availability.prototype, 'state', async () => {
      timers.mock.calls.find(call => call.arguments[1] === 31_000)!.arguments[0]!()
      await new Promise((_, reject) => {
        resume = reject
      })
    })
    await using _availability = await cluster.availability({ node: 'n1', model: MODEL })
    const { code, stderr } = await run('lock', 'u2', '--timeout', '1')
    resume()
    assert.equal(code, 1)
    assert.match(stderr, /the result of lock is unknown: the cluster has not replied within 31 s/)
  })

  itInOwnNetwork(
    import.meta.url,
    'rejects a mistyped IP address in an amf.conf that uses the full SA Forum syntax',
    async t => {
      await using availability = await cluster.availability({ node: 'n1', model: MODEL })
      await availability.settled('a')
      const folder = mkdtempSync(join(tmpdir(), 'corosync-load-'))
      t.after(() => rmSync(folder, { recursive: true }))
      const file = join(folder, 'amf.conf')
      writeFileSync(
        file,
        amfText({
          group: 'saAmfSGRedundancyModel=2n',
          units: ['n1', 'n2'],
          work: ['w'],
          category: 'local',
          component: 'address = 203.0.113.9/24',
        }),
      )
      const { stderr } = await daemon.run(AMF, 'load', '--dry-run', file)
      assert.match(stderr, /no interface of this host.*nothing has changed/s)
    },
  )

  it('names a missing node before it waits for the end of maintenance mode', async () => {
    await using availability = await cluster.availability({ node: 'n1', model: MODEL })
    await availability.settled('a')
    // The tool would refuse, because this manager has no state on disk.
    const answer = await amfServiceOf(cluster).submit({ do: 'maintenance', name: 'safApp=a', isOn: true })
    assert.deepEqual(answer, { isDone: true })
    await availability.settled('a')
    const { stdout } = await run('maintenance', 'off', '--timeout', '0')
    await availability.confirmDown('n2')
    await availability.settled('a')
    assert.match(stdout, /after a probe of node n2\..*corosync-amf confirm-down n2/s)
  })

  it('cancels a pending exit from maintenance mode without waiting for the absent active node', async t => {
    const service = amfServiceOf(cluster)
    const begin = async () => (await service.submit({ do: 'maintenance', name: 'safApp=a', isOn: true })).isDone
    // The tool would refuse, because this manager has no state on disk.
    t.mock.method(Availability.prototype, 'beginMaintenance', begin)
    {
      await using active = await cluster.availability({ node: 'n1', model: MODEL })
      await active.settled('a')
      assert.equal((await run('maintenance', 'on')).code, 0)
    }
    await run('maintenance', 'off', '--timeout', '0')
    const { code, stdout, stderr } = await run('maintenance', 'on')
    await using availability = await cluster.availability({ node: 'n1', model: MODEL })
    await availability.settled('a')
    await availability.endMaintenance('a')
    await availability.confirmDown('n2')
    await availability.settled('a')
    assert.equal(code, 0, stderr)
    assert.match(stdout, /its end was cancelled\.\nNode n1 has no agent/)
  })

  it('reports failure after any service move that needed SIGKILL', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-kill-'))
    t.after(() => rmSync(folder, { recursive: true }))
    // The monitor succeeds once, when the program has begun to ignore SIGTERM.
    const component = `run = /bin/sh -c 'trap "" TERM; touch ${folder}/ready; exec sleep 1000'
      monitor = /bin/rm ${folder}/ready\nmonitor_interval = 1000000\nprobe = no\nstop_timeout = 100`
    const shape = { group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n1'], work: ['w'], category: 'local' }
    const file = join(folder, 'amf.conf')
    await using availability = await cluster.availability({ node: 'n1', model: MODEL })
    await availability.settled('a')
    await availability.unlock('u1')
    writeFileSync(file, amfText({ ...shape, component }))
    assert.equal((await run('load', file)).code, 0)
    await run('adjust', 'g')
    writeFileSync(file, amfText({ ...shape, component: 'run = /bin/sleep 1000' }))
    for (const [command, name, unit] of [
      ['swap', 'w', 'u1'],
      ['adjust', 'g', 'u2'],
      ['restart', 'u1', 'u1'],
      ['lock', 'u1', 'u1'],
      ['shutdown', 'u2', 'u2'],
      ['load', file, 'u1'],
    ] as const) {
      const { code, stderr } = await run(command, name)
      assert.equal(code, 1, command)
      assert.match(stderr, new RegExp(`Component c of ${unit} did not stop gracefully: .*after SIGTERM.\n.*SIGKILL`))
      assert.equal((await run('unlock', unit)).code, 0)
    }
    assert.equal((await run('swap', 'w')).code, 0)
  })

  it('locks a cluster by name even if the explain subcommand would find that name ambiguous', async () => {
    const { code, stdout } = await run('lock', 'c')
    assert.equal((await run('unlock', 'c')).code, 0)
    assert.equal(code, 0)
    assert.match(stdout, /^Cluster c is locked/m)
  })

  it('does not claim that a repair stopped a service instance whose monitor still succeeds', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-copy-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const [file, marker] = [join(folder, 'amf.conf'), join(folder, 'running')]
    const commands = `start = /bin/true\nstop = /bin/false\nmonitor = /usr/bin/test -e ${marker}\nmonitor_interval = 50`
    writeFileSync(file, `fencing = none\nservice = s {\nnodes = n1\ncomponent = c {\n${commands}\n}\n}\n`)
    writeFileSync(marker, '')
    await using availability = await cluster.availability({ node: 'n1', model: MODEL })
    await availability.lock('n1')
    await availability.replaceModel(file)
    await eventually(async () => (await availability.check()).problems.some(({ kind }) => kind === 'possible_copy'))
    const { code, stdout } = await run('repair', 's-n1')
    assert.equal(code, 0)
    assert.doesNotMatch(stdout, /Component c .* has stopped/)
    assert.match(stdout, /may have a copy of component c.*its monitor succeeds/)
  })
})
