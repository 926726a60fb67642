// For how long a node ignores the joins of other rings that list it as failed.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Outsiders } from '../../../../../src/engine/totem/membership/outsiders.js'

const JOIN_MS = 50
const ROUND_MS = 2200

function pauseMs(outsiders: Outsiders, processor: number, from: number): number {
  let now = from
  while (outsiders.ignoresRefusalOf(processor, now)) now++
  return now - from
}

describe('the pause after a refusal', () => {
  it('doubles while the next refusal comes right after it, up to a limit', () => {
    const outsiders = new Outsiders(1)
    const pauses = []
    for (let now = 0; pauses.length < 5; now += pauses.at(-1)! + 70) {
      outsiders.refusalBelieved(4, now, JOIN_MS)
      pauses.push(pauseMs(outsiders, 4, now))
      outsiders.ringInstalled([1, 2, 3], new Map([[4, { kind: 'silent' }]]), [], now + 60, ROUND_MS, JOIN_MS)
    }
    assert.deepEqual(pauses, [200, 400, 800, 1600, 1600])
  })

  it('stays short if refusals are a round apart', () => {
    const outsiders = new Outsiders(1)
    for (const now of [0, ROUND_MS]) outsiders.refusalBelieved(4, now, JOIN_MS)
    assert.equal(pauseMs(outsiders, 4, ROUND_MS), 200)
  })

  it('starts when a timeout leaves a node alone, for every node that it has declared failed', () => {
    const outsiders = new Outsiders(1)
    outsiders.ringInstalled([1], new Map([[2, { kind: 'silent' }]]), [], 1000, ROUND_MS, JOIN_MS)
    assert.deepEqual([pauseMs(outsiders, 2, 1000), pauseMs(outsiders, 3, 1000)], [200, 0])
  })
})
