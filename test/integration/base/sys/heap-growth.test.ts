// The flags of heap-growth.ts have their effect on this version of V8.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { getHeapSpaceStatistics } from 'node:v8'
import { growHeapOnlyUnderLoad } from '../../../../src/base/sys/heap-growth.js'

const youngMib = () => getHeapSpaceStatistics().find(space => space.space_name === 'new_space')!.space_size / 2 ** 20

it("V8's young generation stays small under a light load, even if the allocated objects survive", async () => {
  growHeapOnlyUnderLoad(2 ** 34)
  const survivors: object[] = []
  // The pauses set the rate of the load. A slower host only makes it lighter.
  for (let round = 0; round < 100; round++) {
    for (let i = 0; i < 3000; i++) survivors[(round % 10) * 3000 + i] = { round, list: [i] }
    await pause(50)
  }
  assert.ok(youngMib() <= 16, `${youngMib()} MiB`)
})
