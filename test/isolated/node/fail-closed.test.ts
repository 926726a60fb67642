// What cannot be read is unknown, not absent: each test injects one error, and expects a refusal or a retry.
import assert from 'node:assert/strict'
import childProcess, { spawn } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import os, { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { startProcess } from '../../../src/base/sys/start-process.js'
import { ConfiguredNodes } from '../../../src/connection/core/nodelist/configured-nodes.js'
import { LeaseLength } from '../../../src/coordination/leases/lease.js'
import { askServerStatus } from '../../../src/coordination/server-connection/server-requests.js'
import { PrimaryComponent } from '../../../src/coordination/voters/primary-component.js'
import { serviceVoters } from '../../../src/coordination/voters/service-voters.js'
import { SHARED_GROUP_PREFIX } from '../../../src/engine/services/cpg/shared-groups.js'
import { ComponentCleanups } from '../../../src/failover/agent/components/component-cleanups.js'
import { isGuarded } from '../../../src/failover/agent/guard/process-guard.js'
import { isProcessRunning } from '../../../src/failover/agent/guard/run-records.js'
import { SYSTEM_HOST } from '../../../src/failover/agent/host/system-host.js'
import { scanProcesses } from '../../../src/failover/agent/processes/process-family.js'
import { GroupLife } from '../../../src/failover/agent/processes/process-table.js'
import { ProcessWatches } from '../../../src/failover/agent/registration/component-processes.js'
import { forceQuorum, holdServices, serviceReplica } from '../../../src/node/operations/services.js'
import { configuredVoters } from '../../../src/replication/arguments.js'
import type { ReplicaDriver } from '../../../src/replication/driver.js'
import { PRIMARY_TICK_MS } from '../../../src/replication/primary/voting.js'
import { readMemoryUsedPercent } from '../../../src/runtime/executive/host-readings.js'
import { knownAddresses } from '../../../src/runtime/net/host-addresses.js'
import { fakeCluster } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'
import { ListedNodesMap } from '../../support/library/listed-nodes.js'
import { mockImports, systemError } from '../../support/replication/other-system.js'
import { unless } from '../../support/requirements.js'

// The native engine lists the addresses without node:os.
process.env.COROSYNC_ENGINE = 'portable'

function fail(): never {
  throw systemError('EMFILE')
}

function node(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const { cluster } = fakeCluster(new FakeCpg(), 1)
  const map = new ListedNodesMap({ 1: 'yes', 2: 'no' })
  map.serve(cluster, { 'runtime.config.totem.token': 10_000, 'runtime.config.totem.consensus': 12_000 })
  return { cluster, map }
}

describe('a configuration map (cmap) that cannot be read', () => {
  it('makes a lock holder assume the shortest possible lease', async t => {
    const { cluster } = node(t)
    const get = t.mock.method(cluster.cmap, 'get', fail)
    const length = LeaseLength.of(cluster)
    await assert.rejects(length.read(), /EMFILE/)
    assert.equal(length.ms, 5000)
    get.mock.restore()
    assert.equal(await length.read(), 27_000)
  })

  it('does not start a replica with guessed voters, and is read again', async t => {
    const { cluster, map } = node(t)
    map.beforeKey = fail
    await assert.rejects(serviceVoters(cluster, 'maps'), /EMFILE/)
    await assert.rejects(configuredVoters(cluster), /EMFILE/)
    map.beforeKey = () => {}
    t.mock.timers.tick(1000)
    await turn()
    assert.deepEqual((await ConfiguredNodes.of(cluster)).lists?.voters, [1])
  })

  it('is tracked again after the failure', async t => {
    const { cluster, map } = node(t)
    t.mock.method(cluster.cmap, 'trackInternally', async () => fail(), { times: 1 })
    const configured = await ConfiguredNodes.of(cluster)
    t.mock.timers.tick(1000)
    await turn()
    map.reload({ 1: 'yes', 2: 'yes' })
    await turn()
    assert.deepEqual(configured.lists?.voters, [1, 2])
  })
})

describe('a coordination service that cannot be loaded', () => {
  it('keeps its node from being ready', async t => {
    const { cluster } = node(t)
    cluster.context.logger = () => {}
    t.mock.method((await serviceReplica(cluster, 'maps'))!, 'hold', fail)
    await holdServices(cluster, ['maps'])
    await assert.rejects(cluster.ready(), /Cannot load a built-in service: EMFILE/)
  })
})

describe('a coordination service that does not finish starting', () => {
  it('makes a forced recovery report failure, although the other services are recovered', async t => {
    const { cluster } = node(t)
    const [locks, maps] = [(await serviceReplica(cluster, 'locks'))!, (await serviceReplica(cluster, 'maps'))!]
    let finishStart = () => {}
    t.mock.method(locks, 'hold', async () => {})
    t.mock.method(maps, 'hold', () => new Promise<void>(resolve => (finishStart = resolve)))
    for (const replica of [locks, maps]) t.mock.method(replica, 'forceQuorum', async () => true)
    t.mock.method(cluster.cpg, 'groups', async () => ['locks', 'maps'].map(name => SHARED_GROUP_PREFIX + name))
    void holdServices(cluster, ['locks', 'maps'])
    assert.deepEqual(await forceQuorum(cluster, ['maps']), ['locks'])

    const recovery = forceQuorum(cluster)
    t.mock.timers.tick(60_000)
    await assert.rejects(recovery, /Still starting after 60 s: maps\. Recovered: locks\./)

    const repeated = forceQuorum(cluster)
    finishStart()
    assert.deepEqual(await repeated, ['locks', 'maps'])
  })
})

describe('a Unix socket with a full listen backlog', () => {
  it('is not taken as a sign that the process that listens on it is gone', async t => {
    let code = 'EAGAIN'
    t.mock.method(net, 'connect', () => new net.Socket().destroy(systemError(code)))
    mockImports(t)
    await assert.rejects(askServerStatus('mocked'), /cannot connect to the coordination server: EAGAIN/)
    assert.equal(await isGuarded(SYSTEM_HOST, 'mocked'), true)
    code = 'ECONNREFUSED'
    assert.deepEqual([await askServerStatus('mocked'), await isGuarded(SYSTEM_HOST, 'mocked')], [undefined, false])
  })
})

describe('a managed component is assumed to be still running', () => {
  it('while /proc hides its process group', t => {
    const child = spawn('sleep', ['1000'], { detached: true, stdio: 'ignore' })
    t.after(() => child.kill('SIGKILL'))
    t.mock.method(fs, 'readFileSync', fail)
    mockImports(t)
    assert.equal(new GroupLife(SYSTEM_HOST, child.pid!).isThere, true)
  })

  it('while the status of its process cannot be read', { skip: unless('linux') }, t => {
    const failed = t.mock.fn()
    const watches = new ProcessWatches(SYSTEM_HOST, failed, () => undefined)
    assert.ok(watches.start({ component: 'c', pid: process.pid, depth: 0, ends: 7, recovery: 'component_restart' }))
    t.after(() => watches.forget('c'))
    t.mock.method(fs, 'readFileSync', fail)
    mockImports(t)
    watches.look()
    assert.deepEqual([failed.mock.callCount(), watches.has('c')], [0, true])
    assert.equal(isProcessRunning(SYSTEM_HOST, { pid: process.pid, startTime: '1' }), true)
    assert.equal(scanProcesses(SYSTEM_HOST, []), undefined)
  })

  it('while its run record cannot be read', t => {
    const folder = fs.mkdtempSync(join(tmpdir(), 'run-records-'))
    t.after(() => fs.rmSync(folder, { recursive: true }))
    process.env.COROSYNC_AMF_RUN_DIR = folder
    const warnings: string[] = []
    const cleanups = new ComponentCleanups(SYSTEM_HOST, line => warnings.push(line))
    fs.mkdirSync(join(folder, 'n1+1.json'))
    assert.equal(cleanups.adopt(['n1']), false)
    assert.match(warnings.join(), /waiting, because.*n1\+1\.json: EISDIR/)
    fs.rmdirSync(join(folder, 'n1+1.json'))
    assert.equal(cleanups.adopt(['n1']), true)
  })
})

describe('a periodic reading of the host that fails', () => {
  it('keeps the hardware address of a primary component, and is logged once', async t => {
    const { cluster } = node(t)
    const lines: string[] = []
    cluster.context.logger = ({ message }) => lines.push(message)
    const component = PrimaryComponent.of(cluster, true)
    await component.follow({ name: 'maps', algorithm: {} } as ReplicaDriver<unknown>)
    const setHardware = t.mock.method(component.voting, 'setHardware')
    const list = t.mock.method(os, 'networkInterfaces', fail)
    mockImports(t)
    while (list.mock.callCount() < 3) t.mock.timers.tick(PRIMARY_TICK_MS)
    assert.equal(setHardware.mock.callCount(), 0)
    assert.equal(lines.filter(line => line.startsWith('Cannot list the network interfaces: EMFILE')).length, 1)
  })

  it('keeps the known addresses', t => {
    const known = knownAddresses()
    const list = t.mock.method(os, 'networkInterfaces', fail)
    mockImports(t)
    assert.deepEqual([knownAddresses(), list.mock.callCount()], [known, 1])
  })

  it('does not count as unused memory', t => {
    t.mock.method(fs, 'readFileSync', fail)
    mockImports(t)
    assert.equal(readMemoryUsedPercent('meminfo'), undefined)
  })
})

describe('a child process that cannot be started for lack of memory', () => {
  it('reports that by its events, because a restart runs in a timer', async t => {
    t.mock.method(childProcess, 'spawn', () => {
      throw systemError('ENOMEM')
    })
    mockImports(t)
    const child = startProcess('mocked', [], {})
    const closed = new Promise(resolve => child.on('close', resolve))
    assert.deepEqual([child.pid, child.kill(), child.stdio[3]], [undefined, false, undefined])
    assert.equal((await once(child, 'error'))[0].code, 'ENOMEM')
    await closed
  })
})
