// Leader election: one process works, and another takes over when it exits or is partitioned.

import { setTimeout as pause } from 'node:timers/promises'
import { cluster } from './node.js'

for (;;) {
  const lead = await cluster.elect('worker')
  const { term, signal } = lead
  while (lead.isHeld) {
    console.log(`node ${cluster.nodeId} works in term ${term}`)
    await pause(1000, undefined, { signal }).catch(() => {})
  }
  console.log(signal.reason?.message)
}
