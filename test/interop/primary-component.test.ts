// The multicast file of the original manuals with `vsftype: ykd`, on real daemons and coordination servers.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { it } from 'node:test'
import { allReady, SERVICES_TOOL, useYkdFile } from '../support/primary/testbed.js'
import { startServerOn } from '../support/saforum/c-programs.js'
import { ServiceCluster } from '../support/testbed/service-cluster.js'
import { until } from '../support/testbed/testbed.js'

it('dynamic linear voting (YKD) survives a partition and a clean stop, but a node restarted alone needs a forced recovery', async t => {
  const cluster = await ServiceCluster.create(['ours', 'ours', 'ours'])
  t.after(() => cluster.down())
  useYkdFile(cluster)
  for (const node of cluster.nodes) cluster.start(node)
  await cluster.settled()
  const servers = await Promise.all(cluster.nodes.map(node => startServerOn(cluster.host(node))))
  await allReady(cluster)

  cluster.partition([1], [2, 3])
  await allReady(cluster, [2, 3])
  await servers[1]!.stop('SIGTERM')
  await cluster.stop(2)
  await allReady(cluster, [3])
  const isAlone = () =>
    /within the primary component and will provide service. members=3$/m.test(servers[2]!.stderr) || undefined
  await until('the last member', 60_000, isAlone, () => servers[2]!.stderr)

  await servers[0]!.stop('SIGKILL')
  const restarted = await startServerOn(cluster.host(1))
  const isOutside = () => /outside the primary component.*lacks nodes 2 3/.test(restarted.stderr) || undefined
  await until('the decision', 60_000, isOutside, () => restarted.stderr)
  await cluster.stop(3, 'SIGKILL')
  const forced = await cluster.host(1).run(process.execPath, [SERVICES_TOOL, '--force-recovery'])
  assert.equal(forced.code, 0, forced.stderr)
  await allReady(cluster, [1])
})

it('a node whose id has changed opens no state directory until it has its old id again', async t => {
  const cluster = await ServiceCluster.create(['ours'])
  t.after(() => cluster.down())
  const host = cluster.host(1)
  useYkdFile(cluster)
  cluster.start(1)
  await cluster.settled()
  const first = await startServerOn(host)
  await allReady(cluster)
  await first.stop('SIGTERM')
  await cluster.stop(1)

  writeFileSync(host.configFile, readFileSync(host.configFile, 'utf8').replace('nodeid: 1', 'nodeid: 7'))
  cluster.start(1)
  await until('the ring', 60_000, () => /Members joined: 7/.test(host.log()) || undefined)
  const second = await startServerOn(host)
  const isRefused = async () => {
    const { code, stderr } = await host.run(process.execPath, [SERVICES_TOOL, '--ready', '--timeout', '1'])
    assert.notEqual(code, 0)
    return [stderr, second.stderr].every(text => /"nodeid: 1"/.test(text)) || undefined
  }
  await until('the refusal', 60_000, isRefused, () => second.stderr)
  await second.stop('SIGTERM')
  await cluster.stop(1)

  writeFileSync(host.configFile, readFileSync(host.configFile, 'utf8').replace('nodeid: 7', 'nodeid: 1'))
  cluster.start(1)
  await cluster.settled()
  await startServerOn(host)
  await allReady(cluster)
})

it('a new node that duplicates the id of a member exits, and the ring continues', async t => {
  const cluster = await ServiceCluster.create(['ours', 'ours', 'ours'])
  t.after(() => cluster.down())
  const clone = cluster.host(3)
  useYkdFile(cluster)
  for (const node of [1, 2]) cluster.start(node)
  await cluster.settled([1, 2])
  writeFileSync(clone.configFile, readFileSync(clone.configFile, 'utf8').replace('nodeid: 3', 'nodeid: 2'))
  cluster.start(3)
  await until('the exit', 60_000, () => /already has the node id 2.*status 8/s.test(clone.log()) || undefined)
  await until('the warning', 60_000, () => /Two nodes have the node id 2/.test(cluster.host(2).log()) || undefined)
  assert.doesNotMatch(cluster.host(1).log(), /Two nodes|Members left/)
})
