import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Timer, Timers } from '../../../src/connection/core/timers.js'
import { AdaptiveReportTimer, REPORT_TIMEOUT_MAX_MS, REPORT_TIMEOUT_MS } from '../../../src/replication/report-timer.js'

class Waits {
  nowMs = 0
  created = 0
  pending: { readonly dueAt: number; readonly act: () => unknown } | undefined
  readonly #timer = new AdaptiveReportTimer({
    now: () => this.nowMs,
    after: (ms, act) => {
      assert.equal(this.pending, undefined)
      this.created++
      this.pending = { dueAt: this.nowMs + ms, act }
      const timer: Timer = { cancel: () => {}, unref: () => timer }
      return timer
    },
  } as Timers)

  async pass(ms: number): Promise<void> {
    const until = this.nowMs + ms
    while (this.pending !== undefined && this.pending.dueAt <= until) {
      const { dueAt, act } = this.pending
      this.pending = undefined
      this.nowMs = dueAt
      await act()
    }
    this.nowMs = until
  }

  /** Returns the times of the timeouts in a wait of that length. */
  async wait(ms: number, hasArrived: boolean): Promise<readonly number[]> {
    const startedAt = this.nowMs
    const timeouts: number[] = []
    this.#timer.start(() => timeouts.push(this.nowMs - startedAt))
    await this.pass(ms)
    this.#timer.stop(hasArrived)
    return timeouts
  }
}

describe('the timeout for direct acknowledgements between replicas', () => {
  it('expires once for each lost acknowledgement, and does not grow after many losses', async () => {
    const waits = new Waits()
    for (let i = 0; i < 5; i++) assert.deepEqual(await waits.wait(200, false), [REPORT_TIMEOUT_MS])
  })

  it('grows so that slow disks no longer trigger it, and shrinks again when they are fast', async () => {
    const waits = new Waits()
    assert.deepEqual(await waits.wait(100, true), [REPORT_TIMEOUT_MS])
    for (let i = 0; i < 50; i++) assert.deepEqual(await waits.wait(i % 2 === 0 ? 100 : 60, true), [])
    for (let i = 0; i < 50; i++) await waits.wait(1, true)
    await waits.pass(REPORT_TIMEOUT_MAX_MS)
    const [timeoutMs] = await waits.wait(200, false)
    assert.ok(timeoutMs! < REPORT_TIMEOUT_MS + 5, `${timeoutMs}`)
  })

  it('expires only during the first few writes if the network and the disks are slow', async () => {
    for (const delayMs of [5, 10, 20, 30]) {
      for (const diskMs of [1, 20, 100]) {
        const waits = new Waits()
        const expired = []
        for (let i = 0; i < 100; i++) {
          const waitMs = (1 + (i % 3)) * delayMs + (i % 7 === 0 ? 1.5 : 1) * diskMs
          if ((await waits.wait(waitMs, true)).length > 0) expired.push(i)
        }
        assert.ok(
          expired.every(i => i < 3),
          `${delayMs} ms, ${diskMs} ms: ${expired}`,
        )
      }
    }
  })

  it('has an upper limit', async () => {
    const waits = new Waits()
    for (let i = 0; i < 3; i++) await waits.wait(60_000, true)
    assert.deepEqual(await waits.wait(60_000, false), [REPORT_TIMEOUT_MAX_MS])
  })

  it('uses one timer for consecutive writes, and leaves none running', async () => {
    const waits = new Waits()
    for (let i = 0; i < 100; i++) assert.deepEqual(await waits.wait(1, true), [])
    assert.ok(waits.created <= 5, `${waits.created}`)
    await waits.pass(2 * REPORT_TIMEOUT_MS)
    assert.equal(waits.pending, undefined)
  })
})
