import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { isSameValue } from '../../../../../src/connection/core/validation/same-value.js'
import { BYTE_VALUES, JSON_VALUES, valueFormatOf } from '../../../../../src/connection/core/validation/values.js'
import { loadAmfModel } from '../../../../../src/failover/agent/model-source.js'
import { ComponentFrames } from '../../../../../src/failover/agent/registration/component-frames.js'

describe('a binary value passed to the library', () => {
  it('is copied from the caller, even if it is a Buffer', () => {
    for (const copy of [BYTE_VALUES.encode, BYTE_VALUES.decode]) {
      const buffer = Buffer.from('x')
      const copied = copy(buffer)
      buffer.fill(0)
      assert.deepEqual(copied, new TextEncoder().encode('x'))
    }
  })
})

const nested = (depth: number, inner = '1') =>
  JSON_VALUES.decode(Buffer.from(`${'{"a":['.repeat(depth / 2)}${inner}${']}'.repeat(depth / 2)}`))

describe('a JSON value passed to the library', () => {
  const { encode } = valueFormatOf('m', {}, 'map', { isStrict: true } as never)

  it('is stored with thousands of levels', () => {
    assert.equal(encode(nested(2000)).length, 8001)
  })

  it('is refused with its cause if it overflows the stack', () => {
    // Without toJSON, newer versions of V8 do not recurse.
    const endless = (): object => ({ toJSON: () => [endless()] })
    const message = /^In map 'm', the value is nested too deeply/
    assert.throws(() => encode(endless()), { name: 'TypeError', code: 'CS_ERR_INVALID_PARAM', message })
  })

  it('is refused with its cause if it is circular', () => {
    const value = { parts: [] as unknown[] }
    value.parts.push(value)
    const message = /^In map 'm', the value contains itself.*parts/s
    assert.throws(() => encode(value), { name: 'TypeError', code: 'CS_ERR_INVALID_PARAM', message })
  })

  it('passes on other errors of toJSON', () => {
    const error = new RangeError('no such date')
    const toJSON = () => assert.fail(error)
    assert.throws(
      () => encode({ toJSON }),
      thrown => thrown === error,
    )
  })
})

describe('the comparison of stored values', () => {
  it('works at any depth', () => {
    assert.equal(isSameValue(nested(50_000), nested(50_000)), true)
    assert.equal(isSameValue(nested(50_000), nested(50_000, '2')), false)
  })

  it('agrees with isDeepStrictEqual', () => {
    const texts = ['0', '-0', '"0"', 'null', '[]', '{}', '[0]', '{"0":0}', '{"a":1,"b":2}', '{"b":2,"a":1}']
    const values = () => [
      ...[...texts, '{"__proto__":{}}', '{"a":{}}'].flatMap(text => [JSON.parse(text), JSON.parse(`[${text}]`)]),
      undefined,
    ]
    const bytes = () => [new Uint8Array(), Uint8Array.of(1), Uint8Array.of(2), undefined]
    for (const each of [values, bytes]) {
      for (const a of each()) for (const b of each()) assert.equal(isSameValue(a, b), isDeepStrictEqual(a, b))
    }
  })
})

describe('a deeply nested value for the availability manager', () => {
  const text = `${'['.repeat(20_000)}${']'.repeat(20_000)}`

  it('is refused in a model', () => {
    for (const service of [JSON.parse(text), { name: JSON.parse(text) }])
      assert.throws(() => loadAmfModel({ services: [service] }), { code: 'CS_ERR_INVALID_PARAM' })
  })

  it('makes the frame of a component malformed, so that the agent need not repeat it', () => {
    const frame = Buffer.from(`0000{"kind":"request","number":${text}}`)
    frame.writeUInt32LE(frame.length - 4)
    assert.throws(() => [...new ComponentFrames().take(frame)], /more than 500 levels/)
  })
})
