// Checks that the configuration examples and the reference match the code.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type Configuration, loadConfiguration } from '../../../../src/engine/config/index.js'
import { hasPrimaryComponent, sharedStateSetup } from '../../../../src/engine/config/shared-state.js'
import { fakeHost, optionsFor } from '../../../support/engine/config-host.js'

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url))
const PREFIX = 'corosync.conf.example.'

const KEY = Uint8Array.from({ length: 256 }, (_, i) => (i * i * 7 + i) % 251)

/** The first node of every example. */
const host = fakeHost({ hostname: 'node1', interfaces: ['192.0.2.1/24', '2001:db8::1/64', '198.51.100.1/24'] })

function example(name: string): Configuration {
  const options = optionsFor(join(ROOT, 'conf', PREFIX + name), host)
  const read = (file: string) => (file === '/etc/corosync/authkey' ? KEY : options.read(file))
  const result = loadConfiguration({ ...options, read })
  assert.ok(result.ok, name)
  return result.configuration
}

describe('the shipped conf/corosync.conf', () => {
  it('is also there as corosync.conf.example', () => {
    const [file, copy] = ['', '.example'].map(end => readFileSync(join(ROOT, `conf/corosync.conf${end}`), 'utf8'))
    assert.equal(copy, file)
  })

  it('starts on any host without an encryption key, and binds only to loopback', () => {
    const result = loadConfiguration(optionsFor(join(ROOT, 'conf/corosync.conf'), fakeHost({ hostname: 'other' })))
    assert.ok(result.ok)
    assert.deepEqual([result.configuration.refusals, result.configuration.warnings], [[], []])
    assert.equal(result.configuration.map.get('nodelist.node.0.ring0_addr')?.value, '127.0.0.1')
  })
})

describe('the example configuration files', () => {
  it('match the expected list of file names', () => {
    const names = readdirSync(join(ROOT, 'conf')).filter(name => name.startsWith(PREFIX))
    assert.deepEqual(names.map(name => name.slice(PREFIX.length)).sort(), [
      'knet',
      'legacy-multicast',
      'legacy-udpu',
      'one-node',
      'udp',
      'udp-broadcast',
      'udpu',
      'udpu-ipv6',
    ])
  })

  for (const name of ['udpu', 'udp', 'udp-broadcast', 'udpu-ipv6']) {
    it(`include one for the ${name} transport setup, which loads without a warning`, () => {
      const configuration = example(name)
      assert.deepEqual(configuration.refusals, [])
      assert.deepEqual(configuration.warnings, [])
      assert.equal(configuration.nodeId, 1)
      assert.equal(configuration.transport, name.startsWith('udpu') ? 'udpu' : 'udp')
    })
  }

  it('select the multicast, broadcast or IPv6 setup that their file names describe', () => {
    assert.equal(example('udp').mcastAddress, '239.255.1.1')
    assert.equal(example('udp-broadcast').broadcast, true)
    assert.equal(example('udpu-ipv6').family, 6)
  })

  it('include a legacy-format file that can be started', () => {
    const configuration = example('legacy-udpu')
    assert.equal(configuration.legacy, true)
    assert.deepEqual(configuration.refusals, [])
    assert.deepEqual(
      configuration.members.map(member => member.nodeId),
      [0x010200c0, 0x020200c0],
    )
  })

  it('include a multicast file that has no member list and enables primary component selection', () => {
    const configuration = example('legacy-multicast')
    assert.deepEqual([configuration.refusals, hasPrimaryComponent(sharedStateSetup(configuration))], [[], true])
  })

  it('include a knet file with two links and encryption', () => {
    const { refusals, warnings, links, crypto } = example('knet')
    assert.deepEqual([refusals, warnings], [[], []])
    assert.deepEqual(
      links.map(link => [link.mcastPort, link.knet.priority]),
      [
        [5405, 2],
        [5406, 1],
      ],
    )
    assert.deepEqual([crypto?.cipher, crypto?.hash], ['aes256', 'sha256'])
  })
})

describe('the reference and the manual page of corosync.conf', () => {
  it('match the output generated from the table of keys', () => {
    const script = join(ROOT, 'scripts', 'generate-config-doc.mjs')
    const done = spawnSync(process.execPath, [script, '--check'], { encoding: 'utf8' })
    assert.equal(done.status, 0, done.stderr)
  })
})
