// Back-pressure from a transmit queue, against a kernel in virtual time that has room for a number of datagrams.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DATAGRAM_SIZE_MAX } from '../../../../../src/base/sys/datagrams.js'
import { Errno } from '../../../../../src/base/sys/errno.js'
import type { SentKind } from '../../../../../src/engine/knet/types.js'
import {
  QueuedSender,
  SINGLY_AFTER_FULL_MS,
  SINGLY_AFTER_LOSS_MS,
} from '../../../../../src/runtime/executive/transport/queued-sender.js'
import { LONG_QUEUE_BYTES, QUEUE_CHECK_BYTES } from '../../../../../src/runtime/executive/transport/run-sender.js'
import { RELAY_DRAIN_MS, RELAY_QUEUE_MIN_BYTES } from '../../../../../src/runtime/net/relay-pace.js'
import { PATH_BYTES_MAX, SEND_RETRY_MS, STALL_MS } from '../../../../../src/runtime/net/send-backlog.js'
import { TransportStats } from '../../../../../src/runtime/net/stats.js'

const SIZE = 1024
const SMALL = 64
const NEVER = Number.POSITIVE_INFINITY

class Host {
  now = 0
  /** Datagrams that the queue takes from now on. */
  room = NEVER
  unsentBytes = 0
  fullErrno: number = Errno.ENOBUFS
  /** The kernel reports a full queue for these, whatever the room. */
  refuses: (path: number, size: number) => boolean = () => false
  onClock: () => void = () => {}
  /** The sent datagrams, as `path:mark`. */
  readonly sent: string[] = []
  readonly failed: string[] = []
  readonly stats = new TransportStats()
  readonly sender: QueuedSender
  readonly #slab = new Uint8Array(2 * DATAGRAM_SIZE_MAX)

  constructor() {
    this.sender = new QueuedSender({
      sender: {
        send: (_fd, path, offset, length, segment) => this.#take(path, offset, length, segment || length),
        unsentBytes: () => this.unsentBytes,
      },
      slab: this.#slab,
      spare: DATAGRAM_SIZE_MAX,
      fdOf: () => 3,
      offload: true,
      stats: this.stats,
      log: () => {},
      clock: () => {
        this.onClock()
        return this.now
      },
      mayRetry: () => false,
      failed: (path, _errno, datagrams, kind) => this.failed.push(`${path}: ${datagrams} ${kind}`),
    })
  }

  /** One run to each path: a datagram for each mark, filled with it. */
  send(paths: readonly number[], marks: readonly number[], size = SIZE, kind: SentKind = 'data'): void {
    for (const [i, mark] of marks.entries()) this.#slab.fill(mark, i * size, (i + 1) * size)
    this.sender.beginBatch()
    for (const path of paths) this.sender.sendRun(path, 0, marks.length * size, size, marks.length, kind)
  }

  /** As the loop does, while the queue drains at this number of datagrams per retry. */
  run(ms: number, drained: number): void {
    const end = this.now + ms
    while (this.sender.retryAt <= end) {
      this.now = this.sender.retryAt
      this.room += drained
      this.sender.beginBatch()
    }
    this.now = end
  }

  /** System calls for a run of four datagrams. */
  callsForRun(): number {
    const before = this.stats.sendCalls
    this.send([1], [1, 2, 3, 4])
    return this.stats.sendCalls - before
  }

  #take(path: number, offset: number, length: number, size: number): number {
    const datagrams = Math.ceil(length / size)
    if (datagrams > this.room || this.refuses(path, size)) return -this.fullErrno
    this.room -= datagrams
    for (let at = offset; at < offset + length; at += size) this.sent.push(`${path}:${this.#slab[at]}`)
    return 0
  }
}

describe("outgoing data that overflows the kernel's transmit queue during a token visit", () => {
  for (const errno of ['ENOBUFS', 'EAGAIN'] as const) {
    it(`is sent completely, in order and ahead of the token after the send fails with ${errno}`, () => {
      const host = new Host()
      host.fullErrno = Errno[errno]
      host.room = 4
      host.send([1, 2], [1, 2, 3])
      host.send([1, 2], [4, 5])
      host.send([2], [9], SMALL)
      assert.equal(host.sent.length, 3)
      host.run(20, 1)
      assert.equal(host.sent.join(' '), '1:1 1:2 1:3 2:1 2:2 2:3 1:4 1:5 2:4 2:5 2:9')
      assert.deepEqual(host.failed, [])
      assert.equal(host.sender.retryAt, NEVER)
    })
  }

  it('is not dropped as long as the queue keeps draining, however slowly', () => {
    const host = new Host()
    host.room = 0
    host.send([1], [1, 2, 3, 4, 5, 6])
    host.run(10 * STALL_MS, (1.25 * SEND_RETRY_MS) / STALL_MS)
    assert.equal(host.sent.length, 6)
    assert.deepEqual(host.failed, [])
  })

  it('is not dropped merely because the sending process was paused', () => {
    const host = new Host()
    host.room = 0
    host.send([1], [1, 2, 3])
    host.now += 10 * STALL_MS
    host.room = 1
    host.sender.beginBatch()
    host.run(5, 1)
    assert.equal(host.sent.length, 3)
  })

  it('is overtaken by pings and MTU probes', () => {
    const host = new Host()
    host.room = 0
    host.send([1], [1, 2])
    host.send([1], [7], SMALL, 'ping')
    assert.equal(host.sender.probe(3, 2, 0, SIZE), 0)
    host.run(10, 1)
    assert.deepEqual(host.sent, ['1:7', '2:7', '1:1', '1:2'])
  })

  it('is buffered up to a byte limit for each network path', () => {
    const host = new Host()
    const marks = new Array<number>(32).fill(1)
    host.room = 0
    for (let i = 0; i < PATH_BYTES_MAX / SIZE / marks.length; i++) host.send([1], marks)
    assert.deepEqual(host.failed, [])
    host.send([1, 2], [2])
    assert.deepEqual(host.failed, ['1: 1 data'])
    host.run(SEND_RETRY_MS, NEVER)
    assert.equal(host.sent.length, PATH_BYTES_MAX / SIZE + 1)
  })

  it('is flushed before the node stops, followed by the leave message', () => {
    const host = new Host()
    host.room = 0
    host.send([1], [1, 2])
    host.send([1], [9], SMALL)
    host.onClock = () => {
      host.now += SEND_RETRY_MS
      host.room = 1
    }
    host.sender.finish()
    assert.deepEqual(host.sent, ['1:1', '1:2', '1:9'])
  })
})

