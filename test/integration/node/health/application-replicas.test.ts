// The operations of a cluster with the replicas of an application, on a test cluster with a virtual clock.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { type ReplicaOptions, replicate, witness } from '../../../../src/index.js'
import type { HealthResult } from '../../../../src/node/health/check/findings.js'
import { replicaThatNeeds } from '../../../../src/node/membership/local-voters.js'
import { HANG_MS } from '../../../../src/replication/application/call-watch.js'
import { applicationReplicas } from '../../../../src/replication/registry.js'
import { createTestCluster } from '../../../../src/testing.js'
import { eventually } from '../../../support/processes/eventually.js'

const PASSED = { isOk: true, reasons: [] }
const decode = (bytes: Uint8Array) => new TextDecoder().decode(bytes)

async function site(t: TestContext, nodes = 3) {
  const logs: string[] = []
  const cluster = await createTestCluster({ nodes, log: ({ message }, nodeId) => logs.push(`${nodeId}: ${message}`) })
  t.after(() => cluster.close())
  const run = <Value>(promise: Promise<Value>) => cluster.advanceUntil(promise)
  async function open(nodeId: number, options: ReplicaOptions = {}, name = 'seats') {
    const app = { seats: [] as string[], wait: undefined as Promise<void> | undefined, isBroken: false, refuses: '' }
    const machine = {
      apply(command: Uint8Array) {
        if (app.refuses === decode(command)) throw new Error('refused')
        app.seats.push(decode(command))
        return app.wait
      },
      snapshot: () => JSON.stringify(app.seats),
      restore(snapshot: Uint8Array) {
        app.seats = JSON.parse(decode(snapshot))
      },
      membersChanged() {
        if (app.isBroken) throw new Error('out of seats')
      },
    }
    const { membersChanged: _, ...plain } = machine
    const given = options.quorum === 0 ? plain : machine
    return Object.assign(app, { replica: await run(replicate(cluster.node(nodeId), name, given, options)) })
  }
  async function openAll(nodeIds: readonly number[], options?: ReplicaOptions, name?: string) {
    const apps = await Promise.all(nodeIds.map(nodeId => open(nodeId, options, name)))
    await run(Promise.all(apps.map(({ replica }) => replica.active())))
    await run(apps[0]!.replica.submit('A1'))
    await cluster.advance(1000)
    return apps as [(typeof apps)[0], (typeof apps)[0], (typeof apps)[0], ...typeof apps]
  }
  const health = async (nodeId: number, without?: number) => {
    const { json, text } = await run(cluster.node(nodeId).health.explain('health', without ? { without } : {}))
    return { ...(json as { health: HealthResult }).health, text }
  }
  return {
    cluster,
    run,
    open,
    openAll,
    health,
    logged: (pattern: RegExp) => logs.filter(line => pattern.test(line)),
    ready: (nodeId: number, waitMs = 2000) => run(cluster.node(nodeId).ready({ waitMs })),
    readiness: async (nodeId: number) => (await cluster.node(nodeId).health.readiness()).reasons.join('\n'),
    checkRestart: (nodeId: number) => run(cluster.node(nodeId).health.checkRestart()),
    metrics: (nodeId: number) => cluster.node(nodeId).health.metrics(),
  }
}

