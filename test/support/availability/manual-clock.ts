// The timers of a `Host`, on a clock that a test advances.

import { setImmediate as turn } from 'node:timers/promises'
import type { HostTimer } from '../../../src/failover/agent/host/host.js'

export function manualClock() {
  const timers = new Map<HostTimer | undefined, { readonly at: number; readonly act: () => void }>()
  let now = 0
  return {
    uptimeMs: () => now,
    setTimeout(act: () => void, ms: number): HostTimer {
      const timer: HostTimer = { unref: () => timer, refresh: () => timers.set(timer, { at: now + ms, act }) }
      timer.refresh()
      return timer
    },
    clearTimer: (timer: HostTimer | undefined): void => void timers.delete(timer),
    async advance(ms: number): Promise<void> {
      const end = now + ms
      for (;;) {
        await turn()
        const [timer, due] = [...timers].sort(([, a], [, b]) => a.at - b.at)[0] ?? []
        if (due === undefined || due.at > end) break
        timers.delete(timer)
        now = Math.max(now, due.at)
        due.act()
      }
      now = end
    },
  }
}
