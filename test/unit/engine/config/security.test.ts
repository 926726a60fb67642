// Which files encrypt, and the errors of those that request encryption in an ineffective way.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { whyClearText } from '../../../../src/engine/config/clear-text.js'
import type { LoadOptions } from '../../../../src/engine/config/index.js'
import { rereadConfiguration } from '../../../../src/engine/config/reload.js'
import { startConfiguration, startNode } from '../../../../src/node/startup/start.js'
import { configured, fakeHost, firstProblem, loadText } from '../../../support/engine/config-host.js'

const KEY = `key: ${'k'.repeat(128)}`
const file = (...totem: string[]) =>
  `totem {\nversion: 2\n${totem.join('\n')}\n}\nnodelist {\nnode {\nring0_addr: 127.0.0.1\nnodeid: 1\n}\n}\n`

const HOST = fakeHost({
  interfaces: ['127.0.0.1/8', '192.0.2.1/24'],
  names: { localhost: ['127.0.0.1'], own: ['127.0.1.1'] },
})
const onNetwork = (...totem: string[]) => file(...totem).replace('127.0.0.1', '192.0.2.1')

/** `key` is the code of the error from reading any key file, or `present`. */
function optionsOf(text: string, key: string, more: Partial<LoadOptions> = {}): LoadOptions {
  const read = (path: string) => {
    if (path === 'corosync.conf') return Buffer.from(text)
    if (key === 'present') return Buffer.alloc(256, 'key')
    throw Object.assign(new Error(key), { code: key })
  }
  return {
    path: 'corosync.conf',
    read,
    list: () => [],
    host: HOST,
    environment: {},
    withoutDefaultEncryption: false,
    ...more,
  }
}

/** The cipher and the hash, or the error with its help. */
function security(text: string, key = 'present', more: Partial<LoadOptions> = {}): string {
  const result = loadText(text, HOST, optionsOf(text, key, more))
  if (!result.ok) return `${result.problems[0]?.message}; ${result.problems[0]?.help}`
  const { crypto } = result.configuration
  return crypto === undefined ? 'none' : `${crypto.cipher}/${crypto.hash}`
}

describe('knet', () => {
  it('encrypts with aes256 and sha256, unless the file turns that off or chooses others', () => {
    for (const [lines, expected] of [
      ['', 'aes256/sha256'],
      ['transport: knet\nwire: 3', 'aes256/sha256'],
      ['keyfile: /k', 'aes256/sha256'],
      [KEY, 'aes256/sha256'],
      ['crypto_model: openssl', 'aes256/sha256'],
      ['secauht: off', 'aes256/sha256'],
      ['crypto_hash: sha1', 'aes256/sha1'],
      ['crypto_cipher: aes128', 'aes128/sha256'],
      ['crypto_cipher: none\ncrypto_hash: sha1', 'none/sha1'],
      ['secauth: off\ncrypto_hash: sha1', 'none/sha1'],
      ['secauth: on\ncrypto_cipher: none', 'none/sha256'],
    ] as const) {
      assert.equal(security(onNetwork(lines)), expected, lines)
    }
  })

  it('needs no key if the file turns encryption off, and neither do udp and udpu', () => {
    const none = ['crypto_cipher: none', 'crypto_hash: none']
    for (const lines of [
      'secauth: off',
      ...none,
      none.join('\n'),
      'transport: udpu',
      'transport: udp\ncluster_name: a',
    ]) {
      for (const key of ['present', 'ENOENT']) assert.equal(security(onNetwork(lines), key), 'none', lines)
    }
  })

  it('refuses to start without its key, and names both remedies', () => {
    for (const key of ['ENOENT', 'EACCES', 'EIO']) {
      for (const lines of ['', 'secauth: on', 'crypto_hash: sha1']) {
        assert.match(security(onNetwork(lines), key), /^Could not open .*authkey.*corosync-keygen.*"secauth: off"/)
      }
    }
    assert.match(security(onNetwork('crypto_cipher: aes128'), 'ENOENT'), /remove crypto_cipher and set "secauth: off"/)
  })

  it('runs on loopback without a key, but uses one that is there', () => {
    assert.equal(security(file(), 'ENOENT'), 'none')
    assert.equal(security(file(), 'EACCES'), 'none')
    assert.equal(security(file('name_lookup: live').replace('127.0.0.1', 'localhost'), 'ENOENT'), 'none')
    assert.equal(security(file()), 'aes256/sha256')
  })

  it('needs a key on loopback if the file names one, or the ring can leave the host', () => {
    const peer = 'nodeid: 1\n}\nnode {\nnodeid: 2\nring0_addr: 192.0.2.2\n'
    for (const text of [
      file('keyfile: /k'),
      file('secauth: on'),
      file().replace('nodeid: 1\n', peer),
      file().replace('nodeid: 1\n', 'nodeid: 1\nname: a\nring1_addr: 192.0.2.1\n'),
      file('name_lookup: live').replace('127.0.0.1', 'own\nname: testhost'),
    ]) {
      assert.match(security(text, 'ENOENT'), /^Could not open/, text)
    }
    assert.match(security(file(), 'ENOENT', { environment: { COROSYNC_TOTEM_AUTHKEY_FILE: '/k' } }), /^Could not open/)
    assert.match(security(file(), 'EIO'), /^Could not open/)
  })

  it('does not stop encrypting at a reload because the key has vanished', () => {
    for (const write of [file, onNetwork]) {
      const start = loadText('', HOST, optionsOf(write(), 'present'))
      assert.ok(start.ok)
      const refused = rereadConfiguration(optionsOf(write(), 'ENOENT'), start.configuration)
      assert.match(refused.ok ? '' : refused.problem, /key file.*"secauth: off"/)
      assert.ok(rereadConfiguration(optionsOf(write('secauth: off'), 'ENOENT'), start.configuration).ok)
    }
  })
})

