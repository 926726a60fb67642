import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { Worker } from 'node:worker_threads'
import type { DatagramSecurity } from '../../../../src/runtime/crypto/datagram-security.js'
import { createPacketSecurity } from '../../../../src/runtime/crypto/packet-security.js'
import {
  BATCH_BYTES,
  BATCH_PACKETS,
  BATCHES,
  type Sealing,
  SealMemory,
  SealWord,
} from '../../../../src/runtime/crypto/seal-memory.js'
import { SealQueue, WAKE_BATCHES } from '../../../../src/runtime/crypto/seal-queue.js'
import { SealThreads, sealThreadCount } from '../../../../src/runtime/crypto/seal-thread.js'
import { createSecurity1x } from '../../../../src/runtime/crypto/security-1x.js'
import { createSecurity2x } from '../../../../src/runtime/crypto/security-2x.js'
import { eventually } from '../../../support/processes/eventually.js'
import { fc } from '../../../support/properties.js'
import { unless } from '../../../support/requirements.js'
import { keptLog } from '../../../support/runtime/fake-node.js'

const KNET = { wire: '3', model: 'nss', cipher: 'aes256', hash: 'sha256', key: new Uint8Array(128).fill(1) } as const
const knet = createPacketSecurity(KNET)!
const ROTATED = { ...KNET, key: new Uint8Array(128).fill(2) }
const rotated = createPacketSecurity(ROTATED)!

/** Sends numbered packets, and checks that they come out in order, intact, and under the key they were queued with. */
class Traffic {
  readonly sent: { text: Buffer; security: DatagramSecurity }[] = []
  received = 0
  sealedHere = 0
  /** The areas from which packets came. Each thread has its own. */
  readonly areas = new Set<Uint8Array>()

  counting(security: DatagramSecurity): Sealing {
    const { headroom, block, digest } = security
    const seal: Sealing['seal'] = (...args) => {
      this.sealedHere++
      return security.seal(...args)
    }
    return { headroom, block, digest, seal }
  }

  send(queue: SealQueue<number>, count: number, length: number, security: DatagramSecurity = knet) {
    for (let i = 0; i < count; i++) {
      const text = Buffer.alloc(length, `${this.sent.length},`)
      queue.bytes.set(text, queue.next)
      queue.add(length, this.sent.push({ text, security }) - 1)
    }
  }

  readonly sink = (bytes: Uint8Array, off: number, length: number, number: number) => {
    assert.equal(number, this.received++)
    this.areas.add(bytes)
    const { text, security } = this.sent[number]!
    const copy = bytes.slice(off, off + length)
    assert.equal(security.open(copy, 0, length), undefined)
    assert.ok(text.equals(copy.subarray(security.opened.off, security.opened.off + security.opened.length)))
  }

  /** Sends bursts until this many encryption threads have each encrypted a packet. */
  async sendThrough(threads: number, queue: SealQueue<number>, security: DatagramSecurity) {
    queue.drain()
    this.areas.clear()
    await eventually(async () => {
      this.send(queue, BATCHES - 1, 60_000, security)
      await setTimeout(5)
      queue.drain()
      this.sent.fill({ text: Buffer.alloc(0), security })
      this.areas.delete(queue.bytes)
      return this.areas.size === threads
    })
  }
}

/** A queue whose four encryption threads are played by the test. */
function scripted(firstBatch = 0) {
  const memory = new SealMemory(4)
  memory.words[SealWord.PUBLISHED] = firstBatch
  memory.words[SealWord.CLAIMED] = firstBatch
  const traffic = new Traffic()
  return { memory, traffic, queue: new SealQueue(memory, traffic.counting(knet), traffic.sink) }
}

