// A program returns the free pages of the C library's heap unless it is under load.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { tuneForMemory } from '../../../../src/base/sys/memory-tuning.js'
import { bindFunctions, hasNativeBinding } from '../../../../src/base/sys/native.js'

const MIB = 2 ** 20
const BLOCK_BYTES = 64 << 10
const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } }
const skip = !(hasNativeBinding() && header.glibcVersionRuntime) && 'needs glibc'

it('returns freed blocks between used ones after a collection, unless the process is large', { skip }, async t => {
  const libc = bindFunctions<Record<'malloc' | 'memset' | 'free', (...args: number[]) => number>>(null, {
    malloc: ['size_t', ['size_t']],
    memset: ['size_t', ['size_t', 'int', 'size_t']],
    free: ['void', ['size_t']],
  })
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc')
  const blocks = Array.from({ length: 2000 }, () => libc.memset(libc.malloc(BLOCK_BYTES), 1, BLOCK_BYTES))
  for (const block of blocks.filter((_, i) => i % 2 === 0)) libc.free(block)
  const before = process.memoryUsage.rss()
  tuneForMemory(Number.POSITIVE_INFINITY, true)
  let now = performance.now()
  t.mock.method(performance, 'now', () => now)
  const { rss } = process.memoryUsage
  const large = t.mock.method(process.memoryUsage, 'rss', () => 1024 * MIB)
  now += 60_000
  while (large.mock.callCount() === 0) {
    collect()
    await pause(10)
  }
  assert.ok(before - rss() < 40 * MIB)
  large.mock.mockImplementation(() => 100 * MIB)
  now += 60_000
  const returnedMib = () => (before - rss()) / MIB
  for (let round = 0; round < 100 && returnedMib() < 40; round++) {
    collect()
    await pause(100)
  }
  assert.ok(returnedMib() >= 40, `${returnedMib()} MiB`)
})
