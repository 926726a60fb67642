import assert from 'node:assert/strict'
import { it } from 'node:test'
import { LoopDelay, RESOLUTION_MS, TURN_MS } from '../../../../src/runtime/observe/loop-delay.js'

/** A stub that records the longest interval between two firings of the monitored timer. */
class Longest {
  #ns = 0
  late(ms: number): void {
    this.#ns = Math.max(this.#ns, (RESOLUTION_MS + ms) * 1e6)
  }
  percentile(): number {
    return this.#ns
  }
  reset(): void {
    this.#ns = 0
  }
  enable(): boolean {
    return true
  }
  disable(): boolean {
    return true
  }
}

it('the event loop delay metric covers the last one to two minutes, and excludes its own sampling interval', t => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const histograms: Longest[] = []
  const delay = new LoopDelay(() => {
    const histogram = new Longest()
    histograms.push(histogram)
    return histogram
  })
  const late = (ms: number) => {
    for (const histogram of histograms) histogram.late(ms)
  }
  assert.equal(delay.p99Ms, 0)
  late(7)
  assert.equal(delay.p99Ms, 7)
  t.mock.timers.tick(TURN_MS)
  late(3)
  assert.equal(delay.p99Ms, 7)
  t.mock.timers.tick(TURN_MS)
  assert.equal(delay.p99Ms, 3)
  t.mock.timers.tick(TURN_MS)
  assert.equal(delay.p99Ms, 0)
  delay.close()
})