describe('the queue of packets to encrypt', { skip: unless('binding') }, () => {
  it('sends the batches of all threads in order, even when their sequence numbers wrap', () => {
    const { memory, traffic, queue } = scripted(2 ** 31 - 2)
    traffic.send(queue, 6, BATCH_BYTES)
    const claimed = [0, 1, 2, 3].map(() => memory.claim()!)
    for (const thread of [3, 1, 2, 0]) memory.sealCopy(thread, claimed[thread]!, knet)
    queue.drain()
    assert.deepEqual([traffic.received, traffic.sealedHere, traffic.areas.size], [6, 2, 5])
  })

  it('flushes its oldest batch when it is full', () => {
    const { traffic, queue } = scripted()
    traffic.send(queue, BATCHES * BATCH_PACKETS - 1, 20)
    assert.equal(traffic.received, 0)
    traffic.send(queue, 1, 20)
    assert.equal(traffic.received, BATCH_PACKETS)
  })

  it("takes over the batch of a stalled encryption thread, and ignores that thread's late result", () => {
    const { memory, traffic, queue } = scripted()
    traffic.send(queue, 1, BATCH_BYTES)
    const stalled = memory.claim()!
    traffic.send(queue, BATCHES, BATCH_BYTES)
    memory.sealCopy(0, stalled, createPacketSecurity({ ...KNET, hash: 'sha512' })!)
    queue.drain()
    assert.deepEqual([traffic.received, traffic.sealedHere], [BATCHES + 1, BATCHES + 1])
  })

  it('keeps a finished result intact when a delayed encryption thread writes to the same slot', () => {
    const { memory, traffic, queue } = scripted()
    traffic.send(queue, 1, BATCH_BYTES)
    const stalled = memory.claim()!
    traffic.send(queue, BATCHES - 1, BATCH_BYTES)
    queue.use(rotated)
    traffic.send(queue, 1, BATCH_BYTES, rotated)
    memory.sealCopy(1, memory.claim()!, rotated)
    // This thread has copied the plaintext, and not encrypted it.
    memory.sealCopy(0, stalled, { ...knet, seal: () => 0 })
    queue.drain()
    assert.deepEqual([traffic.received, traffic.areas.size], [BATCHES + 1, 2])
  })

  it('keeps the packet order and uses the right keys, no matter how four threads are delayed', () => {
    const step = fc.tuple(fc.constantFrom('send', 'work', 'work', 'work', 'drain', 'rotate'), fc.nat(11))
    const property = fc.property(fc.array(step, { minLength: 100, maxLength: 200 }), steps => {
      const { memory, traffic, queue } = scripted(2 ** 31 - BATCHES)
      const working = new Map<number, [batch: number, key: Sealing]>()
      let key = knet
      for (const [action, n] of steps) {
        if (action === 'send') traffic.send(queue, n, 3000 + n * 500, key)
        else if (action === 'drain') queue.drain()
        else if (action === 'rotate') {
          key = key === knet ? rotated : knet
          queue.use(key)
        } else {
          // Thread 0 is the fastest, and thread 3 the slowest.
          const thread = Math.floor((n * n) / 36)
          const work = working.get(thread)
          if (working.delete(thread)) memory.sealCopy(thread, ...work!)
          const batch = memory.claim()
          if (batch !== undefined) working.set(thread, [batch, key])
        }
      }
      queue.drain()
      assert.equal(traffic.received, traffic.sent.length)
    })
    fc.assert(property, { numRuns: 20 })
  })

  it('accepts the largest datagram at the end of a batch, and refuses a larger one', () => {
    const { traffic, queue } = scripted()
    for (const length of [BATCH_BYTES - 65, 65536 - 49, 100]) traffic.send(queue, 1, length)
    assert.throws(() => queue.add(65536 - 48, 0), /a datagram of 65552 bytes/)
    queue.drain()
    assert.equal(traffic.received, 3)
  })

  it('wakes encryption threads only for a burst of packets, one thread per batch', () => {
    const { memory, traffic, queue } = scripted()
    memory.asleep.set([1, 0, 1, 1])
    traffic.send(queue, WAKE_BATCHES - 1, BATCH_BYTES)
    assert.deepEqual([...memory.asleep], [1, 0, 1, 1])
    traffic.send(queue, 2, BATCH_BYTES)
    assert.deepEqual([...memory.asleep], [0, 0, 0, 1])
  })
})

