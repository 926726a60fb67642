// The real loop with real sockets on 127.0.0.x and nodes that only record.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { EventPoll } from '../../../../src/base/sys/epoll.js'
import { Errno } from '../../../../src/base/sys/errno.js'
import { openEventFd, signalEventFd } from '../../../../src/base/sys/eventfd.js'
import { Epoll } from '../../../../src/base/sys/layout.js'
import { sysError } from '../../../../src/base/sys/native.js'
import { InterfaceMonitor } from '../../../../src/base/sys/netlink.js'
import { closeFd } from '../../../../src/base/sys/thread-fd.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import { ConfigMap } from '../../../../src/engine/config/map.js'
import { tune } from '../../../../src/engine/config/tuning.js'
import { RingLoop, type RingLoopOptions } from '../../../../src/runtime/executive/loop.js'
import { TransportError } from '../../../../src/runtime/net/driver.js'
import { WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'
import { FakeNode, keptLog, MemoryRingId, unicastTransport } from '../../../support/runtime/fake-node.js'

const open: RingLoop[] = []
afterEach(() => {
  for (const loop of open.splice(0)) loop.close()
})

function makeLoop(node: FakeNode, options: Partial<RingLoopOptions> & Pick<RingLoopOptions, 'transport'>): RingLoop {
  const loop = new RingLoop({
    ringId: new MemoryRingId(),
    log: () => {},
    shutdownRequested: () => {},
    ...options,
  })
  open.push(loop)
  loop.attach(node)
  return loop
}

/** Three nodes on 127.0.0.1 to 3, each turned once so that its socket is open. */
async function threeLoops(offload: boolean) {
  const port = await freePort()
  const addresses = ['127.0.0.1', '127.0.0.2', '127.0.0.3']
  const nodes = addresses.map(() => new FakeNode())
  const loops = nodes.map((node, i) =>
    makeLoop(node, { transport: { ...unicastTransport(i + 1, addresses, port), offload } }),
  )
  for (const loop of loops) loop.turn(0)
  return { nodes, loops }
}

function numbered(sequence: number, length: number): Uint8Array {
  const frame = new Uint8Array(length)
  new DataView(frame.buffer).setUint32(0, sequence)
  frame.fill(sequence & 0xff, 4)
  return frame
}

for (const offload of [true, false]) {
  describe(`datagrams between native event loops, with UDP offload ${offload ? 'on' : 'off'}`, {
    skip: unless('binding'),
  }, () => {
    it('all arrive intact and in order, whatever their sizes', async () => {
      const { nodes, loops } = await threeLoops(offload)
      const sizes = [1400, 1400, 1400, 64, 64, 9000, 1400, 8, 60000, 60000, 1472]
      const expected = [0, 0]
      for (const receiver of [1, 2]) {
        nodes[receiver]!.onReceive = (buf, off, len, from) => {
          const sequence = new DataView(buf.buffer, buf.byteOffset + off, len).getUint32(0)
          assert.equal(sequence, expected[receiver - 1]!++)
          assert.equal(len, sizes[sequence % sizes.length])
          assert.equal(buf[off + len - 1], len === 4 ? 0 : sequence & 0xff)
          assert.equal(from, '127.0.0.1')
        }
      }
      const total = 6000
      for (let sequence = 0; sequence < total; ) {
        // Send in batches that fit into an unprivileged receive buffer.
        for (let bytes = 0; bytes < 60_000 && sequence < total; sequence++) {
          const length = sizes[sequence % sizes.length]!
          loops[0]!.transport.multicast(numbered(sequence, length), 0, length)
          bytes += length
        }
        for (const loop of loops) loop.turn(0)
      }
      for (let i = 0; i < 50; i++) for (const loop of loops) loop.turn(0)
      assert.deepEqual(expected, [total, total])
      assert.equal(loops[0]!.transport.stats.sentDatagrams, 2 * total)
      assert.equal(loops[0]!.transport.stats.sendFailures, 0)
    })

    it('keep their order when a unicast follows queued multicasts', async () => {
      const { nodes, loops } = await threeLoops(offload)
      const seen: number[] = []
      nodes[1]!.onReceive = (buf, off, len) => seen.push(len > 4 ? buf[off + 4]! : -1)
      for (let i = 0; i < 5; i++) loops[0]!.transport.multicast(numbered(i, 100), 0, 100)
      loops[0]!.transport.unicast(2, numbered(9, 4), 0, 4)
      loops[1]!.turn(100)
      assert.deepEqual(seen, [0, 1, 2, 3, 4, -1])
    })
  })
}

describe("a change of the UDP transport's member list", { skip: unless('binding') }, () => {
  const hello = numbered(1, 40)

  it('applies at once to both sending and receiving, for added and removed members', async () => {
    const { nodes, loops } = await threeLoops(true)
    const [first, second, third] = loops
    const heard = nodes.map(node => {
      const from: string[] = []
      node.onReceive = (_buf, _off, _len, source) => from.push(source)
      return from
    })
    const everybodyTurns = () => {
      for (let i = 0; i < 3; i++) for (const loop of loops) loop.turn(10)
    }
    const address = (nodeId: number) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] })
    first!.transport.setMembers([address(1), address(2)])
    assert.deepEqual(
      [2, 3].map(nodeId => first!.transport.addressesOf(nodeId)),
      [['127.0.0.2'], []],
    )
    first!.transport.multicast(hello, 0, hello.length)
    third!.transport.multicast(hello, 0, hello.length)
    first!.transport.unicast(3, hello, 0, hello.length)
    everybodyTurns()
    assert.deepEqual(heard, [[], ['127.0.0.1', '127.0.0.3'], []])
    assert.ok(first!.transport.stats.rejectedSource > 0)
    first!.transport.setMembers([address(1), address(2), address(3)])
    second!.transport.multicast(hello, 0, hello.length)
    first!.transport.multicast(hello, 0, hello.length)
    third!.transport.multicast(hello, 0, hello.length)
    everybodyTurns()
    assert.deepEqual(heard[0]?.sort(), ['127.0.0.2', '127.0.0.3'])
    assert.deepEqual(heard[2]?.sort(), ['127.0.0.1', '127.0.0.2'])
  })

  it('still sends a removed member the datagrams that were queued for it', async () => {
    const { nodes, loops } = await threeLoops(true)
    let received = 0
    nodes[2]!.onReceive = () => received++
    loops[0]!.transport.multicast(hello, 0, hello.length)
    loops[0]!.transport.setMembers([{ nodeId: 2, addresses: ['127.0.0.2'] }])
    loops[2]!.turn(100)
    assert.equal(received, 1)
  })

  it('is not needed for a new sender if unlisted addresses are not blocked', async () => {
    const { nodes, loops } = await threeLoops(true)
    let received = 0
    nodes[0]!.onReceive = () => received++
    loops[0]!.transport.setMembers([])
    const map = new ConfigMap()
    map.set('totem.block_unlisted_ips', { type: 'str', value: 'no' })
    const tuning = tune(map, { transport: 'udpu', family: 4, netMtu: 1500, defaults: '3', legacy: false })
    assert.ok(tuning.ok)
    loops[0]!.transport.tune(tuning)
    loops[1]!.transport.multicast(hello, 0, hello.length)
    loops[1]!.turn(0)
    loops[0]!.turn(100)
    assert.equal(received, 1)
  })
})

