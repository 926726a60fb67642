import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createJoin } from '../../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import { form, joinBytes, messages } from '../../../support/engine/formed-ring.js'
import { FAST, type Member, type RingNetwork } from '../../../support/engine/ring-network.js'

describe('a single Totem node', () => {
  it('forms a ring immediately, with its initial ring sequence number plus four', () => {
    const { members } = form([1])
    assert.equal(members[0]?.ring.state, 'operational')
    assert.deepEqual(members[0]?.story, ['transitional 1.5 []', 'regular 1.5 [1]'])
    assert.equal(members[0]?.persisted, 5)
  })

  it('delivers its own messages in order', () => {
    const { network, members } = form([7])
    for (let i = 0; i < 100; i++) members[0]?.send(`m${i}`)
    network.run(200)
    assert.deepEqual(
      messages(members[0]!),
      Array.from({ length: 100 }, (_, i) => `7:m${i}`),
    )
  })
})

describe('the transport below Totem', () => {
  it('is notified of received join and leave messages, but not of other messages', () => {
    const { network, members } = form([1, 2])
    const [first, second] = members
    assert.ok(first!.joins.includes(2))
    assert.ok(second!.joins.includes(1))
    first!.joins.length = 0
    first!.send('a message')
    network.run(1000)
    assert.deepEqual(first!.joins, [])
    second!.ring.leave(network.now)
    network.run(0.2)
    assert.equal(first!.joins[0], 0)
  })

  it('is not notified of a malformed join message', () => {
    const { network, members } = form([1])
    members[0]!.joins.length = 0
    const join = { ...createJoin(), nodeId: 2, systemFrom: 2, procList: [2] }
    const bytes = new Uint8Array(200)
    const length = createGeneration3().writeJoin(join, bytes, 0)
    network.inject(bytes.slice(0, length - 1))
    network.run(0.1)
    assert.deepEqual(members[0]!.joins, [])
    network.inject(bytes.slice(0, length))
    network.run(0.1)
    assert.equal(members[0]!.joins[0], 2)
  })
})

