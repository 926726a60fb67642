// The node:dgram driver with real sockets on 127.0.0.x and ::1, alone and against the real loop.

import assert from 'node:assert/strict'
import { Socket } from 'node:dgram'
import { afterEach, describe, it, mock } from 'node:test'
import { DgramDriver } from '../../../../src/connection/embedded/dgram-driver.js'
import { RingLoop } from '../../../../src/runtime/executive/loop.js'
import { type DriverOptions, TransportError } from '../../../../src/runtime/net/driver.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'
import { FakeNode, keptLog, MemoryRingId, unicastTransport } from '../../../support/runtime/fake-node.js'

const open: { close(): void | Promise<void> }[] = []
afterEach(async () => {
  for (const driver of open.splice(0)) await driver.close()
})

function options(partial: Partial<DriverOptions> & Pick<DriverOptions, 'transport'>): DriverOptions {
  return { ringId: new MemoryRingId(), log: () => {}, shutdownRequested: () => {}, ...partial }
}

async function driverOf(node: FakeNode, partial: Partial<DriverOptions> & Pick<DriverOptions, 'transport'>) {
  const driver = new DgramDriver(options(partial))
  open.push(driver)
  await driver.open(node)
  return driver
}

const addresses = ['127.0.0.1', '127.0.0.2']