describe('sends with UDP segmentation offload', { skip: unless('binding') }, () => {
  it('need one system call per destination for a burst, and only a few calls to receive it', async () => {
    const { loops, nodes } = await threeLoops(true)
    let received = 0
    nodes[1]!.onReceive = () => received++
    for (let i = 0; i < 17; i++) loops[0]!.transport.multicast(numbered(i, 1400), 0, 1400)
    loops[0]!.turn(0)
    loops[1]!.turn(100)
    assert.equal(loops[0]!.transport.stats.sendCalls, 2)
    assert.equal(received, 17)
    assert.equal(loops[1]!.transport.stats.receiveCalls, 1)
  })

  it('are not used if the configuration disables them', async () => {
    const { loops } = await threeLoops(false)
    for (let i = 0; i < 17; i++) loops[0]!.transport.multicast(numbered(i, 1400), 0, 1400)
    loops[0]!.turn(0)
    assert.equal(loops[0]!.transport.stats.sendCalls, 34)
  })
})

describe('discarding the input of the UDP transport', { skip: unless('binding') }, () => {
  it('drops the datagrams that were already read and those in the kernel buffer, and counts them', async () => {
    const { loops, nodes } = await threeLoops(true)
    for (let i = 0; i < 10; i++) loops[0]!.transport.multicast(numbered(i, 200), 0, 200)
    loops[0]!.transport.multicast(numbered(10, 100), 0, 100)
    loops[0]!.turn(0)
    for (let i = 0; i < 5; i++) loops[2]!.transport.multicast(numbered(i, 300), 0, 300)
    loops[2]!.turn(0)
    let discarded = -1
    let received = 0
    nodes[1]!.onReceive = () => {
      received++
      if (received === 3) discarded = loops[1]!.transport.discardInput()
    }
    loops[1]!.turn(100)
    assert.equal(discarded, 13)
    assert.equal(received, 3)
    loops[1]!.turn(0)
    assert.equal(received, 3)
    loops[0]!.transport.multicast(numbered(1, 50), 0, 50)
    loops[0]!.turn(0)
    loops[1]!.turn(100)
    assert.equal(received, 4)
  })
})

