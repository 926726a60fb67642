import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Refusal, RefusalCause } from '../../../../src/runtime/observe/membership-record.js'
import { explainUnknownSenders } from '../../../../src/runtime/observe/refused-packets.js'

const refusal = (cause: RefusalCause, from: string): Refusal => ({ cause, from, count: 3, last: 0 })

describe('the diagnosis of rejected packets from unknown senders', () => {
  it('states that the senders are not in the nodelist, if the cluster has a nodelist', () => {
    const { summary, details } = explainUnknownSenders([refusal('key', '10.0.0.2')], true)
    assert.match(summary, /not in the node list/)
    assert.deepEqual(details, ['rejected 3 packets with another key, or damaged in transit, from 10.0.0.2'])
  })

  it('states why the senders cannot join, if the cluster has no nodelist', () => {
    const { summary } = explainUnknownSenders([refusal('key', '10.0.0.2')], false)
    assert.match(summary, /^The node at 10\.0\.0\.2 cannot join\. It uses another key, cipher or hash: .*\.$/)
    const many = explainUnknownSenders([refusal('version', '10.0.0.2'), refusal('version', '10.0.0.3')], false)
    assert.match(many.summary, /^Some nodes cannot join\. They use another protocol/)
  })
})
