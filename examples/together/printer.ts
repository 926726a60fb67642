// A distributed lock: one process prints at a time. A waiter gives up after 3 s, and a holder that hangs loses the
// lock.

import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import { cluster } from './node.js'

async function print(text: string): Promise<void> {
  await using printer = await cluster.lock('printer', { waitMs: 3000, ttlMs: 10_000 })
  console.log(`prints ${text} with fencing token ${printer.fence}`)
  await pause(2000)
}

for await (const line of createInterface({ input: process.stdin })) {
  await print(line).catch((error: Error) => console.log(error.message))
}
