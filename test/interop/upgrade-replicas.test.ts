// Replicas of this build beside those of the previous release, in the model of the search of elections.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PREVIOUS_RELEASE, previousBuild } from '../support/releases/release.js'
import { loadCode } from '../support/replication/search/code.js'
import { DivergedCluster } from '../support/replication/search/diverged-cluster.js'
import { MODES } from '../support/replication/search/modes.js'
import { searchBounds } from '../support/replication/search/plan.js'

const releases = [await loadCode(previousBuild(PREVIOUS_RELEASE)), await loadCode()]
const NEW = 1

const SUBJECTS: Readonly<Record<string, string>> = {
  memory: 'in-memory replicas',
  durable: 'replicas on disk',
  maps: 'the map service',
  locks: 'the lock service',
  'c-daemon': 'the map service behind C daemons',
  quorum: "a service that follows the daemon's quorum",
  witness: 'replicas whose last node is a witness',
  voters: 'replicas on disk while nodes are added and removed',
  siblings: 'replicas of which two share a node',
  'new-disk': 'a service in which one replica may restart with an empty disk',
  'two-nodes': 'a service with two voters and one non-voter',
  'two-node-locks': 'the lock service on two nodes',
  'mixed-daemons': 'replicas behind both C daemons and our daemons',
  'c-siblings': 'replicas behind C daemons, two of which share a node',
  concurrent: 'replicas that all write at the same time',
  'memory-voters': 'in-memory replicas while nodes are added and removed',
  'first-witness': 'replicas whose first node is a witness',
  'direct-maps': 'the map service (on the fast path)',
  'direct-locks': 'the lock service (on the fast path)',
  'direct-quorum': "a service that follows the daemon's quorum (on the fast path)",
  'direct-two-nodes': 'a service with two voters and one non-voter (on the fast path)',
  'direct-voters': 'replicas while nodes are added and removed (on the fast path)',
  'direct-new-disk': 'a service in which one replica may lose its disk (on the fast path)',
}

describe(`in a cluster that mixes this release with ${PREVIOUS_RELEASE}`, () => {
  it('replicas of each release commit writes that the other release acknowledges, even after a rollback', () => {
    const cluster = new DivergedCluster(releases, MODES.maps).stop([1, 2]).start([1], NEW).write(3, 'b').write(1, 'c')
    cluster.start([2], NEW).stop([3]).start([3], NEW).stop([1]).write(2, 'd').stop([3]).start([3]).write(3, 'e')
    assert.equal(cluster.acknowledged, 'bcde')
  })

  for (const [name, mode] of Object.entries(MODES)) {
    it(`no single fault or restart loses a write to ${SUBJECTS[name] ?? name}`, () => {
      assert.equal(searchBounds(mode, releases, 'running', { faults: 1 }), undefined)
    })
  }
})
