// Refusals on a socket of udpu, over loopback: node 2 has no daemon, node 3 has one.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { SocketOption } from '../../../../../src/base/sys/layout.js'
import { NativeMemory } from '../../../../../src/base/sys/native.js'
import { SOCKADDR_SIZE } from '../../../../../src/base/sys/sockaddr.js'
import { UdpSocket } from '../../../../../src/base/sys/socket.js'
import { parseIp } from '../../../../../src/engine/config/ip.js'
import { PlainErrors } from '../../../../../src/runtime/executive/transport/plain-errors.js'
import { Transmitter } from '../../../../../src/runtime/executive/transport/plain-transmit.js'
import { ADDRESS_PLACES, AddressBook } from '../../../../../src/runtime/net/members.js'
import { socketLayer } from '../../../../../src/runtime/net/socket-layer.js'
import { TransportStats } from '../../../../../src/runtime/net/stats.js'
import { unless } from '../../../../support/requirements.js'
import { until } from '../../../../support/testbed/testbed.js'

const WAIT_MS = 30_000
const addressOf = (nodeId: number) => parseIp(`127.0.0.${nodeId}`)!

function stage(t: TestContext) {
  const [own, alive] = [new UdpSocket(4), new UdpSocket(4)]
  t.after(() => {
    for (const socket of [own, alive]) socket.close()
  })
  alive.bind(addressOf(3).bytes, 0)
  own.bind(addressOf(1).bytes, alive.port)
  own.keepErrors()
  const sockaddrs = new NativeMemory(ADDRESS_PLACES * SOCKADDR_SIZE)
  const book = new AddressBook(alive.port, sockaddrs.bytes)
  for (const nodeId of [2, 3]) book.set(nodeId, addressOf(nodeId))
  const errors = new PlainErrors(socketLayer(), book)
  const stats = new TransportStats()
  const [log, clock] = [() => {}, () => 0]
  const mayRetry = (fd: number, errno: number) => errors.wasEarlier(fd, errno)
  const transmitter = new Transmitter(socketLayer(), book, sockaddrs, false, stats, log, clock, mayRetry)
  transmitter.use(own.fd, [])
  const send = (nodeId: number) => transmitter.unicast(book.get(nodeId)!.place, new Uint8Array(29), 0, 29)
  return { own, alive, errors, stats, send }
}

describe('an ICMP error from a udpu peer whose daemon is down', { skip: unless('binding') }, () => {
  it('is attributed to that peer, and does not fail a send to another node', async t => {
    const { own, errors, stats, send } = stage(t)
    for (const nodeId of [2, 3, 2, 3]) send(nodeId)
    const refusing: number[] = []
    await until('two refusals', WAIT_MS, () => {
      errors.take(own.fd)
      return refusing.push(...errors.takeRefusing()) >= 2 || undefined
    })
    assert.deepEqual([refusing, stats.sendFailures], [[2, 2], 0])
  })

  it('does not fail a send to another node even when the receive buffer is full', async t => {
    const { own, alive, stats, send } = stage(t)
    own.setInt(SocketOption.SOL_SOCKET, SocketOption.SO_RCVBUF, 1)
    assert.equal(own.dropped, 0)
    const overflow = () => {
      alive.sendEmpty(addressOf(1).bytes, own.port)
      return own.dropped > 0 || undefined
    }
    await until('an overflow', WAIT_MS, overflow, undefined, 1)
    for (const nodeId of [2, 3]) send(nodeId)
    assert.equal(stats.sendFailures, 0)
  })
})
