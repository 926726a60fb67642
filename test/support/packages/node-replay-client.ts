// The client of node-replay.ts. It holds a lock and counts until its input ends. Any error or lost write makes it fail.

import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { connectClient } from '../../../src/client/client.js'

const WRITE_PAUSE_MS = 20

const client = await connectClient()
const lock = await client.lock('held')
console.log('locked')
process.stdin.resume()
let writes = 0
let longestMs = 0
for (; !process.stdin.readableEnded; await pause(WRITE_PAUSE_MS)) {
  const since = performance.now()
  assert.equal(await client.map('replay').increment('writes'), ++writes)
  longestMs = Math.max(longestMs, Math.round(performance.now() - since))
}
assert.ok(lock.isHeld, 'the lock was lost')
await client.close()
console.log(JSON.stringify({ writes, longestMs }))
