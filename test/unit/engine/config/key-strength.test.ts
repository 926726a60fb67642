import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { weaknessOfKey } from '../../../../src/engine/config/key-strength.js'

/** Bytes without a pattern, the same in every run. */
function random(seed: number, length: number): Buffer {
  const parts: Buffer[] = []
  for (let i = 0; i * 64 < length; i++) parts.push(createHash('sha512').update(`${seed} ${i}`).digest())
  return Buffer.concat(parts).subarray(0, length)
}

const text = (words: string) => Buffer.from(words)

describe('a guessable encryption key', () => {
  for (const [key, weakness] of [
    [Buffer.alloc(256), 'all its bytes are equal'],
    [Buffer.alloc(128, 'a'), 'all its bytes are equal'],
    [Buffer.from(Array.from({ length: 128 }, (_, i) => i)), 'its bytes form a simple sequence'],
    [Buffer.from(Array.from({ length: 256 }, (_, i) => i * 7 + 13)), 'its bytes form a simple sequence'],
    [text('changeme'.repeat(16)), 'it repeats a pattern of 8 bytes'],
    [Buffer.alloc(130, random(1, 31)), 'it repeats a pattern of 31 bytes'],
    [Buffer.from(random(2, 128).map(byte => byte & 7)), 'it has only 8 different bytes'],
    [text('please-change-this-keyplease-cha'), 'it repeats a pattern of 22 bytes'],
    [text('asdfjkljdksafjdlsakfjdlskajfdkls'), 'it has only 7 different bytes'],
    [text('10011101001010001111010100110101'), 'it has only 2 different bytes'],
    [text('this is the key of our cluster!!'), 'it is plain text'],
    [text('THIS IS THE SECRET KEY OF OUR CLUSTER'), 'it is plain text'],
    [text('это секретный ключ нашего кластера'), 'it is plain text'],
    [Buffer.from('Das ist der Schlüssel für unseren kleinen Cluster', 'latin1'), 'it is plain text'],
    [
      text(
        'This is the secret key of our cluster. It has to be at least 128 characters long, so we go on and write something until it is.',
      ),
      'it is plain text',
    ],
  ] as const) {
    it(`is reported with its weakness: ${weakness}`, () => {
      assert.equal(weaknessOfKey(key), weakness)
    })
  }
})

describe('a randomly generated encryption key', () => {
  const FORMS: Record<string, (key: Buffer) => Uint8Array> = {
    binary: key => key,
    hex: key => text(key.toString('hex').slice(0, key.length)),
    'hex in groups': key => text(key.toString('hex').replace(/../g, '$& ').slice(0, key.length)),
    base64: key => text(`${key.toString('base64').replace(/.{64}/g, '$&\n')}\n`),
    decimal: key => key.map(byte => 0x30 + (byte % 10)),
    'decimal with a newline': key => Uint8Array.of(...key.map(byte => 0x30 + (byte % 10)), 0x0a),
    printable: key => key.map(byte => 0x20 + (byte % 95)),
  }

  for (const [name, form] of Object.entries(FORMS)) {
    it(`is not reported as weak at any length: ${name}`, () => {
      for (const length of [32, 33, 40, 64, 128]) {
        for (let seed = 0; seed < 300; seed++) assert.equal(weaknessOfKey(form(random(seed, length))), undefined)
      }
    })
  }

  it('is not reported as weak if it ends as it begins', () => {
    for (const bytes of [1, 2, 9]) {
      const key = random(1, 32)
      key.copy(key, key.length - bytes, 0, bytes)
      assert.equal(weaknessOfKey(key), undefined)
    }
  })
})
