// Ring statistics from the most recent tokens.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TokenSamples } from '../../../../../src/engine/totem/ordering/token-samples.js'

type Round = readonly [ms: number, held: boolean]

/** Tokens, each with the time until the next one, and whether it is held back meanwhile. */
function samplesOf(rounds: readonly Round[]): TokenSamples {
  const samples = new TokenSamples()
  let now = 10
  for (const [ms, held] of rounds) {
    samples.add(now, 0, held)
    now += ms
  }
  samples.add(now, 0, false)
  return samples
}

describe('the measured token rotation time', () => {
  it('is unknown for an idle ring, which holds the token', () => {
    assert.equal(
      samplesOf([
        [501, true],
        [502, true],
      ]).rotationMs,
      0,
    )
    assert.equal(new TokenSamples().rotationMs, 0)
  })

  it('is the median of the rotations in which the token was not held', () => {
    // A message every now and then: the token goes round a few times, then waits for the next one.
    const rounds: Round[] = [501, 2, 2, 3, 240, 2, 3, 2, 501, 2, 3].map(ms => [ms, ms > 100])
    assert.equal(samplesOf(rounds).rotationMs, 2)
    assert.equal(samplesOf(Array(5).fill([700, false])).rotationMs, 700)
  })

  it('reflects heavy load after two slow rotations, but ignores a single lost token and held tokens', () => {
    const after = (...rounds: Round[]) => samplesOf([...Array(50).fill([2, false]), ...rounds]).currentRotationMs
    assert.equal(after([900, false]), 2)
    assert.equal(after([900, false], [800, false]), 800)
    assert.equal(after([900, true], [800, true]), 0)
  })

  it('is based on the last hundred rotations', () => {
    assert.equal(samplesOf([...Array(300).fill([9, false]), ...Array(100).fill([4, false])]).rotationMs, 4)
  })
})