describe('the UDP send queue, when the network paths to some peers are stalled,', () => {
  function stalled(refuses: Host['refuses']): Host {
    const host = new Host()
    host.refuses = refuses
    host.send([1, 2, 3], [1])
    host.run(STALL_MS - SEND_RETRY_MS, 0)
    assert.deepEqual(host.sent, [])
    host.run(SEND_RETRY_MS, 0)
    return host
  }

  it('delays the healthy paths only once, however many paths are stalled', () => {
    const host = stalled(path => path < 3)
    assert.deepEqual(host.failed, ['1: 1 data', '2: 1 data'])
    host.send([1, 2, 3], [2])
    assert.deepEqual(host.sent, ['3:1', '3:2'])
    assert.equal(host.sender.retryAt, NEVER)
  })

  it('does not delay the healthy paths again if a stalled path passes only small datagrams', () => {
    const host = stalled((path, size) => path === 1 && size > SMALL)
    host.send([1], [9], SMALL)
    host.send([1, 2], [2])
    assert.deepEqual(host.sent, ['2:1', '3:1', '1:9', '2:2'])
  })

  it('buffers data for a stalled path again once that path has recovered', () => {
    const host = stalled(path => path === 1)
    host.refuses = () => false
    host.send([1], [2])
    host.room = 0
    host.send([1], [3])
    host.run(SEND_RETRY_MS, 1)
    assert.deepEqual(host.sent.slice(-2), ['1:2', '1:3'])
  })

  it('drops the pings for stalled paths without delaying data on other paths', () => {
    const host = new Host()
    host.refuses = path => path === 1
    host.send([1], [7], SMALL, 'ping')
    host.send([2], [1])
    assert.deepEqual(host.sent, ['2:1'])
    host.run(STALL_MS, 0)
    assert.deepEqual(host.failed, ['1: 1 ping'])
    assert.equal(host.sender.retryAt, NEVER)
  })
})

describe('UDP segmentation offload', () => {
  function assertPaused(host: Host, ms: number): void {
    host.now = ms - 1
    assert.equal(host.callsForRun(), 4)
    host.now = ms
    assert.equal(host.callsForRun(), 1)
  }

  it("is suspended after the kernel's transmit queue was full", () => {
    const host = new Host()
    host.room = 0
    host.send([1], [1])
    host.run(SEND_RETRY_MS, NEVER)
    assertPaused(host, SINGLY_AFTER_FULL_MS)
  })

  it('is suspended while the transmit queue is long, so that a traffic shaper cannot drop part of a batch', () => {
    const host = new Host()
    const callsAtNextCheck = () =>
      Array.from({ length: QUEUE_CHECK_BYTES / (4 * SIZE) }, () => host.callsForRun()).at(-1)
    host.unsentBytes = LONG_QUEUE_BYTES
    assert.equal(callsAtNextCheck(), 1)
    host.unsentBytes++
    assert.equal(callsAtNextCheck(), 4)
    host.unsentBytes = 0
    assert.equal(host.callsForRun(), 1)
  })

  it('is suspended after a node has requested a retransmission', () => {
    const host = new Host()
    host.sender.lossReported()
    assertPaused(host, SINGLY_AFTER_LOSS_MS)
  })

  it('stays enabled after the socket buffer was full', () => {
    const host = new Host()
    host.fullErrno = Errno.EAGAIN
    host.room = 0
    host.send([1], [1])
    host.run(SEND_RETRY_MS, NEVER)
    assert.equal(host.callsForRun(), 1)
  })
})

describe('data that a node relays along the ring', () => {
  const WAIT_MS = 1000
  const FRAME = 32 << 10

  function behindFullQueue() {
    const host = new Host()
    host.unsentBytes = RELAY_QUEUE_MIN_BYTES
    host.sender.relayWaitMs = WAIT_MS
    host.send([1], [1], FRAME)
    return host
  }

  it('is dropped if the link stays busy, so that pings and the token get through', () => {
    const host = behindFullQueue()
    host.run(WAIT_MS - 1, 0)
    host.send([1], [2], FRAME)
    host.send([1], [3], SMALL, 'ping')
    host.sender.relayWaitMs = 0
    host.send([1], [4], SMALL)
    assert.deepEqual(host.sent, ['1:3'])
    host.run(1, 0)
    assert.deepEqual([host.sent, host.failed.length], [['1:3', '1:4'], 2])
  })

  it('may build up a longer transmit queue only on a link that empties its queue quickly', () => {
    for (const [ms, sent] of [
      [RELAY_DRAIN_MS, ['1:1', '1:2']],
      [RELAY_DRAIN_MS + 1, ['1:1']],
    ] as const) {
      const host = behindFullQueue()
      host.now = ms
      host.unsentBytes = 0
      host.sender.beginBatch()
      host.unsentBytes = RELAY_QUEUE_MIN_BYTES
      host.send([1], [2], FRAME)
      assert.deepEqual(host.sent, sent)
    }
  })
})
