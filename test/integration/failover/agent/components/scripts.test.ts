// Components that scripts start and stop, under the agents of a fake ring. A file stands for an address on the host.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { AmfAgent } from '../../../../../src/failover/agent/agent.js'
import { NodeComponents } from '../../../../../src/failover/agent/components/node-components.js'
import { NodeLease } from '../../../../../src/failover/agent/leases/lease.js'
import { RingChangeTime } from '../../../../../src/failover/agent/leases/lease-times.js'
import { amfServiceOf } from '../../../../../src/failover/agent/manager-service.js'
import { loadAmfModel } from '../../../../../src/failover/agent/model-source.js'
import { readPlainText, writePlainText } from '../../../../../src/failover/manager/plain-text.js'
import { keepReplica } from '../../../../../src/node/operations/services.js'
import { STATES } from '../../../../support/availability/component-states.js'
import { recordScript } from '../../../../support/availability/record-script.js'
import { fakeCluster, runUntil } from '../../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../../support/library/fake-cpg.js'
import { WAIT_MS } from '../../../../support/processes/eventually.js'

const COMPONENT = 'safComp=c,safSu=u,safSg=g,safApp=a'

/** Three nodes, of which the first runs the component. `monitor` is its periodic monitor. */
function fixture(t: TestContext, { monitor, ...scripts }: Readonly<Record<string, string>>) {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-scripts-'))
  process.env.COROSYNC_AMF_RUN_DIR = join(folder, 'run')
  // No lease may expire because the machine is slow.
  t.mock.method(RingChangeTime.prototype, 'follow', async function (this: RingChangeTime) {
    this.ms = 600_000
  })
  // Skips the wait for a new majority.
  t.mock.getter(NodeLease.prototype, 'remainingMs', () => 0)
  const cpg = new FakeCpg()
  const clusters = [1, 2, 3].map(id => fakeCluster(cpg, id).cluster)
  cpg.reconfigure([[1, 2, 3]])
  const log: string[] = []
  t.mock.method(clusters[0]!.context, 'log', (_: string, line: string) => log.push(line))
  const shell = (text: string) => ({ path: '/bin/sh', arguments: ['-c', `cd ${folder}; ${text}`], timeoutMs: WAIT_MS })
  const commands = Object.fromEntries(Object.entries(scripts).map(([name, text]) => [name, shell(text)]))
  const polled = monitor && { ...shell(monitor), intervalMs: 20 }
  const units = [{ name: 'u', node: 'n1', components: [{ name: 'c', category: 'local', commands, monitor: polled }] }]
  const application = { name: 'a', groups: [{ name: 'g', redundancy: '2n', units }], instances: [{ name: 'i' }] }
  const model = loadAmfModel({ nodes: ['n1', 'n2', 'n3'], applications: [application] } as never)
  const agents = clusters.map(
    (cluster, i) => new AmfAgent(amfServiceOf(cluster), `n${i + 1}`, name => keepReplica(cluster, name)),
  )
  for (const agent of agents) agent.load(model)
  const until = (condition: () => unknown) => runUntil(cpg, condition)
  const settle = async (work: Promise<unknown>) => {
    let isDone = false
    work.finally(() => (isDone = true))
    await until(() => isDone)
  }
  t.after(async () => {
    await settle(Promise.all(agents.map(agent => agent.close())))
    await settle(Promise.all(clusters.map(cluster => cluster.close())))
    rmSync(folder, { recursive: true })
  })
  const agent = agents[0]!
  return {
    folder,
    cpg,
    log,
    agent,
    /** Loads the model with a part of its text replaced. */
    edit: (old: string | RegExp, text: string) =>
      settle(
        agent.submit({ do: 'replace', model: readPlainText(writePlainText(model).replace(old, text)) as typeof model }),
      ),
    until,
    has: (name: string) => existsSync(join(folder, name)),
    lines: (name: string) => (existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'latin1').length : 0),
    is: (presence: string) => until(() => agent.manager.state?.components.get(COMPONENT)?.presence === presence),
    order: (operation: string) =>
      settle(agent.submit({ do: 'administer', operation, name: 'safSu=u,safSg=g,safApp=a' } as never)),
  }
}

