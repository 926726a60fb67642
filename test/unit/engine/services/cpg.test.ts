import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import * as wire from '../../../../src/base/wire/cpg.js'
import { GROUP_SERVICES, GROUP_SYNC } from '../../../../src/base/wire/pg.js'
import * as sync from '../../../../src/base/wire/sync.js'
import { FRAGMENT_OVERHEAD_BYTES, FragmentDelivery } from '../../../../src/engine/services/cpg/fragments.js'
import { JOIN_LIST_ENTRIES_MAX } from '../../../../src/engine/services/cpg/service.js'
import {
  CPG_MAX_ATOMIC_LENGTH,
  CPG_MAX_DELIVERY_LENGTH,
  CPG_MEMBERS_MAX,
  CpgPartial,
} from '../../../../src/engine/services/cpg/types.js'
import { CpgClient } from '../../../support/engine/cpg-client.js'
import { FakeCluster, FakeNode, type Ring } from '../../../support/engine/fake-ring.js'
import { grouped, packetOf } from '../../../support/engine/messages.js'
import { ServiceNode, startNode } from '../../../support/engine/service-node.js'

const {
  OK,
  TRY_AGAIN,
  TOO_BIG,
  INVALID_PARAM,
  BUSY,
  NOT_EXIST,
  NAME_TOO_LONG,
  EXIST,
  INTERRUPT,
  BAD_HANDLE,
  NO_RESOURCES,
} = CsError

class World {
  readonly cluster = new FakeCluster()
  readonly nodes: ServiceNode[] = []
  ring: Ring

  constructor(count: number) {
    for (let id = 1; id <= count; id++) this.nodes.push(startNode(this.cluster, id))
    this.ring = this.form(this.nodes.map(node => node.id))
  }

  form(members: readonly number[]): Ring {
    this.ring = this.cluster.form(members)
    this.cluster.run(this.ring)
    return this.ring
  }

  client(node: number, pid: number, group?: string): CpgClient {
    const client = new CpgClient(this.nodes[node - 1]!, pid)
    if (group !== undefined) {
      assert.equal(client.join(group), OK)
      this.rest()
    }
    return client
  }

  rest(): void {
    this.cluster.run(this.ring)
  }

  /** Injects a cpg message from a simulated node. */
  inject(origin: number, message: Uint8Array, little = true): void {
    const bytes = packetOf([grouped(GROUP_SERVICES, message, little)], { little })
    this.cluster.inject(this.ring, { origin, bytes, little })
  }
}

describe('a CPG handle that has left its group', () => {
  it('receives the event for its own leave, and nothing afterwards', () => {
    const world = new World(2)
    const a = world.client(1, 10, 'g')
    const b = world.client(2, 20, 'g')
    a.look()
    assert.equal(a.leave('g'), OK)
    assert.equal(a.leave('g'), NOT_EXIST)
    world.rest()
    b.mcast('unheard')
    world.rest()
    assert.deepEqual(a.look(), ['g [2:20] -1:10:2'])
    assert.equal(a.mcast('x'), NOT_EXIST)
    assert.deepEqual(a.connection.membership(), [])
  })

  it('can join the same group or another one', () => {
    const world = new World(1)
    const a = world.client(1, 10, 'g')
    let joined = 'g'
    for (const group of ['g', 'h', 'g']) {
      assert.equal(a.leave(joined), OK)
      world.rest()
      a.look()
      assert.equal(a.join(group), OK)
      world.rest()
      assert.deepEqual(a.look(), [`${group} [1:10] +1:10:1`])
      joined = group
    }
  })

  it('refuses a new join with BUSY until its leave is delivered', () => {
    const world = new World(1)
    const a = world.client(1, 10, 'g')
    a.leave('g')
    assert.equal(a.join('h'), BUSY)
    assert.equal(new CpgClient(a.node, 10).join('g'), TRY_AGAIN, 'the member is still there')
    world.rest()
    assert.equal(a.join('h'), OK)
  })
})

