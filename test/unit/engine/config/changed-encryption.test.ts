// Which files change their meaning now that knet encrypts by default, and the lines that keep it.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { changedEncryption } from '../../../../src/engine/config/changed-encryption.js'
import { type LoadOptions, loadConfiguration } from '../../../../src/engine/config/index.js'
import { fakeHost } from '../../../support/engine/config-host.js'

const file = (totem: string, address = '192.0.2.1') =>
  `totem {\nversion: 2\n${totem}\n}\nnodelist {\nnode {\nring0_addr: ${address}\nnodeid: 1\n}\n}\n`

function options(text: string, hasKey = true): LoadOptions {
  const read = (path: string) => {
    if (path === 'corosync.conf') return Buffer.from(text)
    if (hasKey) return Buffer.alloc(256, 'key')
    throw Object.assign(new Error('no such file'), { code: 'ENOENT' })
  }
  const host = fakeHost({ interfaces: ['127.0.0.1/8', '192.0.2.1/24'] })
  return { path: 'corosync.conf', read, list: () => [], host, environment: {} }
}

describe('the check of a file before an upgrade', () => {
  it('gives a line that keeps the earlier cipher and hash', () => {
    for (const [totem, before, now, line] of [
      ['', 'none/none', 'aes256', 'secauth: off'],
      ['keyfile: /k', 'none/none', 'aes256', 'secauth: off'],
      ['crypto_hash: sha1', 'none/sha1', 'aes256', 'secauth: off'],
      ['secauth: yes', 'none/none', undefined, 'secauth: off'],
      ['secauth: true\ncrypto_hash: md5', 'none/md5', undefined, 'secauth: off'],
      ['secauth: yes\ntransport: udpu', 'none/none', undefined, 'secauth: off'],
      ['secauth: on\ncrypto_cipher: none\ncrypto_hash: none', 'none/none', undefined, 'secauth: off'],
      ['crypto_cipher: aes-128-cbc', 'aes128/sha256', 'aes256', 'crypto_cipher: aes128'],
      [
        'secauth: off\ncrypto_cipher: aes-256-cbc\ncrypto_hash: sha1',
        'aes256/sha1',
        undefined,
        'crypto_cipher: aes256',
      ],
    ] as const) {
      for (const hasKey of [true, false]) {
        const change = changedEncryption(options(file(totem), hasKey))
        assert.ok(change, totem)
        assert.deepEqual(
          [`${change.before.cipher}/${change.before.hash}`, change.now?.cipher, change.line],
          [before, now, line],
        )
      }
      const corrected = options(file(`${totem}\n${line}`))
      const loaded = loadConfiguration(corrected)
      assert.ok(loaded.ok, totem)
      const { cipher, hash } = loaded.configuration.crypto ?? { cipher: 'none', hash: 'none' }
      assert.equal(`${cipher}/${hash}`, before)
      assert.equal(changedEncryption(corrected), undefined)
    }
  })

  it('passes a file that keeps its meaning', () => {
    const same = ['secauth: on', 'secauth: off', 'crypto_cipher: none', 'crypto_hash: none', 'crypto_cipher: aes128']
    const others = ['crypto_cipher: aes-256-cbc', 'transport: udpu', 'transport: udp', 'wire: 2.4\nsecauth: yes']
    for (const totem of [...same, ...others]) assert.equal(changedEncryption(options(file(totem))), undefined, totem)
    const old = 'totem {\nversion: 2\nsecauth: yes\ninterface {\nbindnetaddr: 192.0.2.0\nmcastaddr: 239.1.1.1\n}\n}\n'
    assert.equal(changedEncryption(options(old)), undefined)
  })

  it('passes a ring on loopback, unless it would begin to use a key', () => {
    assert.equal(changedEncryption(options(file('', '127.0.0.1'), false)), undefined)
    assert.equal(changedEncryption(options(file('', '127.0.0.1')))?.line, 'secauth: off')
  })
})
