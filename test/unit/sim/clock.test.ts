import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { describeRate, HostClock } from '../../../src/sim/clock.js'
import { fc } from '../../support/properties.js'

/** A day: no scenario is as long. */
const LONGEST_MS = 86_400_000
const offset = fc.integer({ min: 0, max: 1_000_000 })
const rate = fc.double({ min: 0.9, max: 1.1, noNaN: true })
const moment = fc.double({ min: 0, max: LONGEST_MS, noNaN: true })

describe('the clock of a simulated host', () => {
  it('converts a local deadline to a virtual time at which the deadline has just passed', () => {
    fc.assert(
      fc.property(offset, rate, moment, (offsetMs, perMs, local) => {
        const clock = new HostClock(offsetMs, perMs)
        const shown = clock.local(clock.virtual(local))
        assert.ok(shown >= local)
        assert.ok(shown - local < 1e-6)
      }),
    )
  })

  it('round-trips a virtual time within floating-point precision', () => {
    fc.assert(
      fc.property(offset, rate, moment, (offsetMs, perMs, virtual) => {
        const clock = new HostClock(offsetMs, perMs)
        assert.ok(Math.abs(clock.virtual(clock.local(virtual)) - virtual) < 1e-6)
      }),
    )
  })

  it('never goes backwards', () => {
    fc.assert(
      fc.property(offset, rate, moment, moment, (offsetMs, perMs, a, b) => {
        const clock = new HostClock(offsetMs, perMs)
        assert.ok(a > b || clock.local(a) <= clock.local(b))
      }),
    )
  })

  it('preserves infinite deadlines, and converts a past deadline to a past virtual time', () => {
    const clock = new HostClock(1000, 1.1)
    assert.equal(clock.virtual(Number.POSITIVE_INFINITY), Number.POSITIVE_INFINITY)
    assert.equal(clock.virtual(Number.NEGATIVE_INFINITY), Number.NEGATIVE_INFINITY)
    assert.ok(clock.virtual(0) < 0)
  })

  it('rejects a rate of zero or NaN', () => {
    assert.throws(() => new HostClock(0, 0), RangeError)
    assert.throws(() => new HostClock(0, Number.NaN), RangeError)
  })

  it('formats its drift in ppm', () => {
    assert.equal(describeRate(1.00025), '+250 ppm')
    assert.equal(describeRate(0.95), '-50000 ppm')
  })
})