describe('a CPG handle', () => {
  it('is refused a join if it has already joined a group, or if the group name or flags are invalid', () => {
    const world = new World(1)
    const a = world.client(1, 10)
    assert.equal(a.join('g', 2), INVALID_PARAM)
    assert.equal(a.join('x'.repeat(129)), NAME_TOO_LONG)
    assert.equal(a.join('g'), OK)
    assert.equal(a.join('g'), EXIST)
    assert.equal(a.join('h'), EXIST)
    world.rest()
    assert.equal(a.join('g'), EXIST)
    const b = world.client(1, 10)
    assert.equal(b.join('g'), EXIST, 'the same process is there already')
    assert.equal(b.join('h'), OK, 'but not in this group')
    const other = world.client(1, 11)
    assert.equal(other.join('g'), OK)
  })

  it('is refused a leave if it has not joined a group, or if its join is still pending', () => {
    const world = new World(1)
    const a = world.client(1, 10)
    assert.equal(a.leave('g'), NOT_EXIST)
    a.join('g')
    assert.equal(a.leave('g'), BUSY)
    world.rest()
    assert.equal(a.leave('y'.repeat(129)), NAME_TOO_LONG)
    assert.equal(a.leave('g'), OK)
  })

  it('may multicast as soon as it has requested its join', () => {
    const world = new World(1)
    const a = world.client(1, 10)
    assert.equal(a.mcast('no'), NOT_EXIST)
    a.join('g')
    assert.equal(a.mcast('early'), OK)
    world.rest()
    assert.deepEqual(a.look(), ['g [1:10] +1:10:1', '1:10 says early'])
    assert.equal(a.mcast(new Uint8Array(CPG_MAX_DELIVERY_LENGTH + 1)), TOO_BIG)
  })

  it('refuses all requests once it is closed', () => {
    const world = new World(1)
    const a = world.client(1, 10, 'g')
    a.connection.close()
    a.connection.close()
    assert.equal(a.join('g'), BAD_HANDLE)
    assert.equal(a.leave('g'), BAD_HANDLE)
    assert.equal(a.mcast('x'), NOT_EXIST)
  })

  it('can make another handle of the same process leave a group by naming that group', () => {
    const world = new World(1)
    const a = world.client(1, 10, 'g')
    const b = world.client(1, 10, 'h')
    assert.equal(a.leave('h'), OK)
    world.rest()
    assert.deepEqual(world.nodes[0]!.cpg.members(Buffer.from('h')), [])
    assert.equal(b.look().at(-1), 'h [] -1:10:2')
    assert.equal(a.mcast('still here'), OK)
    world.rest()
    assert.equal(a.look().at(-1), '1:10 says still here')
  })
})

describe('the exit of a CPG client process', () => {
  it('leaves no state behind if its join is still in flight', () => {
    const world = new World(2)
    const a = world.client(1, 10)
    const b = world.client(2, 20, 'g')
    a.join('g')
    a.connection.close()
    world.rest()
    assert.deepEqual(b.look(), ['g [2:20] +2:20:1', 'g [1:10,2:20] +1:10:1', 'g [2:20] -1:10:5'])
    assert.deepEqual(a.look(), [])
  })

  it('takes effect even during the delivery of an event', () => {
    const world = new World(1)
    const a = world.client(1, 10, 'g')
    const b = world.client(1, 11, 'g')
    // The newer connection is notified first, and closes the older one.
    b.onLine = () => a.connection.close()
    a.look()
    b.mcast('x')
    world.rest()
    assert.deepEqual(a.look(), [])
    assert.deepEqual(b.look().slice(-2), ['1:11 says x', 'g [1:11] -1:10:5'])
  })
})

describe('CPG group names', () => {
  it('may be empty, be 128 bytes long, or contain arbitrary bytes', () => {
    const world = new World(2)
    const names = ['', 'n'.repeat(128), 'a\0b', 'a\0c', 'a']
    const clients = names.map((name, index) => {
      const client = new CpgClient(world.nodes[0]!, index)
      assert.equal(client.connection.join(Buffer.from(name, 'latin1'), index, 0), OK)
      world.rest()
      return client
    })
    clients.forEach((client, index) => {
      client.look()
      client.mcast(`to ${index}`)
    })
    world.rest()
    clients.forEach((client, index) => {
      assert.deepEqual(client.look(), [`1:${index} says to ${index}`])
    })
  })
})

