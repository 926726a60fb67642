import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EventSchedule } from '../../../src/sim/event-schedule.js'
import { carryOut, type Fault } from '../../../src/sim/faults.js'
import type { SimHost } from '../../../src/sim/host.js'
import { Network, QUIET_NETWORK } from '../../../src/sim/network.js'
import { Prng } from '../../../src/sim/prng.js'

const HOSTS = 3

interface Arrival {
  readonly at: number
  readonly to: number
  /** First byte of the datagram. */
  readonly mark: number
}

/** A network alone: datagrams in, arrivals out, faults carried out in between. Without jitter every delay is known. */
class Wire {
  readonly queue = new EventSchedule()
  readonly network: Network
  readonly told: string[] = []
  readonly arrivals: Arrival[] = []
  readonly hosts = Array.from({ length: HOSTS }, (_, index) => ({ index, nodeId: index + 1 })) as unknown as SimHost[]
  readonly faulty = true

  constructor(links = 1) {
    this.network = new Network(HOSTS, this.queue, new Prng(1, 'wire'), { ...QUIET_NETWORK, jitterMs: 0 }, links)
  }

  tell(now: number, text: string): void {
    this.told.push(`${now} ${text}`)
  }
  diskDamaged(): void {}

  fault(now: number, fault: Fault): void {
    carryOut(this, now, fault)
  }

  send(now: number, from: number, to: number, mark: number, length = 100): void {
    const bytes = new Uint8Array(length)
    bytes[0] = mark
    this.network.unicast(now, from, to, bytes, 0, length)
  }

  /** Lets everything happen before `end`. */
  runUntil(end: number): Wire {
    while (this.queue.nextTime() < end) {
      const { time, to, datagram, action } = this.queue.pop()
      if (datagram === undefined) action?.(time)
      else if (!this.network.holdsUp(to, datagram)) this.arrivals.push({ at: time, to, mark: datagram.buf[0]! })
    }
    return this
  }

  get marks(): number[] {
    return this.arrivals.map(({ mark }) => mark)
  }
}

/** Delays lie between 0.7 and 1.3 times the ordinary one. */
const LONGEST_DELAY_MS = 1.3 * QUIET_NETWORK.delayMs

describe('a simulated link with limited bandwidth', () => {
  const narrow: Fault = { kind: 'bandwidth', hosts: [0], bytesPerMs: 100, queueBytes: 1000, forMs: 50 }

  it('sends datagrams one at a time, whatever their destination', () => {
    const wire = new Wire()
    wire.fault(0, narrow)
    wire.send(0, 0, 1, 1, 400)
    wire.send(0, 0, 2, 2, 100)
    wire.send(1, 0, 1, 3, 200)
    const times = wire.runUntil(50).arrivals.map(({ at }) => at)
    for (const [place, leaves] of [4, 5, 7].entries()) {
      assert.ok(times[place]! > leaves && times[place]! <= leaves + LONGEST_DELAY_MS, `${place}: ${times[place]}`)
    }
  })

  it('drops datagrams while its queue is full, and accepts them again when there is room', () => {
    const wire = new Wire()
    wire.fault(0, narrow)
    for (let mark = 1; mark <= 5; mark++) wire.send(0, 0, 1, mark, 300)
    assert.equal(wire.network.dropped, 2, '300 under way and 600 waiting leave no room')
    wire.send(6, 0, 1, 6, 300)
    assert.deepEqual(wire.runUntil(50).marks, [1, 2, 3, 6])
  })

  it('accepts a datagram larger than its queue when it is idle', () => {
    const wire = new Wire()
    wire.fault(0, { ...narrow, queueBytes: 10 })
    wire.send(0, 0, 1, 1, 300)
    wire.send(0, 0, 1, 2, 20)
    assert.deepEqual(wire.runUntil(50).marks, [1])
  })

  it('does not delay other senders, and regains its bandwidth when the fault ends', () => {
    const wire = new Wire()
    wire.fault(0, narrow)
    wire.send(0, 1, 0, 1, 1000)
    wire.runUntil(60)
    wire.send(60, 0, 1, 2, 1000)
    const times = wire.runUntil(100).arrivals.map(({ at }) => at)
    assert.ok(times[0]! <= LONGEST_DELAY_MS)
    assert.ok(times[1]! <= 60 + LONGEST_DELAY_MS)
  })
})

