import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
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
import { SealThread, usesSealThread } from '../../../../src/runtime/crypto/seal-thread.js'
import { createSecurity1x } from '../../../../src/runtime/crypto/security-1x.js'
import { createSecurity2x } from '../../../../src/runtime/crypto/security-2x.js'
import { eventually } from '../../../support/processes/eventually.js'
import { unless } from '../../../support/requirements.js'
import { keptLog } from '../../../support/runtime/fake-node.js'

const KNET = { wire: '3', model: 'nss', cipher: 'aes256', hash: 'sha256', key: new Uint8Array(128).fill(1) } as const
const knet = createPacketSecurity(KNET)!

/** Sends numbered packets, and checks that they come out in order, intact, and under the key they were queued with. */
class Traffic {
  readonly sent: { text: Buffer; security: DatagramSecurity }[] = []
  received = 0
  sealedHere = 0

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
    const { text, security } = this.sent[number]!
    const copy = bytes.slice(off, off + length)
    assert.equal(security.open(copy, 0, length), undefined)
    assert.ok(text.equals(copy.subarray(security.opened.off, security.opened.off + security.opened.length)))
  }
}

/** A queue whose encryption thread is played by the test. */
function scripted(firstBatch = 0) {
  const memory = new SealMemory()
  memory.words[SealWord.PUBLISHED] = firstBatch
  memory.words[SealWord.CLAIMED] = firstBatch
  const traffic = new Traffic()
  return { memory, traffic, queue: new SealQueue(memory, traffic.counting(knet), traffic.sink) }
}

describe('the queue of packets to encrypt', { skip: unless('binding') }, () => {
  it('uses the batches of both threads in order, even when their numbers wrap', () => {
    const { memory, traffic, queue } = scripted(2 ** 31 - 2)
    traffic.send(queue, 5, BATCH_BYTES)
    for (let i = 0; i < 3; i++) memory.sealCopy(memory.claim()!, knet)
    queue.drain()
    assert.deepEqual([traffic.received, traffic.sealedHere], [5, 2])
  })

  it('passes on its oldest batch when it is full', () => {
    const { traffic, queue } = scripted()
    traffic.send(queue, BATCHES * BATCH_PACKETS - 1, 20)
    assert.equal(traffic.received, 0)
    traffic.send(queue, 1, 20)
    assert.equal(traffic.received, BATCH_PACKETS)
  })

  it('takes over from a stalled thread, and ignores its late result in a reused slot', () => {
    const { memory, traffic, queue } = scripted()
    traffic.send(queue, 1, BATCH_BYTES)
    const stalled = memory.claim()!
    traffic.send(queue, BATCHES, BATCH_BYTES)
    memory.sealCopy(stalled, createPacketSecurity({ ...KNET, hash: 'sha512' })!)
    queue.drain()
    assert.deepEqual([traffic.received, traffic.sealedHere], [BATCHES + 1, BATCHES + 1])
  })

  it('takes the largest datagram at the end of a batch, and refuses a larger one', () => {
    const { traffic, queue } = scripted()
    for (const length of [BATCH_BYTES - 65, 65536 - 49, 100]) traffic.send(queue, 1, length)
    assert.throws(() => queue.add(65536 - 48, 0), /a datagram of 65552 bytes/)
    queue.drain()
    assert.equal(traffic.received, 3)
  })

  it('wakes the thread only for a burst', () => {
    const { memory, traffic, queue } = scripted()
    memory.words[SealWord.ASLEEP] = 1
    traffic.send(queue, WAKE_BATCHES - 1, BATCH_BYTES)
    assert.equal(memory.words[SealWord.ASLEEP], 1)
    traffic.send(queue, 1, BATCH_BYTES)
    assert.equal(memory.words[SealWord.ASLEEP], 0)
  })
})

describe('the encryption thread', () => {
  it('encrypts for every generation, and changes keys while packets are queued', {
    skip: unless('binding'),
  }, async t => {
    const traffic = new Traffic()
    const { lines, log } = keptLog()
    const thread = new SealThread(KNET, traffic.counting(knet), traffic.sink, log)
    t.after(() => thread.close())
    const rotated = { ...KNET, key: new Uint8Array(128).fill(2) }
    const two = { ...KNET, wire: '2.4', cipher: '3des' } as const
    const sober = { wire: '1.4', accept: 'new', type: 'sober', key: KNET.key } as const
    const nss = { ...sober, type: 'nss' } as const
    for (const [key, security] of [
      [rotated, createPacketSecurity(rotated)!],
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
    const thread = new SealThread({ ...KNET, hash: 'md0' }, knet, traffic.sink, log)
    traffic.send(thread.queue, 20, 1400)
    await eventually(() => lines.length >= 2)
    assert.match(lines[1]!, /^warning .*encryption thread failed.*md0/)
    traffic.send(thread.queue, 20, 1400)
    thread.close()
    assert.equal(traffic.received, 40)
  })

  it('needs the key and a second core', () => {
    const { lines, log } = keptLog()
    const uses = (threads: number, cores: number) => usesSealThread(threads, log, () => cores)
    assert.deepEqual([uses(0, 8), uses(0, 1), uses(1, 2), uses(4, 1)], [false, false, true, false])
    assert.deepEqual(lines, ['notice [TOTEM] totem.threads has no effect: only one CPU core is available'])
  })
})