describe('the CPG event with the current ring membership', () => {
  it('is sent once to a joining client that requests it, after its first group event', () => {
    const world = new World(2)
    const a = world.client(1, 10)
    a.join('g', 1)
    world.rest()
    world.client(2, 20, 'g')
    const seq = world.ring.identity.seq
    assert.deepEqual(a.look(), ['g [1:10] +1:10:1', `ring 1.${seq} [1,2]`, 'g [1:10,2:20] +2:20:1'])
  })

  it('is sent again when the handle rejoins', () => {
    const world = new World(1)
    const a = world.client(1, 10)
    a.join('g', 1)
    world.rest()
    a.leave('g')
    world.rest()
    a.look()
    a.join('h', 1)
    world.rest()
    assert.deepEqual(a.look(), ['h [1:10] +1:10:1', `ring 1.${world.ring.identity.seq} [1]`])
  })

  it('is sent to every handle after a ring change, whether or not it has joined a group', () => {
    const world = new World(2)
    const a = world.client(1, 10)
    world.form([1, 2])
    assert.deepEqual(a.look(), [`ring 1.${world.ring.identity.seq} [1,2]`])
  })
})

describe('fragmented CPG messages', () => {
  const part = (client: CpgClient, type: 1 | 2 | 3, data: string, total = 9) =>
    client.connection.mcastPartial(type, total, Buffer.from(data), 0, data.length)

  it('are delivered fragment by fragment', () => {
    const world = new World(2)
    const a = world.client(1, 10, 'g')
    const b = world.client(2, 20, 'g')
    b.look()
    assert.equal(part(a, CpgPartial.FIRST, 'one'), OK)
    assert.equal(part(a, CpgPartial.CONTINUED, 'two'), OK)
    assert.equal(part(a, CpgPartial.LAST, 'end'), OK)
    world.rest()
    assert.deepEqual(b.look(), [
      '1:10 says part 1 of 9: one',
      '1:10 says part 2 of 9: two',
      '1:10 says part 3 of 9: end',
    ])
  })

  it('fail if the membership changes between fragments', () => {
    const world = new World(2)
    const a = world.client(1, 10, 'g')
    assert.equal(part(a, CpgPartial.FIRST, 'one'), OK)
    world.client(2, 20, 'g')
    assert.equal(part(a, CpgPartial.CONTINUED, 'two'), INTERRUPT)
    assert.equal(part(a, CpgPartial.FIRST, 'new'), OK)
    assert.equal(part(a, CpgPartial.LAST, 'end'), OK)
  })

  /** The sender's node has queued the fragments already, so a change of the group does not interrupt them. */
  function inFlight(world: World, type: 1 | 2 | 3, data: string) {
    const head = new Uint8Array(wire.CPG_PARTIAL_HEADER_LENGTH)
    wire.writeCpgPartialMcastHeader(Buffer.from('g'), 10, type, 9, data.length, 1, 0, head, 0, true)
    world.inject(1, Buffer.concat([head, Buffer.from(data)]))
    world.rest()
  }
  const parts = (client: CpgClient) =>
    client
      .look()
      .flatMap(line => /part (\d) of 9: (.*)/.exec(line)?.slice(1) ?? [])
      .join(' ')

  it('are delivered once to every process that joins before the last fragment', () => {
    const world = new World(3)
    const clients = [world.client(1, 10, 'g')]
    inFlight(world, CpgPartial.FIRST, 'one')
    clients.push(world.client(2, 20, 'g'), world.client(1, 11, 'g'))
    inFlight(world, CpgPartial.CONTINUED, 'two')
    world.form([1, 2, 3])
    clients.push(world.client(3, 30, 'g'))
    inFlight(world, CpgPartial.LAST, 'end')
    for (const client of clients) assert.equal(parts(client), '1 one 2 two 3 end')
    assert.equal(parts(world.client(3, 31, 'g')), '')
  })

  it('are not replayed to a joining process once the sender has started a new message', () => {
    const world = new World(2)
    world.client(1, 10, 'g')
    inFlight(world, CpgPartial.FIRST, 'old')
    const joiner = world.client(2, 20, 'g')
    inFlight(world, CpgPartial.FIRST, 'new')
    inFlight(world, CpgPartial.LAST, 'ending')
    assert.equal(parts(joiner), '1 new 3 ending')
  })

  it('are reported as missed after a partition, rather than assembled from unrelated fragments', () => {
    const world = new World(2)
    world.client(1, 10, 'g')
    inFlight(world, CpgPartial.FIRST, 'old')
    world.form([2])
    world.form([1])
    inFlight(world, CpgPartial.FIRST, 'new')
    world.form([1, 2])
    const joiner = world.client(2, 20, 'g')
    inFlight(world, CpgPartial.LAST, 'ending')
    assert.equal(parts(joiner), '3 ending')
    assert.match(world.nodes[1]!.logged.join(), /warning CPG Process 20 missed.*group=g sender=1.10/)
  })

  it('are buffered up to a limit, and fragments from senders that have left do not count towards it', () => {
    const [log, got] = [[] as string[], [] as string[]]
    const fragments = new FragmentDelivery((_level, _tag, line) => log.push(line), 2 * (3 + FRAGMENT_OVERHEAD_BYTES))
    const group = { name: Buffer.from('g'), listeners: [] as unknown[] }
    const senders = [0, 1, 2, 3].map(pid => ({ group, nodeId: 1, pid }) as never)
    const send = (pid: number, part: number) =>
      fragments.deliver(
        group as never,
        1,
        senders[pid],
        { ...wire.createCpgMulticast(), pid, part, totalLength: 6, dataLength: 3 },
        Buffer.alloc(3),
      )
    for (const pid of [0, 1, 2]) send(pid, CpgPartial.FIRST)
    fragments.forget(senders[2]!)
    send(3, CpgPartial.FIRST)
    group.listeners.push({
      listener: { deliverPartial: (_: number, pid: number, type: number) => got.push(`${pid}:${type}`) },
    })
    fragments.joined(group.listeners[0] as never)
    for (const pid of [0, 1, 3]) send(pid, CpgPartial.LAST)
    assert.deepEqual(got, ['0:3', '1:1', '1:3', '3:1', '3:3'])
    assert.match(log.join(), /no room.*sender=1.0$/)
  })

  it('cannot exceed their announced length or the maximum message size', () => {
    const world = new World(1)
    const a = world.client(1, 10, 'g')
    assert.equal(part(a, CpgPartial.FIRST, 'too long', 3), INVALID_PARAM)
    const huge = new Uint8Array(CPG_MAX_ATOMIC_LENGTH + 1)
    assert.equal(a.connection.mcastPartial(1, huge.length, huge, 0, huge.length), INVALID_PARAM)
    assert.equal(a.connection.mcastPartial(1, huge.length, huge, 1, huge.length - 1), OK)
    world.rest()
    const unjoined = world.client(1, 11)
    assert.equal(part(unjoined, CpgPartial.FIRST, 'one'), NOT_EXIST)
  })
})