describe('incoming datagrams of the UDP transport', { skip: unless('binding') }, () => {
  it('are rejected if their source address belongs to no member, whatever the port', async () => {
    const port = await freePort()
    const node = new FakeNode()
    const unknownSender = new FakeNode()
    const { lines, log } = keptLog()
    const loop = makeLoop(node, { transport: unicastTransport(1, ['127.0.0.1', '127.0.0.2'], port), log })
    const other = makeLoop(unknownSender, {
      transport: { ...unicastTransport(1, ['127.0.0.9', '127.0.0.1'], port), nodeId: 1, bindAddress: '127.0.0.9' },
    })
    loop.turn(0)
    other.turn(0)
    node.onReceive = () => assert.fail('handed in')
    other.transport.multicast(numbered(1, 20), 0, 20)
    other.turn(0)
    loop.turn(100)
    assert.equal(loop.transport.stats.rejectedSource, 1)
    assert.ok(lines.includes('debug [TOTEM] Packet rejected from 127.0.0.9'))
    const [refusal] = loop.transport.refusals()
    assert.deepEqual([refusal?.cause, refusal?.from, refusal?.listedAs], ['unknown node', '127.0.0.9', undefined])
  })

  it('are noted but still accepted if they are join messages whose node id does not match their source', async () => {
    const port = await freePort()
    const node = new FakeNode()
    const addresses = ['127.0.0.1', '127.0.0.2', '127.0.0.3']
    const loop = makeLoop(node, { transport: unicastTransport(1, addresses, port) })
    const other = makeLoop(new FakeNode(), { transport: unicastTransport(3, addresses, port) })
    loop.turn(0)
    other.turn(0)
    const joins = [3, 2, 1]
    let received = 0
    node.onReceive = () => loop.transport.joinReceived?.(joins[received++]!)
    const bytes = new Uint8Array(1500)
    for (const nodeId of joins) {
      const lists = { procList: [nodeId], failedList: [] }
      const join = { nodeId, targetNodeId: 0, systemFrom: nodeId, leave: false, ringSeq: 4, ...lists }
      other.transport.multicast(bytes, 0, createGeneration3().writeJoin(join, bytes, 0))
    }
    other.turn(0)
    loop.turn(100)
    assert.equal(received, 3)
    assert.deepEqual(
      loop.transport.refusals().map(({ cause, nodeId, listedAs, accepted }) => [cause, nodeId, listedAs, accepted]),
      [
        ['address', 2, 3, true],
        ['own id', 1, 3, true],
      ],
    )
  })

  it('are accepted from any address with block_unlisted_ips off', async () => {
    const port = await freePort()
    const node = new FakeNode()
    const loop = makeLoop(node, {
      transport: { ...unicastTransport(1, ['127.0.0.1', '127.0.0.2'], port), blockUnlistedIps: false },
    })
    const other = makeLoop(new FakeNode(), { transport: unicastTransport(1, ['127.0.0.9', '127.0.0.1'], port) })
    loop.turn(0)
    other.turn(0)
    const sources: string[] = []
    node.onReceive = (_buf, _off, _len, from) => sources.push(from)
    other.transport.multicast(numbered(1, 20), 0, 20)
    other.turn(0)
    loop.turn(100)
    assert.deepEqual(sources, ['127.0.0.9'])
  })
})

