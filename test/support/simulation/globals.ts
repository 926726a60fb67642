// Replaces the timers, clocks, process id, random numbers and sockets of Node.js by those of the simulated process that
// is running. The library therefore runs unchanged, and a seed gives the same history on every machine.

import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import timers from 'node:timers/promises'
import type { Prng } from '../../../src/sim/prng.js'
import type { Scheduler, Task } from './scheduler.js'
import type { SimulatedSockets } from './sockets.js'

/** The host's monotonic clock at virtual time 0. */
const HOST_UPTIME_MS = 60_000

class SimulatedTimer {
  task: Task

  constructor(scheduler: Scheduler, act: () => void, ms: number, isRepeated: boolean) {
    const start = (): Task => scheduler.after(timerMs(ms), scheduler.current, isRepeated ? repeat : act, true)
    const repeat = (): void => {
      this.task = start()
      act()
    }
    this.task = start()
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }
}

/** As in Node.js, a timer that is too long runs at once. */
function timerMs(ms: number): number {
  return ms >= 1 && ms < 2 ** 31 ? Math.ceil(ms) : 1
}

function cancel(timer: SimulatedTimer | undefined): void {
  if (timer !== undefined) timer.task.isCancelled = true
}

/** Returns the function that restores the real ones. */
export function replaceGlobals(scheduler: Scheduler, prng: Prng, sockets: SimulatedSockets): () => void {
  const restores: (() => void)[] = []
  const define = (target: object, name: string, descriptor: PropertyDescriptor): void => {
    const real = Object.getOwnPropertyDescriptor(target, name)
    Object.defineProperty(target, name, { configurable: true, ...descriptor })
    restores.push(() => (real ? Object.defineProperty(target, name, real) : Reflect.deleteProperty(target, name)))
  }
  const replace = (target: object, values: Readonly<Record<string, unknown>>): void => {
    for (const [name, value] of Object.entries(values)) define(target, name, { value, writable: true })
  }
  replace(globalThis, {
    setTimeout: (act: () => void, ms = 1) => new SimulatedTimer(scheduler, act, ms, false),
    setInterval: (act: () => void, ms = 1) => new SimulatedTimer(scheduler, act, ms, true),
    setImmediate: (act: (argument: unknown) => void, argument: unknown) => {
      scheduler.after(0, scheduler.current, () => act(argument))
      return { unref: () => {} }
    },
    clearTimeout: cancel,
    clearInterval: cancel,
  })
  replace(timers, {
    setTimeout: (ms: number) => scheduler.sleep(timerMs(ms)),
    setImmediate: () => scheduler.sleep(0),
  })
  const host = () => scheduler.current?.host ?? { clockStartMs: 0, wallRate: 1, monotonicRate: 1 }
  replace(Date, { now: () => Math.floor(host().clockStartMs + scheduler.now * host().wallRate) })
  replace(performance, { now: () => (scheduler.now - (scheduler.current?.startedAt ?? 0)) * host().monotonicRate })
  const hrtime = { bigint: () => BigInt(Math.floor((HOST_UPTIME_MS + scheduler.now * host().monotonicRate) * 1e6)) }
  replace(process.hrtime, hrtime)
  // A registry would keep the killed processes of all histories, and run their code at the whim of the collector.
  replace(FinalizationRegistry.prototype, { register: () => {} })
  replace(Math, { random: prng.float })
  replace(crypto, { randomInt: (a: number, b?: number) => (b === undefined ? prng.int(a) : a + prng.int(b - a)) })
  replace(net, { connect: sockets.connect, createServer: sockets.createServer })
  define(process, 'pid', { get: () => scheduler.current?.pid ?? 0 })
  syncBuiltinESMExports()
  return () => {
    for (const restore of restores) restore()
    syncBuiltinESMExports()
  }
}