describe('three Totem nodes', () => {
  it('form one ring, with the lowest node id as its representative', () => {
    const { members } = form([3, 1, 2])
    for (const member of members) {
      assert.equal(member.ring.state, 'operational')
      assert.deepEqual(member.ring.members, [1, 2, 3])
      assert.equal(member.ring.ring.nodeId, 1)
    }
  })

  it('deliver all messages in the same order', () => {
    const { network, members } = form([1, 2, 3])
    for (let round = 0; round < 50; round++) {
      for (const member of members) member.send(`${round}`)
      network.run(3)
    }
    network.run(1000)
    const order = messages(members[0]!)
    assert.equal(order.length, 150)
    for (const member of members) assert.deepEqual(messages(member), order)
  })

  it('recover lost messages without a membership change', () => {
    const { network, members } = form([1, 2, 3])
    let count = 0
    network.pass = (_from, _to, bytes) => bytes[3] !== 1 || count++ % 3 !== 0
    for (let i = 0; i < 300; i++) members[i % 3]?.send(`${i}`)
    network.run(5000)
    const order = messages(members[0]!)
    assert.equal(order.length, 300)
    for (const member of members) {
      assert.deepEqual(messages(member), order)
      assert.equal(member.ring.stats.gather_entered, members[0]?.ring.stats.gather_entered)
    }
    assert.ok(members.some(member => member.ring.stats.mcast_retx > 0))
  })

  it('survive the loss of single tokens by retransmission', () => {
    const { network, members } = form([1, 2, 3])
    const gathered = members[0]?.ring.stats.gather_entered
    let count = 0
    network.pass = (_from, _to, bytes) => bytes[3] !== 0 || count++ % 7 !== 0
    network.run(3000)
    assert.equal(members[0]?.ring.stats.gather_entered, gathered)
  })

  it('hold the token while idle, and release it when a member has a message to send', () => {
    const { network, members } = form([1, 2, 3])
    network.run(2000)
    const before = members[1]!.ring.stats.orf_token_rx
    network.run(1000)
    const rotations = members[1]!.ring.stats.orf_token_rx - before
    assert.ok(rotations < 25, `an idle ring turned ${rotations} times in a second`)
    members[2]?.send('x')
    network.run(5)
    assert.deepEqual(messages(members[0]!), ['3:x'])
    assert.ok(members[2]!.ring.stats.token_hold_cancel_tx > 0)
  })

  it('detect a crash after the token timeout, and continue with two members', () => {
    const { network, members } = form([1, 2, 3])
    network.kill(2)
    network.run(1500)
    assert.deepEqual(members[0]?.ring.members, [1, 3])
    assert.deepEqual(members[2]?.ring.members, [1, 3])
    members[0]?.send('still here')
    network.run(200)
    assert.deepEqual(messages(members[2]!), ['1:still here'])
  })

  it('form a new ring without a timeout when a member leaves cleanly', () => {
    const { network, members } = form([1, 2, 3])
    members[2]?.ring.leave(network.now)
    network.kill(3)
    network.run(50)
    assert.deepEqual(members[0]?.ring.members, [1, 2])
    const formed = members[0]?.events.findLast(event => event.kind === 'membershipFormed')
    assert.deepEqual(formed?.kind === 'membershipFormed' && formed.unannounced, [])
  })

  it('readmit a member that restarts', () => {
    const { network, members } = form([1, 2, 3])
    const persisted = members[1]!.persisted
    network.kill(2)
    network.run(1500)
    const again = network.start(2, persisted)
    network.run(2000)
    assert.deepEqual(again.ring.members, [1, 2, 3])
    members[0]?.send('welcome')
    network.run(200)
    assert.deepEqual(messages(again), ['1:welcome'])
  })

  it('form two rings during a partition, and merge when it heals', () => {
    const { network, members } = form([1, 2, 3])
    const side = (id: number) => id === 3
    network.pass = (from, to) => side(from) === side(to)
    network.run(2000)
    assert.deepEqual(members[0]?.ring.members, [1, 2])
    assert.deepEqual(members[2]?.ring.members, [3])
    members[2]?.send('alone')
    members[1]?.send('together')
    network.run(300)
    network.pass = () => true
    network.run(3000)
    for (const member of members) assert.deepEqual(member.ring.members, [1, 2, 3])
    assert.deepEqual(messages(members[0]!), ['2:together'])
    assert.deepEqual(messages(members[2]!), ['3:alone'])
  })
})

describe('a node that has the token', () => {
  /** The calls to the upper layer during a token visit that sends `count` messages. */
  function toldWith(count: number, deliversEarly = true): string[] {
    const { network, members } = form([1, 2, 3])
    members[1]!.deliversEarly = deliversEarly
    const { calls } = members[1]!
    calls.length = 0
    for (let i = 0; i < count; i++) members[1]!.queue(`m${i}`)
    members[1]!.ring.requestToken()
    network.run(100)
    assert.equal(messages(members[1]!).length, count)
    return calls.slice(0, calls.indexOf('tokenSent') + 1)
  }

  it('delivers one or two of its own messages locally before it transmits them', () => {
    assert.deepEqual(toldWith(1), ['tokenReceived', 'deliveredEarly', 'tokenSent'])
    assert.deepEqual(toldWith(2), ['tokenReceived', 'deliveredEarly', 'tokenSent'])
  })

  it('delivers a larger batch locally only after it has transmitted the batch and the token', () => {
    assert.deepEqual(toldWith(3), ['tokenReceived', 'tokenSent'])
    assert.deepEqual(toldWith(1, false), ['tokenReceived', 'tokenSent'])
    assert.deepEqual(toldWith(0), ['tokenReceived', 'tokenSent'])
  })
})

