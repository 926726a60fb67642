import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NoQuorumError, QueueFullError } from '../../../../src/connection/core/errors.js'
import {
  SA_AIS_ERR_BAD_FLAGS,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_LIBRARY,
  SA_AIS_ERR_TRY_AGAIN,
  SA_AIS_OK,
  SA_DISPATCH_ALL,
} from '../../../../src/saforum/common/ais.js'
import {
  checkSaFlags,
  checkSaName,
  checkTrackFlags,
  codeOf,
  roomIn,
  SaSession,
} from '../../../../src/saforum/common/session.js'

describe('an SA Forum name', () => {
  it('must be a non-empty, well-formed Unicode string, so that all nodes see the same name', () => {
    checkSaName('käse')
    for (const name of ['', 42, null, 'half \ud83d']) {
      assert.throws(() => checkSaName(name as string), { rc: SA_AIS_ERR_INVALID_PARAM }, `${name}`)
    }
  })
})

describe('an SA Forum callback that throws', () => {
  it('makes the dispatch call fail with its error, and leaves the other callbacks to the next dispatch', async () => {
    const session = new SaSession()
    const seen: number[] = []
    session.later(() => {
      throw new TypeError('the mistake of a program')
    })
    session.later(() => seen.push(2))
    await assert.rejects(session.dispatch(SA_DISPATCH_ALL), { message: 'the mistake of a program' })
    assert.deepEqual(seen, [])
    assert.equal(await session.dispatch(SA_DISPATCH_ALL), SA_AIS_OK)
    assert.deepEqual(seen, [2])
  })
})

describe('an SA Forum selection object', () => {
  it('waits until there is a callback to dispatch, or the client aborts', async () => {
    const session = new SaSession()
    const { selectionObject } = session
    const signal = AbortSignal.abort('before')
    await assert.rejects(selectionObject.wait({ signal }), error => error === 'before')
    const control = new AbortController()
    const waiting = [selectionObject.wait({ signal: control.signal }), selectionObject.wait()] as const
    control.abort('enough')
    await assert.rejects(waiting[0], error => error === 'enough')
    const callback = session.later(() => {})
    await waiting[1]
    assert.equal(selectionObject.pending, true)
    session.withdraw(callback)
    assert.equal(selectionObject.pending, false)
  })
})

describe('SA Forum flags', () => {
  it('must be a number with only known bits set', () => {
    checkSaFlags(5, 7)
    for (const flags of [8, -1, 2 ** 33]) assert.throws(() => checkSaFlags(flags, 7), { rc: SA_AIS_ERR_BAD_FLAGS })
    for (const flags of [undefined, null, 1.5, '1', true]) {
      assert.throws(() => checkSaFlags(flags as never, 7), { rc: SA_AIS_ERR_INVALID_PARAM })
    }
  })

  it('may select at most one kind of change notification for tracking', () => {
    for (const flags of [1, 2, 3, 4, 5]) checkTrackFlags(flags)
    for (const flags of [0, 6, 7, 8]) assert.throws(() => checkTrackFlags(flags), { rc: SA_AIS_ERR_BAD_FLAGS })
  })
})

describe('an SA Forum notification buffer', () => {
  it('may be limited, unlimited or absent, and is refused if its size is invalid', () => {
    assert.deepEqual(
      [roomIn({ numberOfItems: 3 }), roomIn({}), roomIn(undefined)],
      [3, Number.POSITIVE_INFINITY, undefined],
    )
    for (const buffer of [{ numberOfItems: 0 }, { numberOfItems: 1.5 }, { numberOfItems: 1n }, 5, '']) {
      assert.throws(() => roomIn(buffer as never), { rc: SA_AIS_ERR_INVALID_PARAM })
    }
  })
})

describe('the SA Forum error code', () => {
  it("is TRY_AGAIN when there is no quorum, or the client's send queue is full", () => {
    assert.equal(codeOf(new NoQuorumError(1, 2)), SA_AIS_ERR_TRY_AGAIN)
    assert.equal(codeOf(new QueueFullError()), SA_AIS_ERR_TRY_AGAIN)
    assert.equal(codeOf(new Error()), SA_AIS_ERR_LIBRARY)
  })
})
