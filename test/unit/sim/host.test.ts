import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createGeneration3 } from '../../../src/base/wire/generation3.js'
import { EventSchedule } from '../../../src/sim/event-schedule.js'
import { type HostEvents, SimHost } from '../../../src/sim/host.js'
import { type Datagram, Network, QUIET_NETWORK } from '../../../src/sim/network.js'
import { Prng } from '../../../src/sim/prng.js'
import { SHORT_TIMERS } from '../../../src/sim/scenario.js'
import type { HostServices, SimNode } from '../../../src/sim/sim-node.js'

const NODE_IDS = [1, 2]

const EVENTS: HostEvents = {
  observer: () => ({}),
  log() {},
  persisted() {},
  shutdownRequested() {},
  started() {},
  leaving() {},
  paused() {},
  resumed() {},
  ended() {},
}

/** A host whose node notes what reaches it, by the host's own clock. */
class Bench {
  readonly network = new Network(2, new EventSchedule(), new Prng(1, 'network'), QUIET_NETWORK)
  readonly received: { at: number; mark: number }[] = []
  readonly expired: number[] = []
  /** The configuration changes that the node received. */
  readonly told: string[] = []
  /** The node's next deadline, on the host's own clock. */
  wanted = Number.POSITIVE_INFINITY
  startedWith = -1
  services: HostServices | undefined
  readonly host: SimHost

  constructor(clockRate = 1, memberNodeIds: readonly number[] = NODE_IDS) {
    const node: SimNode = {
      start: (_now, ringSequence) => {
        this.startedWith = ringSequence
      },
      receive: (now, buf) => this.received.push({ at: now, mark: buf[0]! }),
      expire: now => {
        this.expired.push(now)
        if (now >= this.wanted) this.wanted = Number.POSITIVE_INFINITY
      },
      nextDeadline: () => this.wanted,
      interfaceChanged() {},
      leave() {},
      linksChanged: () => this.told.push(`link 0 ${this.services?.links.has(0) ? 'is there' : 'is gone'}`),
      changeKey: (_now, phase, key) => this.told.push(`${phase} ${key}`),
    }
    const config = { nodeId: 1, memberNodeIds, totem: SHORT_TIMERS, wire: createGeneration3() }
    const factory = (_: unknown, services: HostServices) => {
      this.services = services
      return node
    }
    this.host = new SimHost(0, NODE_IDS, config, factory, this.network, new Prng(1, 'host'), EVENTS, clockRate)
    this.host.start(0)
  }

  arrive(now: number, mark: number, length = 100): void {
    const buf = new Uint8Array(length)
    buf[0] = mark
    const datagram: Datagram = { buf, len: length, from: 1, link: 0, holders: 1 }
    this.host.receive(now, datagram)
    this.network.release(datagram)
  }

  /** Calls the host whenever it wants to be called, before `end`. */
  runUntil(end: number): void {
    for (let calls = 0; this.host.deadline < end; calls++) {
      assert.ok(calls < 1000, 'the host wants to be called without end')
      this.host.expire(this.host.deadline)
    }
  }

  get marks(): number[] {
    return this.received.map(({ mark }) => mark)
  }
}

