// Runs fuzz.ts, and checks that the heap does not grow. In: the number of frames, a seed. Out: counts, an exit status.

import assert from 'node:assert/strict'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { fuzzCalls } from './fuzz.js'

const GROWTH_BYTES_MAX = 1 << 20
const [frames = 1_000_000, seed = 1] = process.argv.slice(2).map(Number)
setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')

function usedBytes(): number {
  // Buffers are freed by the collection after the one that finds them unused.
  collect()
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

await fuzzCalls(20_000, 0)
const before = usedBytes()
const counts = await fuzzCalls(frames, seed)
const growthBytes = usedBytes() - before
console.log(JSON.stringify({ ...counts, growthBytes }))
assert.ok(growthBytes < GROWTH_BYTES_MAX, 'the heap has grown')