describe('Totem recovery', () => {
  it('gives all survivors the messages that one of them missed', () => {
    const { network, members } = form([1, 2, 3])
    // Node 2 hears no data; node 3, which could be asked, dies.
    network.pass = (_from, to, bytes) => !(to === 2 && bytes[3] === 1)
    for (let i = 0; i < 10; i++) members[0]?.send(`m${i}`)
    network.run(20)
    network.kill(3)
    network.pass = (_from, to, bytes) => !(to === 2 && bytes[3] === 1 && bytes[4] === 2)
    network.run(1200)
    network.pass = () => true
    network.run(1000)
    const expected = Array.from({ length: 10 }, (_, i) => `1:m${i}`)
    assert.deepEqual(messages(members[0]!), expected)
    assert.deepEqual(messages(members[1]!), expected)
    // And before the change that reports the death.
    const story = members[1]!.story
    assert.ok(story.indexOf('1:m9') < story.findIndex(line => line.startsWith('regular') && line.includes('[1,2]')))
  })

  it('retransmits an old-ring message only once, although several members have it', () => {
    const { network, members } = form([1, 2, 3, 4, 5])
    network.pass = (_from, to, bytes) => !(to === 2 && bytes[3] === 1)
    for (let i = 0; i < 30; i++) members[0]?.send(`m${i}`)
    network.run(20)
    network.kill(5)
    const wrapped = new Set<string>()
    network.pass = (_from, to, bytes) => {
      // The wrapper's own number on the new ring tells a new one from a copy to another member.
      if (bytes[3] === 1 && bytes[4] === 1) wrapped.add(Buffer.from(bytes.subarray(17, 21)).toString('hex'))
      return !(to === 2 && bytes[3] === 1 && bytes[4] === 2)
    }
    network.run(1200)
    network.pass = () => true
    network.run(1000)
    const expected = Array.from({ length: 30 }, (_, i) => `1:m${i}`)
    for (const member of members.slice(0, 4)) assert.deepEqual(messages(member), expected)
    assert.equal(wrapped.size, 30)
  })
})

describe('Totem recovery of nearly a full sort queue of messages', () => {
  it('completes even if each survivor must retransmit all of them', () => {
    const { network, members } = form([1, 2, 3], { failRecvConst: 100000, missCountConst: 60000 })
    network.pass = (_from, to, bytes) => !(to === 3 && bytes[3] === 1)
    const count = 12000
    let sent = 0
    while (sent < count) {
      const member = members[sent % 2]!
      if (member.ring.available() > 0) member.send(`m${sent++}`)
      else network.run(10)
    }
    network.run(100)
    assert.equal(messages(members[1]!).length, count)
    assert.equal(members[2]!.ring.state, 'operational')
    network.pass = () => true
    // A new node forces a new ring before the gap is filled.
    const newcomer = network.start(4)
    network.run(1500)
    for (const member of [...members, newcomer]) {
      assert.equal(member.ring.state, 'operational')
      assert.deepEqual(member.ring.members, [1, 2, 3, 4])
    }
    const order = messages(members[0]!)
    assert.equal(order.length, count)
    for (const member of members) assert.deepEqual(messages(member), order)
    members[0]!.send('on')
    network.run(200)
    for (const member of [...members, newcomer]) assert.equal(messages(member).at(-1), '1:on')
  })
})

describe('Totem sequence numbers', () => {
  it('wrap around without disruption', () => {
    const { network, members } = form([1, 2, 3], {}, 0xffffff00)
    for (let i = 0; i < 1000; i++) members[i % 3]?.send(`${i}`)
    network.run(3000)
    const order = messages(members[0]!)
    assert.equal(order.length, 1000)
    for (const member of members) {
      assert.deepEqual(messages(member), order)
      assert.deepEqual(member.ring.members, [1, 2, 3])
    }
  })

  it('wrap around correctly under packet loss', () => {
    const { network, members } = form([1, 2, 3], {}, 0xfffffe00)
    let count = 0
    network.pass = (_from, _to, bytes) => bytes[3] !== 1 || count++ % 4 !== 0
    for (let i = 0; i < 2000; i++) members[i % 3]?.send(`${i}`)
    network.run(20000)
    const order = messages(members[0]!)
    assert.equal(order.length, 2000)
    for (const member of members) assert.deepEqual(messages(member), order)
  })
})

