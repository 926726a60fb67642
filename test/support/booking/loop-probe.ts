// Preloaded into a program with `--import`. Out: a line on standard error whenever the event loop has used much CPU
// time between two timers. Unlike the elapsed time, that excludes the time that other programs take.

import { isMainThread } from 'node:worker_threads'
import { threadCpuMs } from '../../../bench/readings.js'

const SAMPLE_MS = 2
const REPORTED_MS = 20

if (isMainThread) {
  let last = threadCpuMs()
  setInterval(() => {
    const now = threadCpuMs()
    if (now - last >= REPORTED_MS) console.error(`loop blocked: ${Math.round(now - last)} ms`)
    last = now
  }, SAMPLE_MS).unref()
}