describe('the stop checks', () => {
  for (const [storage, options] of Object.entries({ 'on disk': {}, 'in memory': { memoryOnly: true } })) {
    it(`refuse a stop that takes the majority of a state ${storage}, and never call apply`, async t => {
      const { openAll, run, health, checkRestart, ready } = await site(t)
      const apps = await openAll([1, 2, 3], options)
      await ready(1)
      assert.deepEqual(await checkRestart(1), PASSED)
      assert.match((await health(1, 2)).text, /^OK: .*replica:seats would keep its majority\. Not checked: [^\n]*$/)
      assert.match((await health(1)).text, /^OK: .*replica:seats is ready\. Not checked: your applications\.$/)
      await run(apps[2].replica.close())
      assert.match((await checkRestart(1)).reasons.join(), /^replica:seats: node 3 must \w+ the state before/)
      await assert.rejects(ready(1), /replica:seats: node 3 must/)
      assert.match((await health(1, 2)).text, /^CRITICAL: without node 2.*replica:seats would lack a working majority/)
      assert.equal((await health(1, 3)).status, 'ok')
      assert.deepEqual(apps[0].seats, ['A1'])
    })
  }

  it('notice a frozen replica of an idle log', async t => {
    const { cluster, openAll, health, checkRestart } = await site(t)
    await openAll([1, 2, 3])
    t.mock.method(applicationReplicas(cluster.node(3)).get('seats')!.driver.algorithm, 'take', () => undefined)
    t.mock.method(applicationReplicas(cluster.node(3)).get('seats')!.driver.algorithm, 'messageDelivered', () => {})
    assert.match((await checkRestart(1)).reasons.join(), /^replica:seats: node 3 did not confirm a write/)
    assert.equal((await health(1, 2)).status, 'critical')
  })

  it('count the vote of a witness', async t => {
    const { cluster, run, openAll, health, checkRestart } = await site(t)
    const voter = await run(witness(cluster.node(3), 'seats'))
    await openAll([1, 2], { memoryOnly: true })
    assert.deepEqual(await checkRestart(1), PASSED)
    assert.equal((await health(1, 2)).status, 'ok')
    assert.equal((await checkRestart(3)).uncovered?.[0]?.name, 'seats')
    await run(voter.close())
    assert.equal((await health(1, 2)).status, 'critical')
  })

  it('name a replica that runs only on other nodes, and pass', async t => {
    const { openAll, health, checkRestart } = await site(t)
    await openAll([2, 3], {}, 'a\nb')
    const uncovered = [{ name: 'a\nb', reason: 'this process does not hold its state; it runs on nodes 2 3' }]
    assert.deepEqual(await checkRestart(1), { ...PASSED, uncovered })
    for (const result of [await health(1), await health(1, 1)]) {
      assert.deepEqual([result.status, result.uncovered], ['ok', uncovered])
      assert.match(result.text, /^OK: .*\nNOTE: the replica 'a\\x0ab' is not covered, because .* nodes 2 3\.$/)
    }
    assert.match((await health(1, 2)).text, /^UNKNOWN: without node 2 .*replica:a\\x0ab may lose its majority/)
  })

  it('are not blocked by a replica without a majority as quorum, nor are ready() and the recovery', async t => {
    const { cluster, run, open, health, checkRestart, ready } = await site(t, 5)
    await open(1, { quorum: 0 })
    await open(1, { quorum: 2 }, 'waiting')
    await ready(1, 0)
    assert.deepEqual(await checkRestart(1), PASSED)
    assert.match((await health(2, 1)).text, /^UNKNOWN: .*in a process that holds that replica/)
    assert.match((await health(1, 1)).text, /^OK[^\n]*$/)
    assert.deepEqual(await run(cluster.node(1).forceRecovery()), [])
  })

  it('pass with a listed node that has no vote, and with one that runs no replica', async t => {
    const { run, openAll, checkRestart, ready } = await site(t, 5)
    const apps = await openAll([1, 2, 3, 4], { followConfiguration: false })
    for (const nodeId of [5, 4]) await run(apps[0].replica.removeVoter(nodeId))
    for (const nodeId of [1, 4]) {
      await ready(nodeId)
      assert.deepEqual(await checkRestart(nodeId), PASSED)
    }
  })
})

