// Signals that end a program with nodes in it. In: what each node does at the end. Out: the nodes hand their state
// over and leave the ring, and then the program ends by the same signal. Without this the other nodes would wait for
// the token in vain. A program with a handler of its own decides by itself.

import { isMainThread } from 'node:worker_threads'
import { settledWithin } from '../core/wait-options.js'

/** Leaves the ring; may take its time. */
type Farewell = () => unknown

const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'] as const

/** A node that does not leave in this time does not hold up the end. */
const FAREWELL_MS = 2000

const farewells = new Set<Farewell>()
const handOvers = new Set<Farewell>()
let ending = false

/** Runs before the nodes leave the ring, and limits its own time. Returns the function that cancels it. */
export function handOverAtSignal(handOver: Farewell): () => void {
  handOvers.add(handOver)
  return () => handOvers.delete(handOver)
}

export function leaveAtSignal(farewell: Farewell): void {
  // Only the main thread gets signals.
  if (!isMainThread) return
  farewells.add(farewell)
  if (farewells.size === 1) listen()
}

export function forgetSignal(farewell: Farewell): void {
  if (farewells.delete(farewell) && farewells.size === 0 && !ending) ignore()
}

/** First in the list, to be gone before the program's listeners look at it. */
function listen(): void {
  for (const signal of SIGNALS) process.prependListener(signal, received)
}

function ignore(): void {
  for (const signal of SIGNALS) process.off(signal, received)
}

function received(signal: NodeJS.Signals): void {
  if (ending) return
  if (process.listenerCount(signal) > 1) {
    // Some libraries clean up and end the program if no other listener is there. They must not see this one.
    process.off(signal, received)
    setImmediate(() => {
      if (farewells.size > 0 && !process.listeners(signal).includes(received)) process.prependListener(signal, received)
    })
    return
  }
  ending = true
  end(signal)
}

async function end(signal: NodeJS.Signals): Promise<void> {
  await runAll(handOvers)
  await settledWithin(FAREWELL_MS, runAll(farewells))
  ignore()
  process.kill(process.pid, signal)
}

function runAll(steps: ReadonlySet<Farewell>): Promise<unknown> {
  return Promise.allSettled([...steps].map(async step => step()))
}