describe('secauth in a file with a nodelist', () => {
  const SEEM_ON = ['yes', 'On', 'ON', 'true', '1', '"on"', "'on'", 'on;', 'on   # comment', 'enabled', 'aes256', 'of']

  it('is refused if it seems to mean on, but packets would be unencrypted', () => {
    for (const word of SEEM_ON) {
      for (const more of ['', 'transport: udpu', 'crypto_hash: sha1', 'crypto_cipher: none']) {
        const said = security(file(`secauth: ${word}`, more))
        assert.match(said, /^totem\.secauth is .*only the value "on" enables.*"secauth: on".*"secauth: off"/, word)
      }
    }
    assert.match(security(file('secauth: on # all')), /comment is part of the value/)
    assert.match(security(file('secauth:')), /^totem\.secauth is ""/)
    const none = ['crypto_cipher: none', 'crypto_hash: none']
    assert.match(security(file('secauth: on', ...none)), /secauth is on, but crypto_cipher and crypto_hash are none/)
  })

  it('turns encryption off with a value such as "off" or "no"', () => {
    for (const word of ['off', 'no', 'OFF', 'false', '0', '"off"', 'off;', 'off # for now']) {
      assert.equal(security(onNetwork(`secauth: ${word}`)), 'none', word)
    }
  })

  it('is irrelevant if crypto_cipher and crypto_hash are set', () => {
    assert.equal(security(file('secauth: yes', 'crypto_cipher: aes128', 'crypto_hash: sha1')), 'aes128/sha1')
  })
})

describe('encryption settings other than secauth', () => {
  it('get a suggested correction if they are misspelt or in the wrong section', () => {
    const warned = (text: string) => configured(text).warnings.map(({ message }) => message)
    for (const [line, meant] of [
      ['SECAUTH: on', 'totem.secauth'],
      ['sec_auth: on', 'totem.secauth'],
      ['crypto-cipher: aes256', 'totem.crypto_cipher'],
      ['crypto_hahs: sha256', 'totem.crypto_hash'],
    ]) {
      const [said = ''] = warned(file(line!))
      assert.ok(said.endsWith(`is not a known key and is ignored. Did you mean ${meant}?`), said)
    }
    assert.match(warned(`${file()}system {\nsecauth: on\n}\n`)[0] ?? '', /system\.secauth .* totem\.secauth\?/)
    assert.match(warned(file('interface {\nsecauth: on\n}'))[0] ?? '', /interface\.secauth .* totem\.secauth\?/)
  })

  it('are rejected if a value has a non-standard spelling, such as AES256', () => {
    assert.match(firstProblem(file('crypto_cipher: AES256')).message, /Invalid cipher type/)
    assert.match(firstProblem(file('crypto_hash: SHA-256')).message, /Invalid hash type/)
    assert.match(firstProblem(file('crypto_model: OpenSSL')).message, /Invalid crypto model/)
  })
})

