import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_INIT,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_VERSION,
  SA_AIS_OK,
  SA_DISPATCH_BLOCKING,
  SA_TIME_ABSOLUTE,
  SA_TIME_DURATION,
  SA_TIME_ONE_HOUR,
  SA_TIME_ONE_MILLISECOND,
  saTmrDispatch,
  saTmrFinalize,
  saTmrInitialize,
  saTmrPeriodicTimerSkip,
  saTmrSelectionObjectGet,
  saTmrTimeGet,
  saTmrTimerAttributesGet,
  saTmrTimerCancel,
  saTmrTimerRemainingTimeGet,
  saTmrTimerReschedule,
  saTmrTimerStart,
} from '../../../../src/sa.js'

const VERSION = { releaseCode: 'A', majorVersion: 1, minorVersion: 1 }
const NEVER_OPENED = 2n ** 60n

const after = (ms: bigint, everyMs = 0n) =>
  ({
    type: SA_TIME_DURATION,
    initialExpirationTime: ms * SA_TIME_ONE_MILLISECOND,
    timerPeriodDuration: everyMs * SA_TIME_ONE_MILLISECOND,
  }) as const

describe('SA Forum timers', () => {
  it('run until they are cancelled, and return their user data (TMR-1, TMR-2)', async () => {
    const seen: string[] = []
    const { timerHandle } = await saTmrInitialize(
      { saTmrTimerExpiredCallback: (_, data, count) => seen.push(`${data} ${count}`) },
      VERSION,
    )
    const dispatching = saTmrDispatch(timerHandle!, SA_DISPATCH_BLOCKING)
    const { timerId } = await saTmrTimerStart(timerHandle!, after(5n), 'once')
    const periodic = await saTmrTimerStart(timerHandle!, after(10n, 10n), 'often')
    while (!seen.some(line => /^often [3-9]/.test(line))) await new Promise(resolve => setTimeout(resolve, 1))
    assert.equal(seen.filter(line => line.startsWith('once')).length, 1)
    assert.deepEqual(await saTmrTimerCancel(timerHandle!, timerId!), { rc: SA_AIS_OK, timerData: 'once' })
    assert.equal((await saTmrTimerCancel(timerHandle!, timerId!)).rc, SA_AIS_ERR_NOT_EXIST)
    assert.equal((await saTmrPeriodicTimerSkip(timerHandle!, periodic.timerId!)).rc, SA_AIS_OK)
    assert.equal((await saTmrFinalize(timerHandle!)).rc, SA_AIS_OK)
    assert.deepEqual(await dispatching, { rc: SA_AIS_OK })
    for (const call of [saTmrFinalize, saTmrSelectionObjectGet, saTmrTimeGet]) {
      assert.equal((await call(timerHandle!)).rc, SA_AIS_ERR_BAD_HANDLE)
    }
  })

  it('drop a pending expiry callback when they are cancelled', async () => {
    const callbacks = { saTmrTimerExpiredCallback: () => assert.fail() }
    const { timerHandle, tmrHandle } = await saTmrInitialize(callbacks, VERSION)
    assert.equal(tmrHandle, timerHandle)
    const { selectionObject } = await saTmrSelectionObjectGet(timerHandle!)
    const { timerId } = await saTmrTimerStart(timerHandle!, after(1n))
    await selectionObject!.wait()
    await saTmrTimerCancel(timerHandle!, timerId!)
    assert.equal(selectionObject!.pending, false)
    assert.equal((await saTmrFinalize(timerHandle!)).rc, SA_AIS_OK)
  })

  it('reject invalid calls', async () => {
    assert.equal((await saTmrInitialize({}, undefined)).rc, SA_AIS_ERR_INVALID_PARAM)
    const other = await saTmrInitialize({}, { ...VERSION, releaseCode: 'B' })
    assert.deepEqual(other, { rc: SA_AIS_ERR_VERSION, version: VERSION })
    const silent = await saTmrInitialize({ saTmrTimerExpiredCallback: null as never }, VERSION)
    assert.equal((await saTmrTimerStart(silent.timerHandle!, after(5n))).rc, SA_AIS_ERR_INIT)
    const { timerHandle } = await saTmrInitialize({ saTmrTimerExpiredCallback: () => {} }, VERSION)
    const noTimes = ['initialExpirationTime', 'timerPeriodDuration'].flatMap(time =>
      [undefined, 5, Number.NaN, '1'].map(value => ({ ...after(1n), [time]: value as never })),
    )
    for (const wrong of [after(-1n), after(1n, -1n), { ...after(1n), type: 3 as never }, ...noTimes]) {
      for (const handle of [timerHandle!, NEVER_OPENED]) {
        assert.equal((await saTmrTimerStart(handle, wrong)).rc, SA_AIS_ERR_INVALID_PARAM)
      }
    }
    assert.equal((await saTmrTimerStart(NEVER_OPENED, after(5n))).rc, SA_AIS_ERR_BAD_HANDLE)
    const past = { type: SA_TIME_ABSOLUTE, initialExpirationTime: 1n, timerPeriodDuration: 0n } as const
    assert.equal((await saTmrTimerStart(timerHandle!, past)).rc, SA_AIS_ERR_INVALID_PARAM)

    const hour = { ...after(0n), initialExpirationTime: SA_TIME_ONE_HOUR }
    const { timerId } = await saTmrTimerStart(timerHandle!, hour)
    assert.equal((await saTmrTimerReschedule(timerHandle!, timerId!, after(5n, 5n))).rc, SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await saTmrTimerReschedule(timerHandle!, timerId!, after(999_999n))).rc, SA_AIS_OK)
    const { remainingTime } = await saTmrTimerRemainingTimeGet(timerHandle!, timerId!)
    assert.ok(remainingTime! > 900_000n * SA_TIME_ONE_MILLISECOND && remainingTime! < SA_TIME_ONE_HOUR)
    const { timerAttributes } = await saTmrTimerAttributesGet(timerHandle!, timerId!)
    assert.deepEqual(timerAttributes, after(999_999n))
    for (const handle of [silent.timerHandle!, timerHandle!]) await saTmrFinalize(handle)
  })
})
