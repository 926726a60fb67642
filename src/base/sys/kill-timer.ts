// Has the kernel kill this process, which works even while the process is stopped or frozen.

import { constants } from 'node:os'
import { bindFunctions, checkResult, native } from './native.js'

const CLOCK_BOOTTIME = 7
const PR_SET_PDEATHSIG = 1
const SIGEVENT_WORDS = 16
const SIGEVENT_SIGNAL = 2

interface TimerFunctions {
  timer_create(clock: number, event: Int32Array, timer: BigUint64Array): number
  timer_settime(timer: bigint, flags: number, times: BigInt64Array, old: null): number
}

let setTimer: ((ms: number) => void) | undefined

function createTimer(): (ms: number) => void {
  const librt = bindFunctions<TimerFunctions>('librt.so.1', {
    timer_create: ['int', ['int', 'void *', 'void *']],
    timer_settime: ['int', ['uint64_t', 'int', 'void *', 'void *']],
  })
  const event = new Int32Array(SIGEVENT_WORDS)
  event[SIGEVENT_SIGNAL] = constants.signals.SIGKILL
  const timer = new BigUint64Array(1)
  checkResult(librt.timer_create(CLOCK_BOOTTIME, event, timer), 'timer_create')
  return ms => {
    const times = BigInt64Array.of(0n, 0n, BigInt(ms) / 1000n, BigInt(ms % 1000) * 1_000_000n)
    checkResult(librt.timer_settime(timer[0]!, 0, times, null), 'timer_settime')
  }
}

/** Runs `act`. The kernel kills this process if that takes longer than `ms`, so no part of it begins later. */
export function runOrBeKilled(ms: number, act: () => void): void {
  setTimer ??= createTimer()
  // rule: late-refresh-is-killed
  setTimer(ms)
  try {
    act()
  } finally {
    setTimer(0)
  }
}

export function exitWithParent(parent: number): void {
  checkResult(native().prctl(PR_SET_PDEATHSIG, BigInt(constants.signals.SIGKILL)), 'prctl')
  if (process.ppid !== parent) process.exit()
}
