// The availability manager and Pacemaker on one ring: each moves what belongs to it, and leaves the rest alone.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { type Activity, TickingSite } from '../support/availability/ticking-site.js'
import { Pacemaker } from '../support/testbed/pacemaker.js'
import { allC, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('the availability manager on the same ring as Pacemaker', { skip: interopSkip() }, () => {
  let cluster: ServiceCluster
  let pacemaker: Pacemaker
  let site: TickingSite
  let active: Activity
  let where: number
  before(async () => {
    cluster = await ServiceCluster.form(allC(['ours', 'ours', 'ours']))
    pacemaker = new Pacemaker(cluster)
    site = new TickingSite(cluster)
    for (const node of cluster.nodes) {
      await pacemaker.start(node)
      site.startAgent(node)
    }
    await pacemaker.online(cluster.nodes)
    where = await pacemaker.runsOn(cluster.nodes)
    active = await site.next()
  })
  after(() => cluster?.down())

  it("moves its own service without disturbing Pacemaker's resource", async () => {
    await site.whole()
    site.kill(active)
    active = await site.next(active)
    assert.deepEqual(pacemaker.running(), [where])
  })

  it('keeps its service running while Pacemaker moves a resource', async () => {
    await pacemaker.standby(where, true)
    const next = await pacemaker.runsOn(cluster.nodes.filter(node => node !== where))
    await pacemaker.standby(where, false)
    await pacemaker.online(cluster.nodes)
    where = next
    assert.equal(site.activities.at(-1)!.pid, active.pid)
  })

  it("fails over its service when a host dies, while Pacemaker's resource runs on a survivor", async () => {
    await site.whole()
    const lost = active.node
    const others = cluster.nodes.filter(node => node !== lost)
    await cluster.killHost(lost)
    const [next] = await Promise.all([site.next(active), pacemaker.runsOn(others)])
    assert.notEqual(next.node, lost)
  })
})