describe('a simulated path with a small MTU', () => {
  it('drops larger datagrams in both directions while the fault lasts', () => {
    const wire = new Wire()
    wire.fault(0, { kind: 'mtu', hosts: [0, 1], bytes: 500, forMs: 10 })
    wire.send(0, 0, 1, 1, 500)
    wire.send(0, 0, 1, 2, 501)
    wire.send(0, 1, 0, 3, 501)
    wire.send(0, 0, 2, 4, 1500)
    wire.runUntil(11)
    wire.send(11, 0, 1, 5, 1500)
    assert.deepEqual(wire.runUntil(20).marks.sort(), [1, 4, 5])
    assert.equal(wire.network.dropped, 2)
  })

  it('applies the smallest MTU when several faults overlap', () => {
    const wire = new Wire()
    wire.fault(0, { kind: 'mtu', hosts: [0, 1], bytes: 500, forMs: 10 })
    wire.fault(0, { kind: 'mtu', hosts: [1, 0], bytes: 1000, forMs: 20 })
    wire.send(0, 0, 1, 1, 800)
    wire.runUntil(15)
    wire.send(15, 0, 1, 2, 800)
    wire.send(15, 0, 1, 3, 1200)
    assert.deepEqual(wire.runUntil(30).marks, [2])
  })
})

describe('a simulated network path that is clogged', () => {
  it('holds back all datagrams, including those in flight, until it is unclogged', () => {
    const wire = new Wire()
    wire.send(0, 0, 1, 1)
    wire.fault(0, { kind: 'clog', from: 0, to: 1, forMs: 10 })
    wire.send(5, 0, 1, 2)
    wire.send(5, 1, 0, 3)
    assert.deepEqual(wire.runUntil(10).marks, [3])
    const late = wire.runUntil(20).arrivals.slice(1)
    assert.deepEqual(
      late.map(({ mark }) => mark),
      [1, 2],
    )
    for (const { at } of late) assert.ok(at > 10 && at <= 10 + LONGEST_DELAY_MS)
  })

  it('delivers datagrams again when all faults end', () => {
    const wire = new Wire()
    wire.fault(0, { kind: 'clog', from: 0, to: 1, forMs: 1000 })
    wire.send(0, 0, 1, 1)
    wire.runUntil(10)
    wire.network.heal(10)
    assert.deepEqual(wire.runUntil(20).marks, [1])
  })
})

describe('the simulator\'s "swizzle" network fault', () => {
  it('suspends the traffic of several hosts one by one, and resumes it in a different order', () => {
    const wire = new Wire()
    wire.fault(0, { kind: 'swizzle', hosts: [0, 1], back: [1, 0], everyMs: 10, forMs: 20 })
    // From 0: clogged from 0 to 40. From 1: clogged from 10 to 30. What goes between them waits for both.
    wire.send(5, 1, 2, 1)
    wire.send(5, 0, 1, 2)
    wire.runUntil(10)
    assert.deepEqual(wire.marks, [1])
    wire.send(15, 1, 2, 3)
    wire.send(15, 2, 0, 4)
    wire.runUntil(39)
    assert.deepEqual(wire.marks, [1, 3])
    wire.runUntil(50)
    assert.deepEqual(wire.marks.slice(2).sort(), [2, 4])
    assert.deepEqual(wire.told.slice(1), [
      '0 node 1 is clogged',
      '10 node 2 is clogged',
      '30 node 2 is unclogged',
      '40 node 1 is unclogged',
    ])
  })
})

