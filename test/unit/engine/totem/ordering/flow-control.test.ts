import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createOrfToken, type OrfToken } from '../../../../../src/base/wire/generation.js'
import { FlowControl } from '../../../../../src/engine/totem/ordering/flow-control.js'
import { SORT_QUEUE_SIZE } from '../../../../../src/engine/totem/ordering/sort-queue.js'

const WINDOW = 50
const MAX = 17
const LIMITS = { windowSize: WINDOW, maxMessages: MAX, windowOffer: 0 }

function token(fields: Partial<OrfToken>): OrfToken {
  return Object.assign(createOrfToken(), fields)
}

/** A member that sent `transmitted` and had `backlog` waiting at its last visit. */
function flowAfter(transmitted: number, backlog: number): FlowControl {
  const flow = new FlowControl(LIMITS)
  const last = token({})
  flow.allowance(last, backlog)
  flow.account(last, transmitted)
  return flow
}

describe('the number of messages that a node may send per token visit', () => {
  it('is max_messages on a quiet ring', () => {
    assert.equal(flowAfter(0, 0).allowance(token({}), 0), MAX)
    assert.equal(flowAfter(0, 0).allowance(token({ fcc: WINDOW - MAX }), 0), MAX)
  })

  it('is limited to the remaining room in the window', () => {
    assert.equal(flowAfter(0, 0).allowance(token({ fcc: WINDOW - MAX + 1 }), 0), MAX - 1)
    assert.equal(flowAfter(0, 0).allowance(token({ fcc: WINDOW - 1 }), 0), 1)
    assert.equal(flowAfter(0, 0).allowance(token({ fcc: WINDOW }), 0), 0)
  })

  it("is not reduced when the token's fcc exceeds the window, because the unsigned subtraction wraps around", () => {
    assert.equal(flowAfter(0, 0).allowance(token({ fcc: WINDOW + 1 }), 0), MAX)
  })

  it("is the node's share of the window, in proportion to its backlog", () => {
    // The others have 90 waiting, this one had 10 and has 10: 50 * 10 / 100.
    assert.equal(flowAfter(0, 10).allowance(token({ backlog: 100 }), 10), 5)
    // 50 * 10 / 110, rounded down.
    assert.equal(flowAfter(0, 10).allowance(token({ backlog: 110 }), 10), 4)
  })

  it("is computed from a total backlog in which the node's current backlog replaces its previous one", () => {
    // 100 + 60 - 10 = 150: 50 * 10 / 150.
    assert.equal(flowAfter(0, 10).allowance(token({ backlog: 100 }), 60), 3)
  })

  it('is not limited by a share of the window that rounds to zero', () => {
    assert.equal(flowAfter(0, 1).allowance(token({ backlog: 1000 }), 1), MAX)
    assert.equal(flowAfter(0, 0).allowance(token({ backlog: 1000 }), 500), MAX)
  })

  it('is not limited if the total backlog in the token underflows or is zero', () => {
    // 0 + 5 - 20 wraps to nearly 2^32: the share is 0, which does not limit.
    assert.equal(flowAfter(0, 20).allowance(token({ backlog: 0 }), 5), MAX)
    // 15 + 5 - 20 is 0: no division.
    assert.equal(flowAfter(0, 20).allowance(token({ backlog: 15 }), 5), MAX)
  })
})

