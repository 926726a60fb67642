// The record of a clean stop of the locks, when the previous release runs between two stops.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { describe, it } from 'node:test'
import { HAND_OVER_MS } from '../../src/connection/core/departure.js'
import type { Cluster } from '../../src/index.js'
import { FEATURE_LEVEL } from '../../src/replication/consensus/feature-rules.js'
import { newStateFolder } from '../support/library/loopback.js'
import { eventually } from '../support/processes/eventually.js'
import { Nodes, WAIT } from '../support/releases/nodes.js'
import {
  LATER_LEVEL_REFUSAL,
  loadRelease,
  PREVIOUS_RELEASE,
  previousBuild,
  RELEASES,
  THIS_BUILD,
} from '../support/releases/release.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('the locks after a clean stop of all nodes', { skip: interopSkip(), timeout: 300_000 }, () => {
  it('grant at once only at the new feature level, at which the previous release grants nothing', async t => {
    const folder = newStateFolder('corosync-clean-stops-')
    const previous = await Nodes.create(await loadRelease(previousBuild(PREVIOUS_RELEASE)), folder)
    const current = await Nodes.create(await loadRelease(THIS_BUILD), folder)
    t.after(async () => {
      await Promise.all([previous.close(), current.close()])
      rmSync(folder, { recursive: true })
    })
    let lines: string[] = []
    function start(nodes: Nodes, level: number): Promise<Cluster[]> {
      lines = []
      const options = (nodeId: number): Parameters<Nodes['start']>[2] => ({
        config: { ...nodes.options(nodeId).config, quorum: { max_feature_level: level } },
        handOverMs: HAND_OVER_MS,
        logLevel: 'notice',
        log: ({ message }) => lines.push(message),
      })
      return Promise.all([1, 2, 3].map(nodeId => nodes.start(nodeId, undefined, options(nodeId))))
    }
    /** Returns true if the first grant has relied on the last stop. */
    async function run(nodes: Nodes, level: number): Promise<boolean> {
      const [first] = await start(nodes, level)
      await nodes.ready()
      if (level === FEATURE_LEVEL) await nodes.switched()
      const lock = await first!.lock('a', WAIT)
      await lock.release()
      await nodes.close()
      return lines.some(line => line.includes('grant locks at once'))
    }

    const held = RELEASES[PREVIOUS_RELEASE].level
    await run(current, held)
    assert.equal(await run(current, held), false)
    await run(previous, held)
    assert.equal(await run(current, FEATURE_LEVEL), false)
    assert.equal(await run(current, FEATURE_LEVEL), true)

    const [old] = await start(previous, held)
    await eventually('the refusal', () => lines.some(line => LATER_LEVEL_REFUSAL.test(line)))
    await assert.rejects(old!.lock('a', { waitMs: 500 }))
  })
})
