// docs/how-to/stateful-failover.md on three hosts: its commands, and a short run of the failover campaign.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Prng } from '../../src/sim/prng.js'
import { FAULTS } from '../support/failover/faults.js'
import { runFault } from '../support/failover/run-fault.js'
import { guideExample, Sessions } from '../support/failover/sessions.js'
import { Trial } from '../support/failover/trial.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('the guide to stateful failover', { skip: interopSkip(), concurrency: true }, () => {
  for (const server of ['sessions in TypeScript', 'sessions in C'] as const) {
    it(`loses no step of ${server} in a swap, a kill, a frozen coordination server, a partition, a pause and a power loss`, async t => {
      const trial = await Trial.create({ server, kind: 'three nodes', hasFencing: false })
      t.after(() => trial.down())
      await trial.start()
      const { site, workload } = trial
      assert.ok(workload instanceof Sessions)
      assert.match((await site.sh(1, guideExample('status'))).stdout, /sessions-n\d +.*standby/)

      const movesAfter = async (fault: (node: number) => unknown): Promise<void> => {
        await workload.withClients(
          site,
          async () => {
            const active = await site.serving()
            await fault(active)
            await site.serving(node => node !== active)
            await trial.repair()
            await trial.settle()
          },
          1,
        )
      }
      await movesAfter(node => site.sh(node, guideExample('move')))
      await movesAfter(node => site.signal(node, { component: 'KILL' }))
      await movesAfter(async node => {
        site.coordinationServers.get(node)!.signal('SIGSTOP')
        await site.serving(other => other !== node)
        site.coordinationServers.get(node)!.signal('SIGCONT')
      })
      await movesAfter(node => site.host(node).cut())
      await movesAfter(node => site.pause(node))
      await movesAfter(node => site.power.off(node))
      const rebootAll = FAULTS.find(({ name }) => name === 'reboot all')!
      await runFault(trial, rebootAll, new Prng(1, server), () => {})
      assert.deepEqual(site.violations, [])
    })
  }
})
