// Reports that carry the wall clock, with a clock at either end of the supported range.

import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import { SHARED_TIME_KEY } from '../../../src/base/wire/shared-counts.js'
import { NotifydLog } from '../../../src/cli/notifyd/log.js'
import { SnmpTraps } from '../../../src/cli/notifyd/snmp-traps.js'
import { publishSharedCounts } from '../../../src/cli/services/serve.js'
import { saClmClusterNodeGet, saClmInitialize } from '../../../src/saforum/clm/api.js'
import { SA_AIS_OK, SA_TIME_ONE_SECOND } from '../../../src/saforum/common/ais.js'
import { saUseCluster } from '../../../src/saforum/common/cluster.js'
import { createTestCluster } from '../../../src/testing/test-cluster.js'

const NODE = { id: 1, name: 'node1' }

for (const year of [1970, 2200]) {
  describe(`with the wall clock at the start of ${year}`, () => {
    const now = Date.UTC(year, 0)

    it('the cluster membership service reports a boot time, or 0 if that is before 1970', async t => {
      t.mock.method(Date, 'now', () => now)
      const cluster = await createTestCluster({ nodes: 1 })
      t.after(() => cluster.close())
      saUseCluster(cluster.node(1))
      t.after(() => saUseCluster(undefined))
      const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
      const { clmHandle } = await cluster.advanceUntil(saClmInitialize({}, version), { limitMs: 1000 })
      const { rc, clusterNode } = await saClmClusterNodeGet(clmHandle!, 1)
      assert.equal(rc, SA_AIS_OK)
      const bootedAt = new Date(Number(clusterNode!.bootTimestamp / SA_TIME_ONE_SECOND) * 1000)
      assert.ok(year === 1970 ? bootedAt.getTime() === 0 : bootedAt.getUTCFullYear() > 2190)
    })

    it('a coordination server publishes the timestamp of its statistics', async t => {
      t.mock.method(Date, 'now', () => now)
      const cluster = await createTestCluster({ nodes: 1 })
      t.after(() => cluster.close())
      await cluster.advanceUntil(publishSharedCounts(cluster.node(1)))
      assert.deepEqual(await cluster.node(1).cmap.get(SHARED_TIME_KEY), { type: 'u32', value: (now / 1000) % 2 ** 32 })
    })

    it('corosync-notifyd sends SNMP traps', async t => {
      t.mock.method(Date, 'now', () => now)
      const manager = createSocket('udp4').bind(0, '127.0.0.1')
      t.after(() => manager.close())
      await once(manager, 'listening')
      const arrived = once(manager, 'message')
      const traps = new SnmpTraps({ host: '127.0.0.1', port: manager.address().port }, '', new NotifydLog(assert.fail))
      traps.send({ type: 'quorum', node: NODE, state: 'quorate' })
      await traps.close()
      await arrived
    })
  })
}
