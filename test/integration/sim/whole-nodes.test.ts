// The campaign of whole nodes replays a seed exactly. `npm run campaign nodes` runs many seeds, and so does CI.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Focus } from '../../support/coordination/history/setup.js'
import { WholeNodeHistory } from '../../support/whole-nodes/history.js'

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
})
