import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { PROCESSOR_COUNT_MAX } from '../../../../src/base/wire/generation.js'
import { SIDE_DATAGRAM_MAX, SIDE_MAGIC } from '../../../../src/base/wire/side-datagram.js'
import { INCOMPLETE_MAX, MembershipDatagrams } from '../../../../src/node/membership/datagrams.js'
import { givenList } from '../../../../src/node/membership/node-list.js'
import { fc } from '../../../support/properties.js'

const KEY = randomBytes(128)
const welcome = (count: number) => {
  const nodes = Array.from({ length: count }, (_, i) => ({
    nodeId: i + 1,
    address: 'a'.repeat(253),
    name: 'n'.repeat(128),
  }))
  return { kind: 'welcome', request: 'r', nodeId: 1, settings: '{}', list: givenList(nodes, 0) } as const
}
const decodeAll = (receiver: MembershipDatagrams, datagrams: readonly Uint8Array[]) =>
  datagrams.flatMap(datagram => receiver.decode(datagram, 'peer') ?? [])

describe('the datagrams that distribute the node list', () => {
  for (const key of [KEY, undefined]) {
    it(`carry a list of the maximum size even if they arrive out of order, ${key ? 'with' : 'without'} an encryption key`, () => {
      const message = welcome(PROCESSOR_COUNT_MAX)
      const datagrams = new MembershipDatagrams(key).encode(message)
      assert.ok(datagrams.every(({ length }) => length <= SIDE_DATAGRAM_MAX))
      assert.equal(Buffer.concat(datagrams).includes('aaaaaaaa'), key === undefined)
      assert.deepEqual(decodeAll(new MembershipDatagrams(key), [datagrams[1]!, ...datagrams.toReversed()]), [message])
    })
  }

  it('are dropped if the key is wrong or missing, or if any byte is changed', () => {
    const receiver = new MembershipDatagrams(KEY)
    for (const key of [randomBytes(128), undefined]) {
      assert.deepEqual(decodeAll(receiver, new MembershipDatagrams(key).encode(welcome(1))), [])
    }
    const [datagram] = receiver.encode(welcome(1)) as [Uint8Array]
    const changed = Array.from(datagram, (_, i) => datagram.map((byte, j) => (i === j ? byte ^ 1 : byte)))
    assert.deepEqual(decodeAll(receiver, changed), [])
  })

  it('are delivered exactly once during a key rotation, whether the peer has the old key, the new one or both', () => {
    const next = randomBytes(128)
    const both = new MembershipDatagrams(KEY, next)
    for (const peer of [
      new MembershipDatagrams(KEY),
      new MembershipDatagrams(next),
      new MembershipDatagrams(KEY, next),
    ]) {
      for (const message of [welcome(1), welcome(8)]) {
        assert.deepEqual(decodeAll(peer, both.encode(message)), [message])
        assert.deepEqual(decodeAll(both, peer.encode(message)), [message])
      }
    }
    assert.deepEqual(decodeAll(both, new MembershipDatagrams(undefined).encode(welcome(1))), [])
  })

  it('are decoded without throwing if their content is malformed', () => {
    const receiver = new MembershipDatagrams(undefined)
    fc.assert(
      fc.property(fc.integer({ min: 0, max: 7 }), fc.uint8Array({ maxLength: 80 }), (tag, rest) => {
        const datagram = Uint8Array.of(...SIDE_MAGIC, 0, 0, 0, 0, 0, 0, 1, tag, 0, 0, 0, ...rest.map(byte => byte % 3))
        assert.doesNotThrow(() => receiver.decode(datagram, 'peer'))
      }),
    )
  })

  it('are reassembled up to a limit, beyond which the oldest incomplete message is dropped', () => {
    const codec = new MembershipDatagrams(KEY)
    const messages = Array.from({ length: INCOMPLETE_MAX + 1 }, () => codec.encode(welcome(3)))
    for (const [first] of messages) codec.decode(first!, 'peer')
    assert.equal(decodeAll(codec, messages[1]!.slice(1)).length, 1)
    assert.equal(decodeAll(codec, messages[0]!.slice(1)).length, 0)
  })
})
