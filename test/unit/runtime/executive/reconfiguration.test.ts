// Reconfiguration of a running executive, with a loop and a node that only record.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { MapValue } from '../../../../src/engine/config/map.js'
import { RELOAD_TOTEM_KEY } from '../../../../src/engine/services/cfg/reload.js'
import type { MapEntry, ValidConfiguration } from '../../../../src/engine/services/cfg/types.js'
import { LiveMap } from '../../../../src/engine/services/cmap/live-map.js'
import { StatsMap } from '../../../../src/engine/services/cmap/stats-map.js'
import type { TotemParameters } from '../../../../src/engine/totem/parameters.js'
import { Reconfiguration } from '../../../../src/runtime/executive/reconfiguration.js'
import { PlainLinkStatus } from '../../../../src/runtime/executive/transport/plain-status.js'
import { EXPLAIN_FILE_TOTEM } from '../../../../src/runtime/observe/keys.js'
import type { Order } from '../../../../src/runtime/observe/membership-record.js'
import { keptLog } from '../../../support/runtime/fake-node.js'

const str = (value: string): MapValue => ({ type: 'str', value })
const u32 = (value: number): MapValue => ({ type: 'u32', value })
const u8 = (value: number): MapValue => ({ type: 'u8', value })

function nodes(...ids: readonly number[]): ValidConfiguration {
  const listed = ids.map(nodeId => ({ nodeId, addresses: [`10.0.0.${nodeId}`] }))
  return { kind: 'valid', file: [], derived: [], nodes: listed }
}

class Fixture {
  readonly map = new LiveMap()
  readonly log = keptLog()
  now = 1000
  /** The member lists passed to the loop, one line per call. */
  readonly members: string[] = []
  readonly keys: string[] = []
  readonly tuned: [boolean, number][] = []
  readonly parameters: TotemParameters[] = []
  readonly logging: (readonly MapEntry[])[] = []
  readonly orders: Order[] = []
  /** Whether the node has nothing more to send. */
  sent = true
  readonly reconfiguration: Reconfiguration

  constructor(map: Readonly<Record<string, MapValue>> = {}, transport: 'udpu' | 'knet' = 'udpu') {
    for (const [key, value] of Object.entries(map)) this.map.set(key, value)
    this.reconfiguration = new Reconfiguration({
      map: this.map,
      clock: () => this.now,
      transport: {
        holdInput: () => {},
        linkStatus: ring => {
          const addressesOf = (nodeId: number) => (nodeId < 4 ? [`10.0.0.${nodeId}`] : [])
          return new PlainLinkStatus(1, { linkUp: true, addressesOf }, ring)
        },
        loadSecurity: crypto => this.keys.push(`load ${crypto?.cipher ?? 'none'}`),
        activateSecurity: () => this.keys.push('activate'),
        cleanUpSecurity: () => this.keys.push('clean up'),
        setMembers: members =>
          this.members.push(
            members
              .map(member => member.nodeId)
              .sort()
              .join(' '),
          ),
        tune: ({ blockUnlistedIps, totem }) => this.tuned.push([blockUnlistedIps, totem.downcheckMs]),
      },
      log: this.log.log,
      facts: { transport, family: 4, netMtu: 1500, defaults: '3', legacy: false },
      members: [1, 2, 3].map(nodeId => ({ nodeId, addresses: [`10.0.0.${nodeId}`] })),
      main: {
        readConfiguration: () => {},
        reopenLogFiles: () => {},
        loggingChanged: entries => this.logging.push(entries),
        leaveWanted: () => {},
        killed: () => {},
      },
      ordered: order => this.orders.push(order),
    })
    const fixture = this
    this.reconfiguration.attach({
      ring: { members: [1, 2], frameRoom: 1410 },
      layer: {
        get sent() {
          return fixture.sent
        },
      },
      setTotemParameters: (_now, parameters) => this.parameters.push(parameters),
    })
  }
}

