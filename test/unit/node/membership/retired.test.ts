import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { changedList, type ListChange } from '../../../../src/node/membership/changes.js'
import { GivenAddresses } from '../../../../src/node/membership/given-addresses.js'
import { type GossipMessage, ListGossip } from '../../../../src/node/membership/gossip.js'
import { findNode, givenList, type NodeList, retiredAddresses } from '../../../../src/node/membership/node-list.js'
import { placeStanding, type Resolve } from '../../../../src/node/membership/places.js'
import {
  packFormerNodes,
  RETIRED_PER_NODE_MAX,
  type RetiredAddress,
  unpackFormerNodes,
  withAddress,
} from '../../../../src/node/membership/retired.js'
import { firstMoveOf, isUnedited, type RingPeer, withOwnNodes } from '../../../../src/node/membership/unedited.js'

const NODES = [1, 2, 3].map(nodeId => ({ nodeId, address: `10.0.0.${nodeId}` }))
const FIRST = givenList(NODES, 0)
const FACTS = { present: [1, 2], voters: [1, 2, 3], era: 0, clusterId: 'shop' }

const after = (...changes: ListChange[]) => changes.reduce((list, change) => changedList(list, change, FACTS), FIRST)
const move = (address: string): ListChange => ({ kind: 'move', nodeId: 3, address })
const MOVED = after(move('10.0.0.4'))

describe('the retired addresses of a node', () => {
  it('are those under which it was listed before', () => {
    assert.deepEqual(retiredAddresses(after(move('n4'), move('n5')), 3), ['10.0.0.3', 'n4'])
    assert.deepEqual(retiredAddresses(after(move('n4'), move('10.0.0.3')), 3), ['n4'])
    assert.deepEqual(retiredAddresses(MOVED, 2), [])
  })

  it('include the last address of a removed node, until it is added there again', () => {
    const removal: ListChange[] = [
      { kind: 'remove', nodeId: 3 },
      { kind: 'drop', nodeIds: [3], version: 1 },
    ]
    assert.deepEqual(retiredAddresses(after(...removal), 3), ['10.0.0.3'])
    assert.deepEqual(after(...removal, { kind: 'add', node: NODES[2]! }).retired, [])
  })

  it('do not include one at which a returning disk has never run', () => {
    const back = (previous: string | undefined) =>
      retiredAddresses(after(move('n4'), { kind: 'announce', nodeId: 3, address: '10.0.0.3', previous }), 3)
    assert.deepEqual([back(undefined), back('10.0.0.3'), back('n4')], [[], [], ['n4']])
  })

  it('never include the listed one, to which an older release may have moved it back', () => {
    assert.deepEqual(retiredAddresses({ ...MOVED, nodes: FIRST.nodes }, 3), [])
  })

  it('are limited for each node, and to what an older release keeps', () => {
    const retire = (count: number, idOf: (i: number) => number) =>
      Array.from({ length: count }, (_, i) => ({ nodeId: idOf(i), address: `${'n'.repeat(i)}.example` })).reduce(
        withAddress,
        [{ nodeId: 1, address: 'first' }] as readonly RetiredAddress[],
      )
    const ids = retire(RETIRED_PER_NODE_MAX + 1, () => 2).map(({ nodeId }) => nodeId)
    assert.deepEqual(ids, [1, ...Array(RETIRED_PER_NODE_MAX).fill(2)])
    const retired = retire(240, i => i + 2)
    assert.equal(retired.at(-1)?.nodeId, 241)
    assert.ok(packFormerNodes({ removed: [], retired }).length < 1024)
  })

  it('are stored among the removed ids, whichever ids an older release adds', () => {
    const high = [0xffff_ffff, 0xff00_0004, 0xff00_0001]
    for (const removed of [[], [7], high, [0xffff_ffff]]) {
      assert.deepEqual(unpackFormerNodes(removed), { removed, retired: [] })
      const packed = packFormerNodes({ removed, retired: MOVED.retired })
      assert.deepEqual(unpackFormerNodes([...packed, 9]), { removed: [...removed, 9], retired: MOVED.retired })
    }
  })

  it('are forgotten if an older release has cut their encoding', () => {
    const packed = packFormerNodes(MOVED)
    for (const cut of [packed.slice(1), packed.slice(0, -1)]) assert.deepEqual(unpackFormerNodes(cut).retired, [])
  })
})

