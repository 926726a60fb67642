// Settings of a valid file that knet cannot apply at a reload.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ConfigMap } from '../../../../src/engine/config/map.js'
import { knetBlocker } from '../../../../src/runtime/executive/reload-blockers.js'
import { configured } from '../../../support/engine/config-host.js'

function mapWith(totem: string, node = ''): ConfigMap {
  const nodes = `nodelist {\nnode {\nnodeid: 1\nname: one\nring0_addr: 127.0.0.1\n${node}\n}\n}\n`
  return configured(`totem {\nversion: 2\n${totem}\n}\n${nodes}`).map
}

function blocker(before: ConfigMap, after: ConfigMap): string | undefined {
  const file = after.keys().map(key => ({ key, value: after.get(key)! }))
  const facts = { transport: 'knet', family: 4, netMtu: 65536, defaults: '3', legacy: false } as const
  return knetBlocker(before, { kind: 'valid', file, derived: [], nodes: [] }, facts)
}

const link = (number: number, lines: string) => `interface {\nlinknumber: ${number}\n${lines}\n}`

describe('a configuration value that knet rejects', () => {
  for (const [totem, reason, what] of [
    ['knet_mtu: 65536', /totem\.knet_mtu is 65536; the maximum is 65535$/, 'an MTU above 65535'],
    [
      'knet_pmtud_interval: 86401',
      /totem\.knet_pmtud_interval is 86401; the range is 1 to 86400 s$/,
      'a path MTU discovery interval above one day',
    ],
    [
      'knet_compression_model: zlib\nknet_compression_threshold: 65537',
      /threshold is 65537; the maximum is 65536$/,
      'a compression threshold above 65536',
    ],
    [link(0, 'knet_pong_count: 256'), /knet_pong_count is 256; the maximum is 255$/, 'a pong count above 255'],
    [
      `token: 300\n${link(0, 'knet_pong_count: 200')}`,
      /too short for 200 pings on link 0$/,
      'a pong count too high for the token timeout',
    ],
  ] as const) {
    it(`(${what}) fails a reload only if that reload introduces it`, () => {
      assert.match(blocker(mapWith(''), mapWith(totem)) ?? '', reason)
      assert.equal(blocker(mapWith(totem), mapWith(`${totem}\njoin: 60`)), undefined)
    })
  }
})

describe('a configuration reload on knet', () => {
  it('is refused if it adds a link over sctp', () => {
    const second = 'ring1_addr: 127.0.0.2'
    const sctp = mapWith(link(1, 'knet_transport: sctp'), second)
    assert.match(blocker(mapWith(''), sctp) ?? '', /link 1 has knet_transport: sctp, which is not supported/)
    assert.equal(blocker(sctp, sctp), undefined)
    assert.equal(blocker(mapWith(''), mapWith('', second)), undefined)
  })

  it('is refused if this host lacks the configured compression model', () => {
    const unknown = mapWith('')
    unknown.set('totem.knet_compression_model', { type: 'str', value: 'brotli' })
    assert.match(blocker(mapWith(''), unknown) ?? '', /unknown compression model 'brotli'/)
  })

  it('is accepted with any values that knet accepts, even unwise ones', () => {
    const unwise = mapWith(link(0, 'knet_ping_interval: 900\nknet_ping_timeout: 800'))
    assert.equal(blocker(mapWith(''), unwise), undefined)
  })
})
