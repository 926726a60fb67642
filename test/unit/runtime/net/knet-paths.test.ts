import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeSockaddr, SOCKADDR_SIZE } from '../../../../src/base/sys/sockaddr.js'
import { parseIp } from '../../../../src/engine/config/ip.js'
import { KNET_PATHS_MAX, KnetPaths } from '../../../../src/runtime/net/knet-paths.js'
import { SourceTexts } from '../../../../src/runtime/net/source-texts.js'

const LOCAL = [
  { address: '10.0.0.1', port: 5405, scope: 0 },
  { address: 'fd00::1', port: 5406, scope: 0 },
]

function paths(): KnetPaths {
  return new KnetPaths(new Uint8Array(KNET_PATHS_MAX * SOCKADDR_SIZE))
}

function member(nodeId: number, ...addresses: readonly string[]) {
  return { nodeId, addresses }
}

function sockaddr(address: string, port: number): Uint8Array {
  const bytes = new Uint8Array(SOCKADDR_SIZE)
  encodeSockaddr(bytes, 0, parseIp(address)!.bytes, port)
  return bytes
}

describe('the entries in the table of knet network paths to peers', () => {
  it('exist for each link on which both nodes have an address of the same family', () => {
    const peers = paths().arrange(
      [member(2, '10.0.0.2', 'FD00:0::2'), member(3, '', 'fd00::3'), member(4, 'fd00::4'), member(5)],
      LOCAL,
    )
    assert.deepEqual(
      peers.map(peer => [peer.nodeId, ...peer.paths.map(path => `${path.link} ${path.address}`)]),
      [[2, '0 10.0.0.2', '1 fd00::2'], [3, '1 fd00::3'], [4], [5]],
    )
  })

  it('keep their index as long as their address is unchanged', () => {
    const all = paths()
    const numbers = (address: string) =>
      all.arrange([member(2, address), member(3, '10.0.0.3')], LOCAL).flatMap(peer => peer.paths.map(path => path.path))
    assert.deepEqual(numbers('10.0.0.2'), [0, 1])
    assert.deepEqual(numbers('10.0.0.2'), [0, 1])
    assert.deepEqual(numbers('10.0.0.22'), [2, 1])
    // The endpoint has forgotten what 0 was by now.
    assert.deepEqual(numbers('10.0.0.23'), [0, 1])
  })

  it("keep their port when the link's port changes, while new paths use the new port", () => {
    const all = paths()
    const moved = LOCAL.map(local => ({ ...local, port: local.port + 600 }))
    const ends = () => all.ends(moved).map(({ link, port, paths }) => [link, port, ...paths])
    all.arrange([member(2, '10.0.0.2')], LOCAL)
    all.arrange([member(2, '10.0.0.2'), member(3, '10.0.0.3')], moved)
    assert.deepEqual(ends(), [
      [0, 5405, 0],
      [0, 6005, 1],
      [1, 6006],
    ])
    assert.equal(all.leadingTo(sockaddr('10.0.0.2', 5405), [0]), 0)
    assert.equal(all.leadingTo(sockaddr('10.0.0.3', 6005), [0]), 1)
    all.arrange([member(3, '10.0.0.3')], moved)
    all.arrange([member(2, '10.0.0.2'), member(3, '10.0.0.3')], moved)
    assert.deepEqual(ends(), [
      [0, 6005, 0, 1],
      [1, 6006],
    ])
  })

  it('are looked up by destination address and port among the given links', () => {
    const all = paths()
    all.arrange([member(2, '10.0.0.2', 'fd00::2'), member(3, '10.0.0.3', 'fd00::3')], LOCAL)
    assert.equal(all.leadingTo(sockaddr('10.0.0.3', 5405), [0]), 2)
    assert.equal(all.leadingTo(sockaddr('fd00::2', 5406), [0, 1]), 1)
    assert.equal(all.leadingTo(sockaddr('fd00::2', 5406), [0]), undefined)
    assert.equal(all.leadingTo(sockaddr('10.0.0.3', 5406), [0]), undefined)
    assert.equal(all.leadingTo(sockaddr('10.0.0.9', 5405), [0]), undefined)
  })
})

describe('the cache of formatted source addresses', () => {
  it('returns the correct text for thousands of different addresses', () => {
    const texts = new SourceTexts()
    for (let i = 0; i < 5000; i++) {
      const address = i % 2 === 0 ? `10.0.${i >> 8}.${i & 255}` : `fd00::${(i + 1).toString(16)}`
      assert.equal(texts.of(sockaddr(address, i), 0), address)
    }
    assert.equal(texts.of(new Uint8Array(SOCKADDR_SIZE), 0), 'unknown')
  })
})