describe('a list with only followed moves', () => {
  const follow: ListChange = { kind: 'follow', nodeId: 3, address: 'n4' }
  const followed = after(follow, { kind: 'announce', nodeId: 2, address: 'n5', previous: undefined })
  const own = givenList([NODES[0]!, NODES[2]!, { nodeId: 6, address: 'n6' }], 0)

  it('takes the ids of the options, and keeps the moves', () => {
    const list = withOwnNodes(followed, own, 1)
    assert.deepEqual(
      list.nodes.map(({ address }) => address),
      ['10.0.0.1', 'n4', 'n6'],
    )
    assert.deepEqual(retiredAddresses(list, 3), ['10.0.0.3'])
  })

  it('keeps its ids after a call, or after any change by an older release', () => {
    const byOlder = { ...followed, id: { ...followed.id, version: 3 } }
    for (const list of [after(follow, move('n7')), byOlder]) {
      assert.equal(withOwnNodes(list, own, 1), list)
      const next = changedList(list, { kind: 'announce', nodeId: 1, address: 'n8', previous: undefined }, FACTS)
      assert.equal(isUnedited(next), false)
    }
  })
})

describe('an address in the options of a node', () => {
  const withThree = (address: string) => [...NODES.slice(0, 2), { nodeId: 3, address }]
  const used = (addresses: GivenAddresses, list: NodeList = MOVED) => addresses.addressFor(list, findNode(list, 3)!)

  it('overrides the stored one only if it has changed since the last start', () => {
    assert.equal(used(new GivenAddresses(1, withThree('n9'), withThree('n9'))), '10.0.0.4')
    assert.equal(used(new GivenAddresses(1, withThree('n9'), NODES)), 'n9')
    assert.equal(used(new GivenAddresses(1, NODES, withThree('n9'))), '10.0.0.3')
  })

  it('wins without a record of that start, unless it is retired', () => {
    assert.equal(used(new GivenAddresses(1, withThree('n9'), undefined)), 'n9')
    assert.equal(used(new GivenAddresses(1, NODES, undefined)), '10.0.0.4')
  })

  it('stays changed until a start has reached a majority', () => {
    const addresses = new GivenAddresses(1, withThree('n9'), NODES)
    assert.deepEqual(addresses.record, NODES)
    assert.deepEqual([addresses.reachedMajority(), addresses.reachedMajority()], [true, false])
    assert.deepEqual(addresses.record, withThree('n9'))
  })

  it('loses against a later move', () => {
    const addresses = new GivenAddresses(1, withThree('n9'), NODES)
    addresses.started(MOVED.id.version)
    assert.equal(used(addresses, after(move('10.0.0.4'), move('n5'))), 'n5')
  })
})

describe('the place of an empty disk', () => {
  const names: Record<string, ReturnType<Resolve>> = {
    n3: { found: ['10.0.0.3'] },
    n4: { found: ['10.0.0.4'] },
    gone: { found: [] },
    failing: { found: [], failure: 'timeout' },
  }
  const kindOf = (source: string, stated: string | undefined, listed: string, ...retired: string[]) =>
    placeStanding({ source, stated }, listed, retired, name => names[name]).kind

  it('is retired if it has a retired address or name, or if such a name leads to it now', () => {
    assert.equal(kindOf('10.0.0.3', undefined, 'n4', '10.0.0.3'), 'retired')
    assert.equal(kindOf('10.0.0.3', 'gone', 'n4', 'gone'), 'retired')
    assert.equal(kindOf('10.0.0.3', '10.0.0.3', 'n4', 'n3'), 'retired')
    assert.equal(kindOf('10.0.0.5', '10.0.0.5', 'n4', 'n3', 'failing'), 'allowed')
  })

  it('is allowed if it is also the listed one', () => {
    assert.equal(kindOf('10.0.0.3', '10.0.0.3', 'n3', '10.0.0.3'), 'allowed')
    assert.equal(kindOf('10.0.0.3', 'n3', '10.0.0.3', 'n3'), 'allowed')
  })

  it('is not decided without the answers of the resolver', () => {
    assert.equal(kindOf('10.0.0.3', undefined, 'n4', 'slow'), 'unknown')
    assert.equal(kindOf('10.0.0.3', undefined, 'failing', '10.0.0.3'), 'unknown')
  })
})