describe('a Totem setting that a client writes to cmap', () => {
  it('applies at once, together with the values derived from it', () => {
    const fixture = new Fixture({ 'totem.token': u32(1000) })
    fixture.map.set('totem.token', u32(2000))
    const [parameters] = fixture.parameters
    assert.deepEqual(
      [parameters?.tokenTimeoutMs, parameters?.tokenRetransmitMs, parameters?.holdMs, parameters?.consensusMs],
      [2000, 476, 370, 2400],
    )
    assert.equal(fixture.map.getNumber('runtime.config.totem.token', 'u32'), 2000)
    assert.equal(fixture.map.getNumber('runtime.config.totem.consensus', 'u32'), 2400)
  })

  it('is scaled by the number of nodes in the nodelist, if it is the token timeout', () => {
    const fixture = new Fixture()
    for (let i = 0; i < 4; i++) fixture.map.set(`nodelist.node.${i}.ring0_addr`, str(`10.0.0.${i}`))
    fixture.map.set('totem.token', u32(1000))
    assert.equal(fixture.parameters.at(-1)?.tokenTimeoutMs, 1000 + 2 * 650)
  })

  it('reverts to the default if it is deleted, or has the wrong type', () => {
    const fixture = new Fixture({ 'totem.token': u32(1000) })
    fixture.map.set('totem.token', str('2000'))
    fixture.map.set('totem.token', u32(2000))
    fixture.map.delete('totem.token')
    assert.deepEqual(
      fixture.parameters.map(parameters => parameters.tokenTimeoutMs),
      [3000, 2000, 3000],
    )
  })

  it('is logged as an error and changes nothing if its value is invalid', () => {
    const fixture = new Fixture({ 'totem.token': u32(1000) })
    fixture.map.set('totem.token', u32(50))
    assert.deepEqual(fixture.parameters, [])
    assert.equal(fixture.map.has('runtime.config.totem.token'), false)
    assert.deepEqual(fixture.log.lines, [
      'error [TOTEM] parse error in config: Not appropriate token or token_retransmits_before_loss_const value set',
    ])
  })

  it('does not change the value that diagnostics report as coming from the configuration file', () => {
    const fixture = new Fixture({ 'totem.token': u32(1000) })
    const stats = new StatsMap()
    fixture.reconfiguration.defineStats(stats)
    fixture.map.set('totem.token', u32(2000))
    fixture.map.set('totem.join', u32(60))
    assert.deepEqual(stats.get(EXPLAIN_FILE_TOTEM), str('{"token":1000}'))
    fixture.reconfiguration.apply(nodes())
    assert.deepEqual(stats.get(EXPLAIN_FILE_TOTEM), str('{"join":60,"token":2000}'))
  })

  it('is not applied until a reload in progress has finished', () => {
    const fixture = new Fixture()
    fixture.map.set(RELOAD_TOTEM_KEY, u8(1))
    fixture.map.set('totem.token', u32(1500))
    fixture.map.set('totem.join', u32(60))
    assert.deepEqual(fixture.parameters, [])
    fixture.map.set(RELOAD_TOTEM_KEY, u8(0))
    assert.deepEqual(
      fixture.parameters.map(({ tokenTimeoutMs, joinMs }) => [tokenTimeoutMs, joinMs]),
      [[1500, 60]],
    )
  })

  it('is passed on to the network transport if it is a transport setting', () => {
    const fixture = new Fixture()
    fixture.map.set('totem.block_unlisted_ips', str('no'))
    fixture.map.set('totem.downcheck', u32(200))
    assert.deepEqual(fixture.tuned, [
      [false, 1000],
      [false, 200],
    ])
  })
})

