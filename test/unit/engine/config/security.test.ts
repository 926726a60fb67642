// A file or program that requests encryption in an ineffective way gets a warning.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { whyClearText } from '../../../../src/engine/config/clear-text.js'
import { startNode } from '../../../../src/library/startup/start.js'
import { configured, fakeHost, firstProblem, loadText } from '../../../support/engine/config-host.js'

const KEY = `key: ${'k'.repeat(128)}`
const file = (...totem: string[]) =>
  `totem {\nversion: 2\n${totem.join('\n')}\n}\nnodelist {\nnode {\nring0_addr: 127.0.0.1\nnodeid: 1\n}\n}\n`

/** Cipher and hash, and the warning. */
function security(...totem: string[]) {
  const { crypto, warnings } = configured(file(...totem))
  const said = warnings.map(({ message }) => message).find(message => message.startsWith('Packets '))
  return { crypto: crypto === undefined ? 'none' : `${crypto.cipher}/${crypto.hash}`, said }
}

describe('secauth in a file with a nodelist', () => {
  it('enables encryption only with the exact value "on", and warns about values such as "yes"', () => {
    for (const word of ['yes', 'On', 'ON', 'true', '1', '"on"', 'on;', 'on   # comment', 'on\u00a0', 'enabled']) {
      const { crypto, said } = security(`secauth: ${word}`)
      assert.equal(crypto, 'none', word)
      assert.match(said ?? '', /^Packets are sent unencrypted: totem\.secauth is .*only the value "on" enables/, word)
    }
    assert.match(security('secauth: on # all').said ?? '', /comment is part of the value/)
    assert.deepEqual(security('secauth: on', KEY), { crypto: 'aes256/sha256', said: undefined })
  })

  it('causes no warning if it is absent, or has a value such as "off" or "no"', () => {
    for (const word of ['off', 'no', 'OFF', 'false', '0', '']) {
      assert.deepEqual(security(`secauth: ${word}`), { crypto: 'none', said: undefined }, word)
    }
    assert.deepEqual(security(), { crypto: 'none', said: undefined })
  })

  it('is irrelevant if crypto_cipher and crypto_hash are set', () => {
    const chosen = ['crypto_cipher: aes128', 'crypto_hash: sha1', KEY]
    assert.deepEqual(security('secauth: yes', ...chosen), { crypto: 'aes128/sha1', said: undefined })
  })

  it('causes a specific warning if it is "yes" and packets are authenticated but not encrypted', () => {
    assert.match(security('secauth: yes', 'crypto_hash: sha1', KEY).said ?? '', /authenticated, but not encrypted/)
    assert.equal(security('crypto_hash: sha1', KEY).said, undefined)
  })

  it('is overridden, with a warning, if the cipher and the hash are both none', () => {
    const { crypto, said } = security('secauth: on', 'crypto_cipher: none', 'crypto_hash: none')
    assert.equal(crypto, 'none')
    assert.match(said ?? '', /secauth is on, but crypto_cipher and crypto_hash are none/)
  })
})

describe('encryption settings other than secauth', () => {
  it('cause a warning if only a key, keyfile or crypto_model is set', () => {
    for (const line of [KEY, 'keyfile: /etc/corosync/authkey', 'crypto_model: openssl']) {
      assert.match(security(line).said ?? '', /is set, but secauth is not/, line)
      assert.equal(security(line, 'secauth: off').said, undefined)
      assert.equal(security(line, 'transport: udpu').said, undefined)
    }
  })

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
  it('can also be derived from the cmap of a running daemon', () => {
    const map = new Map([['secauth', 'yes']])
    assert.match(whyClearText(name => map.get(name)) ?? '', /sent unencrypted/)
    map.set('secauth', 'on')
    assert.equal(
      whyClearText(name => map.get(name)),
      undefined,
    )
  })
})
