import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createSober128, SOBER_FREE } from '../../../../src/runtime/crypto/sober128.js'

const KEY = SOBER_FREE
const SALT = KEY + 128
const STATE = SALT + 16
const TEXT = STATE + 72

/** Counts up from `first`. */
function counting(first: number, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => first + i)
}

/** The beginning of the keystream in hexadecimal. */
function keystream(key: Uint8Array, salt: Uint8Array, length: number): string {
  const cipher = createSober128(TEXT + length)
  const memory = new Uint8Array(cipher.memory.buffer)
  memory.set(key, KEY)
  memory.set(salt, SALT)
  if (key.length === 128) cipher.key128(KEY, STATE)
  else cipher.key16(KEY, STATE)
  cipher.stream(STATE, SALT, TEXT, TEXT + length)
  return Buffer.from(memory.subarray(TEXT, TEXT + length)).toString('hex')
}

describe('the keystream of SOBER-128', () => {
  it("matches that of corosync 1.x for the cluster's shared key", () => {
    assert.equal(
      keystream(counting(0, 128), new Uint8Array(16), 48),
      '3187d4b5dbe0d20f049c44e980e2e5ad6640df35bd45036fc2434c9a1a9bc8918439a037d61f50e80e6a0ec615277562',
    )
  })

  it('matches corosync 1.x for a per-packet key', () => {
    assert.equal(keystream(counting(0, 16), counting(16, 16), 24), '1196c0699a78659c06765f483fa4b223c2166386e1d1de3f')
  })

  it('starts with the same bytes whatever length is requested', () => {
    const long = keystream(counting(0, 16), counting(16, 16), 70000)
    for (const length of [4, 64, 68, 72, 1436]) {
      assert.equal(keystream(counting(0, 16), counting(16, 16), length), long.slice(0, length * 2))
    }
  })

  it('encrypts a buffer in place, and decrypts it when applied again', () => {
    const cipher = createSober128(TEXT + 100)
    const memory = new Uint8Array(cipher.memory.buffer)
    cipher.key16(KEY, STATE)
    memory.set(counting(50, 100), TEXT)
    cipher.stream(STATE, SALT, TEXT, TEXT + 100)
    assert.notDeepEqual(memory.slice(TEXT, TEXT + 100), counting(50, 100))
    cipher.stream(STATE, SALT, TEXT, TEXT + 100)
    assert.deepEqual(memory.slice(TEXT, TEXT + 100), counting(50, 100))
  })
})
