// Calls that need a feature level, at every step in which a new node writes its first state to disk.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Fixture } from '../../../support/coordination/history/fixture.js'
import { SimulatedFiles } from '../../../support/replication/simulated-files.js'

const DISK_STEP_MS = 200

describe('the first call on a new cluster', () => {
  // The client of a server on node 3 has a copy of the state.
  for (const [kind, nodeId] of [
    ['embedded', 1],
    ['server', 1],
    ['server', 3],
  ] as const) {
    it(`waits until the feature level has been agreed (the cluster's protocol version), ${kind === 'embedded' ? 'on embedded node' : 'through a coordination server on node'} ${nodeId}`, async t => {
      const { mount } = SimulatedFiles.prototype
      t.mock.method(SimulatedFiles.prototype, 'mount', function (this: SimulatedFiles) {
        return mount.call(this, false)
      })
      for (let steps = 0, isSettled = false; !isSettled; steps++) {
        const fixture = new Fixture('maps', { kind, nodes: [nodeId], isDurable: true })
        const { deployment, prng, scheduler } = fixture.stage
        const [host] = fixture.hosts
        const work = (): void => {
          host.disks.get('maps')?.work(prng, 1)
          scheduler.after(DISK_STEP_MS, host.keeper!.process, work)
        }
        await fixture.stage.run(async () => {
          await deployment.start(host)
          await deployment.runIn(host.keeper!.process, work)
          await fixture.sleep((steps + 0.5) * DISK_STEP_MS)
          isSettled = deployment.isSettled
          assert.equal(await fixture.on(host, cluster => cluster.map<number>('m').increment('n')), 1)
        })
      }
    })
  }
})
