// stats.knet.*: the keys of corosync 3.1.7 and two more per link, as programs see them.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { MapEvent } from '../../../../../src/engine/services/cmap/live-map.js'
import { StatsMap } from '../../../../../src/engine/services/cmap/stats-map.js'
import { KnetStats } from '../../../../../src/runtime/executive/transport/knet-stats.js'
import { KnetNet } from '../../../../support/engine/knet-net.js'

const RECORDED = fileURLToPath(new URL('../../../../../../test/data/knet/stats-keys.txt', import.meta.url))

function keysOf(map: StatsMap, prefix: string): string[] {
  const keys: string[] = []
  for (let key = map.nextKey(prefix, undefined); key !== undefined; key = map.nextKey(prefix, key)) keys.push(key)
  return keys
}

describe('knet statistics', () => {
  const net = new KnetNet({ nodes: 2, links: 2 })
  const endpoint = net.endpoint(1)
  const map = new StatsMap()
  const stats = new KnetStats(map, endpoint)
  const value = (key: string) => Number(map.get(`stats.knet.${key}`)?.value)

  it('have the keys of the C daemon, plus the loss and jitter of each link', () => {
    const shown = keysOf(map, 'stats.knet.').map(key => `${key} (${map.get(key)?.type})`)
    const own = shown.filter(line => /\.(loss|jitter) \(u32\)$/.test(line))
    assert.equal(own.length, 6)
    const recorded = readFileSync(RECORDED, 'utf8').trim().split('\n')
    assert.deepEqual(shown.filter(line => !own.includes(line)).sort(), recorded.sort())
  })

  it('report the largest integer for a minimum value that has no samples yet', () => {
    assert.equal(map.get('stats.knet.handle.tx_crypt_time_min')?.value, 2n ** 64n - 1n)
    assert.equal(value('node2.link0.latency_min'), 0xffffffff)
  })

  it('are read without listing all hosts, which is slow in a large cluster', t => {
    const hosts = t.mock.method(endpoint, 'hosts')
    assert.equal(value('node2.link1.enabled'), 1)
    assert.equal(hosts.mock.callCount(), 0)
  })

  it('are computed on request, including the totals', () => {
    net.run(5000)
    assert.equal(value('node2.link1.connected'), 1)
    assert.equal(value('node2.link1.up_count'), 1)
    const [data, ping, pong, pmtu] = ['data', 'ping', 'pong', 'pmtu'].map(kind =>
      value(`node2.link1.tx_${kind}_packets`),
    )
    assert.ok(ping! > 3 && pong! > 3 && pmtu! > 0)
    assert.equal(value('node2.link1.tx_total_packets'), data! + ping! + pong! + pmtu!)
  })

  it('are reset when a client clears them', () => {
    map.set('stats.clear.knet')
    assert.equal(value('node2.link1.tx_total_packets'), 0)
    net.run(5000)
    assert.ok(value('node2.link1.tx_total_packets') > 0)
    map.set('stats.clear.all')
    assert.equal(value('node2.link1.tx_total_packets'), 0)
  })

  it('appear and disappear with their links, and trackers are notified', () => {
    const told: string[] = []
    const { ADD, DELETE } = MapEvent
    map.track(
      'stats.knet.node2.',
      ({ key, event }) => {
        if (key.endsWith('.enabled')) told.push(`${event === ADD ? 'came' : 'went'} ${key}`)
      },
      { mask: ADD | DELETE, prefix: true },
    )
    const [peer] = net.peersOf(1, 2)
    endpoint.setPeers(net.now, [{ ...peer!, paths: peer!.paths.slice(0, 1) }])
    stats.linksChanged()
    stats.linksChanged()
    assert.deepEqual(told.splice(0), ['went stats.knet.node2.link1.enabled'])
    assert.deepEqual(keysOf(map, 'stats.knet.node2.link1.'), [])
    endpoint.setPeers(net.now, [])
    stats.linksChanged()
    endpoint.setPeers(net.now, net.peersOf(1, 2))
    stats.linksChanged()
    assert.deepEqual(told, [
      'went stats.knet.node2.link0.enabled',
      'came stats.knet.node2.link0.enabled',
      'came stats.knet.node2.link1.enabled',
    ])
  })
})
