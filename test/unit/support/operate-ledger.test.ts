// The verdicts of the campaign `operate` must notice each violation, and excuse only what the guide documents.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Ledger } from '../../support/operate/ledger.js'

/** Each write is named after the time of its acknowledgement. */
function ledgerWith(...times: number[]): Ledger {
  const ledger = new Ledger()
  for (const at of times) ledger.record('a', { kind: 'written', key: `${at}`, sentAt: at - 1, at })
  return ledger
}

function check(ledger: Ledger, ...keys: number[]): string {
  return ledger.check(new Set(keys.map(String)), 100).join()
}

describe('the history checker of the corosync-node operations tests', () => {
  it('finds a lost write, unless it was acknowledged only after the verifying read', () => {
    assert.equal(check(ledgerWith(10, 110), 10), '')
    assert.match(check(ledgerWith(10, 20), 10), /lost, such as 20$/)
  })

  it('tolerates lost writes only if they were made between a backup and the loss of the cluster', () => {
    const ledger = ledgerWith(10, 30, 50)
    ledger.fallBackTo(ledger.copy(20), 40)
    assert.match(check(ledger), /lost, such as 10,50$/)
  })

  it('requires a write that has survived a recovery to stay present', () => {
    const ledger = ledgerWith(30, 35)
    ledger.fallBackTo(ledger.copy(20), 40)
    assert.equal(check(ledger, 30), '')
    assert.match(check(ledger), /lost, such as 30$/)
  })

  it('finds two concurrent lock holders, and a fencing token that decreases', () => {
    const holdings = (...events: [client: string, fence: number, at: number][]): string => {
      const ledger = new Ledger()
      for (const [client, fence, at] of events) ledger.record(client, { kind: 'held', lock: 'x', fence, at })
      return check(ledger)
    }
    assert.equal(holdings(['a', 1, 10], ['a', 1, 20], ['b', 2, 30]), '')
    assert.match(holdings(['a', 1, 10], ['b', 2, 20], ['a', 1, 30]), /two holders/)
    assert.match(holdings(['a', 2, 10], ['b', 1, 20]), /has not risen/)
  })

  it('tolerates a lost lock only during an outage', () => {
    const ledger = new Ledger()
    ledger.beginOutage(20)
    ledger.endOutage(40)
    for (const at of [10, 30, 50]) ledger.record('a', { kind: 'failed', lock: 'x', error: `at ${at}`, at })
    assert.deepEqual(check(ledger).match(/at \d+/g), ['at 10', 'at 50'])
  })
})
