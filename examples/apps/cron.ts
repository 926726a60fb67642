// A cluster-wide cron. Every node calls `every`. One tick runs at a time, and a tick that fails is repeated.
import { setTimeout } from 'node:timers/promises'
import { type Cluster, ClusterError } from 'corosync-ts'

type Task = (time: number, signal: AbortSignal) => Promise<void>
const SYSTEM_CLOCK = { now: () => Date.now(), sleep: (ms: number): Promise<void> => setTimeout(ms) }

export async function every(cluster: Cluster, name: string, periodMs: number, task: Task, clock = SYSTEM_CLOCK) {
  const ticks = cluster.queue<number>(`cron ${name}`)
  const scheduleAfter = (last: number, now = clock.now()): Promise<number> => {
    const time = (Math.floor(Math.max(last, now) / periodMs) + 1) * periodMs
    return ticks.put(time, { delayMs: time - now, deduplicationId: `${time}`, maxAttempts: 3 })
  }
  let isRunning = true
  cluster.once('end', () => (isRunning = false))
  while (isRunning) {
    try {
      await scheduleAfter(0)
      for await (const tick of ticks) {
        await using lock = await cluster.lock(`cron ${name}`) // Behind a slow tick, one waits and the rest are skipped.
        const signal = AbortSignal.any([tick.signal, lock.signal])
        await scheduleAfter(tick.value)
        await task(tick.value, signal).then(tick.done.bind(tick), error => tick.fail(error))
      }
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error
      await clock.sleep(1000) // For example, this node has no majority.
    }
  }
}