describe('a ring that loses all multicasts for a while, but no token,', () => {
  function lose(windowOffer: number, messages: number) {
    const { network, members } = form([1, 2, 3], { windowOffer, failRecvConst: 100 })
    network.pass = (_from, _to, bytes) => bytes.length < 1000
    for (let i = 0; i < messages; i++) members[1]!.send('x'.repeat(1000))
    network.run(1000)
    network.pass = () => true
    return { network, members }
  }

  it('stops sending new messages, so that no member reaches fail_recv_const', () => {
    for (const windowOffer of [0, 300]) {
      const { members } = lose(windowOffer, 600)
      assert.ok(members.every(({ events }) => !events.some(({ kind }) => kind === 'failedToReceive')))
      assert.ok(members[1]!.ring.stats.mcast_tx < 200, `${members[1]!.ring.stats.mcast_tx} messages`)
    }
  })

  it("reports a sender's messages as safe only once the other members have them", () => {
    const { network, members } = lose(0, 3)
    const areSafe = members[1]!.ring.watchSafety()
    assert.deepEqual([messages(members[1]!).length, areSafe()], [3, false])
    network.run(3 * FAST.holdMs)
    assert.deepEqual([messages(members[2]!).length, areSafe()], [3, true])
  })

  it('recovers the lost messages without holding the token between retransmissions', () => {
    const { network, members } = lose(0, 100)
    network.run(3 * FAST.holdMs)
    assert.equal(messages(members[2]!).length, 100)
  })
})

describe('when a C daemon installs a ring first and immediately sends a new join, a corosync-ts node', () => {
  function interrupt(delaysMs: number[], losesToken: boolean) {
    const { network, members } = form([1, 2, 3])
    const first = members[0]!
    network.kill(3)
    for (let steps = 0; first.ring.state !== 'recovery' && steps < 100_000; steps++) network.run(0.05)
    if (losesToken) network.kill(2)
    first.changes.length = 0
    const ringSeq = first.ring.ring.seq
    const join = joinBytes({ systemFrom: 2, procList: [1, 2, 3], ringSeq })
    for (const delayMs of delaysMs) network.inject(join, 1, delayMs)
    network.run(FAST.joinMs + 1)
    return { first, ringSeq }
  }

  it('still installs that ring', () => {
    const { first, ringSeq } = interrupt([0], false)
    assert.equal(first.changes[0]?.ring.seq, ringSeq)
  })

  it("enters GATHER at the daemon's next join if the token does not arrive", () => {
    assert.equal(interrupt([0, FAST.joinMs], true).first.ring.state, 'gather')
  })
})

describe('the nodes that count as having announced their leave', () => {
  /** Nodes 3 and 4 fall silent, and a leave message of 3 arrives. */
  function unannouncedAfter(procList: number[], failedList: number[]) {
    const { network, members } = form([1, 2, 3, 4])
    const ringSeq = members[0]!.ring.ring.seq
    network.kill(3)
    network.kill(4)
    network.inject(joinBytes({ leave: true, systemFrom: 3, procList, failedList, ringSeq }), 1)
    network.run(10 * FAST.tokenTimeoutMs)
    return members[0]!.events.findLast(event => event.kind === 'membershipFormed')?.unannounced
  }

  it('include the sender, and not the last entry in the failed list of a C daemon that has failed to receive', () => {
    assert.deepEqual(unannouncedAfter([1, 2], [3, 4]), [4])
  })

  it('exclude a sender that was in a ring without this node', () => {
    assert.deepEqual(unannouncedAfter([], [3]), [3, 4])
  })
})