describe('ready()', () => {
  it('waits for the state of an open replica, and for none that is not open yet', async t => {
    const { open, ready } = await site(t)
    await open(1)
    await assert.rejects(ready(1), /: replica:seats: /)
    await ready(2, 0)
    await Promise.all([open(2), open(3)])
    for (const nodeId of [1, 2, 3]) await ready(nodeId)
  })

  it('does not wait for a voter that has never run the replica, although no node may stop', async t => {
    const { openAll, checkRestart, ready } = await site(t, 5)
    await openAll([1, 2, 3])
    await ready(1, 0)
    assert.match((await checkRestart(1)).reasons.join(), /^replica:seats: nodes 4 5 must store/)
  })

  it('does not wait for a vote that replicas with fixed voters do not give', async t => {
    const { run, open, openAll, ready } = await site(t, 4)
    const apps = await openAll([1, 2, 3], { followConfiguration: false })
    await run(apps[0].replica.removeVoter(4))
    const late = await open(4)
    await ready(4)
    assert.deepEqual(late.replica.voters, [1, 2, 3])
  })
})

describe('a replica that has ended with an error', () => {
  async function withFailure(t: TestContext) {
    const made = await site(t, 5)
    const apps = await made.openAll([1, 2, 3, 4, 5])
    apps[0].isBroken = true
    await made.run(apps[4]!.replica.close())
    await made.open(5)
    await made.cluster.advance(1000)
    assert.equal(apps[0].replica.state, 'closed')
    return { ...made, failed: apps[0].replica }
  }

  it('fails readiness and health, logs why once, and lets its node restart', async t => {
    const { readiness, ready, health, metrics, checkRestart, logged } = await withFailure(t)
    assert.match(
      await readiness(1),
      /^replica:seats: it has stopped: its state machine has failed, and the log has the error$/,
    )
    await assert.rejects(ready(1), /its state machine has failed/)
    assert.match(await metrics(1), /^corosync_replica_ready\{name="replica:seats"\} 0$/m)
    assert.match((await health(1)).text, /^CRITICAL: replica:seats: it has stopped: [^\n]*$/)
    assert.match((await health(2)).text, /^WARNING: replica:seats: it does not run on node 1/)
    assert.equal(logged(/^1: The replica 'seats' has stopped: .*out of seats/).length, 1)
    const { isOk, uncovered } = await checkRestart(1)
    assert.deepEqual([isOk, uncovered?.map(({ name }) => name)], [true, ['seats']])
    assert.equal(await readiness(2), '')
  })

  it('is forgotten when the application closes it', async t => {
    const { run, failed, readiness } = await withFailure(t)
    await run(failed.close())
    assert.equal(await readiness(1), '')
  })

  it('is replaced by the next replica of its name, which its own close() does not affect', async t => {
    const { run, failed, open, ready, readiness, metrics } = await withFailure(t)
    const next = await open(1)
    await ready(1)
    await run(failed.close())
    assert.match(await metrics(1), /^corosync_replica_ready\{name="replica:seats"\} 1$/m)
    await run(next.replica.close())
    assert.equal(await readiness(1), '')
  })
})