describe('the fcc and backlog fields of the token', () => {
  it("change by the difference from the node's previous contribution", () => {
    const flow = flowAfter(10, 30)
    const next = token({ fcc: 25, backlog: 40 })
    flow.allowance(next, 20)
    flow.account(next, 4)
    assert.equal(next.fcc, 25 + 4 - 10)
    assert.equal(next.backlog, 40 + 20 - 30)
    const last = token({ fcc: next.fcc, backlog: next.backlog })
    flow.allowance(last, 0)
    flow.account(last, 0)
    assert.equal(last.fcc, 15)
    assert.equal(last.backlog, 10)
  })

  it('wrap around below zero', () => {
    const flow = flowAfter(10, 30)
    const next = token({ fcc: 3, backlog: 7 })
    flow.allowance(next, 0)
    flow.account(next, 0)
    assert.equal(next.fcc, 2 ** 32 - 7)
    assert.equal(next.backlog, 2 ** 32 - 23)
  })

  it('start from zero on a new ring', () => {
    const flow = flowAfter(10, 30)
    flow.begin(LIMITS, 0, 3)
    const first = token({})
    assert.equal(flow.allowance(first, 2), MAX)
    flow.account(first, 2)
    assert.equal(first.fcc, 2)
    assert.equal(first.backlog, 2)
  })
})

describe('a negotiated flow control window', () => {
  const offering = { ...LIMITS, windowOffer: 300 }

  /** On a ring of four that uses this much of a window of 300. */
  function using(size: number): FlowControl {
    const flow = new FlowControl(offering)
    flow.begin(offering, 300, 4)
    flow.adaptive!.size = size
    return flow
  }

  it('starts at the configured size', () => {
    const flow = new FlowControl(offering)
    flow.begin(offering, 300, 4)
    assert.equal(flow.allowance(token({}), 0), MAX)
    assert.equal(flow.allowance(token({ fcc: WINDOW - 12 }), 0), 12)
  })

  it('is shared among the members in the same way as a configured window', () => {
    assert.equal(using(300).allowance(token({}), 0), 100)
    assert.equal(using(300).allowance(token({ fcc: 260 }), 0), 40)
    assert.equal(using(120).allowance(token({}), 0), 40)
  })

  it("guarantees a minimum share to a member whose own window has shrunk more than the others'", () => {
    for (const fcc of [WINDOW, 100, 200]) assert.equal(using(WINDOW).allowance(token({ fcc }), 5), 10)
  })

  it('is never exceeded to give a member its minimum share', () => {
    assert.equal(using(WINDOW).allowance(token({ fcc: 297 }), 5), 3)
  })

  it('allows a node with little traffic at least as many messages as the configured window would', () => {
    for (const backlog of [1, 10, 45, 60, 200, 1000]) {
      const allowed = [new FlowControl(LIMITS), using(WINDOW), using(300)].map(flow => {
        const passing = token({ fcc: MAX, backlog: 2800 })
        flow.allowance(passing, backlog)
        flow.account(passing, 1)
        return flow.allowance(passing, backlog)
      })
      assert.equal(Math.min(...allowed), allowed[0], `${backlog} messages: ${allowed}`)
    }
  })

  it('is ignored if it is smaller than any size that a node can advertise', () => {
    const flow = new FlowControl(offering)
    flow.begin(offering, 3, 3)
    assert.equal(flow.allowance(token({}), 0), MAX)
  })
})

describe('the sequence number limit that protects the sort queue', () => {
  const flow = new FlowControl(LIMITS)
  const room = SORT_QUEUE_SIZE - MAX - WINDOW

  it('stops new messages once it is reached', () => {
    assert.equal(flow.limitToWindow(MAX, 100, token({ seq: 100 + room })), MAX)
    assert.equal(flow.limitToWindow(MAX, 100, token({ seq: 100 + room + 1 })), 0)
  })

  it('is reached earlier by a node that may send more messages per token visit', () => {
    assert.equal(flow.limitToWindow(1, 100, token({ seq: 100 + room + MAX - 1 })), 1)
    assert.equal(flow.limitToWindow(1, 100, token({ seq: 100 + room + MAX })), 0)
  })

  it('wraps around with the sequence numbers', () => {
    const released = 2 ** 32 - 100
    assert.equal(flow.limitToWindow(MAX, released, token({ seq: room - 100 })), MAX)
    assert.equal(flow.limitToWindow(MAX, released, token({ seq: room - 99 })), 0)
    assert.equal(flow.limitToWindow(MAX, released, token({ seq: 2 ** 32 - 1 })), MAX)
  })
})