describe('a Totem leave message during COMMIT', () => {
  /** Node 2 leaves, and node 1 proposes the next ring. */
  function committing(ids: number[]) {
    const { network, members } = form(ids)
    const first = members[0]!
    const ringSeq = first.ring.ring.seq
    members[1]!.ring.leave(network.now)
    network.kill(2)
    for (let steps = 0; first.ring.state !== 'commit' && steps < 100_000; steps++) network.run(0.01)
    return { network, members, first, ringSeq }
  }

  it('takes effect without a timeout, wherever the commit token is', () => {
    for (const [size, leaver] of [
      [3, 3],
      [5, 3],
      [5, 4],
      [5, 5],
    ] as const) {
      for (let delayMs = 0; delayMs < 3; delayMs += 0.05) {
        const ids = [1, 2, 3, 4, 5].slice(0, size)
        const { network, members, first } = committing(ids)
        network.run(delayMs)
        members[leaver - 1]!.ring.leave(network.now)
        network.kill(leaver)
        network.run(FAST.tokenTimeoutMs / 2)
        const others = ids.filter(id => id !== 2 && id !== leaver)
        assert.deepEqual(first.ring.members, others, `node ${leaver} of ${size} after ${delayMs} ms`)
      }
    }
  })

  it('is ignored if the member sent it before its last restart', () => {
    const { network, first, ringSeq } = committing([1, 2, 3])
    network.kill(3)
    const leave = { leave: true, systemFrom: 3, procList: [1, 2], failedList: [3] }
    network.inject(joinBytes({ ...leave, ringSeq: ringSeq - 4 }), 1)
    network.run(1)
    assert.equal(first.ring.state, 'commit')
    network.inject(joinBytes({ ...leave, ringSeq }), 1)
    network.run(1)
    assert.notEqual(first.ring.state, 'commit')
  })
})

describe('a persistent link failure between two nodes', () => {
  const ROUND_MS = 880

  function cut(network: RingNetwork, ...pairs: [number, number][]): void {
    network.pass = (from, to) => !pairs.some(pair => pair[0] === from && pair[1] === to)
  }

  function regular(member: Member): number {
    return member.changes.filter(change => change.kind === 'regular').length
  }

  it('causes no membership change if it is off the token path, because other members retransmit', () => {
    const { network, members } = form([1, 2, 3])
    const before = members.map(regular)
    cut(network, [3, 2])
    for (let i = 0; i < 20; i++) {
      members[2]!.send(`${i}`)
      network.run(50)
    }
    assert.deepEqual(members.map(regular), before)
    assert.deepEqual(
      members.map(member => messages(member).length),
      [20, 20, 20],
    )
  })

  for (const pairs of [
    [[1, 2]],
    [[3, 1]],
    [
      [1, 2],
      [2, 1],
    ],
    [
      [2, 3],
      [3, 2],
    ],
  ] as [number, number][][]) {
    it(`causes one membership change, and another when it heals (packets lost ${pairs.length === 1 ? 'one way' : 'both ways'} between nodes ${pairs[0]!.join(' and ')})`, () => {
      const { network, members } = form([1, 2, 3])
      const before = members.map(regular)
      cut(network, ...pairs)
      network.run(4 * ROUND_MS)
      const settled = members.map(regular)
      for (const [i, count] of settled.entries()) assert.equal(count - before[i]!, 1, `node ${i + 1}`)
      network.run(50 * ROUND_MS)
      assert.deepEqual(members.map(regular), settled)
      for (const member of members) assert.ok(member.ring.members.length < 3)
      cut(network)
      network.run(2 * ROUND_MS)
      for (const [i, member] of members.entries()) {
        assert.deepEqual(member.ring.members, [1, 2, 3])
        assert.ok(regular(member) - settled[i]! <= 2, `node ${i + 1}`)
      }
    })
  }

  it('does not split the unaffected members, even if one of them receives the joins out of order', () => {
    const { network, members } = form([1, 2, 3, 4])
    const JOIN_TYPE = 3
    network.pass = (from, to, bytes) => {
      if (from !== 4 && to === 3 && bytes[3] === JOIN_TYPE) {
        network.inject(bytes, to, 5)
        return false
      }
      return !(from === 4 && to === 1)
    }
    network.run(4 * ROUND_MS)
    assert.deepEqual(
      members.map(member => member.ring.members),
      [[1, 2, 3], [1, 2, 3], [1, 2, 3], [4]],
    )
  })

  it('does not leave the two nodes waiting for each other after it heals', () => {
    const { network, members } = form([1, 2])
    const [first, second] = members as [Member, Member]
    const wire = createGeneration3()
    const refusal = (from: number, whom: number) => {
      const bytes = new Uint8Array(wire.joinLength(2, 1))
      const join = { ...createJoin(), nodeId: from, systemFrom: from, procList: [1, 2], failedList: [whom] }
      wire.writeJoin({ ...join, ringSeq: first.ring.ring.seq }, bytes, 0)
      return bytes
    }
    cut(network, [1, 2], [2, 1])
    network.run(450)
    // Each was heard to refuse the other, as when the two joins had crossed.
    network.inject(refusal(2, 1), 1)
    network.inject(refusal(1, 2), 2)
    network.run(100)
    assert.deepEqual([first.ring.members, second.ring.members], [[1], [2]])
    cut(network)
    network.run(2 * ROUND_MS)
    assert.deepEqual(
      [first.ring.members, second.ring.members],
      [
        [1, 2],
        [1, 2],
      ],
    )
  })
})

