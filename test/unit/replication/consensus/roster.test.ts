// Which replicas a view admits: the current ones, and not earlier ones with the same addresses.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Roster } from '../../../../src/replication/consensus/confirmed/roster.js'

const replica = (nodeId: number, incarnation = nodeId) => ({ nodeId, pid: 7, incarnation, isSafe: true })

describe('the membership view of a replica', () => {
  it('includes replicas that joined earlier, even if the ring change is reported before the group membership', () => {
    const roster = new Roster()
    roster.ringChanged()
    roster.update([1, 2, 3].map(node => replica(node)))
    assert.deepEqual(roster.admit([replica(1), replica(2)]), [replica(1), replica(2)])
  })

  it('excludes a replica whose address has been taken over by a new incarnation', () => {
    const roster = new Roster()
    roster.update([replica(1), replica(2)])
    roster.ringChanged()
    roster.update([replica(1)])
    roster.update([replica(1), replica(2)])
    assert.deepEqual(roster.admit([replica(1), replica(2)]), [replica(1)])
    roster.heard(replica(2, 9))
    assert.deepEqual(roster.admit([replica(2), replica(2, 9)]), [replica(2, 9)])
  })
})
