import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { STEP_BYTES } from '../../../../src/connection/codecs/snapshot-view.js'
import { ChunkWindow } from '../../../../src/replication/consensus/transfer/chunk-window.js'

interface Link {
  readonly bytesPerMs: number
  readonly delayMs: number
  /** The donor reads its events and sends at this interval. */
  readonly turnMs: number
}

const SECONDS = 20

/** Returns the throughput in bytes per ms, and the longest time for which a message would queue behind the chunks. */
function transfer({ bytesPerMs, delayMs, turnMs }: Link, mayLoseChunks = false): { rate: number; queueMs: number } {
  const window = new ChunkWindow(STEP_BYTES, 0)
  const inFlight: { readonly offset: number; readonly dueAt: number }[] = []
  let [offset, freeAt, queueMs, ticks] = [0, 0, 0, 0]
  for (let now = 0; now < 1000 * SECONDS; now += turnMs) {
    for (; ticks < Math.floor(now / 1000); ticks++) window.tick(mayLoseChunks)
    while (inFlight.length > 0 && inFlight[0]!.dueAt <= now) window.delivered(inFlight.shift()!.offset)
    while (window.admits(true)) {
      offset += window.chunkBytes
      freeAt = Math.max(freeAt, now) + window.chunkBytes / bytesPerMs
      inFlight.push({ offset, dueAt: freeAt + delayMs })
      window.sent(offset)
    }
    if (now > 3000) queueMs = Math.max(queueMs, freeAt - now)
  }
  return { rate: offset / 1000 / SECONDS, queueMs }
}

describe('the window of a state transfer', () => {
  it('uses a slow link fully, and queues at most a third of a second on it', () => {
    for (const bytesPerMs of [50, 250, 1000, 10_000]) {
      for (const mayLoseChunks of [false, true]) {
        const { rate, queueMs } = transfer({ bytesPerMs, delayMs: 10, turnMs: 1 }, mayLoseChunks)
        assert.ok(rate > 0.95 * bytesPerMs && queueMs < 333, `${bytesPerMs} kB/s: ${rate} kB/s, ${queueMs} ms`)
      }
    }
  })

  it('grows to its full size on a fast link with a delay, or beside a busy application', () => {
    for (const [delayMs, turnMs] of [
      [15, 1],
      [50, 1],
      [0, 50],
      [0, 250],
    ] as const) {
      const { rate } = transfer({ bytesPerMs: 1e6, delayMs, turnMs })
      assert.ok(rate > (0.85 * 4 * STEP_BYTES) / (delayMs + turnMs), `${delayMs} ms, ${turnMs} ms: ${rate} kB/s`)
    }
  })

  it('opens again without a delivery only if chunks can be lost', () => {
    for (const mayLoseChunks of [false, true]) {
      const window = new ChunkWindow(STEP_BYTES, 0)
      window.sent(STEP_BYTES)
      for (let tick = 0; tick < 2; tick++) {
        assert.equal(window.admits(true), false)
        window.tick(mayLoseChunks)
      }
      assert.equal(window.admits(true), mayLoseChunks)
    }
  })
})