describe('CPG multicasts from a node that has no member in the group', () => {
  it('are not delivered', () => {
    const world = new World(2)
    const a = world.client(1, 10, 'g')
    a.look()
    const head = new Uint8Array(wire.CPG_MCAST_HEADER_LENGTH)
    wire.writeCpgMcastHeader(Buffer.from('g'), 20, 0, 2, 0, head, 0, true)
    world.inject(2, head)
    world.inject(2, head)
    assert.deepEqual(a.look(), [])
    assert.equal(world.nodes[0]!.cpg.stats.unknownNode, 2)
    assert.equal(world.nodes[0]!.logged.filter(line => line.includes('from the unknown node')).length, 1)
  })
})

describe('CPG messages from a node of the other byte order', () => {
  it('are decoded to the same values as messages in the local byte order', () => {
    const world = new World(2)
    const a = world.client(1, 10, 'g')
    a.look()
    const proc = new Uint8Array(wire.CPG_PROC_LENGTH)
    const group = Buffer.from('g')
    wire.writeCpgProc(wire.CpgFunction.procJoin, { group, pid: 77, reason: 1 }, proc, 0, false)
    world.inject(2, proc, false)
    const mcast = new Uint8Array(wire.CPG_MCAST_HEADER_LENGTH + 2)
    wire.writeCpgMcastHeader(group, 77, 2, 2, 0, mcast, 0, false)
    mcast.set(Buffer.from('hi'), wire.CPG_MCAST_HEADER_LENGTH)
    world.inject(2, mcast, false)
    const part = new Uint8Array(wire.CPG_PARTIAL_HEADER_LENGTH + 2)
    wire.writeCpgPartialMcastHeader(group, 77, 1, 2000, 2, 2, 0, part, 0, false)
    part.set(Buffer.from('ho'), wire.CPG_PARTIAL_HEADER_LENGTH)
    world.inject(2, part, false)
    wire.writeCpgProc(wire.CpgFunction.procLeave, { group, pid: 77, reason: 2 }, proc, 0, false)
    world.inject(2, proc, false)
    assert.deepEqual(a.look(), [
      'g [1:10,2:77] +2:77:1',
      '2:77 says hi',
      '2:77 says part 1 of 2000: ho',
      'g [1:10] -2:77:2',
    ])
  })
})

