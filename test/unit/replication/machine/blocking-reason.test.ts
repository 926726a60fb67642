// The reason why replicas commit nothing names the cause, and offers a forced recovery only as the last resort.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { toBlockingReason } from '../../../../src/replication/machine/blocking-reason.js'

const ALL = { ring: [1, 2, 3], replicas: [1, 2, 3], excluded: [] }
const KINDS = ['voters', 'memory', 'nodes', 'witness', 'damaged', 'disk'] as const

describe('the reported reason why commits are blocked', () => {
  it('names an unresponsive process, rather than a problem that might vanish once that process responds', () => {
    const text = 'the process on node 1 does not answer: check whether it is busy, blocked or stopped'
    const busy = { kind: 'answers', nodes: [1], text }
    assert.deepEqual(toBlockingReason({ kind: 'memory', nodes: [1, 3], silent: [1] }, ALL), busy)
    for (const kind of KINDS) assert.deepEqual(toBlockingReason({ kind, nodes: [1] }, { ...ALL, excluded: [1] }), busy)
  })

  it('distinguishes a stopped node, a stopped process and a restarted replica', () => {
    const { text } = toBlockingReason(
      { kind: 'memory', nodes: [1, 2, 3] },
      { ring: [2, 3, 4], replicas: [3, 4], excluded: [] },
    )
    assert.equal(
      text,
      'node 3 restarted without the state or had not finished joining, ' +
        'and acknowledged writes may exist only on nodes 1 2: ' +
        'start or reconnect node 1 and check that the process with the replica is running on node 2',
    )
  })

  it('suggests a forced recovery only if all replicas are present', () => {
    for (const kind of KINDS) {
      for (const isOutOfSync of [false, true]) {
        const { text } = toBlockingReason({ kind, nodes: [1] }, { ring: [2], replicas: [2], excluded: [], isOutOfSync })
        assert.match(text, /start or reconnect node 1$/)
        assert.doesNotMatch(text, /forceRecovery/)
      }
    }
    for (const kind of ['memory', 'witness', 'replaced'] as const) {
      assert.match(toBlockingReason({ kind, nodes: [1, 3] }, ALL).text, /call forceRecovery\(\)$/)
    }
  })
})