describe('a simulated latency spike', () => {
  it('delays one direction, and does not reorder datagrams when it ends', () => {
    const wire = new Wire()
    wire.fault(0, { kind: 'latency', from: 0, to: 1, extraMs: 20, forMs: 10 })
    wire.send(9, 0, 1, 1)
    wire.send(9, 1, 0, 2)
    wire.runUntil(11)
    wire.send(11, 0, 1, 3)
    wire.runUntil(50)
    assert.deepEqual(wire.marks, [2, 1, 3])
    for (const { at } of wire.arrivals.slice(1)) assert.ok(at > 29 && at <= 29 + LONGEST_DELAY_MS)
  })
})

describe('redundant links between two simulated hosts', () => {
  const sendOn = (wire: Wire, now: number, link: number, mark: number, length = 100) => {
    wire.network.unicast(now, 0, 1, Uint8Array.of(mark, ...Array(length - 1).fill(0)), 0, length, link)
  }

  it('can fail individually, in one direction, or all together', () => {
    const wire = new Wire(2)
    wire.fault(0, { kind: 'link', link: 1, senders: [0], receivers: [0, 1, 2], loss: 1, extraMs: 0, forMs: 10 })
    sendOn(wire, 1, 0, 1)
    sendOn(wire, 1, 1, 2)
    wire.network.unicast(1, 1, 0, Uint8Array.of(3), 0, 1, 1)
    wire.runUntil(11)
    assert.deepEqual(wire.marks.sort(), [1, 3])
    wire.fault(11, { kind: 'cut', from: 0, to: 1, forMs: 10 })
    sendOn(wire, 12, 0, 4)
    sendOn(wire, 12, 1, 5)
    wire.runUntil(22)
    sendOn(wire, 22, 1, 6)
    assert.deepEqual(wire.runUntil(30).marks.slice(2), [6])
  })

  it('can each have their own delay and loss rate', () => {
    const wire = new Wire(2)
    wire.fault(0, { kind: 'link', link: 0, senders: [0], receivers: [1], loss: 0.5, extraMs: 20, forMs: 500 })
    for (let i = 0; i < 100; i++) {
      sendOn(wire, i, 0, 1)
      sendOn(wire, i, 1, 2)
    }
    wire.runUntil(400)
    const [slow, fast] = [1, 2].map(mark => wire.arrivals.filter(arrival => arrival.mark === mark))
    assert.equal(fast!.length, 100)
    assert.ok(slow!.length > 30 && slow!.length < 70, `${slow!.length} of 100`)
    assert.ok(slow![0]!.at > 20 && fast![0]!.at < 1)
  })

  it('can each have their own MTU, known or unknown to the kernel', () => {
    const wire = new Wire(2)
    wire.fault(0, { kind: 'linkmtu', link: 1, hosts: [0, 1], bytes: 500, told: true, forMs: 10 })
    wire.fault(0, { kind: 'linkmtu', link: 0, hosts: [0, 1], bytes: 800, told: false, forMs: 10 })
    const known = (link: number) => wire.network.knownMtu.current[wire.network.way(0, 1, link)]
    assert.deepEqual([known(0), known(1)], [Number.POSITIVE_INFINITY, 500])
    sendOn(wire, 1, 0, 1, 600)
    sendOn(wire, 1, 1, 2, 600)
    sendOn(wire, 1, 0, 3, 900)
    assert.deepEqual(wire.runUntil(20).marks, [1])
    assert.equal(known(1), Number.POSITIVE_INFINITY)
  })
})

describe('a simulated datagram to a host without a running node', () => {
  it('triggers an empty error reply on the same link, if such replies are enabled', () => {
    const wire = new Wire(2)
    const datagram = { buf: new Uint8Array(10), len: 10, from: 0, link: 1, holders: 1 }
    wire.network.refuse(0, 1, datagram)
    assert.equal(wire.network.sent, 0)
    wire.network.refuses = true
    wire.network.refuse(0, 1, datagram)
    const { to, datagram: answer } = wire.queue.pop()
    assert.deepEqual([to, answer?.from, answer?.link, answer?.len], [0, 1, 1, 0])
    wire.network.refuse(1, 0, answer!)
    assert.equal(wire.network.sent, 1, 'errors are not answered')
  })
})