describe('a CPG message above the size limit of clients', () => {
  it('is not delivered, although C daemons can send such messages through the zero-copy API', () => {
    const world = new World(2)
    const a = world.client(1, 10, 'g')
    world.client(2, 20, 'g')
    a.look()
    for (const [length, heard] of [
      [CPG_MAX_DELIVERY_LENGTH, 1],
      [CPG_MAX_DELIVERY_LENGTH + 1, 0],
    ] as const) {
      const message = new Uint8Array(wire.CPG_MCAST_HEADER_LENGTH + length)
      wire.writeCpgMcastHeader(Buffer.from('g'), 20, length, 2, 0, message, 0, true)
      world.nodes[0]!.cpg.handlers[wire.CpgFunction.mcast]!.receive(message, 0, message.length, 2, true)
      assert.equal(a.look().length, heard)
    }
  })
})

describe('malformed CPG messages', () => {
  it('neither throw nor break the service, whatever their length and whichever byte is corrupt', () => {
    const proc = new Uint8Array(wire.CPG_PROC_LENGTH)
    wire.writeCpgProc(0, { group: Buffer.from('g'), pid: 1, reason: 1 }, proc, 0, true)
    const mcast = new Uint8Array(wire.CPG_MCAST_HEADER_LENGTH + 4)
    wire.writeCpgMcastHeader(Buffer.from('g'), 1, 4, 2, 0, mcast, 0, true)
    const part = new Uint8Array(wire.CPG_PARTIAL_HEADER_LENGTH + 4)
    wire.writeCpgPartialMcastHeader(Buffer.from('g'), 1, 1, 9, 4, 2, 0, part, 0, true)
    const list = new Uint8Array(wire.cpgJoinListLength(1))
    wire.writeCpgJoinList([{ group: Buffer.from('g'), pid: 1 }], list, 0, true)
    const down = new Uint8Array(wire.CPG_DOWN_LIST_LENGTH)
    wire.writeCpgDownList({ oldMembers: 3, left: [3] }, down, 0, true)
    const world = new World(2)
    const a = world.client(1, 10, 'g')
    for (const good of [proc, mcast, part, list, down]) {
      for (let length = 0; length < good.length; length += length < 220 ? 1 : 97) {
        world.inject(2, good.slice(0, length))
      }
      for (let at = 0; at < Math.min(good.length, 210); at++) {
        const bad = good.slice()
        bad[at]! ^= 0xff
        world.inject(2, bad)
      }
    }
    world.form([1])
    a.look()
    a.mcast('still here')
    world.rest()
    assert.deepEqual(a.look(), ['1:10 says still here'])
    assert.deepEqual(
      a.connection.membership().map(({ nodeId, pid }) => [nodeId, pid]),
      [[1, 10]],
    )
  })
})

