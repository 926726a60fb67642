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
  it('is not reported as weak, whether it is binary, hex, base64 or decimal digits', () => {
    for (let seed = 0; seed < 500; seed++) {
      const key = random(seed, 128)
      assert.equal(weaknessOfKey(key), undefined)
      assert.equal(weaknessOfKey(text(key.toString('hex'))), undefined)
      assert.equal(weaknessOfKey(text(`${key.toString('base64').replace(/.{64}/g, '$&\n')}\n`)), undefined)
      assert.equal(weaknessOfKey(key.map(byte => 0x30 + (byte % 10))), undefined)
    }
  })
})
