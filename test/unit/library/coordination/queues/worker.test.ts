// How a worker ends without `stop`. worker-behaviour.ts has the tests that run on each store.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { queuesOf } from '../../../../../src/library/coordination/queues/replica.js'
import { ClusterError } from '../../../../../src/library/core/errors.js'
import { createTestCluster } from '../../../../../src/testing.js'

it('a worker ends with an error if access is denied, and without one if the cluster closes', async t => {
  const log: string[] = []
  await using cluster = await createTestCluster({ nodes: 1, log: ({ message }) => log.push(message) })
  const node = cluster.node(1)
  const start = () => node.queue('q').work(() => {})
  const denied = new ClusterError(CsError.ACCESS, 'denied')
  t.mock.method(queuesOf(node).service, 'take', () => Promise.reject(denied), { times: 1 })
  await assert.rejects(start().stopped, denied)
  assert.match(log.join(), /'q' has stopped: ClusterError: denied/)
  const worker = start()
  await cluster.advance(0)
  await node.close()
  await worker.stopped
  assert.throws(start, /closed/)
})
