// Whole nodes on real sockets: one on node:dgram and two on the real loop make one ring and agree on the order of
// messages.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import { DgramDriver } from '../../../../src/connection/embedded/dgram-driver.js'
import { ClusterNode } from '../../../../src/engine/node/node.js'
import type { NodeOutput } from '../../../../src/engine/node/types.js'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../../src/engine/totem/parameters.js'
import { RingLoop } from '../../../../src/runtime/executive/loop.js'
import type { DriverOptions } from '../../../../src/runtime/net/driver.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'
import { MemoryRingId, unicastTransport } from '../../../support/runtime/fake-node.js'

const addresses = ['127.0.0.1', '127.0.0.2', '127.0.0.3']

function nodeOf(nodeId: number, output: NodeOutput): ClusterNode {
  const totem = {
    ...DEFAULT_TOTEM_PARAMETERS,
    tokenTimeoutMs: 1000,
    tokenRetransmitMs: 238,
    consensusMs: 1200,
    holdMs: 180,
  }
  const config = { nodeId, memberNodeIds: [1, 2, 3], totem, wire: createGeneration3() }
  return new ClusterNode({ config, output, random: Math.random })
}

describe('three nodes on the native and node:dgram drivers', { skip: unless('binding') }, () => {
  it('form a ring, deliver all messages in one order, and leave', async () => {
    const port = await freePort()
    const options = (nodeId: number): DriverOptions => ({
      transport: unicastTransport(nodeId, addresses, port),
      ringId: new MemoryRingId(),
      log: () => {},
      shutdownRequested: reason => assert.fail(reason),
    })
    const loops = [1, 2].map(nodeId => new RingLoop(options(nodeId)))
    const driver = new DgramDriver(options(3))
    const nodes = [...loops.map((loop, i) => nodeOf(i + 1, loop.output)), nodeOf(3, driver.output)]
    let over = false
    const running = loops.map((loop, i) => {
      loop.attach(nodes[i]!)
      // Two loops share this thread: neither may wait while the other has work.
      const turn = () => {
        if (over) return
        loop.turn(0)
        setImmediate(turn)
      }
      return turn
    })
    for (const turn of running) turn()
    await driver.open(nodes[2]!)
    try {
      const whole = () =>
        nodes.every(node => node.membership.synchronised && node.membership.members.join() === '1,2,3')
      await eventually('the ring', whole)

      const group = new TextEncoder().encode('order')
      const delivered = nodes.map(() => [] as string[])
      const connections = nodes.map((node, i) =>
        node.cpg.connect({
          deliver: (nodeId, _pid, buf, off, len) =>
            delivered[i]!.push(`${nodeId}:${new DataView(buf.buffer, buf.byteOffset + off).getUint32(0)}:${len}`),
          deliverPartial: () => {},
          membershipChanged: () => {},
          ringChanged: () => {},
        }),
      )
      for (const connection of connections) assert.equal(connection.join(group, 1, 0), CsError.OK)
      driver.wake()
      await eventually('the group', () => connections.every(connection => connection.membership().length === 3))

      const each = 200
      const sent = [0, 0, 0]
      const sizes = [20, 1400, 5000, 60_000]
      await eventually('everything to be sent', () => {
        connections.forEach((connection, i) => {
          while (sent[i]! < each) {
            const size = sizes[sent[i]! % sizes.length]!
            const message = new Uint8Array(size)
            new DataView(message.buffer).setUint32(0, sent[i]!)
            if (connection.mcast(message, 0, size) !== CsError.OK) break
            sent[i]!++
          }
        })
        driver.wake()
        return sent.every(count => count === each)
      })
      await eventually('everything to arrive', () => delivered.every(list => list.length === 3 * each))
      assert.deepEqual(delivered[1], delivered[0])
      assert.deepEqual(delivered[2], delivered[0])
      for (const nodeId of [1, 2, 3]) {
        const own = delivered[0]!.filter(line => line.startsWith(`${nodeId}:`))
        assert.deepEqual(
          own,
          Array.from({ length: each }, (_, i) => `${nodeId}:${i}:${sizes[i % sizes.length]}`),
        )
      }

      driver.leave()
      await driver.close()
      await eventually('the rest of the ring', () =>
        nodes.slice(0, 2).every(node => node.membership.synchronised && node.membership.members.join() === '1,2'),
      )
    } finally {
      over = true
      for (const loop of loops) loop.close()
      await driver.close()
    }
  })
})
