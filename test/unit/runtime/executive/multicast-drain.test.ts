import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { joinRequest, mcastHead } from '../../../../src/base/wire/cpg-ipc.js'
import { MULTICAST_DRAIN_MS, MulticastDrain } from '../../../../src/runtime/executive/multicast-drain.js'

function start(hasBacklog: boolean) {
  const client = { service: 'cpg', pid: 7, hasBacklog, stopMulticasts() {} }
  const drain = new MulticastDrain(
    { service: () => ({ connections: [client] }), setRate() {}, resume() {} } as never,
    0,
  )
  const drops = (request = mcastHead(0, 0)) => drain.drops(client as never, request, 0)
  const finish = (each: (now: number) => unknown) => {
    let now = 0
    for (; !drain.isFinished; drain.work(++now)) each(now)
    return now
  }
  return { drain, drops, finish }
}

describe('the pending client multicasts at a daemon shutdown', () => {
  it('are sent for as long as more multicasts arrive, but other requests do not prolong the wait', () => {
    const { drops, finish } = start(false)
    const end = finish(now => assert.ok(!drops(now < 100 ? undefined : joinRequest(Buffer.from('g'), 7, 0))))
    assert.ok(end > 105 && end < 120)
  })

  it('are not assumed to be all sent merely because the daemon was paused', () => {
    const { drain } = start(false)
    drain.work(500)
    assert.ok(!drain.isFinished)
  })

  it('are counted in the log if the ring does not accept them in time', () => {
    const { drain, drops, finish } = start(true)
    assert.ok(Math.abs(finish(() => {}) - MULTICAST_DRAIN_MS) < 5)
    assert.ok(drops() && drops())
    const log: string[] = []
    drain.report((_level, _tag, line) => log.push(line))
    assert.match(log.join(), /at least 2 multicasts of process 7/)
  })
})