describe('a component with start and stop scripts', { timeout: 240_000 }, () => {
  const ADDRESS = { instantiate: 'touch address', terminate: 'echo >> stops; test ! -e stuck && rm address' }

  it('is not restarted when its monitor changes, and is stopped with the old stop script when that script changes', async t => {
    const { is, until, has, lines, edit } = fixture(t, { ...ADDRESS, monitor: 'test -e address' })
    await is('instantiated')
    await edit('test -e', 'touch monitored; test -e')
    await until(() => has('monitored'))
    assert.equal(lines('stops'), 0)
    await edit(/address/g, 'other')
    await until(() => has('other'))
    assert.deepEqual([has('address'), lines('stops')], [false, 1])
  })

  it("gets a longer stop timeout only after the other nodes' takeover delay has been extended to match", async t => {
    const { is, until, lines, edit, agent } = fixture(t, ADDRESS)
    await is('instantiated')
    const waits: number[] = []
    t.mock.method(NodeComponents.prototype, 'updateSettings', function (this: NodeComponents) {
      if (this.mayRunOthersThan([])) waits.push(agent.manager.state!.nodes.get('safAmfNode=n1')!.endsWithinMs)
    })
    await edit(/"timeoutMs":\d+/g, '"timeoutMs":5000000')
    await until(() => waits.length > 0)
    assert.deepEqual([waits[0]! > 5_000_000, lines('stops')], [true, 0])
  })

  it('is stopped by its stop command when its node is partitioned', async t => {
    const { cpg, is, until, has, lines, folder } = fixture(t, ADDRESS)
    await is('instantiated')
    cpg.reconfigure([[1], [2, 3]])
    await until(() => readdirSync(join(folder, 'run')).length === 0)
    assert.deepEqual([has('address'), lines('stops')], [false, 1])
    cpg.reconfigure([[1, 2, 3]])
  })

  it('has a failed stop logged once, and restarts after a later attempt', async t => {
    const { cpg, is, until, has, lines, folder, log } = fixture(t, {
      ...ADDRESS,
      instantiate: 'touch address; echo >> starts',
    })
    await is('instantiated')
    writeFileSync(join(folder, 'stuck'), '')
    cpg.reconfigure([[1], [2, 3]])
    await until(() => log.some(line => line.includes('has failed')))
    cpg.reconfigure([[1, 2, 3]])
    await until(() => lines('stops') >= 2)
    rmSync(join(folder, 'stuck'))
    await until(() => lines('starts') === 2)
    const failures = log.filter(line => line.includes('has failed'))
    assert.equal(failures.length, 1)
    assert.match(failures[0]!, /the cleanup of safComp=c,.* may still be running: .*\/bin\/sh': exit code 1/)
    assert.ok(has('address'))
  })

  it('stays blocked after a failed stop, until it is repaired', async t => {
    const { is, until, order, folder, lines } = fixture(t, ADDRESS)
    await is('instantiated')
    writeFileSync(join(folder, 'stuck'), '')
    await order('lock')
    await Promise.race([is('termination_failed'), until(() => readdirSync(join(folder, 'run')).length === 0)])
    // The guard rewrites the record during each retry, through a temporary file.
    const records = () => readdirSync(join(folder, 'run')).filter(name => name.endsWith('.json')).length
    // The second retry follows only if the first one has failed, too.
    await until(() => lines('stops') >= 4 || records() === 0)
    assert.equal(records(), 1)
    await order('repaired')
    await is('uninstantiated')
  })

  it('is cleaned up before the first start if an earlier agent left it running', async t => {
    const { folder, is, lines } = fixture(t, { instantiate: 'test ! -e address || echo >> twice', terminate: 'true' })
    const command = { path: '/bin/rm', arguments: [join(folder, 'address')], environment: {}, timeoutMs: 30_000 }
    const cleanup = { component: COMPONENT, unit: 'u', command, isStopCommand: true, state: STATES.running }
    const call = `writeRunRecord(host, openRunFolder(host) + '/embedded-1-${process.pid}+n1+1.json', ${JSON.stringify(cleanup)}, [])`
    writeFileSync(join(folder, 'address'), '')
    spawnSync(process.execPath, ['-e', recordScript(call)])
    await is('instantiated')
    assert.equal(lines('twice'), 0)
  })

  it('is stopped before its first start only if its monitor finds it already running', async t => {
    for (const isThere of [true, false]) {
      const scripts = { ...ADDRESS, instantiate: 'test ! -e address && touch address', monitor: 'test -e address' }
      const { folder, is, lines, log } = fixture(t, scripts)
      if (isThere) writeFileSync(join(folder, 'address'), '')
      await is('instantiated')
      assert.equal(lines('stops'), Number(isThere))
      const [first = ''] = log.filter(line => /: stopping |is active|is ready|failed/.test(line))
      assert.equal(/: stopping safComp=c.*, which is running/.test(first), isThere)
    }
  })

  it('counts as started when its monitor succeeds, and is restarted when the monitor fails', async t => {
    const monitor = 'echo >> polls; test -e address || { echo no address > /dev/stderr; exit 3; }'
    const { folder, until, is, lines, log } = fixture(t, { ...ADDRESS, instantiate: 'echo >> starts', monitor })
    await until(() => lines('polls') >= 7)
    assert.deepEqual([lines('starts'), log.filter(line => /is active|failed/.test(line))], [1, []])
    writeFileSync(join(folder, 'address'), '')
    await is('instantiated')
    rmSync(join(folder, 'address'))
    await until(() => lines('starts') === 2)
    assert.match(log.join('\n'), /c has failed: monitor '\/bin\/sh': exit code 3; last output: no address/)
    writeFileSync(join(folder, 'address'), '')
    await is('instantiated')
  })

  it('is restarted when its monitor reports a failure, but not before its stop command succeeds', async t => {
    const startMonitor = 'until rm sick 2>/dev/null; do sleep 0.01; done; exit 1'
    const { until, lines, is, folder } = fixture(t, {
      instantiate: 'echo >> starts',
      terminate: 'test -e end',
      startMonitor,
    })
    await is('instantiated')
    writeFileSync(join(folder, 'sick'), '')
    await is('termination_failed')
    assert.equal(lines('starts'), 1)
    writeFileSync(join(folder, 'end'), '')
    await until(() => lines('starts') === 2)
    await is('instantiated')
  })
})