describe('a simulated host with a receive buffer overflow fault', () => {
  it('reads datagrams slowly, and drops those that do not fit its buffer', () => {
    const bench = new Bench()
    bench.host.beginOverflow(2, 300)
    for (let mark = 1; mark <= 4; mark++) bench.arrive(10, mark)
    assert.deepEqual(bench.marks, [], 'nothing is read yet')
    bench.runUntil(13)
    assert.deepEqual(bench.marks, [1])
    bench.arrive(13, 5)
    bench.arrive(13, 6)
    bench.runUntil(100)
    assert.deepEqual(bench.marks, [1, 2, 3, 5])
    assert.deepEqual(
      bench.received.map(({ at }) => Math.round(at - bench.host.clock.local(0))),
      [12, 14, 16, 18],
    )
    assert.equal(bench.network.dropped, 2)
  })

  it('reads the buffered datagrams at once, in order, when the fault ends', () => {
    const bench = new Bench()
    bench.host.beginOverflow(2, 1000)
    for (let mark = 1; mark <= 3; mark++) bench.arrive(10, mark)
    bench.host.endOverflow(11, 2, 1000)
    bench.arrive(11, 4)
    assert.deepEqual(bench.marks, [1, 2, 3, 4])
    assert.equal(bench.host.deadline, Number.POSITIVE_INFINITY)
  })

  it('still fires its timers on time', () => {
    const bench = new Bench()
    bench.host.beginOverflow(20, 1000)
    bench.wanted = bench.host.clock.local(15)
    bench.host.touched()
    bench.arrive(10, 1)
    bench.runUntil(20)
    assert.equal(bench.expired.length, 1)
    assert.deepEqual(bench.marks, [])
  })

  it('loses buffered datagrams when its process crashes or discards its input', () => {
    const bench = new Bench()
    bench.host.beginOverflow(2, 200)
    bench.arrive(10, 1)
    bench.arrive(10, 2)
    assert.equal(bench.services?.output.network.discardInput(), 2)
    bench.arrive(10, 3)
    bench.host.crash()
    bench.host.start(11)
    bench.arrive(12, 4)
    bench.runUntil(100)
    assert.deepEqual(bench.marks, [4])
  })

  it('buffers up to the same limit while paused, and reads everything when it resumes', () => {
    const bench = new Bench()
    bench.host.beginOverflow(2, 200)
    bench.host.pause()
    for (let mark = 1; mark <= 3; mark++) bench.arrive(10, mark)
    bench.host.resume(11, true)
    assert.deepEqual(bench.marks, [1, 2])
  })
})

describe('a simulated host whose clock is fast or slow', () => {
  for (const rate of [0.9, 0.9997, 1, 1.1]) {
    it(`fires a timer once, when its own clock reaches the deadline, at ${rate} times the normal speed`, () => {
      const bench = new Bench(rate)
      const began = bench.host.clock.local(0)
      for (let due = 0.1; due < 500; due = due * 1.7 + 0.013) {
        bench.wanted = began + due
        bench.host.touched()
        const { wanted } = bench
        bench.expired.length = 0
        bench.runUntil(10_000)
        assert.equal(bench.expired.length, 1)
        assert.ok(bench.expired[0]! >= wanted && bench.expired[0]! < wanted + 1e-6)
        assert.ok(Math.abs(bench.host.now * rate - due) < 1e-6)
      }
    })
  }
})

describe('a simulated host whose member list omits a node', () => {
  it('neither receives from that node nor sends to it', () => {
    const bench = new Bench(1, [1])
    bench.arrive(1, 1)
    assert.deepEqual(bench.marks, [])
    const { output } = bench.services!
    output.network.multicast(new Uint8Array(10), 0, 10)
    output.network.unicast(2, new Uint8Array(10), 0, 10)
    assert.equal(bench.network.sent, 0)
  })
})

describe('a configuration change on a simulated host', () => {
  it('reaches a running node at once, and a paused node when it resumes', () => {
    const { host, told } = new Bench()
    const { configuration } = host
    configuration.changeKey(7)
    configuration.stepKey()
    host.reload(1)
    assert.deepEqual(told, ['load 7'])
    host.pause()
    configuration.stepKey()
    configuration.stepKey()
    configuration.removeLink(0)
    host.reload(2)
    assert.equal(told.length, 1)
    host.resume(3, true)
    assert.deepEqual(told.slice(1), ['activate 7', 'cleanUp 7', 'link 0 is gone'])
  })

  it('is completed (new key) or undone (removed link) when all faults end, and is known to a restarted node', () => {
    const { host, told, services } = new Bench()
    host.configuration.changeKey(7)
    host.configuration.removeLink(0)
    host.reload(1)
    host.heal(2)
    assert.deepEqual(told, ['link 0 is gone', 'load 7', 'activate 7', 'cleanUp 7', 'link 0 is there'])
    assert.equal(services?.links.key, 0)
    const other = new Bench()
    other.host.configuration.changeKey(7)
    other.host.crash()
    other.host.start(3)
    other.host.heal(4)
    assert.deepEqual([other.told, other.services?.links.key], [[], 7])
  })
})

describe('the disk of a simulated host', () => {
  it('keeps the ring sequence number across a crash, unless the disk is damaged', () => {
    const bench = new Bench()
    assert.equal(bench.startedWith, 0)
    bench.services?.output.persistRingSequence(40)
    bench.host.crash()
    bench.host.start(1)
    assert.equal(bench.startedWith, 40)
    bench.host.crash()
    bench.host.disk.damage({ kind: 'lost' })
    bench.host.start(2)
    assert.equal(bench.startedWith, 0)
  })
})
