// What the standby n2 finds, stops and reports, with real commands. The test plays the active node n1.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { NodeComponents } from '../../../../../src/failover/agent/components/node-components.js'
import { guardOf } from '../../../../../src/failover/agent/guard/process-guard.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { hostClock } from '../../../../../src/failover/agent/processes/host-clock.js'
import { probeIdOf } from '../../../../../src/failover/manager/copies/probe-rounds.js'
import { isCopy } from '../../../../../src/failover/manager/copies/run-state.js'
import type { AmfCommand } from '../../../../../src/failover/manager/manager.js'
import { FEATURE_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'
import { eventually, WAIT_MS } from '../../../../support/processes/eventually.js'
import { itInOwnNetwork } from '../../../../support/processes/own-network.js'

const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-probes-'))
const INSTANCE = 'safSi=s,safApp=s'
const THEN_UNCLEAR = '[ $(wc -l <monitors) = 1 ] || kill -9 $$'
/** Because it is stopped, the monitor of a later component may have reached another node. */
const DISK = 'component = disk {\nstart = /bin/true\nstop = /bin/true\nmonitor = /bin/false\n}'

interface Setup {
  readonly monitor?: string
  readonly start?: string
  readonly stop?: string
  readonly edit?: (text: string) => string
}

/** By default, the monitor succeeds until the file `gone` exists, and the stop fails. */
function standby(t: TestContext, setup: Setup = {}) {
  const { monitor = 'test ! -e gone', stop = 'false', edit = String } = setup
  const folder = mkdtempSync(join(FOLDER, 'node-'))
  const commands = Object.entries({ start: setup.start ?? 'true', stop, monitor }).map(([name, script]) => {
    writeFileSync(join(folder, name), `cd ${folder}; echo >>${name}s; ${script}`)
    return `${name} = /bin/sh ${folder}/${name}\n${name}_timeout = ${WAIT_MS}\n`
  })
  const text = edit(
    `service = s {\nnodes = n1 n2\n${DISK}\ncomponent = c {\n${commands.join('')}monitor_interval = 200\n}\n}`,
  )
  const side = new ManagerSide(text, {}, FEATURE_LEVEL).start()
  const submit = async (command: AmfCommand) => {
    const answer = side.submit(2, command)
    node.review()
    return answer
  }
  const access = { manager: side.manager, mayReport: true, submit, sync: async () => side.manager, warn: () => {} }
  const node = new NodeComponents(SYSTEM_HOST, 'n2', access)
  t.after(() => {
    access.mayReport = false
    writeFileSync(join(folder, 'stop'), '')
    writeFileSync(join(folder, 'monitor'), 'exit 1')
    return node.close()
  })
  const dn = side.component('c', 2)
  const observed = () => side.context.copies.of(side.context.catalog.components.get(dn)!)
  return {
    side,
    node,
    dn,
    text,
    observed,
    hasCopy: () => isCopy(observed()),
    touch: (name: string) => writeFileSync(join(folder, name), ''),
    count: (name: string) => (existsSync(join(folder, name)) ? readFileSync(join(folder, name)).length : 0),
    /** Resolves with the failed cleanups, for which the node would be fenced. */
    async probe() {
      node.probes.expire()
      const failures = await node.endAll(await node.probes.probe())
      node.review()
      return failures.map(({ reason }) => reason)
    },
    lock() {
      side.submit(1, { do: 'administer', operation: 'lock', name: INSTANCE })
      side.obey()
      node.review()
    },
  }
}

describe('the availability agent of a standby node', { timeout: 240_000, concurrency: true }, () => {
  before(() => {
    process.env.COROSYNC_AMF_RUN_DIR = join(FOLDER, 'run')
    guardOf(SYSTEM_HOST).guardUntil('probes', hostClock() + 600_000)
  })
  after(() => {
    guardOf(SYSTEM_HOST).guardUntil('probes', undefined)
    rmSync(FOLDER, { recursive: true, maxRetries: 3 })
  })

  for (const [code, first] of [
    [0, 'its stop command'],
    [1, 'SIGTERM'],
  ] as const) {
    it(`uses ${first} to stop a server that never passes its monitor, if the start command exited with ${code}`, async t => {
      const server = `(trap 'echo >saved; exit' TERM; touch up; while :; do sleep 0.05; done) >/dev/null 2>&1`
      const start = `${server} & until [ -e up ]; do sleep 0.02; done; exit ${code}`
      const { node, dn, count } = standby(t, { start, monitor: 'false', stop: '[ -e saved ] || echo >stopped-first' })
      const starting = assert.rejects(node.perform({ kind: 'instantiate', component: dn, work: [] } as never))
      await (code === 0 ? eventually(() => count('monitors') > 0) : starting)
      assert.deepEqual(await node.endAll(), [])
      await starting
      assert.deepEqual([count('saved'), count('stopped-first')], [1, 1 - code])
    })
  }

  for (const [file, end] of [
    ['gone', 'its monitor fails while no node is active'],
    ['stoppable', 'a retry succeeds'],
  ] as const) {
    it(`keeps reporting a stray copy of a component whose stop has failed until ${end}`, async t => {
      const { node, probe, observed, hasCopy, touch, lock } = standby(t, { stop: 'mv stoppable gone' })
      assert.deepEqual([await probe(), node.unstopped, node.mayRunOthersThan([])], [[], [], false])
      await eventually(hasCopy)
      touch(file)
      if (file === 'gone') {
        await eventually(() => observed()?.evidence === 'its monitor exits with 1')
        assert.ok(hasCopy())
        lock()
      }
      await eventually(() => !hasCopy())
    })
  }

  it(`reports a stray copy of a component until its monitor fails, even after a successful stop`, async t => {
    const { node, probe, hasCopy, touch, count } = standby(t, { stop: 'true' })
    const probing = probe()
    await eventually(() => count('monitors') >= 4)
    assert.deepEqual([hasCopy(), count('stops'), node.unstopped], [true, 1, []])
    touch('gone')
    await probing
    await eventually(() => !hasCopy())
  })

  it(`reports its check for stray components under a new configuration only once it is complete`, async t => {
    const { side, node, probe, observed } = standby(t, { monitor: 'false' })
    side.join(2, { probed: 'older' })
    await probe()
    assert.equal(observed()?.isProbeDue, true)
    node.findings.round = { id: probeIdOf(side.manager.state!), unprobed: [] }
    node.review()
    await eventually(() => !observed()?.isProbeDue)
  })

  it('does not trust a monitor command that may succeed merely by reaching the service on the active node', async t => {
    const alone = (text: string): string => text.replace(DISK, '')
    assert.deepEqual(await standby(t).probe(), [])
    assert.deepEqual(await standby(t, { edit: alone }).probe(), [])
  })

  it('keeps reporting a stray copy of a component while its checks are inconclusive, even if no node is active', async t => {
    const { probe, lock, observed, count } = standby(t, { monitor: THEN_UNCLEAR })
    await probe()
    await probe()
    lock()
    const runs = count('monitors')
    await eventually(() => count('monitors') >= runs + 2 && observed()?.state !== 'running')
    assert.equal(observed()?.state, 'unknown')
  })

  for (const [what, pattern, replacement] of [
    ['is /bin/true', /monitor = \/bin\/sh.*/, 'monitor = /bin/true'],
    ['has probe = no', /monitor_interval/, 'probe = no\n$&'],
  ] as const) {
    it(`does not look for stray copies of a component whose monitor ${what}`, async t => {
      const { probe, hasCopy, count } = standby(t, { edit: text => text.replace(pattern, replacement) })
      assert.deepEqual([await probe(), hasCopy(), count('monitors'), count('stops')], [[], false, 0, 0])
    })
  }

  itInOwnNetwork(
    import.meta.url,
    'does not look for stray copies of a component whose monitor names the floating address',
    async t => {
      const replacement = '$1 192.0.2.1:80$2component = ip {\naddress = 192.0.2.1/24\n}\n}'
      const { probe, hasCopy, count } = standby(t, { edit: text => text.replace(/(\/monitor)(\n.*)}$/s, replacement) })
      assert.deepEqual([await probe(), hasCopy(), count('monitors'), count('stops')], [[], false, 0, 0])
    },
  )

  it('forgets a stray copy of a component once probe = no is configured, even while it is stopping that copy', async t => {
    const stop = 'until [ -e go ]; do sleep 0.05; done; false'
    const { side, node, text, probe, hasCopy, touch, count } = standby(t, { stop })
    const probing = probe()
    await eventually(() => hasCopy() && count('stops') === 1)
    side.submit(1, { do: 'replace', model: readModel(text.replace('monitor_interval', 'probe = no\n$&')) })
    node.review()
    touch('go')
    await probing
    side.submit(2, { do: 'copies', observed: node.findings.observed })
    assert.equal(hasCopy(), false)
  })

  it('stops a stray copy of a component that a periodic check found only after the active copy has stopped', async t => {
    const { probe, lock, hasCopy, touch, count } = standby(t, { monitor: 'test -e copy', stop: 'rm copy' })
    await probe()
    touch('copy')
    await eventually(hasCopy)
    const runs = count('monitors')
    await eventually(() => count('monitors') >= runs + 2)
    assert.equal(count('stops'), 0)
    lock()
    await eventually(() => !hasCopy())
    assert.equal(count('stops'), 1)
  })

  it('needs a "stopped" monitor exit code to clear a stray copy that an earlier agent found since boot', async t => {
    for (const bootId of [SYSTEM_HOST.bootId, 'earlier']) {
      const edit = (text: string): string => text.replace('monitor_interval', 'monitor_stopped_codes = 3\n$&')
      const { side, node, dn, probe } = standby(t, { monitor: 'false', edit })
      side.join(2, { bootId, observed: { [dn]: { state: 'running', evidence: 'its monitor succeeds' } } })
      await probe()
      assert.equal(node.findings.of(dn)?.state, bootId === SYSTEM_HOST.bootId ? 'unknown' : 'stopped')
    }
  })

  itInOwnNetwork(import.meta.url, 'discards its last check of a floating address once a new check is due', async t => {
    const { side, node } = standby(t, {
      edit: text => text.replace(DISK, 'component = ip {\naddress = 192.0.2.1/24\n}'),
    })
    await node.probes.probe()
    assert.equal(node.findings.of(side.component('ip', 2))?.state, 'stopped')
    node.probes.expire()
    assert.equal(node.findings.of(side.component('ip', 2)), undefined)
  })

  it(`treats a component whose stop and monitor both fail as stopped only on a repair command`, async t => {
    const { node, dn, touch } = standby(t)
    const order = { component: dn, kind: 'cleanup', work: [] } as const
    await node.perform({ ...order, number: 1, kind: 'instantiate' })
    touch('gone')
    await assert.rejects(node.perform({ ...order, number: 2 }), { doubt: 'inconclusive' })
    await assert.rejects(node.perform({ ...order, number: 3 }), /exit code 1/)
    await node.perform({ ...order, number: 4, isRepair: true })
  })

  it('reports a stray copy that ran while no node was active until a repair, if its stop and monitor fail', async t => {
    const { side, node, probe, lock, observed, hasCopy, touch } = standby(t)
    lock()
    await probe()
    touch('gone')
    await eventually(() => observed()?.state === 'unknown')
    side.submit(1, { do: 'administer', operation: 'repaired', name: 'safAmfNode=n2' })
    await node.perform(side.manager.ordersOf({ nodeId: 2, pid: 2 })[0]!)
    assert.deepEqual(side.obey(), ['n2 cleanup c'])
    node.review()
    await eventually(() => !hasCopy())
  })

  it('ignores an inconclusive periodic check for stray copies of a component', async t => {
    const { probe, hasCopy, count } = standby(t, { monitor: `${THEN_UNCLEAR}; false` })
    await probe()
    await eventually(() => count('monitors') >= 4)
    assert.deepEqual([hasCopy(), count('stops')], [false, 0])
  })
})
