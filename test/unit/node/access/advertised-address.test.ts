// The host under which clients learn of a server.

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { describe, it } from 'node:test'
import { certifyServer, createAuthority, createCertificateKey } from '../../../../src/cli/services/certificates.js'
import {
  advertisedHost,
  isLocalByMistake,
  isLocalListener,
  NAME_LOOKUPS_MAX,
} from '../../../../src/node/access/advertised-address.js'
import { networkSettingsOf } from '../../../../src/node/access/options.js'

const [authority, key] = [createAuthority(), createCertificateKey()]
const NAMES: Record<string, readonly string[]> = {
  'all.example': ['10.0.0.1', '10.0.0.2'],
  'n2.example': ['10.0.0.2'],
  'front.example': ['10.1.0.1'],
  'host1.nodes.example': ['127.0.1.1'],
  localhost: ['127.0.0.1'],
}
const lookups: string[] = []
const facts = {
  name: () => 'Host1.lan',
  addresses: () => ['127.0.0.1', '10.0.0.1', '10.1.0.1'],
  async lookUp(name: string) {
    lookups.push(name)
    return NAMES[name] ?? assert.fail('ENOTFOUND')
  },
}

function placeOf(boundAddress: string, ring: string, certified: readonly string[]) {
  const hosts = [...certified, 'localhost', '127.0.0.1']
  const certificate = new X509Certificate(certifyServer(authority, key, hosts))
  return { host: boundAddress, boundAddress, ringHosts: ring.split(' '), certificate }
}

describe('the host that a server advertises to clients', () => {
  for (const [what, bound, ring, certified, expected] of [
    ['the bound address', '10.1.0.1', '10.0.0.1', '10.0.0.1 10.1.0.1', '10.1.0.1'],
    ['not a ring address on which the server does not listen', '10.1.0.1', 'n1 10.0.0.1', '10.0.0.1 n1', undefined],
    ['the host name that the ring uses', '0.0.0.0', 'n1.a.example 10.0.0.1', '10.0.0.1 *.a.example', 'n1.a.example'],
    ['the address that the ring uses', '::', 'n1 10.0.0.1', '10.0.0.1', '10.0.0.1'],
    ['not an address of another IP version', '0.0.0.0', 'fd00::1', 'fd00::1', undefined],
    [
      'a name from its certificate that resolves only to this host',
      '0.0.0.0',
      '10.0.0.1',
      'gone all.example n2.example front.example',
      'front.example',
    ],
    [
      'the host name if a wildcard certificate covers it',
      '0.0.0.0',
      '10.0.0.1',
      '*.nodes.example',
      'host1.nodes.example',
    ],
    [
      'the address of another interface if its certificate lists that address',
      '0.0.0.0',
      '10.0.0.1',
      '10.1.0.1',
      '10.1.0.1',
    ],
    ['omitted if the certificate names only a load balancer', '0.0.0.0', '10.0.0.1', 'all.example', undefined],
  ] as const) {
    it(`is ${what}`, async () =>
      assert.equal(await advertisedHost(placeOf(bound, ring, certified.split(' ')), facts), expected))
  }

  it('is chosen with a limited number of DNS lookups', async () => {
    const names = Array.from({ length: NAME_LOOKUPS_MAX + 1 }, (_, i) => `n${i}.other`)
    lookups.length = 0
    await advertisedHost(placeOf('0.0.0.0', '10.0.0.1', names), facts)
    assert.equal(lookups.length, NAME_LOOKUPS_MAX)
  })

  it('is not a loopback address in a cluster of several hosts', () => {
    const place = placeOf('127.0.0.1', '10.0.0.1', [])
    assert.deepEqual([isLocalListener(place), isLocalListener({ ...place, ringHosts: ['127.0.0.2'] })], [true, false])
  })

  it('can be set explicitly, with or without a port, or turned off', () => {
    const of = (advertise: string) => networkSettingsOf({ address: '::', secretsDir: 'd', advertise })!.advertised
    assert.deepEqual(['a', 'a:5410', 'fd00::1', '[fd00::1]:7', 'none'].map(of), [
      { host: 'a' },
      { host: 'a', port: 5410 },
      { host: 'fd00::1' },
      { host: 'fd00::1', port: 7 },
      {},
    ])
    for (const text of ['0.0.0.0', '::', 'a:0', 'tcp://a', '/run/a.sock', 'fe80::1%eth0', 'a'.repeat(254)])
      assert.throws(() => of(text), /listen\.advertise must be/, text)
    assert.throws(() => networkSettingsOf({ advertise: 'a' }), /needs listen\.address/)
  })
})

describe('a listener on loopback', () => {
  it('is a mistake only if a host name has led there while the ring uses a network', () => {
    const isMistake = (host: string, ring: string) => isLocalByMistake({ ...placeOf('127.0.1.1', ring, []), host })
    assert.equal(isMistake('n1', 'n1 10.0.0.1'), true)
    assert.equal(isMistake('n1', 'n1 127.0.1.1'), false)
    assert.equal(isMistake('127.0.1.1', 'n1 10.0.0.1'), false)
    assert.equal(isMistake('localhost', '10.0.0.1'), false)
  })
})
