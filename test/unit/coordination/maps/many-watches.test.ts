// What a write costs beside watches that it does not match.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CallSession, type CallSessionOptions } from '../../../../src/connection/call-protocol/session.js'
import { CallStream } from '../../../../src/coordination/calls/streams.js'
import { COORDINATION_CALLS } from '../../../../src/coordination/calls/table.js'
import { PROGRESS_MS, PROGRESS_WATCHES } from '../../../../src/coordination/calls/watch-progress.js'
import { clearCommand } from '../../../../src/coordination/maps/commands.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { MapWatcher } from '../../../../src/coordination/maps/watchers.js'
import { createTestCluster } from '../../../../src/testing/test-cluster.js'
import { ownerOn, TimedMaps } from '../../../support/coordination/timed-maps.js'

describe('many watches of one map', () => {
  it('are each processed only for the changes that match their key prefix', async t => {
    const maps = new TimedMaps()
    for (const prefix of ['', 'a', 'ab', 'ab', 'abc', 'b']) maps.watch(undefined, prefix)
    const { mock } = t.mock.method(MapWatcher.prototype, 'changed')
    maps.set('ab', 1, { isEphemeral: true })
    maps.table.left([ownerOn(1)])
    maps.set('b', 1)
    maps.apply(clearCommand('m'))
    await maps.watchers.backlog.delivered('m')
    const visited = mock.calls.map(call => `/${(call.this as MapWatcher<unknown>).request.prefix}`)
    assert.equal(visited.join(' '), '/ /a /ab /ab / /a /ab /ab / /b / /b')
  })

  it('get few progress notifications while writes are rare, and can all resume after many writes', async t => {
    const cluster = await createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    const node = cluster.node(1)
    const session = new CallSession({ cluster: node } as unknown as CallSessionOptions)
    const call = { session, signal: new AbortController().signal }
    const watch = (_: unknown, i: number) =>
      COORDINATION_CALLS['map.watch']!({ map: 'm', prefix: `${i}/`, progress: true }, call)
    await cluster.advanceUntil(Promise.all(Array.from({ length: 300 }, watch)))
    const { mock } = t.mock.method(CallStream.prototype, 'progress')
    const write = (map: string, bytes: number) =>
      cluster.advanceUntil(node.map(map, { bytes: true }).set('k', new Uint8Array(bytes)))
    await write('m', 1)
    await cluster.advance(2 * PROGRESS_MS)
    assert.equal(mock.callCount(), 2 * PROGRESS_WATCHES.min)
    for (let i = 0; i < 3; i++) await write('other', 500_000)
    await cluster.advance(PROGRESS_MS)
    const { machine } = mapsOf(node).replica
    assert.deepEqual(
      mock.calls.map(each => each.arguments[0]),
      Array(300).fill(machine.revisionOf('m')),
    )
  })
})