describe('an iteration of the native event loop', { skip: unless('binding') }, () => {
  it('starts the node once the socket is open, with the stored ring sequence number', async () => {
    const node = new FakeNode()
    const ringId = new MemoryRingId()
    ringId.sequence = 77
    const loop = makeLoop(node, { transport: unicastTransport(1, ['127.0.0.1'], await freePort()), ringId })
    assert.equal(node.startedWith, undefined)
    loop.turn(0)
    assert.equal(node.startedWith, 77)
    assert.equal(loop.transport.linkState, 'up')
  })

  it('never waits longer than a quarter of a second', async () => {
    const { loops } = await threeLoops(true)
    const before = performance.now()
    assert.equal(loops[0]!.turn(Number.POSITIVE_INFINITY), false)
    const waited = performance.now() - before
    assert.ok(waited > 200 && waited < 5000, `waited ${waited}`)
  })

  it("wakes up for the node's next timer", async () => {
    const { loops, nodes } = await threeLoops(true)
    // On a busy machine one wait may be late, but if all of several exceed the maximum wait, the deadline was ignored.
    const waits: number[] = []
    for (let i = 1; i <= 5; i++) {
      const before = performance.now()
      nodes[0]!.deadline = loops[0]!.clock() + 20
      assert.equal(loops[0]!.turn(1000), true)
      assert.equal(nodes[0]!.expirations, i)
      waits.push(performance.now() - before)
    }
    assert.ok(Math.min(...waits) >= 15 && Math.min(...waits) < 200, waits.join())
  })

  it('runs the timers of a single-node ring a bounded number of times', async () => {
    const { loops, nodes } = await threeLoops(true)
    nodes[0]!.deadline = 0
    nodes[0]!.onExpire = () => {}
    loops[0]!.turn(1000)
    assert.ok(nodes[0]!.expirations > 1 && nodes[0]!.expirations < 100)
  })

  it('advances the heartbeat counter', async () => {
    const heartbeat = new Int32Array(new SharedArrayBuffer(4))
    const transport = unicastTransport(1, ['127.0.0.1'], await freePort())
    const loop = makeLoop(new FakeNode(), { transport, heartbeat })
    loop.turn(0)
    loop.turn(0)
    assert.equal(heartbeat[0], 2)
  })

  it('stops waiting when it is woken', async () => {
    const { loops } = await threeLoops(true)
    let woken = 0
    const waker = loops[0]!.addWaker(() => woken++)
    signalEventFd(waker)
    signalEventFd(waker)
    assert.equal(loops[0]!.turn(1000), true)
    assert.equal(woken, 1)
    assert.equal(loops[0]!.turn(0), false)
  })
})

describe('additional file descriptors in the native event loop', { skip: unless('binding') }, () => {
  it('have their handlers called until they are removed', async () => {
    const { loops } = await threeLoops(true)
    const [first, second] = [openEventFd(), openEventFd()]
    const called: string[] = []
    loops[0]!.addFd(first, Epoll.IN, (_now, events) => {
      called.push(`first ${events}`)
      // A descriptor that is removed must not be handled, even if it is ready in the same turn.
      loops[0]!.removeFd(second)
    })
    loops[0]!.addFd(second, Epoll.IN, () => called.push('second'))
    signalEventFd(first)
    signalEventFd(second)
    loops[0]!.turn(100)
    assert.deepEqual(called, [`first ${Epoll.IN}`])
    loops[0]!.modifyFd(first, Epoll.OUT)
    loops[0]!.turn(100)
    assert.deepEqual(called, [`first ${Epoll.IN}`, `first ${Epoll.OUT}`])
    loops[0]!.removeFd(first)
    assert.equal(loops[0]!.turn(0), false)
    closeFd(first)
    closeFd(second)
  })
})

