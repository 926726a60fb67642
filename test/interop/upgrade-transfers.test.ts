// Long state transfers between replicas of this build and of the previous release, whose applications block.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MajorityReplica } from '../../src/replication/majority/replica.js'
import { Prng } from '../../src/sim/prng.js'
import { PREVIOUS_RELEASE, previousBuild, RELEASES } from '../support/releases/release.js'
import {
  BLOCK_SECONDS,
  block,
  periodically,
  SETTINGS,
  Site,
  TRANSFER_SECONDS,
} from '../support/replication/long-transfers.js'
import { loadCode } from '../support/replication/search/code.js'

const previous = await loadCode(previousBuild(PREVIOUS_RELEASE))

/** An older leader sends a snapshot that a resuming receiver does not need. */
const CLOSING_SECONDS = TRANSFER_SECONDS + 5

/** The nodes that run the previous release. Node 5 receives the state, from node 1 unless that is blocked. */
const OLD_NODES: Readonly<Record<string, readonly number[]>> = {
  'from an older donor': [1, 2, 3, 4],
  'to an older receiver': [5],
  'beside older holders': [3, 4],
  'beside an older leader': [1],
}

for (const [name, settings] of Object.entries(SETTINGS))
  for (const [direction, oldNodes] of Object.entries(OLD_NODES))
    describe(`a long state transfer of ${name}, ${direction}`, () => {
      const replicaClassOf = (nodeId: number) =>
        oldNodes.includes(nodeId) ? previous.MajorityReplica : MajorityReplica
      const start = () => Site.start({ ...settings, replicaClassOf, level: RELEASES[PREVIOUS_RELEASE].level })

      // An older donor or receiver starts again in each view, and behind C daemons each block causes one.
      const isResumed = !oldNodes.includes(2) && !oldNodes.includes(5)
      if (isResumed || !settings.isAgreed)
        for (const [role, nodeId] of Object.entries({ 'another holder': 3, 'its receiver': 5 }))
          it(`completes while ${role} blocks periodically`, async () => {
            const site = await start()
            const receiver = await site.startTransferFromTwo()
            const disturb = periodically(() => block(site.on(nodeId)))
            await site.expectState(receiver, 4 * TRANSFER_SECONDS, disturb)
            await site.finish(CLOSING_SECONDS)
          })

      it('leaves all replicas with the same state after random disturbances', async () => {
        for (let seed = 1; seed <= 3; seed++) {
          const prng = new Prng(seed, name)
          const site = await start()
          const receiver = await site.startTransferFromTwo()
          for (let second = 0; second < 2 * TRANSFER_SECONDS; second++) {
            const fault = prng.chance(0.15) && prng.pick(['block', 'block', 'overflow'])
            if (fault === 'block') block(site.on(prng.pick([1, 2, 3, 5])), 1 + prng.int(BLOCK_SECONDS))
            else if (fault === 'overflow') site.ring.overflow(site.on(3))
            await site.pass(1)
          }
          await site.finish(CLOSING_SECONDS)
          assert.ok(receiver.machine.installs > 0)
        }
      })
    })
