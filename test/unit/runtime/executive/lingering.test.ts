// The token waits for a client that has just received a reply, for as long as that pays off.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LINGER_MS, Lingering } from '../../../../src/runtime/executive/lingering.js'

/** Each visit of the token brings an answer. */
class Visits {
  now = 0
  performed = 0
  /** How often a visit brings a second answer, to a request that leaves at once. */
  seconds = 0
  /** How long the program takes to ask again; Infinity if it does not. */
  answerMs = 0.05
  #asked = 0
  readonly #lingering = new Lingering({
    limitMs: LINGER_MS.embedded,
    haveAnswers: () => true,
    haveRequests: () => this.now >= this.#asked,
    performRequests: () => {
      this.performed++
      if (this.seconds === 0) return false
      this.seconds--
      this.#asked = this.now + this.answerMs
      return true
    },
    clock: () => {
      this.now += 0.01
      return this.now
    },
    cores: 2,
  })

  /** Returns how long the token waits in each of `count` visits. */
  come(count: number): readonly number[] {
    return Array.from({ length: count }, () => {
      const began = this.now
      this.#asked = began + this.answerMs
      this.#lingering.tokenCame()
      return Math.round((this.now - began) * 100) / 100
    })
  }
}

describe("briefly holding the Totem token to wait for a local client's next request", () => {
  it('lets a request that follows a reply be sent in the same token visit', () => {
    const visits = new Visits()
    for (const ms of visits.come(10)) assert.ok(ms >= 0.05 && ms < 0.1)
    assert.equal(visits.performed, 10)
  })

  it('accepts at most two requests of a fast client in one token visit', () => {
    const visits = new Visits()
    visits.seconds = 5
    for (const ms of visits.come(2)) assert.ok(ms >= 0.1 && ms < 0.2, `${ms}`)
    assert.equal(visits.performed, 4)
  })

  it('lets a wait that blocks last for only the rest of the limit', () => {
    let now = 0
    const waits: number[] = []
    new Lingering({
      limitMs: 1,
      haveAnswers: () => true,
      haveRequests: waitMs => {
        waits.push(waitMs)
        now += Math.min(waitMs, 0.75)
        return false
      },
      performRequests: () => assert.fail('there is no request'),
      clock: () => now,
      cores: 2,
    }).tokenCame()
    assert.deepEqual(waits, [1, 0.25])
  })

  it('happens less and less often for a client that sends no further request', () => {
    const visits = new Visits()
    visits.answerMs = Number.POSITIVE_INFINITY
    const waits = visits.come(1000).filter(ms => ms > 0)
    assert.ok(waits.every(ms => ms < 0.25))
    assert.ok(waits.length < 12, `${waits.length}`)
  })

  it('continues as long as a request usually arrives during the wait', () => {
    const visits = new Visits()
    visits.come(20)
    visits.answerMs = Number.POSITIVE_INFINITY
    visits.come(2)
    visits.answerMs = 0.05
    visits.come(10)
    assert.equal(visits.performed, 30)
  })
})
