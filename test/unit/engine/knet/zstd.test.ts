// libknet 1.x crashes on packets compressed with zstd unless it is configured for it.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createCompression } from '../../../../src/runtime/crypto/compression.js'
import { type Datagram, KnetNet, message } from '../../../support/engine/knet-net.js'
import { unless } from '../../../support/requirements.js'

const ZSTD = 7
const SOURCE_AT = 3
const MODEL_AT = 8

const writer = () => createCompression({ model: 'zstd', level: 0, threshold: 0, log: () => {} })
const reader = () => createCompression({ model: 'none', level: 0, threshold: 0, log: () => {} })

function modelsSent(net: KnetNet): number[] {
  const data = net.sent.filter(({ bytes }: Datagram) => bytes[1] === 0 && bytes[SOURCE_AT] === 1)
  net.sent.length = 0
  return data.map(({ bytes }) => bytes[MODEL_AT]!)
}

describe('knet packets compressed with zstd', { skip: unless('libzstd') }, () => {
  it('are multicast when all peers advertise zstd support', () => {
    const net = new KnetNet({ nodes: 3, links: 1, compression: node => (node === 1 ? writer() : reader()) })
    net.run(300)
    net.multicast(1, message(1000, 0))
    assert.deepEqual(modelsSent(net), [ZSTD, ZSTD])
    net.run(10)
    assert.deepEqual(net.lengthsAt(2), [1000])
    assert.deepEqual(net.lengthsAt(3), [1000])
  })

  it('are never sent to a peer that does not advertise zstd support, such as a libknet node', () => {
    const net = new KnetNet({
      nodes: 3,
      links: 1,
      compression: node => (node === 1 ? writer() : node === 2 ? reader() : undefined),
    })
    net.run(300)
    net.multicast(1, message(1000, 0))
    assert.deepEqual(modelsSent(net), [0, 0], 'one packet for all')
    for (const [node, model] of [
      [2, ZSTD],
      [3, 0],
    ] as const) {
      net.endpoint(1).unicast(net.now, node, message(1000, 0), 0, 1000)
      assert.deepEqual(modelsSent(net), [model])
    }
    net.stop(3)
    net.run(5000)
    net.multicast(1, message(1000, 0))
    assert.deepEqual(modelsSent(net), [ZSTD], 'it has gone')
  })

  it('are not sent to a libknet node that replaces a peer with zstd support', () => {
    let replaced = false
    const net = new KnetNet({
      nodes: 2,
      links: 2,
      compression: node => (node === 1 ? writer() : replaced ? undefined : reader()),
    })
    net.run(300)
    net.multicast(2, message(100))
    replaced = true
    net.restart(2)
    const reached: number[] = []
    net.pass = ({ to, bytes }) => {
      if (to === 2 && bytes[1] === 0 && net.endpoint(2).hosts()[0]?.reachable) reached.push(bytes[MODEL_AT]!)
      return true
    }
    for (let i = 0; i < 500; i++) {
      net.multicast(1, message(1000, 0))
      net.run(1)
    }
    assert.ok(reached.length > 100)
    assert.ok(!reached.includes(ZSTD))
  })
})
