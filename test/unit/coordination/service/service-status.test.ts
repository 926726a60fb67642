import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { replicaReadiness, replicaStatus } from '../../../../src/coordination/service/service-status.js'
import type { ReplicaDriver } from '../../../../src/replication/driver.js'

/** The reasons of the health check and of `ready()`, on a node that has the state. Nodes 1 to 3 must vote. */
function reasons(
  nodeId: number,
  running: number[],
  voters: number[],
  isCommitted = true,
  stalledVoters: number[] = [],
) {
  const missingVoters = voters.filter(id => !running.includes(id))
  const driver = {
    algorithm: { state: 'active', control: {}, voters, members: running.map(id => ({ nodeId: id })) },
    status: {
      isReady: true,
      isDurable: true,
      missingVoters,
      stalledVoters,
      settledVoters: isCommitted ? voters : undefined,
    },
  } as unknown as ReplicaDriver<unknown>
  const expected = { nodeId, voters: [1, 2, 3], mustStore: true }
  return `${replicaReadiness(driver, expected).notReadyReason ?? 'ok'}; ${replicaStatus('maps', driver, expected).notReadyReason ?? 'ok'}`
}

describe('the readiness of a coordination service', () => {
  it('is not reported on a new voter until its addition is committed', () => {
    assert.match(reasons(3, [1, 2, 3], [1, 2]), /^(.*not a voter yet); \1$/)
    assert.match(reasons(3, [1, 2, 3], [1, 2, 3], false), /^(.*not committed yet); \1$/)
    assert.equal(reasons(3, [1, 2, 3], [1, 2, 3]), 'ok; ok')
  })

  it('does not require a non-voter, or a node that has never run, to become a voter first', () => {
    assert.equal(reasons(4, [1, 2, 3, 4], [1, 2, 3]), 'ok; ok')
    assert.equal(reasons(1, [1, 2], [1, 2]), 'ok; ok')
  })

  it("ignores the other nodes' replicas, except in the check whether a node is safe to stop", () => {
    assert.match(reasons(1, [1, 2, 3], [1, 2]), /^ok; node 3 must vote/)
    assert.match(reasons(1, [1, 2], [1, 2, 3]), /^ok; node 3 must store .*, but no replica runs on node 3$/)
    assert.match(reasons(1, [1, 2, 3], [1, 2, 3], true, [3]), /^ok; node 3 must store/)
  })
})