describe('the CPG membership lists that nodes exchange during synchronisation', () => {
  it('are split into several messages for a node with many members', () => {
    const world = new World(2)
    const count = JOIN_LIST_ENTRIES_MAX + 50
    world.form([1])
    const proc = new Uint8Array(wire.CPG_PROC_LENGTH)
    for (let pid = 1; pid <= count; pid++) {
      wire.writeCpgProc(wire.CpgFunction.procJoin, { group: Buffer.from('g'), pid, reason: 1 }, proc, 0, true)
      world.inject(1, proc)
    }
    const two = world.nodes[1]!
    const b = new CpgClient(two, 5)
    world.form([1, 2])
    assert.equal(two.cpg.members(Buffer.from('g')).length, count)
    assert.ok(two.layer.table.counters.find(entry => entry.service.id === 2)!.received[2]! >= 2)
    assert.deepEqual(b.look(), [`ring 1.${world.ring.identity.seq} [1,2]`])
  })

  it('are ignored if they arrive outside a synchronisation', () => {
    const world = new World(2)
    const list = new Uint8Array(wire.cpgJoinListLength(1))
    wire.writeCpgJoinList([{ group: Buffer.from('g'), pid: 66 }], list, 0, true)
    world.inject(2, list)
    world.form([1, 2])
    assert.deepEqual(world.nodes[0]!.cpg.members(Buffer.from('g')), [])
  })

  it('remove a process from its group if they no longer list it', () => {
    const world = new World(2)
    const a = world.client(1, 10, 'g')
    const proc = new Uint8Array(wire.CPG_PROC_LENGTH)
    wire.writeCpgProc(wire.CpgFunction.procJoin, { group: Buffer.from('g'), pid: 66, reason: 1 }, proc, 0, true)
    world.inject(2, proc)
    // Node 2 also took it for its own member, so replace node 2 with one that does not know it.
    world.nodes[1] = new ServiceNode(2)
    const ring = world.cluster.node(2).ring
    world.cluster.add(world.nodes[1]!)
    world.cluster.node(2).ring = ring
    world.cluster.node(2).delivered = ring!.packets.length
    a.look()
    world.form([1, 2])
    assert.deepEqual(a.look(), ['g [1:10] -2:66:5', `ring 1.${world.ring.identity.seq} [1,2]`])
  })
})

describe('a peer that sends only the mandatory CPG messages', () => {
  it('still lets the synchronisation finish', () => {
    // Service 5 is one that we do not have; the peer sends barriers for it like for the others.
    const cluster = new FakeCluster()
    const node = startNode(cluster, 1)
    cluster.add(new FakeNode(2)).upper = {
      tokenReceived() {},
      tokenSent() {},
      deliver() {},
      flushPacking() {},
      useTransitionalContexts() {},
      configurationChanged() {},
    }
    const ring = cluster.form([1, 2])
    const peer = new Peer(cluster, ring)
    peer.build([0, 2, 3, 5])
    for (let i = 0; i < 4; i++) {
      cluster.run(ring)
      assert.equal(node.layer.sync.running, true)
      peer.barrier()
    }
    assert.equal(node.layer.sync.running, false)
  })
})

