// What corosync 3.1.8 to 3.2.0 added to the configuration.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Configuration, unusedKeyWarnings } from '../../../../src/engine/config/index.js'
import { fakeHost, firstProblem, loadText } from '../../../support/engine/config-host.js'

const KEY = Uint8Array.from({ length: 256 }, (_, i) => (i * i * 7 + i) % 251)

const file = (totem: string, more = '') =>
  `totem {\nversion: 2\n${totem}\n}\nnodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: 127.0.0.1\n${more}}\n}\n`

function load(text: string): Configuration {
  const result = loadText(text, fakeHost(), {
    read: path => (path === 'corosync.conf' ? Buffer.from(text) : KEY),
    withoutDefaultEncryption: false,
  })
  assert.ok(result.ok, result.ok ? '' : result.problems[0]?.message)
  return result.configuration
}

const messages = ({ warnings }: Configuration) => warnings.map(({ message }) => message).join('\n')

describe('the cipher settings of corosync releases after 3.1.7', () => {
  const OTHER_NAMES = [128, 192, 256].flatMap(bits => [`aes-${bits}-cbc`, `aes-${bits}-ctr`, `aes${bits}-ctr`])

  it('take the other names of libknet for aes256, as 3.2.0 does, with a warning', () => {
    for (const name of OTHER_NAMES) {
      for (const secauth of ['', 'secauth: on']) {
        const configuration = load(file(`${secauth}\ncrypto_cipher: ${name}\ncrypto_hash: sha1`))
        assert.deepEqual([configuration.crypto?.cipher, configuration.crypto?.hash], ['aes256', 'sha1'])
        assert.match(messages(configuration), new RegExp(`ignores the name ${name} and uses aes256`))
      }
    }
  })

  it('refuse those names where ignoring them would leave packets unencrypted', () => {
    for (const name of OTHER_NAMES) {
      for (const more of ['secauth: off', 'secauth: yes', 'crypto_hash: none', 'transport: udpu']) {
        assert.match(firstProblem(file(`crypto_cipher: ${name}\n${more}`)).message, /would be unencrypted/, more)
      }
    }
  })

  it('refuse any other cipher or hash', () => {
    for (const name of ['aes512', 'aes-256-gcm', 'off', '']) {
      assert.match(firstProblem(file(`crypto_cipher: ${name}`)).message, /^Invalid cipher type/)
      assert.match(firstProblem(file(`crypto_hash: ${name}`)).message, /^Invalid hash type/)
    }
  })

  it('default the hash to sha256, and are refused if the file turns the hash off', () => {
    const configuration = load(file('crypto_cipher: aes192'))
    assert.deepEqual([configuration.crypto?.cipher, configuration.crypto?.hash], ['aes192', 'sha256'])
    assert.match(messages(configuration), /add "crypto_hash: sha256"/)
    for (const off of ['crypto_hash: none', 'secauth: off']) {
      assert.match(firstProblem(file(`crypto_cipher: aes192\n${off}`)).message, /requires crypto_hash/)
    }
  })
})

describe('an encryption key file', () => {
  const warning = (totem: string, existing: string, environment: Record<string, string> = {}) =>
    unusedKeyWarnings(load(file(totem)), {
      read: () => KEY,
      modeOf: path => (path === existing ? 0o100400 : 0),
      environment,
    })[0]?.message

  it('causes a warning with the steps to enable encryption if it exists but is unused', () => {
    const path = '/etc/corosync/authkey'
    assert.match(
      warning('secauth: off', path) ?? '',
      /authkey exists but is not used.* set "secauth: on" on every node.*3\.2\.0 always encrypts/,
    )
    assert.match(warning('crypto_cipher: none\ncrypto_hash: none', path) ?? '', /remove crypto_cipher and crypto_hash/)
    assert.match(warning('transport: udpu', path) ?? '', /"transport: knet"/)
    assert.match(warning('wire: 2.4\ncluster_name: a\nsecauth: off', path) ?? '', /"secauth: on" on every node\.$/)
    assert.match(warning('secauth: off\nkeyfile: /k', '/k') ?? '', /file \/k exists/)
    assert.match(warning('secauth: off', '/e', { COROSYNC_TOTEM_AUTHKEY_FILE: '/e' }) ?? '', /file \/e exists/)
  })

  it('causes no warning if it is in use or does not exist', () => {
    for (const totem of ['', 'secauth: on', 'crypto_hash: sha1', 'wire: 2.4\ncluster_name: a']) {
      assert.equal(warning(totem, '/etc/corosync/authkey'), undefined)
    }
    assert.equal(warning('secauth: off', '/elsewhere'), undefined)
  })
})

describe('the warning about a knet ping timeout below 200 ms', () => {
  const timeout = (ms: number) => `interface {\nknet_ping_interval: 60\nknet_ping_timeout: ${ms}\n}`

  it('is shown whether the timeout is configured or derived', () => {
    assert.match(messages(load(file(timeout(199)))), /knet_ping_timeout of 199 ms\. C nodes since corosync 3\.1\.8/)
    assert.match(messages(load(file('token: 398'))), /199 ms \(token timeout \/ knet_pong_count\).*raise totem\.token/)
  })

  it('is not shown for 200 ms or more, or for transports other than knet', () => {
    for (const totem of [timeout(200), 'token: 400', 'token: 300\ntransport: udpu']) {
      assert.equal(messages(load(file(totem))), '')
    }
  })
})

describe('the port of each knet link', () => {
  const port = ({ map }: Configuration, link: number) =>
    map.getNumber(`runtime.config.totem.interface.${link}.mcastport`, 'u16')

  it('is published in cmap, even if it is the default port', () => {
    const more = 'ring2_addr: 127.0.0.2\nring3_addr: 127.0.0.3\n'
    const configuration = load(file('interface {\nlinknumber: 3\nmcastport: 7000\n}', more))
    assert.deepEqual(
      [0, 1, 2, 3].map(link => port(configuration, link)),
      [5405, undefined, 5407, 7000],
    )
    assert.equal(port(load(file('transport: udpu')), 0), undefined)
  })
})
