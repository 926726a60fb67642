// The availability manager and Pacemaker on one ring: each moves what belongs to it, and leaves the rest alone.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { type Activity, TickingSite } from '../support/availability/ticking-site.js'
import { Pacemaker } from '../support/testbed/pacemaker.js'
import { allC, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('the availability manager beside Pacemaker', { skip: interopSkip() }, () => {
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

  it('moves its service, and Pacemaker keeps its resource where it is', async () => {
    await site.whole()
    site.kill(active)
    active = await site.next(active)
    assert.deepEqual(pacemaker.running(), [where])
  })

  it('goes on while Pacemaker moves its resource', async () => {
    await pacemaker.standby(where, true)
    const next = await pacemaker.runsOn(cluster.nodes.filter(node => node !== where))
    await pacemaker.standby(where, false)
    await pacemaker.online(cluster.nodes)
    where = next
    assert.equal(site.activities.at(-1)!.pid, active.pid)
  })

  it('lets both move when a host dies', async () => {
    await site.whole()
    const lost = active.node
    const others = cluster.nodes.filter(node => node !== lost)
    await cluster.killHost(lost)
    const [next] = await Promise.all([site.next(active), pacemaker.runsOn(others)])
    assert.notEqual(next.node, lost)
  })
})
