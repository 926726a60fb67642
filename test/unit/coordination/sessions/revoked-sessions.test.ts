// An ended session in the snapshots of a replica.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LockTable } from '../../../../src/coordination/locks/state.js'
import { FEATURE_LEVEL, V0_2_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { IGNORED, ServedMachine } from '../../../support/coordination/served-machine.js'

function replicaAt(level: number) {
  const { connected } = new ServedMachine(() => new LockTable(IGNORED), { level })
  const settings = { credentialId: '', credentialName: '', label: '', leaseMs: 1000, maxLeaseMs: 1000 }
  for (const id of [1, 2]) connected.sessions.apply({ kind: 'open', id, ...settings }, 1)
  return connected
}

describe('the revocation of a client session', () => {
  it('survives a snapshot, and is removed with the session', () => {
    const [first, second] = [replicaAt(FEATURE_LEVEL), replicaAt(FEATURE_LEVEL)]
    first.sessions.apply({ kind: 'revoke', id: 2 }, 1)
    second.restore(first.snapshot())
    const sessions = [1, 2].map(id => ({ id, epoch: 0, acknowledged: 0 }))
    assert.deepEqual(second.sessions.apply({ kind: 'renew', sessions }, 1), [1])
    second.sessions.apply({ kind: 'expire', sessions: [{ id: 2, renewals: 0 }] }, 1)
    assert.deepEqual([second.sessions.size, second.sessions.revoked], [1, []])
  })

  it('has no effect in an older cluster (below feature level 6)', () => {
    const replica = replicaAt(V0_2_LEVEL)
    assert.throws(() => replica.sessions.apply({ kind: 'revoke', id: 2 }, 1), RangeError)
    assert.deepEqual(replica.snapshot(), replicaAt(V0_2_LEVEL).snapshot())
  })
})
