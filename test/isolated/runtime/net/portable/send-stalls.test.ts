// An interface that has stopped sending, as libuv shows it: a send queue that does not move.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Errno } from '../../../../../src/base/sys/errno.js'
import { NativeMemory } from '../../../../../src/base/sys/native.js'
import { encodeSockaddr, SOCKADDR_SIZE } from '../../../../../src/base/sys/sockaddr.js'
import { SocketBinder } from '../../../../../src/runtime/net/portable/binder.js'
import { PortableSender } from '../../../../../src/runtime/net/portable/datagrams.js'
import { STALLED_RETRY_MS } from '../../../../../src/runtime/net/portable/send-stalls.js'
import { PortableSocket } from '../../../../../src/runtime/net/portable/socket.js'
import { STALL_MS } from '../../../../../src/runtime/net/send-backlog.js'
import { RECEIVE_BUFFER_BYTES } from '../../../../../src/runtime/net/transport.js'

const LOOPBACK = Uint8Array.of(127, 0, 0, 1)

/** A socket that sends to itself, in virtual time. */
function open(t: TestContext) {
  const time = { now: 0, idleTime: 0 }
  t.mock.timers.enable({ apis: ['setTimeout'] })
  t.mock.method(performance, 'now', () => time.now)
  t.mock.getter(performance.nodeTiming, 'idleTime', () => time.idleTime)
  const socket = new PortableSocket(4, new SocketBinder(false))
  t.after(() => socket.close())
  socket.bind(LOOPBACK, 0)
  const table = new NativeMemory(SOCKADDR_SIZE)
  encodeSockaddr(table.bytes, 0, LOOPBACK, socket.bound.address().port)
  const sender = new PortableSender(new NativeMemory(8), table)
  const send = () => sender.send(socket.fd, 0, 0, 1, 0)
  const sendStalled = () => {
    const { bound } = socket
    t.mock.method(bound, 'send', () => t.mock.method(bound, 'getSendQueueCount', () => 1))
    send()
    return bound
  }
  const pass = (ms: number, idleMs = 0) => {
    time.now += ms
    time.idleTime += idleMs
    t.mock.timers.tick(ms)
    return setImmediate()
  }
  return { socket, send, sendStalled, pass }
}

describe('a stalled UDP send queue on a node without the native addon', () => {
  it('is discarded by replacing the socket with one that has the same port and options', async t => {
    const { socket, send, sendStalled, pass } = open(t)
    socket.growReceiveBuffer(RECEIVE_BUFFER_BYTES)
    const before = [socket.bound.address(), socket.bound.getRecvBufferSize()]
    const first = sendStalled()
    assert.equal(send(), -Errno.EAGAIN)
    await pass(STALL_MS)
    assert.notEqual(socket.bound, first)
    assert.deepEqual([socket.bound.address(), socket.bound.getRecvBufferSize()], before)
  })

  it('makes sends to its destination fail at once until a retry succeeds', async t => {
    const { socket, send, sendStalled, pass } = open(t)
    sendStalled()
    await pass(STALL_MS)
    assert.equal(send(), -Errno.ENETDOWN)
    assert.equal(socket.stalls.refuses('127.0.0.2'), false)
    await pass(STALLED_RETRY_MS)
    assert.notEqual(sendStalled(), socket.bound)
    assert.equal(send(), -Errno.ENETDOWN)
    await pass(STALLED_RETRY_MS)
    assert.deepEqual([send(), send()], [0, 0])
    assert.equal(sendStalled(), socket.bound)
  })

  it('is not discarded while the event loop is idle, since the link may just be slow', async t => {
    const { socket, sendStalled, pass } = open(t)
    const first = sendStalled()
    await pass(STALL_MS, 1)
    assert.equal(socket.bound, first)
    await pass(STALL_MS)
    assert.notEqual(socket.bound, first)
  })
})
