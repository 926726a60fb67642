import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AddressFollower } from '../../../src/daemon/address-follower.js'
import { awaitedRing } from '../../../src/daemon/address-wait.js'
import { RingAddresses } from '../../../src/daemon/ring-addresses.js'
import { NO_ADDRESS } from '../../../src/engine/config/addresses.js'
import { configured, fakeHost, loadText } from '../../support/engine/config-host.js'

const HOST = fakeHost({ interfaces: ['10.0.0.2/24', '10.0.1.2/24'] })
const ring = (n: number) => `interface {\nringnumber: ${n}\nbindnetaddr: 10.0.${n}.0\nmcastaddr: 239.1.1.${n + 1}\n}\n`
const oneRing = (more = '') => `totem {\nversion: 2\nsecauth: off\n${more}\n${ring(0)}}\n`
const TWO_RINGS = oneRing(`rrp_mode: passive\n${ring(1)}`)

/** `now` has the host's address on each ring; undefined while there is none. */
function following(text: string) {
  const configuration = configured(text, HOST)
  const now: (string | undefined)[] = configuration.links.map(({ localAddress }) => localAddress)
  const orders: string[] = []
  const follower = new AddressFollower(
    configuration,
    { rings: [...now.keys()], addressOf: ring => now[ring], isPresent: ring => now[ring] !== undefined },
    { rebind: address => orders.push(address), restart: isUrgent => orders.push(isUrgent ? 'stop' : 'restart') },
    () => {},
  )
  const change = (ring: number, address: string | undefined, members = 2): string[] => {
    now[ring] = address
    follower.ringFormed(members)
    follower.review()
    return orders.splice(0)
  }
  return { follower, change, orders }
}

describe('a node whose IP address has changed', () => {
  it('restarts if its protocol identity or node id is derived from the address', () => {
    for (const more of ['', 'nodeid: 2', 'wire: 2.4', 'wire: 3']) {
      const { change } = following(oneRing(more))
      assert.deepEqual([change(0, undefined, 1), change(0, '10.0.0.2', 1)], [[], []])
      assert.deepEqual([change(0, '10.0.0.12', 1), change(0, '10.0.0.12', 1)], [['restart'], []], more)
    }
  })

  it('switches address without a restart if its protocol version allows that', () => {
    assert.deepEqual(following(oneRing('wire: 3\nnodeid: 2')).change(0, '10.0.0.12'), ['10.0.0.12'])
    const { change } = following(TWO_RINGS)
    assert.deepEqual([change(1, '10.0.1.12'), change(1, '10.0.1.12')], [['10.0.1.12'], []])
  })

  it('does not restart while its other redundant ring keeps it in the cluster', () => {
    const { change } = following(TWO_RINGS)
    assert.deepEqual([change(0, '10.0.0.12'), change(0, '10.0.0.12', 1)], [[], ['restart']])
  })

  it('stops at once if another host takes its old address, unless it still has that address itself', () => {
    for (const address of [undefined, '10.0.0.12']) {
      const { follower, change, orders } = following(TWO_RINGS)
      follower.addressTaken('10.0.1.3')
      assert.deepEqual(change(0, address), [])
      follower.addressTaken('10.0.1.3')
      follower.addressTaken('10.0.1.3')
      assert.deepEqual(orders, ['stop'])
    }
  })

  it('keeps the corosync 3 protocol if it used that protocol at its old address', () => {
    const wireWith = (...files: string[]) => {
      const result = loadText(oneRing(), HOST, { list: folder => (folder.endsWith('.d') ? [] : files) })
      return result.ok && result.configuration.wire
    }
    const old = `ringid_${0x0c00000a}`
    assert.deepEqual([wireWith(old), wireWith(old, 'ringid_10.0.0.7'), wireWith('ringid_7')], ['3', '1.4', '1.4'])
  })
})

describe('a daemon that lacks an IP address at startup', () => {
  function start(text: string, ...interfaces: string[]) {
    const addresses = new RingAddresses(() => {})
    const configuration = configured(text, addresses.forStart(fakeHost({ interfaces })))
    return { addresses, configuration, awaited: awaitedRing(configuration, addresses) }
  }

  it('waits for the address of ring 0, but still rejects a configuration with another error', () => {
    assert.equal(start(TWO_RINGS, '10.0.1.2/24').awaited, 0)
    assert.throws(() => start(oneRing('token: 1')), /token/)
    assert.equal(loadText(TWO_RINGS).ok, false)
  })

  it('starts without ring 1, unless that ring uses RDMA', () => {
    const { awaited, configuration } = start(TWO_RINGS, '10.0.0.2/24')
    assert.deepEqual([awaited, configuration.links[1]!.localAddress], [undefined, NO_ADDRESS])
    assert.equal(start(TWO_RINGS.replace('secauth', 'transport: iba\nsecauth'), '10.0.0.2/24').awaited, 1)
  })

  it('waits for the address that identifies it in a nodelist', () => {
    const text = `${oneRing('wire: 2.4')}nodelist {\nnode {\nring0_addr: 10.0.0.2\nnodeid: 2\n}\n}\n`
    assert.deepEqual([start(text).awaited, start(text, '10.0.0.2/24').awaited], [0, undefined])
    assert.throws(() => start(text, '10.0.0.3/24'))
  })

  it("uses its current ring addresses for a reload, even if the host's addresses have changed", () => {
    const { addresses, configuration } = start(TWO_RINGS, '10.0.0.2/24')
    const reloaded = configured(TWO_RINGS, addresses.forReload(fakeHost({ interfaces: ['10.0.0.100/24'] })))
    assert.equal(reloaded.nodeId, configuration.nodeId)
  })
})
