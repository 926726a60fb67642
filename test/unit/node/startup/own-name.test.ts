import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type JoinPlace, joinAddress } from '../../../../src/node/startup/join.js'
import { reachableAnswer } from '../../../../src/node/startup/own-name.js'

describe('a node whose own name resolves to a loopback address', () => {
  const towards = async (host: string) => (host.startsWith('10.') ? '10.0.0.1' : undefined)
  const answer = (found: string[], ...peers: string[][]) => reachableAnswer({ found }, peers, towards)

  it('uses the address that reaches its peers', async () => {
    assert.deepEqual(await answer(['127.0.1.1'], [], ['192.0.2.2'], ['10.0.0.3']), { found: ['10.0.0.1'] })
    assert.deepEqual(await answer(['127.0.1.1', '10.0.9.1'], ['10.0.0.3']), { found: ['10.0.9.1'] })
  })

  it('keeps that address if it is alone, or if its peers are on this host', async () => {
    for (const peers of [[], [['127.0.0.2']], [['127.0.0.2'], []], [['10.0.0.1']]])
      assert.deepEqual(await answer(['127.0.1.1'], ...peers), { found: ['127.0.1.1'] })
    assert.deepEqual(await answer(['127.0.0.1'], []), { found: ['127.0.0.1'] })
  })

  it('waits, and names the cause, while it knows no way to a peer', async () => {
    const [unresolved, unreachable] = [await answer(['127.0.1.1'], []), await answer(['127.0.1.1'], ['192.0.2.2'])]
    assert.deepEqual([unresolved.found, unreachable.found], [[], []])
    assert.match(unresolved.failure!, /loopback address 127\.0\.1\.1, and the name of no other node resolves/)
    assert.match(unreachable.failure!, /loopback address 127\.0\.1\.1, and this host has no route to 192\.0\.2\.2/)
  })
})

describe('a node that joins without an address, and is listed by name', () => {
  const PLACE: JoinPlace = { listed: 'n3', previous: undefined, members: ['n1', 'n4'], local: '10.0.0.4' }
  const address = (place: Partial<JoinPlace>, hostName: string, ...ownNames: string[]) =>
    joinAddress({ ...PLACE, ...place }, { hostName: () => hostName, leadsHere: async name => ownNames.includes(name) })

  it('keeps a name that leads to its host', async () => {
    assert.equal(await address({}, 'other', 'n3'), 'n3')
  })

  it('keeps its host name, or the name of its last start, while the answer is stale', async () => {
    assert.equal(await address({ listed: 'n3.pods.example' }, 'n3'), 'n3.pods.example')
    assert.equal(await address({ previous: 'n3' }, 'other'), 'n3')
  })

  it('does not take the name of the host that it replaces', async () => {
    assert.equal(await address({}, 'n4.example', 'n4'), 'n4')
    assert.equal(await address({}, 'other', 'n4'), '10.0.0.4')
    assert.equal(await address({ previous: '10.0.0.4' }, 'other'), '10.0.0.4')
    assert.equal(await address({ previous: 'n5' }, 'other', 'n5'), 'n5')
  })
})