describe('a replica whose apply hangs', () => {
  it('fails readiness until it continues, shows its lag, and may restart only while the others are healthy', async t => {
    const { cluster, run, open, openAll, ready, readiness, metrics, checkRestart, health } = await site(t)
    const apps = await openAll([1, 2, 3])
    let resume = () => {}
    apps[0].wait = new Promise(resolve => {
      resume = resolve
    })
    for (const seat of ['B1', 'B2', 'B3', 'B4']) await run(apps[1].replica.submit(seat))
    assert.equal(await readiness(1), '')
    await cluster.advance(HANG_MS + 1000)
    assert.match(await readiness(1), /^replica:seats: it applies no commands: its apply\(\) has been pending/)
    assert.match(await metrics(1), /^corosync_replica_lag_entries\{name="replica:seats"\} 3$/m)
    assert.match(await metrics(1), /^corosync_replica_pending_call_seconds\{name="replica:seats"\} 11\b/m)
    assert.match(await metrics(2), /^corosync_replica_lag_entries\{name="replica:seats"\} 0$/m)
    assert.deepEqual(await checkRestart(1), PASSED)
    assert.deepEqual((await checkRestart(2)).reasons, ['replica:seats: the state machine hangs on node 1'])
    for (const asked of [1, 3]) {
      assert.equal((await health(asked, 1)).status, 'ok')
      assert.match((await health(asked, 2)).text, /^CRITICAL: .*the state machine hangs on node 1/)
    }
    await run(apps[2].replica.close())
    assert.equal((await checkRestart(1)).isOk, false)
    resume()
    await run(apps[0].replica.sync())
    assert.equal(await readiness(1), '')
    await open(3)
    await ready(2)
    assert.deepEqual(await checkRestart(2), PASSED)
    const text = await metrics(1)
    assert.match(text, /^corosync_replica_apply_seconds_count\{name="replica:seats"\} 5$/m)
    assert.match(text, /^corosync_replica_apply_seconds_bucket\{name="replica:seats",le="2.5"\} 4$/m)
    assert.match(text, /^corosync_replica_snapshot_seconds_count\{name="replica:seats"\} [1-9]/m)
  })
})

describe('a difference between replicas', () => {
  const DIVERGED = /^corosync_replica_diverged\{name="replica:seats"\} 1$/m

  it('shows on every node until the outvoted replica restarts, and fails only the readiness of that one', async t => {
    const { cluster, run, open, openAll, ready, readiness, metrics, health, checkRestart } = await site(t)
    const apps = await openAll([1, 2, 3])
    apps[2].refuses = 'B1'
    await run(apps[0].replica.submit('B1'))
    await cluster.advance(5000)
    for (const nodeId of [1, 2, 3]) {
      assert.match(await metrics(nodeId), DIVERGED)
      assert.match((await health(nodeId)).text, /^CRITICAL: replica:seats: .*differ/)
      assert.equal((await readiness(nodeId)) === '', nodeId !== 3)
    }
    assert.equal((await checkRestart(3)).isOk, true)
    assert.deepEqual([(await health(1, 3)).status, (await health(1, 2)).status], ['ok', 'critical'])
    assert.match((await health(3, 2)).text, /replica:seats is unknown: on node 3, it has stopped: its state differs/)
    await open(3)
    await ready(3, 10_000)
    for (const nodeId of [1, 2, 3]) {
      assert.doesNotMatch(await metrics(nodeId), DIVERGED)
      assert.equal((await health(nodeId)).status, 'ok')
    }
  })

  it('leaves both sides ready if neither is a majority, and prevents a backup', async t => {
    const { cluster, run, openAll, readiness, metrics, health } = await site(t)
    const apps = await openAll([1, 2])
    apps[1].refuses = 'B1'
    await run(apps[0].replica.submit('B1'))
    await cluster.advance(5000)
    for (const nodeId of [1, 2]) {
      assert.match(await metrics(nodeId), DIVERGED)
      assert.match((await health(nodeId)).text, /^CRITICAL: replica:seats: its replicas differ among nodes 1 2/)
      assert.equal(await readiness(nodeId), '')
    }
    const folder = mkdtempSync(join(tmpdir(), 'corosync-difference-'))
    t.after(() => rmSync(folder, { recursive: true }))
    // A backup needs both the real disk and the clock of the cluster.
    let outcome: string | undefined
    cluster
      .node(1)
      .backup(join(folder, 'backup'))
      .then(() => 'written', String)
      .then(text => {
        outcome = text
      })
    await eventually('the end of the backup', () => cluster.advance(100).then(() => outcome !== undefined))
    assert.match(outcome!, /'seats' cannot be backed up.*differ/)
  })
})