describe('logging settings written to cmap', () => {
  const told = (fixture: Fixture) =>
    fixture.logging.map(entries => entries.map(({ key, value }) => `${key}=${value.value}`))

  it('are passed to the logger all together, once per event loop iteration', () => {
    const fixture = new Fixture({ 'logging.to_syslog': str('no') })
    assert.equal(fixture.reconfiguration.nextDeadline(), Number.POSITIVE_INFINITY)
    fixture.map.set('logging.debug', str('on'))
    fixture.map.set('logging.timestamp', str('off'))
    assert.deepEqual(told(fixture), [])
    assert.ok(fixture.reconfiguration.nextDeadline() < fixture.now)
    assert.equal(fixture.reconfiguration.work(fixture.now), true)
    assert.equal(fixture.reconfiguration.work(fixture.now), false)
    assert.deepEqual(told(fixture), [['logging.debug=on', 'logging.timestamp=off', 'logging.to_syslog=no']])
  })

  it('are not passed to the logger if they are unchanged, or are not strings', () => {
    const fixture = new Fixture({ 'logging.debug': str('off') })
    fixture.map.set('logging.debug', str('on'))
    fixture.map.set('logging.debug', str('off'))
    fixture.map.set('logging.number', u32(1))
    fixture.reconfiguration.work(fixture.now)
    assert.deepEqual(told(fixture), [])
  })

  it('are not applied until a reload in progress has finished', () => {
    const fixture = new Fixture()
    fixture.map.set(RELOAD_TOTEM_KEY, u8(1))
    fixture.map.set('logging.debug', str('on'))
    fixture.reconfiguration.work(fixture.now)
    assert.deepEqual(told(fixture), [])
    fixture.map.set(RELOAD_TOTEM_KEY, u8(0))
    fixture.reconfiguration.work(fixture.now)
    assert.deepEqual(told(fixture), [['logging.debug=on']])
  })
})

describe('reloaded packet encryption keys', () => {
  const keyed = (cipher: string, byte: number) => ({
    ...nodes(1, 2, 3),
    crypto: { model: 'nss', cipher, hash: 'sha256', key: new Uint8Array(128).fill(byte) },
  })

  it('are passed to the transport in three phases (load, activate, clean up), unless they are unchanged', () => {
    const { reconfiguration, keys, log } = new Fixture()
    assert.equal(reconfiguration.loadCrypto(nodes(1, 2, 3)), false)
    assert.equal(reconfiguration.loadCrypto(keyed('aes256', 1)), true)
    reconfiguration.activateCrypto()
    reconfiguration.cleanUpCrypto()
    assert.equal(reconfiguration.loadCrypto(keyed('aes256', 1)), false)
    assert.equal(reconfiguration.loadCrypto(keyed('aes256', 2)), true)
    assert.equal(reconfiguration.loadCrypto(nodes(1, 2, 3)), true)
    assert.deepEqual(keys, ['load aes256', 'activate', 'clean up', 'load aes256', 'load none'])
    assert.deepEqual(log.lines, [
      'info [TOTEM] kronosnet crypto reconfigured on index 2: nss/aes256/sha256',
      'info [TOTEM] kronosnet crypto reconfigured on index 1: nss/aes256/sha256',
      'info [TOTEM] kronosnet crypto reconfigured on index 2: nss/none/none',
    ])
  })
})

