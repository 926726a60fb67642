// The campaign of whole nodes replays a seed exactly, and its nodes survive slow links. `npm run campaign nodes` runs
// many seeds, and so does CI.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Fixture, PLAIN_ENGINE } from '../../support/coordination/history/fixture.js'
import { type Focus, PROCEDURES, STOPS } from '../../support/coordination/history/setup.js'
import { WholeNodeHistory } from '../../support/whole-nodes/history.js'
import { OLD_DIRECTORIES } from '../../support/whole-nodes/operations/old-directories.js'

const FOCUS: Focus = {
  ...{ nodes: [1, 2, 3, 4], services: ['locks', 'maps'], isDurable: true, isTolerable: false },
  ...{ faults: ['partition', 'kill'], engineFocus: { usesFastPath: true, loss: 0.001, largeState: undefined } },
}

describe('a history of whole nodes', () => {
  for (const [clients, hasSessions] of Object.entries({ 'embedded nodes': false, 'network clients': true })) {
    it(`with ${clients} reaches the protocol events, and is the same for the same seed`, async () => {
      const stories: string[][] = [[], []]
      for (const story of stories) {
        const history = new WholeNodeHistory(1, line => story.push(line), { ...FOCUS, hasSessions })
        await history.run()
        for (const name of ['loans', 'elections', 'transfers']) assert.ok(history.counts[name]! > 0, name)
        story.push(JSON.stringify(history.counts))
      }
      assert.deepEqual(stories[0], stories[1])
    })
  }

  it('with an operator is the same for the same seed', async () => {
    const stories: string[][] = [[], []]
    for (const story of stories)
      await new WholeNodeHistory(1, line => story.push(line), { procedures: PROCEDURES }).run()
    assert.ok(stories[0]!.some(line => line.includes('procedure')))
    assert.deepEqual(stories[0], stories[1])
  })

  it('with an application raises its version, and is the same for the same seed', async () => {
    const stories: string[][] = [[], []]
    const focus: Focus = { application: { mode: 'defaults', firstRelease: 1, procedures: ['deployment'] } }
    for (const story of stories) await new WholeNodeHistory(1, line => story.push(line), focus).run()
    assert.ok(stories[0]!.some(line => line.includes('has version 2')))
    assert.deepEqual(stories[0], stories[1])
  })

  it('with stops of all nodes pauses grants unless the stop was clean, and the locks were idle', async () => {
    for (const [i, stop] of STOPS.entries()) {
      const focus: Focus = {
        stops: [stop],
        nodes: [1, 2, 3, 4],
        voters: [1, 2, 3, 4],
        engineFocus: { heldLevel: undefined },
      }
      const history = new WholeNodeHistory(i + 1, undefined, focus)
      await history.run()
      assert.ok(history.counts[`stops: ${stop}`]! > 0, stop)
    }
  })

  it('starts on the directories of each earlier release', async () => {
    for (const [i, oldDirectories] of OLD_DIRECTORIES.entries()) {
      const history = new WholeNodeHistory(i + 1, undefined, { oldDirectories, procedures: ['crashes'] })
      await history.run()
      assert.equal(history.counts['starts on old directories'], 1)
    }
  })
})

describe('a node that is blocked for 7 s while it asks a new replica for the service time', () => {
  it('serves calls soon afterwards', async () => {
    const story: string[] = []
    const focus: Focus = {
      ...{ nodes: [1, 2], services: ['maps'], isDurable: false, tokenMs: 1000, procedures: ['slowSnapshots'] },
      engineFocus: {
        ...{ usesFastPath: true, heldLevel: 8, follows: 'auto_tie_breaker', delayMs: 0.1, syncMs: 2, loss: 0 },
        ...{ triggers: ['ring changes', 'election reports', 'chunks'], skipsSeries: false, largeState: undefined },
        ...{ faultsMax: 0, overlap: 0, activity: 0 },
      },
    }
    // About one of twenty histories has the block at that moment. It fails if a node then does not serve in time.
    for (let seed = 41; seed <= 60; seed++) await new WholeNodeHistory(seed, line => story.push(line), focus).run()
    assert.ok(story.some(line => line.includes('blocks for 7000 ms')))
  })
})

describe('seven nodes on links of 2 Mbit/s, with a token timeout of a second', () => {
  it('form a ring again, although the messages to recover take longer than that', () => {
    const nodes = [1, 2, 3, 4, 5, 6, 7]
    const fixture = new Fixture('maps', {
      kind: 'embedded',
      nodes,
      tokenMs: 1000,
      engine: { ...PLAIN_ENGINE, loss: 0.02 },
    })
    const { stage } = fixture
    const { hosts, engines } = stage.deployment
    return fixture.play(async () => {
      engines!.slowDown(250)
      for (const host of hosts.slice(0, 3)) {
        fixture.on(host, async cluster =>
          (await cluster.cpg.join('bulk', { onEvent() {} })).send(new Uint8Array(150_000)),
        )
      }
      await fixture.sleep(20_000)
      await stage.until(() => !stage.deployment.disturbed.holds, 'the ring does not form')
    })
  })
})
