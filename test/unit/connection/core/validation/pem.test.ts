import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { parseServerIdentity } from '../../../../../src/connection/core/validation/pem.js'
import { makeSecrets } from '../../../../support/access/secrets.js'

const folder = mkdtempSync(join(tmpdir(), 'corosync-pem-'))
const { ca } = makeSecrets(folder)
const read = (name: string): string => readFileSync(join(folder, name), 'utf8')
const [cert, key, caKey] = [read('node/server.crt'), read('node/server.key'), read('ca.key')]
rmSync(folder, { recursive: true })

describe('a PEM certificate chain and its key', () => {
  it('may be in reverse order, concatenated, indented, or have CRLF line endings', () => {
    const all = cert + ca + key
    const joined = [key + ca + cert, `${cert.trim()}\ufeff${ca.trim()}${key}`, `Bag Attributes\n${all}`]
    for (const text of [...joined, all.replaceAll('\n', '\r\n'), all.replace(/^/gm, '  ')])
      assert.equal(parseServerIdentity(text, text).cert, cert + ca)
  })

  it('are refused with the cause if they are invalid', () => {
    for (const type of ['pkcs8', 'sec1'] as const) {
      const encrypted = createPrivateKey(key).export({ type, format: 'pem', cipher: 'aes256', passphrase: 'secret' })
      assert.throws(() => parseServerIdentity(cert, `${encrypted}`), /the key is encrypted.*openssl pkey/)
    }
    assert.throws(() => parseServerIdentity(cert + ca.slice(0, 99), key), /certificate 2 of 2 is incomplete/)
    assert.throws(() => parseServerIdentity(cert + ca, caKey), /does not belong/)
    assert.throws(() => parseServerIdentity(cert, ''), /no valid PEM private key/)
  })
})