describe('while a C daemon is in the ring,', () => {
  /** Two of our nodes with `one` and `two` members in group `g`, and a C node 3 that then joins. */
  const meet = (one: number, two: number) => {
    const world = new World(2)
    const clients = [
      ...Array.from({ length: one }, (_, i) => world.client(1, 1 + i, 'g')),
      ...Array.from({ length: two }, (_, i) => world.client(2, 1001 + i, 'g')),
    ]
    world.cluster.add(new FakeNode(3)).upper = {
      tokenReceived() {},
      tokenSent() {},
      deliver() {},
      flushPacking() {},
      useTransitionalContexts() {},
      configurationChanged() {},
    }
    world.ring = world.cluster.form([1, 2, 3])
    const peer = new Peer(world.cluster, world.ring, 3)
    peer.build([0, 2, 3])
    for (const client of clients) client.look()
    for (let i = 0; i < 3; i++) {
      world.rest()
      peer.barrier()
    }
    world.rest()
    for (const node of world.nodes) assert.equal(node.layer.sync.running, false)
    return { world, clients }
  }
  const sizes = (world: World) => world.nodes.map(node => node.cpg.members(Buffer.from('g')).length)

  it('a CPG group is limited to the size that the C daemon supports', () => {
    const { world, clients } = meet(100, CPG_MEMBERS_MAX - 101)
    assert.deepEqual(sizes(world), [CPG_MEMBERS_MAX - 1, CPG_MEMBERS_MAX - 1])
    const last = world.client(1, 500)
    const late = world.client(1, 501)
    assert.equal(last.join('g'), OK)
    assert.equal(late.join('g'), NO_RESOURCES, 'one is on its way')
    world.rest()
    assert.equal(world.client(2, 502).join('g'), NO_RESOURCES)
    assert.equal(late.join('h'), OK)
    assert.equal(clients[0]!.leave('g'), OK)
    world.rest()
    assert.equal(world.client(2, 503).join('g'), OK)
    world.rest()
    assert.deepEqual(sizes(world), [CPG_MEMBERS_MAX, CPG_MEMBERS_MAX])
  })

  it('the later of two concurrent joins for the last slot of a CPG group is evicted', () => {
    const { world } = meet(100, CPG_MEMBERS_MAX - 101)
    const both = [world.client(1, 500), world.client(2, 600)]
    for (const client of both) assert.equal(client.join('g'), OK)
    world.rest()
    assert.deepEqual(sizes(world), [CPG_MEMBERS_MAX, CPG_MEMBERS_MAX])
    const gone = both.filter(client => client.look().at(-1)?.endsWith(`-${client.node.id}:${client.pid}:5`))
    assert.equal(gone.length, 1)
    assert.equal(gone[0]!.join('h'), OK)
  })

  it('an oversized CPG group is reduced to the limit, and the evicted members are notified', () => {
    const { world, clients } = meet(100, 50)
    assert.deepEqual(sizes(world), [CPG_MEMBERS_MAX, CPG_MEMBERS_MAX])
    const kept = clients.filter(({ connection }) => connection.membership().length > 0)
    assert.deepEqual(kept, clients.slice(0, CPG_MEMBERS_MAX))
    for (const client of clients.slice(CPG_MEMBERS_MAX))
      assert.equal(client.look().filter(line => line.endsWith(` -2:${client.pid}:5`)).length, 1)
    world.form([1, 2])
    assert.equal(clients.at(-1)!.join('g'), OK, 'the C node has gone')
    world.rest()
    assert.deepEqual(sizes(world), [CPG_MEMBERS_MAX + 1, CPG_MEMBERS_MAX + 1])
  })
})

/** Sends sync messages as a simulated node. */
class Peer {
  readonly #origin: number
  readonly #cluster: FakeCluster
  readonly #ring: Ring

  constructor(cluster: FakeCluster, ring: Ring, origin = 2) {
    this.#origin = origin
    this.#cluster = cluster
    this.#ring = ring
  }

  build(services: readonly number[]): void {
    const bytes = new Uint8Array(sync.SERVICE_BUILD_LENGTH)
    sync.writeServiceBuild({ ring: this.#ringId(), services: [...services], longLists: false }, bytes, 0, true)
    this.#send(bytes)
  }

  barrier(): void {
    const bytes = new Uint8Array(sync.BARRIER_LENGTH)
    sync.writeBarrier({ ring: this.#ringId() }, bytes, 0, true)
    this.#send(bytes)
  }

  #ringId() {
    const { nodeId, seq } = this.#ring.identity
    return { rep: nodeId, seq }
  }

  #send(message: Uint8Array): void {
    const bytes = packetOf([grouped(GROUP_SYNC, message)])
    this.#cluster.inject(this.#ring, { origin: this.#origin, bytes, little: true })
  }
}
