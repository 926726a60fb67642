// An encryption thread: encrypts the batches that it claims, and sleeps when there are none. In: keys as messages,
// plaintext in shared memory. Out: ciphertext in shared memory. It has no sockets, and knows no destinations.

import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { setThreadName } from '../../base/sys/thread.js'
import { createPacketSecurity } from './packet-security.js'
import { type Sealing, SealMemory, SealWord } from './seal-memory.js'
import type { SealKey, SealWorkerData } from './seal-thread.js'
import { createSecurity1x } from './security-1x.js'
import { createSecurity2x } from './security-2x.js'

const { thread, threads, buffer } = workerData as SealWorkerData
const memory = new SealMemory(threads, buffer)
const { words, asleep, stopped } = memory
let security: Sealing | undefined
let keys = 0

function securityOf(key: SealKey): Sealing | undefined {
  if (key.wire === '3') return createPacketSecurity(key)
  return key.wire === '2.4' ? createSecurity2x(key) : createSecurity1x(key)
}

function takeKeys(): void {
  for (; keys !== Atomics.load(words, SealWord.KEYS); keys++) {
    security = securityOf(receiveMessageOnPort(parentPort!)!.message as SealKey)
  }
}

function sleep(): void {
  Atomics.store(asleep, thread, 1)
  const idle = Atomics.load(words, SealWord.CLAIMED) === Atomics.load(words, SealWord.PUBLISHED)
  if (idle && Atomics.load(words, SealWord.STOP) === 0) Atomics.wait(asleep, thread, 1)
  // A thread that did not sleep must not use up a wake-up.
  Atomics.store(asleep, thread, 0)
}

setThreadName('corosync-crypto')
try {
  while (Atomics.load(words, SealWord.STOP) === 0) {
    const batch = memory.claim()
    // Keys change only while the queue is empty, so a claimed batch that is still needed uses the newest key.
    takeKeys()
    if (batch === undefined) sleep()
    else memory.sealCopy(thread, batch, security!)
  }
} finally {
  Atomics.store(stopped, thread, 1)
  Atomics.notify(stopped, thread)
}
