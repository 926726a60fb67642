import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Errno } from '../../../../../src/base/sys/errno.js'
import { NativeMemory } from '../../../../../src/base/sys/native.js'
import { encodeSockaddr, SOCKADDR_SIZE, sockaddrPort } from '../../../../../src/base/sys/sockaddr.js'
import { SocketBinder } from '../../../../../src/runtime/net/portable/binder.js'
import { PortableBatch, PortableSender } from '../../../../../src/runtime/net/portable/datagrams.js'
import { DATAGRAM_OVERHEAD_BYTES, PortableSocket } from '../../../../../src/runtime/net/portable/socket.js'
import { RECEIVE_BUFFER_BYTES } from '../../../../../src/runtime/net/transport.js'
import { until, WAIT_MS } from '../../../../support/processes/eventually.js'

const LOOPBACK = Uint8Array.of(127, 0, 0, 1)

/** A socket, and a sender whose destination 0 is that socket. */
function open(t: TestContext) {
  const socket = new PortableSocket(4, new SocketBinder(false))
  t.after(() => socket.close())
  socket.bind(LOOPBACK, 0)
  const { port } = socket.bound.address()
  const table = new NativeMemory(2 * SOCKADDR_SIZE)
  encodeSockaddr(table.bytes, 0, LOOPBACK, port)
  const arrived = (count: number) => until('datagrams', WAIT_MS, () => socket.pending === count || undefined)
  return { socket, fd: socket.fd, port, table, arrived, sender: new PortableSender(new NativeMemory(1 << 16), table) }
}

describe('the UDP sockets that work without the native addon', () => {
  it('split a batch into datagrams, which arrive in order with their source address', async t => {
    const { fd, port, sender, arrived } = open(t)
    sender.slab.bytes.set([0, 1, 2, 3, 4, 5])
    assert.equal(sender.send(fd, 0, 1, 5, 2), 0)
    await arrived(3)
    const batch = new PortableBatch(4, 8)
    assert.equal(batch.receive(fd), 3)
    const received = [0, 1, 2].map(i => batch.slab.bytes.subarray(batch.offset(i), batch.offset(i) + batch.length(i)))
    assert.deepEqual(received.map(String), ['1,2', '3,4', '5'])
    assert.equal(sockaddrPort(batch.sources.bytes, batch.sourceOffset(2)), port)
    assert.equal(batch.receive(fd), -Errno.EAGAIN)
  })

  it('use the current entry of the destination table, and fail to send if that entry is empty', async t => {
    const [{ fd, sender, table }, other] = [open(t), open(t)]
    sender.send(fd, 0, 0, 1, 0)
    table.bytes.set(other.table.bytes)
    sender.send(fd, 0, 0, 1, 0)
    await other.arrived(1)
    assert.equal(sender.send(fd, 1, 0, 1, 0), -Errno.EINVAL)
  })

  it('report a failed send at the next send call, which still sends its own datagram', async t => {
    const { fd, sender, arrived } = open(t)
    sender.send(fd, 0, 0, 1 << 16, 0)
    await setImmediate()
    assert.equal(sender.send(fd, 0, 0, 1, 0), -Errno.EMSGSIZE)
    await arrived(1)
  })

  it('drop and count datagrams while the receive queue is full', t => {
    const { socket } = open(t)
    const fitting = RECEIVE_BUFFER_BYTES / DATAGRAM_OVERHEAD_BYTES
    const arrive = () => socket.bound.emit('message', Buffer.alloc(0), socket.bound.address())
    for (let i = 0; i <= fitting; i++) arrive()
    socket.take()
    arrive()
    assert.deepEqual([socket.pending, socket.dropped], [fitting, 1])
  })

  it('report a bind failure synchronously', t => {
    const second = new PortableSocket(4, new SocketBinder(false))
    t.after(() => second.close())
    assert.throws(() => second.bind(LOOPBACK, open(t).port), { name: 'SysError', code: 'EADDRINUSE' })
  })
})
