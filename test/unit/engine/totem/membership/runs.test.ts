import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createCommitToken, createRingId, EMPTY_NOTES, type Join } from '../../../../../src/base/wire/generation.js'
import { RUN_ID_MIN } from '../../../../../src/base/wire/run-id.js'
import { fillCommitEntry, isComplete, proposeRing } from '../../../../../src/engine/totem/membership/commit-token.js'
import { joinBytes } from '../../../../support/engine/formed-ring.js'
import { FAST, RingNetwork } from '../../../../support/engine/ring-network.js'

const PRESENT = RUN_ID_MIN + 3
const EARLIER = RUN_ID_MIN + 99
const hashOf = (byte: number): Uint8Array => new Uint8Array(16).fill(byte)
const STALE_HASH = hashOf(99)

/** A ring of the nodes 1, 2 and 3, seen from 1. Node 3 has this run id. */
function ringWith(runId: number | undefined) {
  const network = new RingNetwork({
    parameters: { ...FAST, usesDeathNotices: true },
    run: nodeId => ({
      runId: nodeId === 3 ? runId : RUN_ID_MIN + nodeId,
      deathNotice: { hash: hashOf(nodeId), setRecipients() {} },
    }),
  })
  const { ring, events } = [1, 2, 3].map(nodeId => network.start(nodeId))[0]!
  network.run(2000)
  const inject = (join: Partial<Join>, ms: number): void => {
    network.inject(joinBytes({ systemFrom: 3, ...join }), 1)
    network.run(ms)
  }
  /** Delivers a join of another run of 3, whose number is `ahead` of the ring's. */
  const injectJoin = (runId: number | undefined, ahead: number, ms: number): void => {
    const deathNotice = { hash: STALE_HASH, isNotified: false, ...(runId && { runId }) }
    inject({ procList: [1, 2, 3], ringSeq: ring.ring.seq + ahead, notes: { ...EMPTY_NOTES, deathNotice } }, ms)
  }
  return { network, ring, events, inject, injectJoin }
}

describe('a leave message of a member', () => {
  function provesExit(inRing: number | undefined, runId: number | undefined, ahead: number, procList = [1, 2]) {
    const { network, ring, events, inject } = ringWith(inRing)
    network.kill(3)
    ring.forceGather(network.now)
    inject({ leave: true, runId, procList, failedList: [3], ringSeq: ring.ring.seq + ahead }, 10 * FAST.tokenTimeoutMs)
    assert.deepEqual(ring.members, [1, 2])
    return !events.findLast(event => event.kind === 'membershipFormed')!.unannounced.includes(3)
  }

  it('proves the exit if it names the run in the ring, whatever its ring', () => {
    for (const ahead of [-4, 0, 1000]) assert.ok(provesExit(PRESENT, PRESENT, ahead))
    assert.ok(provesExit(PRESENT, PRESENT, 4, []))
  })

  it('proves nothing if it names another run, or if only one of the two has an id', () => {
    for (const ahead of [0, 1000]) {
      assert.ok(!provesExit(PRESENT, EARLIER, ahead))
      assert.ok(!provesExit(PRESENT, undefined, ahead))
      assert.ok(!provesExit(undefined, EARLIER, ahead))
    }
  })

  it('is judged by its ring number if neither has an id', () => {
    assert.deepEqual(
      [-4, 0].map(ahead => provesExit(undefined, undefined, ahead)),
      [false, true],
    )
  })
})

describe('a death notice of an earlier run, after a delayed join with a higher ring number', () => {
  it('is ignored, whichever of the two runs has an id', () => {
    for (const inRing of [PRESENT, undefined]) {
      for (const runId of [EARLIER, undefined]) {
        const { network, ring, events, injectJoin } = ringWith(inRing)
        network.kill(3)
        injectJoin(runId, 1000, 1)
        ring.deathNotice(network.now, 3, STALE_HASH)
        assert.deepEqual(
          events.filter(({ kind }) => kind.startsWith('deathNotice')),
          [],
          `${inRing} and ${runId}`,
        )
      }
    }
  })
})

describe('a join of an earlier run that arrives while a ring is installed', () => {
  it('does not make the next join of the member look like a restart', () => {
    const { network, ring, events, injectJoin } = ringWith(PRESENT)
    ring.forceGather(network.now)
    while (ring.state !== 'recovery') network.run(0.1)
    injectJoin(EARLIER, -8, 1000)
    ring.forceGather(network.now)
    network.run(1000)
    assert.deepEqual(
      events.filter(({ kind }) => kind === 'memberRestarted'),
      [],
    )
  })
})

describe('a complete commit token', () => {
  it('is refused if an earlier run of this node has filled in its entry', () => {
    const token = createCommitToken()
    proposeRing(token, [3], 3, 5)
    fillCommitEntry(token, createRingId(), 0, 0, 0, EARLIER)
    token.memberIndex++
    const accepts = (runId: number | undefined): boolean => isComplete(token, [3], 3, createRingId(), runId)
    assert.deepEqual([EARLIER, PRESENT, undefined].map(accepts), [true, false, false])
  })
})