describe('encryption with the udpu transport', () => {
  it('is refused with an error that names the setting and suggests working corrections', () => {
    const nodes = (...totem: string[]) => file(KEY, ...totem)
    const chosen = ['secauth: off', 'crypto_cipher: aes256', 'crypto_hash: sha1']
    const problem = firstProblem(nodes('transport: udpu', ...chosen))
    assert.equal(problem.key, 'totem.crypto_cipher')
    assert.match(problem.help, /otherwise: remove crypto_cipher and crypto_hash, or use "transport: knet"/)
    assert.deepEqual(configured(nodes('transport: udpu', 'secauth: off')).refusals, [])
    assert.deepEqual(configured(nodes('transport: knet', ...chosen)).refusals, [])
    const on = firstProblem(nodes('transport: udpu', 'secauth: on'))
    assert.deepEqual(
      [on.key, on.help.replace(/.*otherwise: /, '').split(',')[0]],
      ['totem.secauth', 'set "secauth: off"'],
    )
  })
})

describe('secauth in a file without a nodelist', () => {
  const old = (secauth: string) =>
    loadText(
      `totem {\nversion: 2\n${secauth}\n${KEY}\ninterface {\nbindnetaddr: 127.0.0.0\nmcastaddr: 239.255.1.1\n}\n}\n`,
      fakeHost(),
    )

  it('enables encryption unless it is exactly "off", as in 1.x and 2.x', () => {
    for (const line of ['secauth: yes', 'secauth: no', 'secauth: Off', 'secauth: off # for now', 'secauth: on', '']) {
      const result = old(line)
      assert.ok(result.ok, result.ok ? '' : result.problems[0]?.message)
      assert.equal(result.configuration.legacyWire?.security?.wire, '1.4', line)
    }
    const off = old('secauth: off')
    assert.ok(off.ok)
    assert.equal(off.configuration.legacyWire?.security, undefined)
  })

  it('is refused if it is on and the file selects the corosync 3 protocol', () => {
    const result = old('secauth: on\nwire: 3')
    assert.ok(result.ok)
    assert.deepEqual(
      result.configuration.refusals.map(({ key }) => key),
      ['totem.secauth'],
    )
  })
})

describe('a node embedded in an application', () => {
  it('encrypts with knet if its description has a key, unless encryption is false', async () => {
    const cipher = async (totem: Record<string, string>, more = {}) => {
      const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], totem: { transport: 'knet', ...totem } }
      return (await startConfiguration({ config, log: () => {}, ...more }, () => {})).crypto?.cipher
    }
    const key = 'k'.repeat(128)
    assert.equal(await cipher({ key }), 'aes256')
    assert.equal(await cipher({ key }, { encryption: false }), undefined)
    assert.equal(await cipher({}), undefined)
  })

  it('refuses to start if secauth is "true", "yes" or "On" instead of "on"', async () => {
    for (const secauth of ['true', 'yes', 'On']) {
      const config = {
        nodeId: 1,
        nodes: [{ nodeId: 1, address: '127.0.0.1' }],
        totem: { transport: 'knet', secauth },
      }
      await assert.rejects(startNode({ config }), { message: /totem\.secauth is "\w+", but only the value "on"/ })
    }
  })
})

describe('the explanation of why packets are unencrypted', () => {
  it('is derived from the cmap of a running daemon, where only the protocol of corosync 3 needs the word "on"', () => {
    const why = (map: Record<string, string>) => whyClearText(key => map[key])
    assert.match(why({ 'totem.secauth': 'yes' }) ?? '', /sent unencrypted/)
    assert.equal(why({ 'totem.secauth': 'on' }), undefined)
    assert.equal(why({ 'totem.keyfile': '/k' }), undefined)
    assert.equal(why({ 'totem.secauth': 'yes', 'runtime.totem.wire': '1.4' }), undefined)
  })
})

it('a file with the removed key totem.token_pacing is refused, with the advice to delete the line', () => {
  const { message, help } = firstProblem(file('token_pacing: no'))
  assert.deepEqual([message, help], ['totem.token_pacing was removed', 'delete this line, which had no effect'])
})
