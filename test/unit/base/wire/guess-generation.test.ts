import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { guessGeneration } from '../../../../src/base/wire/guess-generation.js'
import { loadCapture } from '../../../support/captures/captures.js'
import { guard } from '../../../support/captures/guarded.js'

const SEALED = '1.4 with secauth, or 3 (knet) with encryption'

/** The guess for a datagram that starts with these bytes. */
function guess(first: readonly number[], length = 60): string | undefined {
  const bytes = new Uint8Array(length).fill(0x55)
  bytes.set(first.slice(0, length))
  const { buf, off } = guard(bytes)
  return guessGeneration(buf, off, length)
}

/** The guessed generations of each sender's datagrams in a capture. */
function guesses(name: string): Record<string, (string | undefined)[]> {
  const found = new Map<string, Set<string | undefined>>()
  for (const { from, payload } of loadCapture(name).datagrams) {
    const generations = found.get(from) ?? new Set()
    found.set(from, generations.add(guessGeneration(payload, 0, payload.length)))
  }
  return Object.fromEntries([...found].map(([from, generations]) => [from, [...generations]]))
}

describe('protocol version detection for an incompatible datagram', () => {
  it('recognises corosync 3 by its magic number, in either byte order', () => {
    assert.equal(guess([0x70, 0xc0, 3, 0]), '3')
    assert.equal(guess([0xc0, 0x70, 3, 0]), '3')
  })

  it('recognises corosync 2.x by its crypto header', () => {
    assert.equal(guess([0xfe, 0xfe, 0, 0]), '2.4')
    assert.equal(guess([0xff, 0xff, 0, 0]), '2.2')
    for (const cipher of [0, 4]) for (const hash of [0, 5]) assert.equal(guess([cipher, hash, 0, 0]), '2.0')
    assert.equal(guess([5, 0, 0, 0]), SEALED)
    assert.equal(guess([0, 6, 0, 0]), SEALED)
  })

  it('recognises corosync 1.4 by its endian detector field, in either byte order', () => {
    for (const type of [0, 7]) {
      for (const encapsulated of [0, 2]) {
        assert.equal(guess([type, encapsulated, 0x22, 0xff]), '1.4')
        assert.equal(guess([type, encapsulated, 0xff, 0x22]), '1.4')
      }
    }
    assert.equal(guess([8, 0, 0x22, 0xff]), SEALED)
    assert.equal(guess([2, 3, 0x22, 0xff]), SEALED)
  })

  it('recognises knet only if all six header bytes match', () => {
    for (const type of [0, 1, 0x81, 0x84]) {
      for (const highest of [0, 1]) assert.equal(guess([1, type, 0, 2, highest, 0]), '3 (knet)')
    }
    assert.equal(guess([1, 0x81, 0, 2, 1, 0], 5), undefined)
    // Encrypted packets that happen to start like an unencrypted one.
    assert.equal(guess([1, 2, 0, 2, 1, 0]), SEALED)
    assert.equal(guess([1, 0x85, 0, 2, 1, 0]), SEALED)
    assert.equal(guess([1, 0x81, 0, 2, 16, 0]), SEALED)
    assert.equal(guess([1, 0x81, 0, 2, 1, 1]), SEALED)
  })

  it('does not settle on one version for encrypted packets or random noise', () => {
    const random = [0xd8, 0x41, 0xe2, 0x27]
    assert.equal(guess(random, 37), SEALED)
    assert.equal(guess(random, 36), undefined)
    for (let length = 0; length < 4; length++) assert.equal(guess([0xfe, 0xfe, 0, 0], length), undefined)
  })

  it('identifies captured packets of C daemons of different versions on one network', () => {
    assert.deepEqual(guesses('legacy14-mixed-with-24-and-31'), {
      '10.78.0.1': ['1.4'],
      '10.78.0.2': ['2.4'],
      '10.78.0.3': ['3'],
    })
    const knet = ['3 (knet)']
    assert.deepEqual(guesses('knet-none-2n'), { '10.77.0.1': knet, '10.77.0.2': knet })
  })
})
