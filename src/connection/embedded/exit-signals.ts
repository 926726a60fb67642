// Handles termination signals in a process with embedded nodes. In: each node's shutdown steps. Out: the nodes hand
// over their state and leave the ring, and the process then exits by the same signal. Otherwise the other nodes would
// wait for the token timeout. If the application has its own handler, this module does nothing.

import { isMainThread } from 'node:worker_threads'
import { exitBySignal } from '../../base/sys/exit-by-signal.js'
import { removeUnfinished, unfinishedPaths } from '../../base/sys/unfinished-files.js'
import { settledWithin } from '../core/validation/wait-options.js'

/** A shutdown step, which may be asynchronous. */
type Farewell = () => unknown

const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'] as const

/** How long the exit waits for the nodes to leave the ring. */
const FAREWELL_MS = 2000

const farewells = new Set<Farewell>()
const handOvers = new Set<Farewell>()
let ending = false

/**
 * Registers a step that runs before the nodes leave the ring, and must limit its own time. Returns a cancel function.
 */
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

/** Listen first, so that this listener can remove itself before the application's listeners inspect the list. */
function listen(): void {
  for (const signal of SIGNALS) process.prependListener(signal, received)
}

function ignore(): void {
  for (const signal of SIGNALS) process.off(signal, received)
}

function received(signal: NodeJS.Signals): void {
  if (ending) return
  if (process.listenerCount(signal) > 1) {
    // Some libraries clean up and exit only if they are the sole listener, so hide this one from them.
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
  // A backup may be in progress. The process survives if the application has added a listener meanwhile.
  if (unfinishedPaths().length > 0 && process.listenerCount(signal) === 1)
    await settledWithin(FAREWELL_MS, removeUnfinished())
  ignore()
  exitBySignal(signal)
}

function runAll(steps: ReadonlySet<Farewell>): Promise<unknown> {
  return Promise.allSettled([...steps].map(async step => step()))
}
