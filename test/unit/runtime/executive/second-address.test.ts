import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NO_ADDRESS } from '../../../../src/engine/config/addresses.js'
import type { TotemEvent } from '../../../../src/engine/totem/events.js'
import { SETTLE_MS, SecondAddress } from '../../../../src/runtime/executive/transport/second-address.js'
import { peersAmong } from '../../../../src/runtime/net/transport.js'

const NEVER = Number.POSITIVE_INFINITY
const formed = (joined: number[] = [], left: number[] = []) => ({ kind: 'membershipFormed', joined, left }) as never

describe("a node's new address on its second ring (ring 1)", () => {
  it('is announced once the membership has settled', () => {
    const second = new SecondAddress(NO_ADDRESS, () => undefined)
    second.totemEvent(0, formed([1]))
    assert.equal(second.dueAt, NEVER)
    second.want('10.0.1.1')
    assert.equal(second.dueAt, SETTLE_MS)
    second.totemEvent(10, { kind: 'gatherEntered' } as TotemEvent)
    assert.equal(second.dueAt, NEVER)
    second.totemEvent(20, formed([2]))
    assert.deepEqual([second.dueAt, second.take(), second.dueAt], [20 + SETTLE_MS, '10.0.1.1', NEVER])
  })

  it('is not used while another member announces it', () => {
    const second = new SecondAddress('10.0.1.1', nodeId => `10.0.1.${nodeId}`)
    second.totemEvent(0, formed([1, 2]))
    second.want('10.0.1.2')
    assert.equal(second.take(), NO_ADDRESS)
    second.totemEvent(10, formed())
    assert.equal(second.take(), undefined)
    second.totemEvent(20, formed([], [2]))
    assert.equal(second.take(), '10.0.1.2')
  })
})

describe('the node ids that are generated for a list of peer addresses', () => {
  it("never include the local node's own id, wherever the local address is in the list", () => {
    const peers = peersAmong(['10.0.0.1', '10.0.0.2', '10.0.0.3', NO_ADDRESS], '10.0.0.3', 1)
    assert.deepEqual(peers, [
      { nodeId: 5, addresses: ['10.0.0.1'] },
      { nodeId: 2, addresses: ['10.0.0.2'] },
    ])
  })
})
