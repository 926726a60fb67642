// One service on three hosts, under the availability manager: its process is killed, its daemon, its network, its host.
// On our daemons, and with C ones in the ring.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { type Activity, TickingSite } from '../support/availability/ticking-site.js'
import { eventually } from '../support/processes/eventually.js'
import { type DaemonKind, daemonRings, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'

/** Starts daemons that launch their own agents, as configured in corosync.conf. */
async function ownAgents(kinds: readonly DaemonKind[]): Promise<ServiceCluster> {
  const cluster = await ServiceCluster.create(kinds, { more: 'amf {\n  mode: enabled\n}' })
  process.env.COROSYNC_AMF_CONFIG_FILE = TickingSite.configure(cluster.testbed.directory)
  for (const node of cluster.nodes) cluster.start(node)
  await cluster.settled()
  return cluster
}

for (const kinds of daemonRings(['ours', 'ours', 'ours'], ['ours', 'c', 'c'])) {
  const isOwn = kinds.every(kind => kind === 'ours')
  describe(`a service under the availability manager, on ${ringTitle(kinds)},`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    let site: TickingSite
    let active: Activity
    const others = () => cluster.nodes.filter(node => node !== active.node)
    /** `hurt` injects a fault on the host where the service is active. */
    const elsewhere = async (hurt: () => unknown) => {
      await site.whole()
      await hurt()
      const next = await site.next(active)
      assert.notEqual(next.node, active.node)
      active = next
    }
    before(async () => {
      cluster = await (isOwn ? ownAgents(kinds) : ServiceCluster.form(kinds))
      site = new TickingSite(cluster)
      if (!isOwn) for (const node of cluster.nodes) site.startAgent(node)
      active = await site.next()
    })
    after(() => cluster?.down())

    it('fails over when its process is killed', async () => {
      await elsewhere(() => site.kill(active))
    })

    it('fails over when the availability agent of its node is killed', async () => {
      const { node } = active
      await elsewhere(() => site.killAgent(node))
      if (!isOwn) site.startAgent(node)
    })

    it('fails over when the daemon of its node is killed', async () => {
      const { node } = active
      const peers = others()
      const notices = () =>
        peers.flatMap(
          each =>
            cluster
              .host(each)
              .log()
              .match(/guard of node .* reports/g) ?? [],
        ).length
      const before = notices()
      await elsewhere(() => cluster.stop(node, 'SIGKILL'))
      if (isOwn) await eventually(() => notices() > before)
      cluster.start(node)
      await cluster.settled()
    })

    it('fails over when its host is partitioned', async () => {
      await elsewhere(() => cluster.partition([active.node], others()))
      cluster.heal()
      await cluster.settled()
    })

    it('stops while there is no majority, and resumes when the majority returns', async () => {
      await site.whole()
      cluster.partition(...cluster.nodes.map(node => [node]))
      await site.silent()
      const last = site.activities.at(-1)
      cluster.heal()
      active = await site.next(last)
      await cluster.settled()
    })

    it('fails over when its host dies', async () => {
      await elsewhere(() => cluster.killHost(active.node))
    })

    it('is never active on two nodes at once', () => {
      const { activities } = site
      assert.ok(activities.length >= 7)
      for (const [i, { fromMs }] of activities.entries())
        assert.ok(i === 0 || fromMs > activities[i - 1]!.toMs, JSON.stringify(activities))
    })
  })
}