describe('a replica whose restore hangs', () => {
  it('fails readiness, and lets its node restart', async t => {
    const { cluster, run, openAll, readiness, checkRestart } = await site(t)
    await openAll([2, 3])
    const machine = { apply() {}, snapshot: () => '', restore: () => new Promise<void>(() => {}) }
    await run(replicate(cluster.node(1), 'seats', machine))
    await cluster.advance(HANG_MS + 1000)
    assert.match(await readiness(1), /its restore\(\) has been pending/)
    const { isOk, uncovered } = await checkRestart(1)
    assert.deepEqual([isOk, uncovered?.map(({ name }) => name)], [true, ['seats']])
  })
})

describe("the cluster's forced recovery", () => {
  it('includes a replica whose other voters are lost, and does nothing the second time', async t => {
    const { cluster, run, openAll } = await site(t)
    const [app] = await openAll([1, 2, 3])
    await cluster.kill(2, 3)
    assert.ok((await run(cluster.node(1).forceRecovery())).includes('replica:seats'))
    await run(app.replica.submit('A2'))
    assert.deepEqual([app.seats, app.replica.voters], [['A1', 'A2'], [1]])
    assert.deepEqual(await run(cluster.node(1).forceRecovery()), [])
  })

  it('includes an empty replica if another present one has the state', async t => {
    const { cluster, run, open, openAll } = await site(t, 5)
    await openAll([2, 3, 4, 5])
    await cluster.kill(3, 4, 5)
    const empty = await open(1)
    assert.ok((await run(cluster.node(1).forceRecovery())).includes('replica:seats'))
    assert.deepEqual(empty.seats, ['A1'])
  })

  it('leaves a replica alone if no present one has the state', async t => {
    const { cluster, run, open, openAll, logged } = await site(t)
    await openAll([2, 3])
    await cluster.kill(2, 3)
    const empty = await open(1)
    const recovered = await run(cluster.node(1).forceRecovery())
    assert.deepEqual([recovered.includes('maps'), recovered.includes('replica:seats')], [true, false])
    assert.equal(logged(/^1: .*'seats' is not covered, because no running replica has its state/).length, 1)
    for (const nodeId of [2, 3]) await cluster.restart(nodeId)
    await Promise.all([open(2), open(3)])
    await run(empty.replica.active())
    assert.deepEqual(empty.seats, ['A1'])
  })

  it('checks its condition again when the request arrives', async t => {
    const { cluster, open, openAll } = await site(t)
    await openAll([2, 3])
    await cluster.kill(2, 3)
    const empty = await open(1)
    await cluster.advance(3000)
    assert.equal(applicationReplicas(cluster.node(1)).get('seats')!.driver.algorithm.forceRecovery!(true), true)
    await cluster.advance(5000)
    assert.equal(empty.replica.state, 'waiting')
  })

  it('leaves a replica alone if a voter in the ring does not run it', async t => {
    const { cluster, run, open, openAll, logged } = await site(t)
    const apps = await openAll([1, 2, 3])
    await run(apps[0].replica.close())
    await run(apps[1].replica.submit('A2'))
    await run(apps[1].replica.close())
    await cluster.kill(3)
    const outdated = await open(1)
    assert.deepEqual(await run(cluster.node(1).forceRecovery()), [])
    assert.equal(logged(/^1: .*'seats' is not covered, because it does not run on node 2,/).length, 1)
    await open(2)
    await run(outdated.replica.active())
    await run(outdated.replica.sync())
    assert.deepEqual(outdated.seats, ['A1', 'A2'])
  })
})

describe('the check before the removal of a node', () => {
  it('counts the voters that run the replica, and not those in the ring', async t => {
    const { cluster, run, openAll } = await site(t)
    const apps = await openAll([1, 2, 3])
    const needs = (nodeId: number) => replicaThatNeeds(cluster.node(1), nodeId, [1, 2, 3])
    assert.equal(needs(2), undefined)
    await run(apps[2].replica.close())
    assert.deepEqual([needs(2), needs(3)], ['seats', undefined])
  })
})
