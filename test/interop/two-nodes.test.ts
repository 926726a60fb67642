// Checkpoints on two nodes, and with files that have no nodelist (docs/how-to/two-nodes.md): power cuts, the restart of
// a stale node, and a partition.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { AMF_TOOL, TickingSite } from '../support/availability/ticking-site.js'
import { CheckpointSite, writeOldFiles } from '../support/testbed/checkpoint-site.js'
import { SERVICE_TIMERS, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

const MULTICAST =
  'interface {\n  ringnumber: 0\n  bindnetaddr: 10.77.0.0\n  mcastaddr: 226.94.1.1\n  mcastport: 5405\n}'
const DISCARDED = /sa checkpoints' has discarded/
const ARBITER = 3
const DEVICE = `
  device {
    model: net
    votes: 1
    timeout: 2000
    sync_timeout: 10000
    net {
      host: 10.77.0.${ARBITER}
      algorithm: ffsplit
      tls: off
    }
  }`

async function manualsSite(): Promise<CheckpointSite> {
  const cluster = await ServiceCluster.create(['ours', 'ours'])
  writeOldFiles(cluster, () => `vsftype: none\n${MULTICAST}`)
  return new CheckpointSite(cluster)
}

/** Node 2 runs the C daemon, so the decisions of both daemons are tested. */
async function deviceSite(): Promise<CheckpointSite> {
  const cluster = await ServiceCluster.create(['ours', 'c'], { quorum: DEVICE }, { moreHosts: 1 })
  cluster.host(ARBITER).spawn('corosync-qnetd', ['-f', '-s', 'off'])
  return new CheckpointSite(cluster, true)
}

describe('SA Forum checkpoints', { skip: interopSkip(), concurrency: true }, () => {
  for (const [title, create, hasDevice] of [
    ['on two nodes with the configuration of corosync 1.x and "vsftype: none"', manualsSite, false],
    ['on two nodes with a quorum device', deviceSite, true],
  ] as const) {
    describe(title, { concurrency: false }, () => {
      let site: CheckpointSite
      /** Both nodes have the text, and the votes of the device. */
      const inSync = async (text: string) => {
        for (const node of [1, 2]) {
          if (hasDevice) await site.hasVotes(node, 3)
          await site.reads(node, text)
          await site.ready(node)
        }
      }
      before(async () => {
        site = await create()
        await site.boot(1, 2)
        await site.write(1, 'first')
        await inSync('first')
      })
      after(() => site?.cluster.down())

      for (const [victim, survivor] of [
        [1, 2],
        [2, 1],
      ] as const) {
        it(`survive a power cut of node ${victim}`, async () => {
          for (let i = 1; i <= 5; i++) await site.write(victim, `${victim}.${i}`)
          await site.cutPower(victim)
          assert.equal(await site.read(survivor), `${victim}.5`)
          await site.write(survivor, `without-${victim}`)
          await site.boot(victim)
          assert.equal(await site.read(victim), `without-${victim}`)
          await inSync(`without-${victim}`)
          for (const node of [1, 2]) assert.doesNotMatch(site.log(node), DISCARDED)
        })
      }

      it('are not served by a node that stopped before the last write', async () => {
        await site.shutDown(2)
        await site.write(1, 'latest')
        await site.cutPower(1)
        await site.boot(2)
        if (hasDevice) await site.hasVotes(2, 2)
        assert.match(await site.ask(2, 'read'), /^error [56]$/)
        await site.logs(2, /'corosync-ts sa checkpoints' wait/)
        assert.match(await site.ask(2, 'write stale'), /^error [56]$/)
      })

      it('are served by the node that ran last, even when it restarts alone', async () => {
        await site.cutPower(2)
        await site.boot(1)
        assert.equal(await site.read(1), 'latest')
        await site.boot(2)
        assert.equal(await site.read(2), 'latest')
      })
    })
  }

  describe('on two nodes with two_node set', () => {
    it('wait on both sides of a partition if a reload has added that key', async t => {
      const site = new CheckpointSite(await ServiceCluster.create(['ours', 'ours'], { quorum: 'two_node: 0' }))
      const { cluster } = site
      t.after(() => cluster.down())
      await site.boot(1, 2)
      await site.write(1, 'both')
      await Promise.all([site.ready(1), site.ready(2)])
      for (const { configFile } of cluster.testbed.hosts)
        writeFileSync(configFile, readFileSync(configFile, 'utf8').replace('two_node: 0', 'two_node: 1'))
      assert.equal((await cluster.host(1).run('corosync-cfgtool', ['-R'])).code, 0)
      for (const node of [1, 2]) await site.logs(node, /Both sides of a partition can now be quorate/)
      cluster.partition([1], [2])
      for (const node of [1, 2]) {
        await site.hasVotes(node, 1)
        assert.match(await site.ask(node, 'write lost'), /^error [56]$/)
      }
      cluster.heal()
      await site.reads(2, 'both')
    })

    it('stay writable on both sides with "vsftype: none", and writes discarded at the merge are reported', async t => {
      const config = { quorum: 'two_node: 1', totem: `${SERVICE_TIMERS}vsftype: none\n` }
      const site = new CheckpointSite(await ServiceCluster.create(['ours', 'ours'], config))
      t.after(() => site.cluster.down())
      // The replicas merge after the daemons. Until then, a side does not wait for a slow server of the other.
      const merge = async () => {
        site.cluster.heal()
        await site.cluster.settled()
        await Promise.all([site.ready(1), site.ready(2)])
      }
      await site.boot(1, 2)
      await site.write(1, 'both')
      await Promise.all([site.ready(1), site.ready(2)])
      assert.match(site.cluster.log(1), /With two_node, both sides of a partition can continue/)
      site.cluster.partition([1], [2])
      for (const node of [1, 2]) await site.write(node, `${node}`)
      await merge()
      const winner = Number(await site.read(1))
      assert.equal(await site.read(2), `${winner}`)
      await site.logs(3 - winner, DISCARDED)
      await site.logs(3 - winner, /Its files are kept as .*checkpoints\/kept-1-/)
      assert.doesNotMatch(site.log(winner), /Its files are kept/)
      assert.doesNotMatch(site.log(winner), DISCARDED)

      // The side that has just won only opens and reads the checkpoint.
      site.cluster.partition([1], [2])
      await site.write(3 - winner, 'written')
      assert.equal(await site.read(winner), `${winner}`)
      await merge()
      const text = await site.read(winner)
      const logs = [1, 2].map(node => `node ${node}:\n${site.log(node)}${site.cluster.log(node).slice(-2000)}`)
      assert.equal(text, 'written', [`node ${winner} has read '${text}'`, ...logs].join('\n'))
    })
  })

  describe('with a three-member udpu list and no nodelist', () => {
    it('are available only with a majority of the members', async t => {
      const site = new CheckpointSite(await ServiceCluster.create(['ours', 'ours', 'ours']))
      t.after(() => site.cluster.down())
      const members = [1, 2, 3].map(node => `member {\n  memberaddr: 10.77.0.${node}\n}\n`).join('')
      writeOldFiles(
        site.cluster,
        node => `nodeid: ${node}\ntransport: udpu\ninterface {\n  bindnetaddr: 10.77.0.0\n${members}}`,
      )
      await site.boot(1, 2, 3)
      await site.write(1, 'three')
      for (const node of [2, 3]) await site.reads(node, 'three')
      await site.cutPower(1)
      await site.write(2, 'two')
      await site.cutPower(2)
      assert.match(await site.ask(3, 'write one'), /^error/)
      await site.boot(1)
      assert.equal(await site.read(1), 'two')
    })
  })
})

describe('the availability manager', { skip: interopSkip() }, () => {
  it('starts an application with the two-node configuration of corosync 1.x', async t => {
    const cluster = await ServiceCluster.create(['ours', 'ours'])
    t.after(() => cluster.down())
    writeOldFiles(cluster, () => MULTICAST, 'amf {\n  mode: enabled\n}')
    // Without a nodelist, the model names the hosts.
    const model = TickingSite.configure(cluster.testbed.directory)
    writeFileSync(
      model,
      readFileSync(model, 'utf8').replaceAll(/safAmfNode = n(\d) \{/g, '$&\nsaAmfNodeClmNode = host$1'),
    )
    process.env.COROSYNC_AMF_CONFIG_FILE = model
    for (const node of cluster.nodes) cluster.start(node)
    // The model has a third node, which may be active on the other side of a partition.
    await until(
      'the wait for n3',
      60_000,
      () => /Node n3 is not confirmed to be down/.exec(cluster.log(1)) ?? undefined,
    )
    const site = new TickingSite(cluster)
    assert.deepEqual(site.activities, [])
    assert.equal((await cluster.host(1).run(process.execPath, [AMF_TOOL, 'confirm-down', 'n3'], 60_000)).code, 0)
    assert.match(cluster.log((await site.next()).node), /The service 'amf' follows the cluster's quorum/)
  })
})
