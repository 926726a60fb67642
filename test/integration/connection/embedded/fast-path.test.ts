// Reads and writes of a map on the fast path, with real nodes on 127.0.0.x.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { describe, it } from 'node:test'
import { type Cluster, startNode } from '../../../../src/index.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { eventually, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'

async function count(cluster: Cluster, name: string): Promise<number> {
  return Number(new RegExp(`^corosync_fast_path_${name}_total (\\d+)`, 'm').exec(await cluster.health.metrics())![1])
}

describe('a replicated map with the low-latency fast path enabled', { skip: unless('loopback network') }, () => {
  for (const engine of ['native', 'dgram'] as const) {
    it(`does not wait for the Totem token on the ${engine === 'dgram' ? 'portable (node:dgram)' : engine} engine`, {
      skip: engine === 'native' && unless('binding'),
    }, async t => {
      const port = await freePort()
      const stateDir = newStateFolder('corosync-fast-')
      const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
      const configs = nodes.map(({ nodeId }) => ({ nodeId, nodes, port, ...STEADY_RING }))
      const clusters = await Promise.all(configs.map(config => startNode({ config, stateDir, engine, handOverMs: 0 })))
      t.after(async () => {
        await Promise.all(clusters.map(cluster => cluster.close()))
        rmSync(stateDir, { recursive: true })
      })
      await Promise.all(clusters.map(cluster => cluster.ready({ waitMs: WAIT_MS })))
      const [, writer, reader] = clusters as [Cluster, Cluster, Cluster]
      let value = 0
      // Only barriers start rounds on a node that is not the representative.
      await eventually(async () => {
        await writer.map<number>('m').set('k', ++value)
        assert.equal(await reader.map<number>('m').get('k'), value)
        return (await count(reader, 'rounds')) >= 10 && (await count(reader, 'direct_messages')) >= 10
      })
    })
  }
})