describe('a nodelist change at runtime', () => {
  it('admits new nodes at once', () => {
    const fixture = new Fixture()
    fixture.reconfiguration.apply(nodes(1, 2, 3, 4))
    assert.deepEqual(fixture.members, ['1 2 3 4'])
    fixture.reconfiguration.work(fixture.now)
    assert.deepEqual(fixture.members, ['1 2 3 4'])
  })

  it('disconnects removed nodes once this node has sent its pending messages', () => {
    const fixture = new Fixture()
    fixture.sent = false
    fixture.reconfiguration.apply(nodes(1, 2, 4))
    assert.deepEqual(fixture.orders, [{ kind: 'removed', nodeId: 3 }])
    assert.equal(fixture.reconfiguration.work(fixture.now), false)
    assert.deepEqual(fixture.members, ['1 2 3 4'])
    fixture.sent = true
    assert.equal(fixture.reconfiguration.work(fixture.now), true)
    assert.deepEqual(fixture.members, ['1 2 3 4', '1 2 4'])
    assert.equal(fixture.reconfiguration.nextDeadline(), Number.POSITIVE_INFINITY)
  })

  it('disconnects removed nodes after a short timeout if the ring accepts no messages', () => {
    const fixture = new Fixture()
    fixture.sent = false
    fixture.reconfiguration.apply(nodes(1, 2))
    const until = fixture.reconfiguration.nextDeadline()
    assert.ok(until > fixture.now && until <= fixture.now + 1000)
    fixture.reconfiguration.work(until - 1)
    assert.deepEqual(fixture.members, ['1 2 3'])
    assert.deepEqual([2, 3].map(fixture.reconfiguration.links.nodeAddresses), [[Uint8Array.of(10, 0, 0, 2)], []])
    fixture.reconfiguration.work(until)
    assert.deepEqual(fixture.members, ['1 2 3', '1 2'])
  })

  it('keeps all nodes if it is reverted before the removed nodes are disconnected', () => {
    const fixture = new Fixture()
    fixture.sent = false
    fixture.reconfiguration.apply(nodes(1, 2))
    fixture.reconfiguration.apply(nodes(1, 2, 3))
    fixture.sent = true
    fixture.reconfiguration.work(fixture.now + 10_000)
    assert.deepEqual(fixture.members.at(-1), '1 2 3')
  })

  it('is refused if it changes the address of an existing node', () => {
    const fixture = new Fixture()
    const moved = { ...nodes(1, 2, 3), nodes: [{ nodeId: 3, addresses: ['10.0.0.33'] }] }
    assert.match(fixture.reconfiguration.refuses(moved) ?? '', /must be deleted and recreated/)
    assert.deepEqual(fixture.log.lines, [
      'error [TOTEM] new config has different address for link 0 (addr changed from 10.0.0.3 to 10.0.0.33). Internal value was NOT changed.',
    ])
    assert.equal(fixture.reconfiguration.refuses(nodes(1, 3, 9)), undefined)
  })

  it('is refused if it changes the protocol of an existing link', () => {
    const listed = (link: number) => [`nodelist.node.0.ring${link}_addr`, str(`10.0.${link}.1`)] as const
    const protocol = ['totem.interface.1.knet_transport', str('sctp')] as const
    const file = (...keys: readonly (readonly [string, MapValue])[]) => ({
      ...nodes(1, 2, 3),
      file: keys.map(([key, value]) => ({ key, value })),
    })
    const both = [listed(0), listed(1)]
    const udp = new Fixture(Object.fromEntries(both), 'knet')
    assert.match(udp.reconfiguration.refuses(file(...both, protocol)) ?? '', /must be deleted and recreated/)
    assert.deepEqual(udp.log.lines, [
      'error [TOTEM] New config has different knet transport for link 1. Internal value was NOT changed.',
    ])
    assert.equal(udp.reconfiguration.refuses(file(...both)), undefined)
    assert.equal(udp.reconfiguration.refuses(file(listed(0), protocol)), undefined)
    const sctp = new Fixture(Object.fromEntries([...both, protocol]), 'knet')
    assert.match(sctp.reconfiguration.refuses(file(...both)) ?? '', /must be deleted and recreated/)
  })

  it('lets a removed node return later with another address', () => {
    const fixture = new Fixture()
    fixture.reconfiguration.apply(nodes(1, 2))
    const moved = { ...nodes(1, 2), nodes: [...nodes(1, 2).nodes, { nodeId: 3, addresses: ['10.0.0.33'] }] }
    assert.equal(fixture.reconfiguration.refuses(moved), undefined)
  })

  it('leaves the membership open to any node if the new list is empty', () => {
    const fixture = new Fixture()
    fixture.reconfiguration.apply(nodes())
    assert.deepEqual(fixture.members, [])
  })
})

describe('the node status on a transport other than knet', () => {
  const { links } = new Fixture().reconfiguration

  it("reflects the membership, with the node's address in the same field as on C daemons", () => {
    assert.deepEqual(links.nodeStatus(2), {
      reachable: true,
      remote: false,
      external: false,
      onwireMin: 0,
      onwireMax: 0,
      onwire: 0,
      links: [
        {
          enabled: true,
          connected: true,
          dynamicallyConnected: false,
          mtu: 1410,
          source: '10.0.0.2',
          destination: '',
        },
      ],
    })
    const listed = links.nodeStatus(3)
    assert.deepEqual([listed?.reachable, listed?.links[0]?.connected], [false, false])
    assert.deepEqual(links.nodeStatus(9)?.links, [])
  })

  it('has addresses as bytes, and a single link', () => {
    assert.deepEqual(links.nodeAddresses(3), [Uint8Array.of(10, 0, 0, 3)])
    assert.deepEqual(links.nodeAddresses(9), [])
    assert.deepEqual(links.ringStatus(), [{ name: '0 10.0.0.1', status: 'OK' }])
  })
})
