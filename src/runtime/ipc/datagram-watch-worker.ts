// The helper thread of datagram-watch.ts: waits, reports the readable sockets, and waits again.

import { parentPort, workerData } from 'node:worker_threads'
import { EventPoll } from '../../base/sys/epoll.js'
import { WAKE_TAG, WatchWord, type WatchWorkerData } from './datagram-watch.js'

/** The maximum time between checks of the stop flag in shared memory. */
const WAIT_MAX_MS = 250

const { epoll, words } = workerData as WatchWorkerData
const shared = new Int32Array(words)
const poll = new EventPoll(epoll)
Atomics.store(shared, WatchWord.UP, 1)
Atomics.notify(shared, WatchWord.UP)
parentPort?.postMessage(WAKE_TAG)

while (Atomics.load(shared, WatchWord.STOP) === 0) {
  const ready = poll.wait(WAIT_MAX_MS)
  for (let i = 0; i < ready; i++) {
    const tag = poll.tagAt(i)
    if (tag !== WAKE_TAG) parentPort?.postMessage(tag)
  }
}