describe('an encryption thread', () => {
  it('encrypts for every wire protocol version, and changes keys while packets are queued', {
    skip: unless('binding'),
  }, async t => {
    const traffic = new Traffic()
    const { lines, log } = keptLog()
    const thread = new SealThreads(KNET, traffic.counting(knet), traffic.sink, log, 1)
    t.after(() => thread.close())
    const two = { ...KNET, wire: '2.4', cipher: '3des' } as const
    const sober = { wire: '1.4', accept: 'new', type: 'sober', key: KNET.key } as const
    const nss = { ...sober, type: 'nss' } as const
    for (const [key, security] of [
      [ROTATED, rotated],
      [two, createSecurity2x(two)],
      [sober, createSecurity1x(sober)],
      [nss, createSecurity1x(nss)],
    ] as const) {
      thread.use(key, traffic.counting(security))
      const byThread = traffic.received - traffic.sealedHere
      while (traffic.received - traffic.sealedHere === byThread) {
        assert.doesNotMatch(lines.join(), /failed/)
        traffic.send(thread.queue, 25, 1399, security)
        await setTimeout(5)
        thread.queue.drain()
      }
      traffic.send(thread.queue, 40, 1400, security)
    }
    thread.close()
    assert.equal(traffic.received, traffic.sent.length)
  })

  it('is reported when it fails, and no packet is lost', { skip: unless('binding') }, async () => {
    const traffic = new Traffic()
    const { lines, log } = keptLog()
    const thread = new SealThreads({ ...KNET, hash: 'md0' }, knet, traffic.sink, log, 1)
    traffic.send(thread.queue, 20, 1400)
    await eventually(() => lines.length >= 2)
    assert.match(lines[1]!, /^warning .*encryption thread failed.*md0/)
    traffic.send(thread.queue, 20, 1400)
    thread.close()
    assert.equal(traffic.received, 40)
  })
})

describe('the setting totem.threads', () => {
  it('starts four encryption threads that keep packet order, change keys, and survive the loss of one', {
    skip: unless('binding'),
  }, async t => {
    const workers: Worker[] = []
    const started = (worker: Worker) => workers.push(worker)
    process.on('worker', started)
    t.after(() => process.off('worker', started))
    const traffic = new Traffic()
    const { lines, log } = keptLog()
    const threads = new SealThreads(KNET, knet, traffic.sink, log, sealThreadCount(4, log, 8))
    t.after(() => threads.close())
    await traffic.sendThrough(4, threads.queue, knet)
    traffic.send(threads.queue, 100, 1400)
    threads.use(ROTATED, rotated)
    await traffic.sendThrough(4, threads.queue, rotated)

    workers[0]!.postMessage({ ...KNET, hash: 'md0' })
    threads.use(KNET, knet)
    await traffic.sendThrough(3, threads.queue, knet)
    await eventually(() => lines.length >= 2)
    assert.match(lines.join('\n'), /^info .*Starting 4 encryption threads.*\nwarning .*thread failed.*md0.*$/)
    traffic.send(threads.queue, 100, 1400)
    threads.close()
    assert.equal(traffic.received, traffic.sent.length)
    await eventually(() => workers.every(({ threadId }) => threadId === -1))
  })

  it('is limited by the number of cores and the size of the encryption queue', () => {
    const { lines, log } = keptLog()
    const count = (threads: number, cores: number) => sealThreadCount(threads, log, cores)
    assert.deepEqual([count(0, 8), count(0, 1), count(1, 2), count(4, 5), count(BATCHES, 64)], [0, 0, 1, 4, BATCHES])
    assert.deepEqual([count(4, 1), count(4, 4), count(2 ** 32 - 1, 64)], [0, 3, BATCHES])
    assert.deepEqual(lines, [
      'notice [TOTEM] totem.threads has no effect: only one CPU core is available',
      'notice [TOTEM] totem.threads is reduced from 4 to 3: the ring thread needs one of the 4 CPU cores',
      'notice [TOTEM] totem.threads is reduced from 4294967295 to 32: the maximum',
    ])
  })
})
