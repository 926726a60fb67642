// Preloaded into a program with `--import`. Out: a line on standard error for each new maximum of the CPU time that the
// event loop has used between two timers. Unlike the elapsed time, that does not grow on a busy machine.

import { isMainThread } from 'node:worker_threads'
import { threadCpuMs } from '../../../bench/readings.js'

const SAMPLE_MS = 2

if (isMainThread) {
  let [last, longest] = [threadCpuMs(), 0]
  setInterval(() => {
    const now = threadCpuMs()
    if (now - last > longest) {
      longest = now - last
      console.error(`loop blocked: ${Math.round(longest)} ms`)
    }
    last = now
  }, SAMPLE_MS).unref()
}
