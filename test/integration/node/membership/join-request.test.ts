// What a node that is not admitted logs while it waits, on real nodes.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { changingCluster, KEY } from '../../../support/library/changing-cluster.js'
import { WAIT_MS } from '../../../support/processes/eventually.js'
import { unless } from '../../../support/requirements.js'

describe('a joining node logs why it is waiting', { skip: unless('loopback network'), concurrency: true }, () => {
  for (const [condition, members, cause] of [
    ['its id is taken', [1], /node 1 is already running at 127\.0\.0\.1/],
    ['no member replies', [], /no reply; check that .* with the same key/],
  ] as const) {
    it(`if ${condition}`, async t => {
      const site = await changingCluster(t, { engine: 'dgram', memoryOnly: true, encryption: { key: KEY } })
      if (members.length > 0) await site.found(...members)
      const cancel = new AbortController()
      const log = ({ level, message }: { level: string; message: string }): void => {
        if (cause.test(message)) cancel.abort(new Error(`${level}: ${message}`))
      }
      await assert.rejects(site.join(2, { nodeId: 1, waitMs: WAIT_MS, signal: cancel.signal, log }), {
        message: /^warning: Waiting up to \d+ s to join the cluster of 127\.0\.0\.1: /,
      })
    })
  }
})
