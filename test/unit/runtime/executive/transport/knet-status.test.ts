// The knet link status that clients get. The texts are those of corosync 3.1.7 in the same situations.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { KnetHostView, KnetLinkView } from '../../../../../src/engine/knet/types.js'
import { KnetStatus } from '../../../../../src/runtime/executive/transport/knet-status.js'
import { addressOf, KnetNet } from '../../../../support/engine/knet-net.js'

/** Long enough for three pings and their answers. */
const UP_MS = 5000
/** Long enough to detect that a peer does not reply. */
const DOWN_MS = 60_000

function statusOf(net: KnetNet, nodeId: number): KnetStatus {
  return new KnetStatus({
    nodeId,
    endpoint: net.endpoint(nodeId),
    addressesOf: other => (other <= 3 ? [addressOf(other, 0), addressOf(other, 1)] : []),
  })
}

describe('the knet link status in a cluster of three nodes', () => {
  const net = new KnetNet({ nodes: 3, links: 2 })
  const status = statusOf(net, 1)
  const texts = () => status.ringStatus().map(link => `${link.name} ${link.status}`)

  it('changes from enabled to connected to disconnected', () => {
    assert.deepEqual(texts(), ['0 10.0.0.1 n11', '1 10.1.0.1 n11'])
    net.run(UP_MS)
    assert.deepEqual(texts(), ['0 10.0.0.1 n33', '1 10.1.0.1 n33'])
    net.pass = ({ from, to, link }) => link === 1 || from + to !== 3
    net.run(DOWN_MS)
    assert.deepEqual(texts(), ['0 10.0.0.1 n13', '1 10.1.0.1 n33'])
  })

  it('includes the source and destination addresses and the MTU', () => {
    const node = status.nodeStatus(2)
    assert.equal(node?.reachable, true)
    assert.deepEqual(
      node?.links.map(link => [link?.connected, link?.source, link?.destination]),
      [
        [false, '10.0.0.1', '10.0.0.2'],
        [true, '10.1.0.1', '10.1.0.2'],
      ],
    )
    assert.equal(node?.links[1]?.mtu, 1446)
  })

  it('shows exactly one link for the local node itself, and never shows it as failed', () => {
    const node = status.nodeStatus(1)
    assert.equal(node?.reachable, true)
    assert.deepEqual(node?.links, [
      {
        enabled: true,
        connected: true,
        dynamicallyConnected: false,
        mtu: 65535,
        source: '10.0.0.1',
        destination: '10.0.0.1',
      },
    ])
  })

  it('shows no links for an unknown node', () => {
    assert.equal(status.nodeStatus(9), undefined)
    assert.deepEqual(status.nodeAddresses(9), [])
    assert.deepEqual(status.nodeAddresses(3), [Uint8Array.of(10, 0, 0, 3), Uint8Array.of(10, 1, 0, 3)])
  })
})

describe('the status report of knet links that are not numbered consecutively', () => {
  const link = (number: number): KnetLinkView => ({ ...loopback, link: number, connected: false, mtu: 1206 })
  const [loopback] = new KnetNet({ nodes: 1, links: 1 }).endpoint(1).hosts()[0]!.links as [KnetLinkView]
  const hosts: KnetHostView[] = [
    { nodeId: 1, reachable: true, links: [loopback] },
    { nodeId: 2, reachable: false, links: [link(0), link(3)] },
    { nodeId: 3, reachable: false, links: [link(3)] },
  ]
  const addresses = [[], ['10.1.0.1', '', '', 'fd77::1'], ['10.1.0.2', '', '', 'fd77::2'], ['', '', '', 'fd77::3']]
  const status = new KnetStatus({
    nodeId: 1,
    endpoint: { hosts: () => hosts },
    addressesOf: nodeId => addresses[nodeId] ?? [],
  })

  it('names each link by its configured number, even if a node lacks one of the links', () => {
    assert.deepEqual(status.ringStatus(), [
      { name: '0 10.1.0.1', status: 'n11' },
      { name: '3 fd77::1', status: 'n1d' },
    ])
  })

  it('lists the addresses under their link numbers, with the scope of IPv6 addresses', () => {
    const links = status.nodeStatus(2)?.links
    assert.equal(links?.[1], undefined)
    assert.deepEqual([links?.[3]?.source, links?.[3]?.destination], ['fd77::1%2', 'fd77::2%2'])
  })
})