describe('the portable (node:dgram) network driver', () => {
  it('starts the node with the stored ring sequence number', async () => {
    const ringId = new MemoryRingId()
    ringId.sequence = 12
    const node = new FakeNode()
    await driverOf(node, { transport: unicastTransport(1, addresses, await freePort()), ringId })
    assert.equal(node.startedWith, 12)
  })

  it('holds back the input, timers and output of its node until the ring id is stored', {
    skip: unless('loopback network'),
  }, async t => {
    const port = await freePort()
    const [a, b] = [new FakeNode(), new FakeNode()]
    let stored = (): void => {}
    const write = () =>
      new Promise<void>(resolve => {
        stored = resolve
      })
    const driver = await driverOf(a, {
      transport: unicastTransport(1, addresses, port),
      ringId: { sequence: 0, write },
    })
    const peer = await driverOf(b, { transport: unicastTransport(2, addresses, port) })
    const sends = t.mock.method(driver.transport, 'unicast').mock
    const got: number[] = []
    const back: number[] = []
    b.onReceive = (buf, off) => back.push(buf[off]!)
    a.onReceive = (buf, off, len) => {
      if (got.push(buf[off]!) === 1) driver.output.persistRingSequence(8)
      const reused = new Uint8Array(buf)
      driver.unicast(2, reused, off, len)
      reused.fill(0)
      a.deadline = 0
    }
    for (const byte of [1, 2, 3]) peer.unicast(1, Uint8Array.of(byte), 0, 1)
    await eventually(() => driver.stats.receivedDatagrams === 3 && driver.isHeld)
    assert.deepEqual([got, sends.callCount(), a.expirations], [[1], 0, 0])
    stored()
    await eventually(() => back.length === 3 && a.expirations > 0)
    assert.deepEqual(back, [1, 2, 3])
  })

  it('exchanges messages in order with a node on the native engine, in both directions', {
    skip: unless('binding'),
  }, async () => {
    const port = await freePort()
    const [a, b] = [new FakeNode(), new FakeNode()]
    const driver = await driverOf(a, { transport: unicastTransport(1, addresses, port) })
    const loop = new RingLoop({
      ...options({ transport: unicastTransport(2, addresses, port) }),
    })
    open.push(loop)
    loop.attach(b)
    loop.turn(0)
    const got: number[] = []
    const back: number[] = []
    b.onReceive = (buf, off, len, from) => {
      assert.equal(from, '127.0.0.1')
      got.push(len)
      loop.transport.multicast(buf, off, len)
    }
    a.onReceive = (_buf, _off, len) => back.push(len)
    const sent: number[] = []
    for (let i = 0; i < 200; i++) {
      const frame = new Uint8Array(100 + i * 50)
      sent.push(frame.length)
      if (i % 10 === 9) driver.unicast(2, frame, 0, frame.length)
      else driver.multicast(frame, 0, frame.length)
      // Send in batches that fit into an unprivileged receive buffer.
      if (i % 10 !== 9) continue
      await eventually(() => {
        loop.turn(0)
        return back.length === sent.length
      })
    }
    assert.deepEqual(got, sent)
    assert.deepEqual(back, sent)
  })

  it('rejects datagrams from non-members', { skip: unless('loopback network') }, async () => {
    const port = await freePort()
    const { lines, log } = keptLog()
    const node = new FakeNode()
    node.onReceive = () => assert.fail('handed in')
    const driver = await driverOf(node, { transport: unicastTransport(1, addresses, port), log })
    const unknownSender = await driverOf(new FakeNode(), {
      transport: unicastTransport(1, ['127.0.0.9', '127.0.0.1'], port),
    })
    unknownSender.multicast(new Uint8Array(20), 0, 20)
    await eventually(() => driver.stats.rejectedSource === 1)
    assert.ok(lines.includes('debug [TOTEM] Packet rejected from 127.0.0.9'))
  })

  it('fires the timers of the node on time', async () => {
    const node = new FakeNode()
    const deadline = performance.now() + 30
    node.deadline = deadline
    await driverOf(node, { transport: unicastTransport(1, addresses, await freePort()) })
    await eventually(() => node.expirations === 1)
    assert.ok(node.expiredAt >= deadline, `${deadline - node.expiredAt} ms early`)
  })

  it('discards pending datagrams on request, and receives again afterwards', {
    skip: unless('loopback network'),
  }, async () => {
    const port = await freePort()
    const [a, b] = [new FakeNode(), new FakeNode()]
    const sender = await driverOf(a, { transport: unicastTransport(1, addresses, port) })
    const receiver = await driverOf(b, { transport: unicastTransport(2, addresses, port) })
    let received = 0
    let discarded = 0
    b.onReceive = () => {
      received++
      if (received === 1) discarded = receiver.discardInput()
    }
    for (let i = 0; i < 100; i++) sender.multicast(new Uint8Array(50), 0, 50)
    await eventually(() => received + receiver.stats.discarded === 100)
    assert.equal(received, 1)
    assert.ok(discarded > 0)
    await new Promise(resolve => setTimeout(resolve, 20))
    sender.multicast(new Uint8Array(50), 0, 50)
    await eventually(() => received === 2)
  })

  it('counts failed sends without reporting an interface change', async t => {
    const node = new FakeNode()
    const driver = await driverOf(node, { transport: unicastTransport(1, addresses, await freePort()) })
    const error = Object.assign(new Error('send EINVAL'), { code: 'EINVAL', errno: -22 })
    t.mock.method(Socket.prototype, 'send', (...args: unknown[]) => process.nextTick(args.at(-1) as () => void, error))
    // A failure is counted at the next send.
    await eventually(() => {
      driver.unicast(2, new Uint8Array(20), 0, 20)
      return driver.stats.sendFailures > 0
    })
    assert.equal(node.interfaceChanges, 0)
  })

  it('works on IPv6', async () => {
    const node = new FakeNode()
    const driver = await driverOf(node, { transport: unicastTransport(1, ['::1'], await freePort()) })
    assert.equal(node.startedWith, 0)
    assert.equal(driver.stats.sendFailures, 0)
  })

  it('names the address that it cannot bind', async () => {
    const port = await freePort()
    await driverOf(new FakeNode(), { transport: unicastTransport(1, addresses, port) })
    const second = new DgramDriver(options({ transport: unicastTransport(1, addresses, port) }))
    mock.timers.enable({ apis: ['setTimeout'] })
    try {
      let settled = false
      const opened = second.open(new FakeNode()).finally(() => {
        settled = true
      })
      opened.catch(() => {})
      let waited = 0
      for (; !settled && waited < 10_000; waited += 100) {
        // Binding itself takes turns of the real loop.
        for (let i = 0; i < 5; i++) await new Promise(resolve => setImmediate(resolve))
        mock.timers.tick(100)
      }
      await assert.rejects(opened, {
        name: 'TransportError',
        message: `cannot open 127.0.0.1 port ${port} (udpu): bind EADDRINUSE 127.0.0.1:${port}`,
      })
      assert.ok(waited >= 4500, `gave up after ${waited} ms`)
    } finally {
      mock.timers.reset()
    }
  })

  it('refuses the multicast transport udp', () => {
    const transport = { ...unicastTransport(1, addresses, 5405), transport: 'udp' as const, group: '239.192.1.1' }
    assert.throws(() => new DgramDriver(options({ transport })), TransportError)
  })
})
