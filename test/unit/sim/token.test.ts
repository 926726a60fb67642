import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Process } from '../../../src/sim/checker/model.js'
import { quietOf } from '../../../src/sim/checker/rest.js'
import { QUIET_NETWORK } from '../../../src/sim/network.js'
import { SHORT_TIMERS } from '../../../src/sim/scenario.js'
import { RING, Rotation } from '../../support/sim/rotation.js'

/** The rules of the token that were broken; one of its rings is installed twice, which C3 would not have. */
function violated(write: (rotation: Rotation, first: Process, second: Process) => void): string[] {
  const rotation = new Rotation()
  write(rotation, rotation.members[0]!, rotation.members[1]!)
  return [...new Set(rotation.checker.violations.map(violation => violation.property))].filter(property =>
    property.startsWith('T'),
  )
}

describe("the simulator's token checker", () => {
  it('accepts a run in which messages are sent, received, retransmitted and released', () => {
    const found = violated((rotation, first, second) => {
      const seq = rotation.multicast(first)
      for (let visits = 1; visits < SHORT_TIMERS.missCountConst; visits++) {
        rotation.visit(second, 0)
        rotation.visit(first)
      }
      rotation.accept(second)
      rotation.send(second, 0, 0, rotation.request(seq))
      rotation.accept(first)
      rotation.send(first, seq, seq, { retransmitCount: 0 }, 1)
      rotation.checker.delivered(second.index, RING, seq, 1, seq)
      rotation.token.aru = seq
      for (const process of [second, first, second, first]) rotation.visit(process)
      rotation.accept(second)
      rotation.tokens.released(second, seq)
    })
    assert.deepEqual(found, [])
  })

  it('resets its state for a ring id that is reused after all members have left', () => {
    const found = violated((rotation, first, second) => {
      rotation.multicast(first)
      rotation.visit(second)
      for (const process of rotation.members) rotation.checker.end(process.index)
      const again = rotation.start(1)
      rotation.token.tokenSeq = 0
      rotation.token.seq = 0
      rotation.visit(again)
    })
    assert.deepEqual(found, [])
  })
})

describe("the simulator's token checker detects", () => {
  it('a token that is accepted by two nodes (T1)', () => {
    const found = violated((rotation, first, second) => {
      rotation.visit(first)
      rotation.accept(second)
      rotation.accept(first)
    })
    assert.deepEqual(found, ['T1'])
  })

  it('a token that is forwarded with an unchanged token sequence number (T1)', () => {
    const found = violated((rotation, first) => {
      rotation.accept(first)
      rotation.send(first, 0, 0, { tokenSeq: 0 })
    })
    assert.deepEqual(found, ['T1'])
  })

  it('a token whose message sequence number decreases (T2)', () => {
    const came = violated((rotation, first, second) => {
      rotation.multicast(first)
      rotation.accept(second, { seq: 0 })
    })
    assert.deepEqual(came, ['T2'])
    const left = violated((rotation, first, second) => {
      rotation.multicast(first)
      rotation.accept(second)
      rotation.send(second, 0, 0, { seq: 0 })
    })
    assert.deepEqual(left, ['T2'])
  })

  it('an aru above the highest sequence number (T3)', () => {
    const found = violated((rotation, first) => {
      rotation.accept(first, { seq: 5 })
      rotation.send(first, 5, 4)
    })
    assert.deepEqual(found, ['T3'])
  })

  it('messages that are freed from the retransmit buffer too early (T4)', () => {
    const early = violated((rotation, first, second) => {
      const seq = rotation.multicast(first)
      rotation.visit(second)
      rotation.accept(first, { aru: seq })
      rotation.tokens.released(first, seq)
    })
    assert.deepEqual(early, ['T4'])
    const undelivered = violated((rotation, first, second) => {
      const seq = rotation.multicast(first)
      rotation.token.aru = seq
      for (const process of [second, first, second]) rotation.visit(process)
      rotation.tokens.released(second, seq)
    })
    assert.deepEqual(undelivered, ['T4'])
    const missing = violated((rotation, first, second) => {
      const seq = rotation.multicast(first)
      rotation.visit(second, 0)
      rotation.token.aru = seq
      rotation.visit(first)
      rotation.visit(second, 0)
      rotation.accept(first)
      rotation.tokens.released(first, seq)
    })
    assert.deepEqual(missing, ['T4'])
  })

  it('too many messages in one token visit, or in one rotation (T5)', () => {
    const visit = violated((rotation, first) => {
      rotation.accept(first)
      rotation.send(first, 0, 0, {}, SHORT_TIMERS.maxMessages + 1)
    })
    assert.deepEqual(visit, ['T5'])
    const rotation = violated((rotation, first) => {
      rotation.accept(first)
      rotation.send(first, 0, 0, { fcc: SHORT_TIMERS.windowSize + 1 })
    })
    assert.deepEqual(rotation, ['T5'])
  })

  it('a token with too many retransmit requests, or with a request for another ring (T6)', () => {
    const many = violated((rotation, first) => {
      rotation.accept(first)
      rotation.send(first, 0, 0, { retransmitCount: 31 })
    })
    assert.deepEqual(many, ['T6'])
    const foreign = violated((rotation, first) => {
      for (let visits = 1; visits < SHORT_TIMERS.missCountConst; visits++) {
        rotation.accept(first, { seq: 1 })
        rotation.send(first, 0, 0)
      }
      rotation.accept(first)
      rotation.send(first, 0, 0, rotation.request(1, 4))
    })
    assert.deepEqual(foreign, ['T6'])
  })

  it('a retransmit request for a message that was never sent (T6, T7)', () => {
    const found = violated((rotation, first) => {
      rotation.accept(first)
      rotation.send(first, 0, 0, rotation.request(1))
    })
    assert.deepEqual(found, ['T6', 'T7'])
  })

  it('a retransmit request that is made before the message has been missing for miss_count_const token visits (T7)', () => {
    const found = violated((rotation, first) => {
      for (let visits = 2; visits < SHORT_TIMERS.missCountConst; visits++) {
        rotation.accept(first, { seq: 1 })
        rotation.send(first, 0, 0)
      }
      rotation.accept(first)
      rotation.send(first, 0, 0, rotation.request(1))
    })
    assert.deepEqual(found, ['T7'])
  })
})

describe("the simulator's traffic limit for an idle ring", () => {
  const totem = { ...SHORT_TIMERS, holdMs: 50, mergeMs: 100, tokenRetransmitMs: 70 }
  const cluster = { hosts: 3, members: 3, fastest: 1 }

  it('allows one token rotation per hold time, plus merge detect messages', () => {
    const quiet = quietOf(totem, QUIET_NETWORK, cluster)
    assert.equal(quiet.watchMs, 500)
    assert.equal(quiet.datagramsMax, 11 * 3 + 6 * 2)
  })

  it('allows token retransmissions if a rotation outlasts the retransmit timeout', () => {
    const quiet = quietOf(totem, { ...QUIET_NETWORK, delayMs: 10 }, cluster)
    assert.equal(quiet.datagramsMax, (11 + 9) * 3 + 6 * 2)
  })

  it('allows the probes that members send to nodes outside the ring', () => {
    const quiet = quietOf({ ...totem, tokenTimeoutMs: 100, consensusMs: 100 }, QUIET_NETWORK, {
      ...cluster,
      members: 2,
    })
    assert.equal(quiet.datagramsMax, 11 * 2 + (6 + 2 * 41) * 2)
  })
})
