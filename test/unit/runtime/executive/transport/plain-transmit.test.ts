// The transmit path with sockets that return errors.

import assert from 'node:assert/strict'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { ReceiveBatch } from '../../../../../src/base/sys/datagrams.js'
import { SocketOption } from '../../../../../src/base/sys/layout.js'
import { NativeMemory } from '../../../../../src/base/sys/native.js'
import { SOCKADDR_SIZE } from '../../../../../src/base/sys/sockaddr.js'
import { UdpSocket } from '../../../../../src/base/sys/socket.js'
import { parseIp } from '../../../../../src/engine/config/ip.js'
import { Transmitter } from '../../../../../src/runtime/executive/transport/plain-transmit.js'
import { ADDRESS_PLACES, AddressBook } from '../../../../../src/runtime/net/members.js'
import { socketLayer } from '../../../../../src/runtime/net/socket-layer.js'
import { TransportStats } from '../../../../../src/runtime/net/stats.js'
import { unless } from '../../../../support/requirements.js'
import { keptLog } from '../../../../support/runtime/fake-node.js'

const SO_NO_CHECK = 11

let sender: UdpSocket
let receiver: UdpSocket
beforeEach(() => {
  sender = new UdpSocket(4)
  sender.bind(Uint8Array.of(127, 0, 0, 1), 0)
  receiver = new UdpSocket(4)
  receiver.bind(Uint8Array.of(127, 0, 0, 2), 0)
})
afterEach(() => {
  sender.close()
  receiver.close()
})

function transmitterTo(address: string) {
  const sockaddrs = new NativeMemory(ADDRESS_PLACES * SOCKADDR_SIZE)
  const book = new AddressBook(receiver.port, sockaddrs.bytes)
  book.set(2, parseIp(address)!)
  const stats = new TransportStats()
  const { lines, log } = keptLog()
  const time = { now: 0 }
  const transmitter = new Transmitter(socketLayer(), book, sockaddrs, true, stats, log, () => time.now)
  const place = book.get(2)!.place
  transmitter.use(sender.fd, [place])
  const burst = (frames: number, length: number) => {
    for (let i = 0; i < frames; i++) transmitter.multicast(new Uint8Array(length).fill(i), 0, length)
    transmitter.flush()
  }
  return { transmitter, stats, lines, time, place, burst }
}

function received(): string[] {
  const batch = new ReceiveBatch(64)
  const count = batch.receive(receiver.fd)
  const seen: string[] = []
  for (let i = 0; i < count; i++) seen.push(`${batch.slab.bytes[batch.offset(i)]}:${batch.length(i)}`)
  return seen
}

describe('a segmented UDP send (GSO) that the kernel refuses', { skip: unless('binding') }, () => {
  it('is resent frame by frame, and disables segmentation for that frame size', () => {
    // The kernel cannot segment what it may not checksum: EINVAL.
    sender.setInt(SocketOption.SOL_SOCKET, SO_NO_CHECK, 1)
    const { stats, burst } = transmitterTo('127.0.0.2')
    burst(3, 1400)
    assert.deepEqual(received(), ['0:1400', '1:1400', '2:1400'])
    assert.deepEqual([stats.sendCalls, stats.segmentationRefused, stats.sendFailures], [4, 1, 0])
    burst(3, 1400)
    assert.equal(stats.sendCalls, 7)
    burst(2, 100)
    assert.equal(stats.segmentationRefused, 2)
    assert.deepEqual(received(), ['0:1400', '1:1400', '2:1400', '0:100', '1:100'])
  })
})

describe('a failed UDP send', { skip: unless('binding') }, () => {
  it('is counted, and logged at debug level at most once a second', () => {
    // The socket may not send to the broadcast address of loopback.
    const { stats, lines, time, burst } = transmitterTo('127.255.255.255')
    burst(1, 100)
    burst(1, 100)
    time.now = 999
    burst(1, 100)
    time.now = 1000
    burst(1, 100)
    assert.equal(stats.sendFailures, 4)
    assert.equal(stats.continuousSendFailures, 4)
    assert.equal(lines.length, 2)
    assert.match(lines[0]!, /^debug \[TOTEM\] sendmsg\(ucast\) failed \(non-critical\): .+ \(\d+\)$/)
    assert.match(lines[1]!, / suppressed=2$/)
  })

  it('does not prevent the next send from succeeding', () => {
    const { stats, burst } = transmitterTo('127.0.0.2')
    burst(1, 65508)
    assert.equal(stats.continuousSendFailures, 1)
    burst(1, 65507)
    assert.deepEqual([stats.continuousSendFailures, stats.sentDatagrams], [0, 1])
  })
})

describe('a token that is sent right after multicasts', { skip: unless('binding') }, () => {
  it('shares one system call with the last multicasts, but is addressed only to the next node', () => {
    const { transmitter, stats, place } = transmitterTo('127.0.0.2')
    for (let i = 0; i < 17; i++) transmitter.multicast(new Uint8Array(1400).fill(i), 0, 1400)
    transmitter.unicast(place, new Uint8Array(70).fill(99), 0, 70)
    assert.deepEqual([stats.sendCalls, stats.sentDatagrams], [1, 18])
    const seen = received()
    assert.equal(seen.length, 18)
    assert.equal(seen.at(-1), '99:70')
    transmitter.use(sender.fd, [])
    transmitter.multicast(new Uint8Array(1400), 0, 1400)
    transmitter.unicast(place, new Uint8Array(70).fill(98), 0, 70)
    assert.deepEqual(received(), ['98:70'])
  })

  it('needs its own system call if its size does not fit the segment size of those multicasts', () => {
    const { transmitter, stats, place } = transmitterTo('127.0.0.2')
    transmitter.multicast(new Uint8Array(50), 0, 50)
    transmitter.unicast(place, new Uint8Array(70).fill(99), 0, 70)
    assert.equal(stats.sendCalls, 2)
    transmitter.multicast(new Uint8Array(100), 0, 100)
    transmitter.multicast(new Uint8Array(80), 0, 80)
    transmitter.unicast(place, new Uint8Array(70).fill(99), 0, 70)
    assert.equal(stats.sendCalls, 4)
    assert.deepEqual(received(), ['0:50', '99:70', '0:100', '0:80', '99:70'])
  })
})

describe('the UDP transmitter while its link is down', { skip: unless('binding') }, () => {
  it('discards datagrams instead of queueing them', () => {
    const { transmitter, stats, place, burst } = transmitterTo('127.0.0.2')
    transmitter.use(-1, [])
    burst(5, 100)
    transmitter.unicast(place, new Uint8Array(70), 0, 70)
    transmitter.use(sender.fd, [place])
    transmitter.flush()
    assert.deepEqual(received(), [])
    assert.equal(stats.unsentLinkDown, 6)
  })
})

describe('a burst of datagrams that exceeds the send buffer', { skip: unless('binding') }, () => {
  it('is flushed in parts, and loses no datagram', () => {
    const { stats, burst } = transmitterTo('127.0.0.2')
    receiver.growReceiveBuffer(8 * 1024 * 1024)
    burst(60, 60_000)
    assert.equal(stats.sentDatagrams, 60)
    assert.equal(stats.sendFailures, 0)
  })
})
