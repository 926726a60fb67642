import assert from 'node:assert/strict'
import { it, mock } from 'node:test'
import { stoppedIfUnreachable } from '../../../../src/connection/core/event-stream.js'
import type { MapTracking, Tracking } from '../../../../src/index.js'

it("a user's own implementation of the Tracking interface needs only the properties that release 0.2.0 required", async () => {
  const stop = mock.fn(async () => {})
  const tracking: Tracking<never> = { stop, async *[Symbol.asyncIterator]() {} }
  const watch: MapTracking<number> = { ...tracking, entries: new Map(), revision: 0, unreadable: new Map() }
  await stoppedIfUnreachable(watch)[Symbol.asyncDispose]()
  assert.equal(stop.mock.callCount(), 1)
})