describe('a move before the first change of the list', () => {
  function peer(listed: string, stated: string | undefined, more: Partial<RingPeer> = {}): RingPeer {
    const heard = { source: '10.0.0.4', stated, at: 0, knowsOthers: false }
    return { node: { ...FIRST.nodes[2]!, address: listed }, id: FIRST.id, heard, inUse: '10.0.0.4', ...more }
  }
  const moveOf = (...peers: RingPeer[]) =>
    firstMoveOf(FIRST, peers, name => ({ found: [name.replace('n', '10.0.0.')] }))?.address

  it('is committed with the address or name under which the node runs', () => {
    assert.equal(moveOf(peer('n3', 'n4')), 'n4')
    assert.equal(moveOf(peer('10.0.0.3', undefined)), '10.0.0.4')
  })

  it('is not seen in a new answer for a name, in another name of the host, or in a second process', () => {
    for (const each of [peer('n3', 'n3'), peer('n3', undefined), peer('n4', '10.0.0.4')])
      assert.equal(moveOf(each), undefined)
    assert.equal(moveOf(peer('n3', 'n4', { inUse: '10.0.0.3' })), undefined)
  })

  it('is not committed while a member is silent, or lists further nodes', () => {
    const moved = peer('n3', 'n4')
    assert.equal(moveOf(moved, peer('n2', 'n2', { id: undefined })), undefined)
    assert.equal(moveOf({ ...moved, heard: { ...moved.heard!, knowsOthers: true } }), undefined)
  })
})

describe('a member whose list has a retired address', () => {
  function member(options: { hasFolder?: boolean; isCurrent?: boolean; previous?: string } = {}) {
    const { hasFolder = true, isCurrent = true, previous } = options
    const events: string[] = []
    const ignore = () => {}
    const given = previous === undefined ? undefined : [{ nodeId: 3, address: previous }]
    const gossip = new ListGossip({
      nodeId: 1,
      clusterName: '',
      given: FIRST,
      stored: { list: MOVED, removedAt: undefined, given },
      isAuthenticated: true,
      hasFolder,
      output: {
        send: (address, { kind }) => address === '10.0.0.3' && events.push(kind),
        addressOf: nodeId => findNode(MOVED, nodeId)?.address,
        hint: (_, address) => events.push(`hint ${address}`),
        resolve: () => undefined,
        directories: () => undefined,
        catchUp: done => done(isCurrent),
        ...{ lookUp: ignore, block: ignore, connect: ignore, nodesChanged: ignore, store: ignore, log: ignore },
        ...{ excluded: ignore, superseded: ignore, retired: ignore, record: ignore },
      },
    })
    gossip.opened(0)
    const greet = (nodeId: number, address = '10.0.0.3') => {
      const hello = { kind: 'hello', clusterName: '', nodeId, id: FIRST.id, isReply: false, list: undefined } as const
      const message: GossipMessage = { ...hello, addresses: [{ nodeId: 3, address }] }
      gossip.receive(0, `10.0.0.${nodeId}`, message)
      return events.splice(0)
    }
    return { gossip, greet }
  }

  it('tells an empty disk there to stop, but only if its list is current', () => {
    assert.deepEqual(member().greet(3), ['retired'])
    assert.deepEqual(member({ isCurrent: false }).greet(3), [])
  })

  it('does not follow a peer that reports it', () => {
    assert.deepEqual(member().greet(2), [])
    assert.deepEqual(member().greet(2, '10.0.0.5'), ['hint 10.0.0.5'])
  })

  it('gives up a changed option that leads to an empty disk there', () => {
    const { gossip, greet } = member({ previous: '10.0.0.4' })
    assert.equal(gossip.nodes[2]?.address, '10.0.0.3')
    greet(3)
    assert.equal(gossip.nodes[2]?.address, '10.0.0.4')
  })

  it('accepts that disk after setNodeAddress, even without a majority', () => {
    const { gossip, greet } = member()
    gossip.giveAddress(0, 3, '10.0.0.3')
    assert.deepEqual(greet(3), ['hint 10.0.0.3', 'hello'])
  })

  it('accepts any host if it keeps its own state in memory', () => {
    assert.deepEqual(member({ hasFolder: false }).greet(3), ['hint 10.0.0.3', 'hello'])
  })
})