describe('a node outside the ring', () => {
  const wire = createGeneration3()

  function configurations(member: Member): number {
    return member.changes.filter(change => change.kind === 'regular').length
  }

  /** Delivers a join of node 4 to all members. */
  function announce(members: readonly Member[], network: RingNetwork, procList: number[], failedList: number[]): void {
    const bytes = new Uint8Array(wire.joinLength(procList.length, failedList.length))
    const length = wire.writeJoin(
      { ...createJoin(), nodeId: 4, systemFrom: 4, procList, failedList, ringSeq: 100 },
      bytes,
      0,
    )
    for (const { ring } of members) ring.receive(network.now, bytes, 0, length, 'node 4')
  }

  it('disrupts the ring only once, not with every join message, if it cannot receive from one member', () => {
    const { network, members } = form([1, 2, 3])
    const before = configurations(members[0]!)
    for (let i = 0; i < 20; i++) {
      announce(members, network, [1, 2, 3, 4], [2])
      network.run(50)
    }
    for (const member of members) {
      assert.deepEqual(member.ring.members, [1, 2, 3])
      assert.ok(configurations(member) - before <= 2, `${configurations(member) - before} configurations`)
    }
  })

  it('is readmitted once it no longer lists a member as failed', () => {
    const { network, members } = form([1, 2, 3])
    announce(members, network, [1, 2, 3, 4], [2])
    network.run(1000)
    for (const member of members) assert.equal(member.ring.state, 'operational')
    announce(members, network, [1, 2, 3, 4], [])
    // Nodes that heard of it from the node that it refused wait for that node's join.
    network.run(10)
    assert.deepEqual(
      members.map(member => member.ring.state),
      ['gather', 'gather', 'gather'],
    )
  })

  it('is ignored until every member has installed the current ring', () => {
    const { network, members } = form([1, 2, 3])
    network.kill(3)
    const [first, second] = members as [Member, Member, Member]
    const installed = (member: Member) => member.ring.members.length === 2
    while (!installed(first) && !installed(second)) network.run(0.05)
    const [early, late] = installed(first) ? [first, second] : [second, first]
    assert.equal(late.ring.state, 'recovery')
    announce([early], network, [4], [])
    assert.equal(early.ring.state, 'operational', 'one member is still on its way into the ring')
    network.run(20)
    assert.ok(installed(late))
    announce([early], network, [4], [])
    assert.equal(early.ring.state, 'gather')
  })
})
