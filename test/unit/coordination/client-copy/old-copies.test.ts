import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClientFeed } from '../../../../src/coordination/client-copy/client-feed.js'
import { clearCommand, clearPrefixCommand } from '../../../../src/coordination/maps/commands.js'
import { decodeFrame } from '../../../../src/coordination/server-connection/server-frames.js'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { ownerOn, TimedMaps } from '../../../support/coordination/timed-maps.js'
import { fakeCluster } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'

/** The last frame that a client of this level gets for the command of another client. */
function frameFor(level: number, command: Uint8Array): string | undefined {
  const frames: Uint8Array[] = []
  const write = (frame: Uint8Array) => frames.push(frame)
  const socket = { on() {}, cork() {}, uncork() {}, writable: true, writableLength: 0, write }
  const replica = {
    machine: new TimedMaps(FEATURE_LEVEL).table,
    level: FEATURE_LEVEL,
    violations: { count: 0 },
    cluster: fakeCluster(new FakeCpg(), 1).cluster,
    stateTime: 0,
    now: () => undefined,
  }
  new ClientFeed({ socket, replica, self: ownerOn(1), level, onBehind() {} } as never).applied(ownerOn(2), 0, command)
  return decodeFrame(frames.at(-1)!.subarray(4))?.kind
}

describe('a client of the previous release with a copy of the maps', () => {
  it('gets a snapshot only in place of a command that it would skip', () => {
    const prefixed = clearPrefixCommand('m', 'a')
    assert.equal(frameFor(V0_5_LEVEL, prefixed), 'state')
    assert.equal(frameFor(FEATURE_LEVEL, prefixed), 'applied')
    for (const command of [clearCommand('m'), new Uint8Array()]) assert.equal(frameFor(V0_5_LEVEL, command), 'applied')
  })
})