describe('a node that leaves the ring', { skip: unless('binding') }, () => {
  it('sends the leave message at once', async () => {
    const { loops, nodes } = await threeLoops(true)
    nodes[0]!.onLeave = () => loops[0]!.transport.multicast(numbered(5, 37), 0, 37)
    let received = 0
    nodes[1]!.onReceive = (_buf, _off, len) => {
      received = len
    }
    loops[0]!.leave()
    loops[0]!.close()
    loops[1]!.turn(100)
    assert.equal(received, 37)
  })
})

describe('a failed system call in the UDP transport', { skip: unless('binding') }, () => {
  const refusal = (call: string) => sysError(Errno.ENOBUFS, call)

  it('does not bring the link down if the call was only listing the network interfaces', async () => {
    const { nodes, loops } = await threeLoops(true)
    const { list } = InterfaceMonitor.prototype
    InterfaceMonitor.prototype.list = () => {
      throw refusal('send(netlink)')
    }
    try {
      loops[0]!.transport.expire(loops[0]!.clock() + 10_000)
    } finally {
      InterfaceMonitor.prototype.list = list
    }
    let seen = 0
    nodes[1]!.onReceive = () => seen++
    loops[0]!.transport.multicast(numbered(0, 100), 0, 100)
    loops[0]!.turn(0)
    loops[1]!.turn(100)
    assert.equal(seen, 1)
  })

  it("is retried if it was a call on the ring's sockets", async () => {
    const node = new FakeNode()
    const loop = makeLoop(node, { transport: unicastTransport(1, ['127.0.0.1'], await freePort()) })
    const { add } = EventPoll.prototype
    EventPoll.prototype.add = () => {
      throw refusal('epoll_ctl')
    }
    try {
      loop.turn(0)
    } finally {
      EventPoll.prototype.add = add
    }
    assert.equal(node.startedWith, undefined)
    const until = performance.now() + WAIT_MS
    while (node.startedWith === undefined && performance.now() < until) loop.turn(50)
    assert.notEqual(node.startedWith, undefined)
  })
})

describe('binding the UDP transport to its address', { skip: unless('binding') }, () => {
  it('is retried while the address is in use, and then fails with an error that names it', async () => {
    const port = await freePort()
    const first = makeLoop(new FakeNode(), { transport: unicastTransport(1, ['127.0.0.1'], port) })
    first.turn(0)
    const node = new FakeNode()
    let now = 0
    const second = makeLoop(node, { transport: unicastTransport(1, ['127.0.0.1'], port), clock: () => now })
    assert.throws(
      () => {
        // The loop's clock is turned by hand; waiting is real but as short as its poll.
        for (; now < 10_000; now += 50) second.turn(0)
      },
      (error: unknown) =>
        error instanceof TransportError &&
        error.exitCode === 1 &&
        error.message === `cannot open 127.0.0.1 port ${port} (udpu): bind: Address already in use (98)`,
    )
    assert.ok(now >= 4500 && now < 5000, `gave up after ${now}`)
    assert.equal(node.startedWith, undefined)
  })

  it('succeeds if the address becomes free in time', async () => {
    const port = await freePort()
    const first = makeLoop(new FakeNode(), { transport: unicastTransport(1, ['127.0.0.1'], port) })
    first.turn(0)
    let now = 0
    const node = new FakeNode()
    const second = makeLoop(node, { transport: unicastTransport(1, ['127.0.0.1'], port), clock: () => now })
    second.turn(0)
    first.close()
    for (; now < 500 && node.startedWith === undefined; now += 50) second.turn(0)
    assert.equal(node.startedWith, 0)
  })

  it('fails if no interface has the address', t => {
    t.mock.method(InterfaceMonitor.prototype, 'list', () => [])
    let now = 0
    const loop = makeLoop(new FakeNode(), { transport: unicastTransport(1, ['127.0.0.1'], 5405), clock: () => now })
    assert.throws(
      () => {
        for (; now < 10_000; now += 50) loop.turn(0)
      },
      { code: 'TRANSPORT', message: 'no active network interface has the address 127.0.0.1' },
    )
  })
})

