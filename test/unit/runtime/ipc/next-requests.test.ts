import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AWAIT_MS, EXPECTED_MAX, NextRequests, STAY_MS } from '../../../../src/runtime/ipc/next-requests.js'

const STEP_MS = 0.001

class Program {
  isExpected = false
  requestAt: number
  readonly #now: () => number

  constructor(now: () => number, requestAt = Number.POSITIVE_INFINITY) {
    this.#now = now
    this.requestAt = requestAt
  }

  get hasRequest() {
    return this.#now() >= this.requestAt
  }
}

/** A clock that moves with every look, on a machine that has a spare core or not. */
function createStage({ isSpare = true, start = 0 } = {}) {
  let now = start
  const look = () => now
  const clock = () => {
    now += STEP_MS
    return now
  }
  const next = new NextRequests<Program>({ isThere: () => isSpare })
  const taken: Program[] = []
  const collect = () => next.collect(program => taken.push(program))
  return { next, look, clock, taken, collect }
}

describe("busy polling for an IPC client's next request after a response", () => {
  it('serves a request that arrives within the polling time', () => {
    const { next, look, clock, taken, collect } = createStage()
    const program = new Program(look, AWAIT_MS / 2)
    next.expectAfterAnswer(program)
    assert.equal(next.await(clock, collect), true)
    assert.deepEqual(taken, [program])
    assert.equal(program.isExpected, false)
  })

  it('leaves a late request to the event loop', () => {
    const { next, look, clock, taken, collect } = createStage()
    const program = new Program(look)
    next.expectAfterAnswer(program)
    assert.equal(next.await(clock, collect), false)
    assert.ok(look() >= AWAIT_MS)
    assert.equal(program.isExpected, false)
    program.requestAt = 0
    assert.equal(next.areThere, false)
    assert.deepEqual(taken, [])
  })

  it('is skipped without a spare CPU core', () => {
    const { next, look, clock, collect } = createStage({ isSpare: false })
    next.expectAfterAnswer(new Program(look, 0))
    assert.equal(next.await(clock, collect), false)
    assert.ok(look() < AWAIT_MS)
  })

  it('backs off when requests never arrive in time', () => {
    const { next, look, clock, collect } = createStage()
    let waits = 0
    for (let i = 0; i < 100; i++) {
      const before = look()
      next.expectAfterAnswer(new Program(look))
      next.await(clock, collect)
      if (look() - before >= AWAIT_MS) waits++
    }
    assert.equal(waits, 6)
  })

  it('is suspended periodically, so that the thread can sleep', () => {
    const { next, look, clock, collect } = createStage({ start: 99 })
    next.expectAfterAnswer(new Program(look, 0))
    assert.equal(next.await(clock, collect), false)
  })

  it('yields to the event loop even if requests keep arriving', () => {
    const { next, look, clock } = createStage()
    const program = new Program(look, 0)
    next.expectAfterAnswer(program)
    const answer = () => next.collect(found => next.expectAfterAnswer(found))
    assert.equal(next.await(clock, answer), true)
    assert.ok(look() >= STAY_MS && look() < 2 * STAY_MS)
    assert.equal(program.isExpected, true)
  })
})

describe("polling for an IPC client's next request after an event was sent to that client", () => {
  it('finds a request before the event loop reports it', () => {
    const { next, look, taken, collect } = createStage()
    const [quiet, prompt] = [new Program(look), new Program(look, 0)]
    next.expect(quiet)
    next.expect(prompt)
    assert.equal(next.areThere, true)
    collect()
    assert.deepEqual(taken, [prompt])
    assert.equal(next.areThere, false)
    assert.equal(quiet.isExpected, true)
  })

  it('does not spin while it waits for a request', () => {
    const { next, look, clock, collect } = createStage()
    next.expect(new Program(look, 0))
    assert.equal(next.await(clock, collect), false)
    assert.equal(look(), 0)
  })

  it('is limited to a maximum number of clients', () => {
    const { next, look } = createStage()
    const programs = Array.from({ length: EXPECTED_MAX + 1 }, () => new Program(look))
    for (const program of programs) next.expect(program)
    assert.equal(programs.filter(program => program.isExpected).length, EXPECTED_MAX)
  })
})
