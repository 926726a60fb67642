import assert from 'node:assert/strict'
import { it } from 'node:test'
import { isBuiltInGroup } from '../../../../src/engine/services/cpg/shared-groups.js'

it("the groups of the library's services count as built in, and channels and other groups do not", () => {
  const builtIn = [
    'corosync-ts locks',
    'replicas of corosync-ts locks with leases',
    'sessions of corosync-ts with leases up to 60000',
    'servers of corosync-ts',
  ]
  const others = ['corosync-ts channel news', 'orders', 'replicas of ledger']
  assert.deepEqual([...builtIn, ...others].filter(isBuiltInGroup), builtIn)
})
