// Debian's Pacemaker on our daemon: three hosts and one resource, which moves when its host dies, stops when quorum is
// lost and comes back with it, beside a C daemon. It stays up while the daemons under it are replaced one by one.
// Over two links of encrypted knet it notices nothing of a cable that is out.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { cryptoLines, writeKey } from '../support/testbed/knet-ring.js'
import { Pacemaker } from '../support/testbed/pacemaker.js'
import { type DaemonKind, ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, pause } from '../support/testbed/testbed.js'

for (const kinds of ringsOfOurs(['ours', 'c', 'ours'])) {
  describe(`Pacemaker on ${ringTitle(kinds)}`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    let pacemaker: Pacemaker
    let where: number
    const others = () => cluster.nodes.filter(node => node !== where)

    before(async () => {
      cluster = await ServiceCluster.form(kinds)
      pacemaker = new Pacemaker(cluster)
    })
    after(() => cluster?.down())

    it('forms a cluster and starts a resource', async () => {
      for (const node of cluster.nodes) await pacemaker.start(node)
      await pacemaker.online(cluster.nodes)
      where = await pacemaker.runsOn(cluster.nodes)
    })

    it('moves the resource when its node goes to standby', async () => {
      await pacemaker.standby(where, true)
      const next = await pacemaker.runsOn(others(), where)
      await pacemaker.standby(where, false)
      await pacemaker.online(cluster.nodes)
      where = next
    })

    it('stops the resource when no partition has quorum, and starts it when quorum returns', async () => {
      cluster.partition(...cluster.nodes.map(node => [node]))
      await pacemaker.runsNowhere(where)
      for (const node of cluster.nodes) await pacemaker.runsNowhere(node)
      cluster.heal()
      await pacemaker.merged(cluster.nodes)
      where = await pacemaker.runsOn(cluster.nodes)
    })

    it('stops the resource on a partitioned node, and runs it in the quorate partition', async () => {
      const lost = where
      cluster.partition([lost], others())
      await pacemaker.runsOn(others())
      await pacemaker.runsNowhereOn(lost)
      cluster.heal()
      await pacemaker.merged(cluster.nodes)
      where = await pacemaker.runsOn(cluster.nodes)
    })

    it('leaves the resource in place while its daemon restarts in maintenance mode', async t => {
      const watched = pacemaker.watch()
      t.after(() => watched.stop())
      await pacemaker.maintenance(where, true)
      await pacemaker.stop(where)
      await cluster.stop(where)
      cluster.start(where)
      await cluster.settled()
      await pacemaker.start(where)
      await pacemaker.merged(cluster.nodes)
      await pacemaker.maintenance(where, false)
      await pacemaker.merged(cluster.nodes)
      assert.deepEqual(
        [await pacemaker.runsOn(cluster.nodes), watched.twice(), watched.longestGapMs()],
        [where, false, 0],
      )
    })

    it('moves the resource when its host dies', async () => {
      await cluster.killHost(where)
      const dead = where
      where = await pacemaker.runsOn(others())
      assert.notEqual(where, dead)
    })
  })
}

/** How long a cable stays out once that was noticed: the token timeout is over then. */
const CUT_MS = 3000

for (const kinds of ringsOfOurs(['ours', 'ours', 'ours'])) {
  describe(`Pacemaker on ${ringTitle(kinds)} with two links of encrypted knet`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    let pacemaker: Pacemaker
    let where: number

    before(async () => {
      cluster = await ServiceCluster.create(kinds, {}, { links: 2 })
      const key = writeKey(join(cluster.testbed.directory, 'authkey'), 1)
      // With the default timers: half of a short token timeout, after which knet gives up a link, is little on a busy
      // machine.
      cluster.testbed.configure({ transport: 'knet', totem: cryptoLines('aes256/sha256', key) })
      for (const node of cluster.nodes) cluster.start(node)
      await cluster.settled()
      pacemaker = new Pacemaker(cluster)
      for (const node of cluster.nodes) await pacemaker.start(node)
      await pacemaker.online(cluster.nodes)
      where = await pacemaker.runsOn(cluster.nodes)
    })
    after(() => cluster?.down())

    for (const link of [0, 1]) {
      it(`keeps a resource on its node while link ${link} is cut`, async t => {
        const [host, watched] = [cluster.host(where), pacemaker.watch()]
        const [up, down] = ['3', '1'].map(state =>
          cluster.nodes.map(node => (node === where ? 'n' : state)).join(''),
        ) as [string, string]
        t.after(() => watched.stop())
        const rings = cluster.log(where).split('A new membership').length
        host.cut(link)
        await cluster.links(where, ...(link === 0 ? [down, up] : [up, down]))
        await pause(CUT_MS)
        assert.equal(await pacemaker.runsOn(cluster.nodes), where)
        host.heal(link)
        await cluster.links(where, up, up)
        assert.equal(await pacemaker.runsOn(cluster.nodes), where)
        assert.equal(cluster.log(where).split('A new membership').length, rings, 'the ring broke')
        assert.ok(!watched.twice(), 'the resource ran on two hosts at once')
        assert.equal(watched.longestGapMs(), 0, 'the resource was away')
      })
    }
  })
}

/** How long the resource may run nowhere while it is moved from a node that stops in order. */
const MOVE_MS = 5000

/** From C to ours and back: what each host's daemon is replaced by, one after the other. */
const ROLLS: readonly DaemonKind[] = process.env.INTEROP_OURS === 'c' ? ['c'] : ['ours', 'c']

describe('a rolling replacement of the daemons under Pacemaker', { skip: interopSkip() }, () => {
  let cluster: ServiceCluster
  let pacemaker: Pacemaker

  before(async () => {
    cluster = await ServiceCluster.form(['c', 'c', 'c'])
    pacemaker = new Pacemaker(cluster)
    for (const node of cluster.nodes) await pacemaker.start(node)
    await pacemaker.online(cluster.nodes)
    await pacemaker.runsOn(cluster.nodes)
  })
  after(() => cluster?.down())

  for (const kind of ROLLS) {
    it(`keeps a resource running when the new daemons are ${kind === 'c' ? 'C daemons' : 'TypeScript daemons'}`, async t => {
      const watched = pacemaker.watch()
      t.after(() => watched.stop())
      for (const node of cluster.nodes) {
        const others = cluster.nodes.filter(other => other !== node)
        await pacemaker.stop(node)
        await cluster.stop(node)
        await pacemaker.runsOn(others)
        cluster.kinds[node - 1] = kind
        cluster.start(node)
        await cluster.settled()
        await pacemaker.start(node)
        await pacemaker.online(cluster.nodes)
        await pacemaker.runsOn(cluster.nodes)
      }
      t.diagnostic(`at most ${watched.longestGapMs().toFixed(0)} ms without the resource`)
      assert.ok(watched.longestGapMs() < MOVE_MS, `${watched.longestGapMs()} ms without the resource`)
      assert.ok(!watched.twice(), 'the resource ran on two hosts at once')
    })
  }
})
