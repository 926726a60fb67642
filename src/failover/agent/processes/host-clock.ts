// The real clocks and timers. They are separate from system-host.ts for the tools that need nothing else of it.

import { uptime } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import type { HostTime } from '../host/host.js'
import { FineUptime } from './fine-uptime.js'

/** The host's uptime in ms. It is the same in all processes, and keeps advancing while the host is suspended. */
export function hostClock(): number {
  return UPTIME.nowMs()
}

export const SYSTEM_CLOCK: HostTime = {
  uptimeMs: hostClock,
  monotonicMs: () => performance.now(),
  monotonicNs: () => process.hrtime.bigint(),
  timeOfDayMs: () => Date.now(),
  setTimeout: (act, ms) => setTimeout(act, ms),
  setInterval: (act, ms) => setInterval(act, ms),
  setImmediate: act => setImmediate(act),
  clearTimer: timer => clearTimeout(timer as NodeJS.Timeout | undefined),
  pause: (ms, options) => pause(ms, undefined, options),
  block: ms => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
}

const UPTIME = new FineUptime({ ...SYSTEM_CLOCK, platform: process.platform, uptimeSeconds: () => uptime() })