/** udp on the loopback interface: every address of 127.0.0.0/8 is a host of its own there. */
async function udpLoops(group: string, members: boolean) {
  const port = await freePort()
  const addresses = ['127.0.0.1', '127.0.0.2']
  const nodes = addresses.map(() => new FakeNode())
  const loops = nodes.map((node, i) => {
    const plain = unicastTransport(i + 1, addresses, port)
    const transport = { ...plain, transport: 'udp' as const, group, members: members ? plain.members : [] }
    return makeLoop(node, { transport })
  })
  for (const loop of loops) loop.turn(0)
  return { nodes, loops }
}

for (const [what, group] of [
  ['multicast', '239.192.77.1'],
  ['broadcast', '255.255.255.255'],
] as const) {
  describe(`the udp transport with ${what}`, { skip: unless('binding') }, () => {
    it('sends one datagram to reach all members, and does not receive its own datagrams', async () => {
      const { nodes, loops } = await udpLoops(group, true)
      const seen: string[] = []
      nodes[0]!.onReceive = () => assert.fail('its own message came back')
      nodes[1]!.onReceive = (_buf, _off, len, from) => seen.push(`${len} ${from}`)
      for (let i = 0; i < 3; i++) loops[0]!.transport.multicast(numbered(i, 1400), 0, 1400)
      loops[0]!.turn(0)
      loops[1]!.turn(100)
      loops[0]!.turn(0)
      assert.deepEqual(seen, ['1400 127.0.0.1', '1400 127.0.0.1', '1400 127.0.0.1'])
      assert.equal(loops[0]!.transport.stats.sendCalls, 1)
    })

    it('processes a token only after the pending multicasts', async () => {
      const { nodes, loops } = await udpLoops(group, true)
      const seen: number[] = []
      nodes[1]!.onReceive = (_buf, _off, len) => seen.push(len)
      // Even a token that arrives before them: the order of two sockets says nothing.
      loops[0]!.transport.unicast(2, numbered(0, 70), 0, 70)
      for (let i = 0; i < 40; i++) loops[0]!.transport.multicast(numbered(i, 1000 + i), 0, 1000 + i)
      loops[0]!.turn(0)
      loops[1]!.turn(100)
      assert.deepEqual(seen, [...Array.from({ length: 40 }, (_, i) => 1000 + i), 70])
    })

    it('also drops pending tokens when it discards pending multicasts', async () => {
      const { nodes, loops } = await udpLoops(group, true)
      let received = 0
      let discarded = 0
      nodes[1]!.onReceive = () => {
        received++
        discarded = loops[1]!.transport.discardInput()
      }
      loops[0]!.transport.unicast(2, numbered(0, 70), 0, 70)
      for (let i = 0; i < 4; i++) loops[0]!.transport.multicast(numbered(i, 1000), 0, 1000)
      loops[0]!.turn(0)
      loops[1]!.turn(100)
      loops[1]!.turn(0)
      assert.equal(received, 1)
      assert.equal(discarded, 4)
    })
  })
}

describe('the udp transport without a nodelist', { skip: unless('binding') }, () => {
  it('learns from a join message where to send tokens', async () => {
    const { nodes, loops } = await udpLoops('239.192.77.2', false)
    const join = '70c0030300010000000000000001000000010000000000000009000000000000000' + '1000000'
    const bytes = new Uint8Array(Buffer.from(join, 'hex'))
    loops[1]!.transport.unicast(1, numbered(0, 70), 0, 70)
    loops[1]!.turn(0)
    loops[0]!.turn(0)
    assert.equal(loops[0]!.transport.stats.receivedDatagrams, 0)
    nodes[1]!.onReceive = () => loops[1]!.transport.joinReceived?.(1)
    loops[0]!.transport.multicast(bytes, 0, bytes.length)
    loops[0]!.turn(0)
    loops[1]!.turn(100)
    let received = 0
    nodes[0]!.onReceive = (_buf, _off, len) => {
      received = len
    }
    loops[1]!.transport.unicast(1, numbered(0, 70), 0, 70)
    loops[0]!.turn(100)
    assert.equal(received, 70)
  })
})
