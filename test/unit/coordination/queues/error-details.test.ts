import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ERROR_DETAILS_LENGTH_MAX, errorDetailsOf } from '../../../../src/coordination/queues/error-details.js'

const headingsOf = (error: unknown) => errorDetailsOf(error)?.replace(/\n +at .*/g, '')

describe("the stored details of a job's error", () => {
  it('include its causes, aggregated errors, codes and source location, but no other property', () => {
    const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED', password: 'secret' })
    const error = new TypeError('fetch failed', { cause: new AggregateError([refused, 'text', { token: 'secret' }]) })
    assert.deepEqual(headingsOf(error)?.split('\n'), [
      'TypeError: fetch failed',
      'caused by: AggregateError',
      'includes: Error: refused (code ECONNREFUSED)',
      'includes: text',
      'includes: a value without a message',
    ])
    assert.match(errorDetailsOf(error)!, /^.*\n +at .*error-details\.test/)
  })

  it('are bounded in length, and keep the causes even after long messages', () => {
    let error = new Error('root')
    for (let i = 0; i < 7; i++) error = new Error(`x${'😀'.repeat(9000)}`, { cause: error })
    const details = errorDetailsOf(error)!
    assert.ok(details.length <= ERROR_DETAILS_LENGTH_MAX)
    assert.match(details, /caused by: Error: root/)
    assert.doesNotMatch(details, /\p{Surrogate}/u)
  })

  it('tolerate cycles, getters that throw, and values that are not errors', () => {
    const error = Object.defineProperty(new Error('loop'), 'code', { get: () => assert.fail() })
    error.cause = error
    assert.equal(headingsOf(error), 'Error: loop')
    for (const value of [undefined, null, 'text', Symbol(), Object.create(null)])
      assert.equal(errorDetailsOf(value), undefined)
  })
})
