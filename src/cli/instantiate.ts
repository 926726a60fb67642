// openais-instantiate: starts a component for an instantiate script, and leaves it running. In: a program and its
// arguments. Out: an exit status that says whether it failed at once.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { errorText } from '../engine/config/errors.js'
import type { Terminal } from './tool.js'

const PROGRAM = 'openais-instantiate'
/** A program that runs for this long counts as started, as in openais. */
const STARTED_MS = 100
const SIGNAL_STATUS_BASE = 128
const USAGE = `usage: ${PROGRAM} PROGRAM [ARGUMENT...]

Starts PROGRAM in the background. Fails if PROGRAM fails within ${STARTED_MS} ms.`

export async function openaisInstantiate(
  args: readonly string[],
  terminal: Terminal,
  startedMs = STARTED_MS,
): Promise<number> {
  const [path, ...rest] = args
  if (path === '-h' || path === '--help') {
    terminal.out(USAGE)
    return 0
  }
  if (path === undefined || path === '') {
    terminal.err(USAGE)
    return 1
  }
  let timer: NodeJS.Timeout | undefined
  const started = new AbortController()
  try {
    // The child stays in this process group, which the availability manager kills to clean up.
    const child = spawn(path.includes('/') ? path : `./${path}`, rest, { argv0: path, stdio: 'inherit' })
    child.unref()
    // After a stall, timers run first: setImmediate lets a pending exit be reported.
    timer = setTimeout(() => setImmediate(() => started.abort()), startedMs)
    const [code, signal] = (await once(child, 'exit', { signal: started.signal })) as [number | null, NodeJS.Signals]
    if (code === 0) return 0
    terminal.err(`${PROGRAM}: ${path} ${code === null ? `was killed by ${signal}` : `exited with status ${code}`}`)
    return code ?? SIGNAL_STATUS_BASE + constants.signals[signal]
  } catch (error) {
    if (started.signal.aborted) return 0
    terminal.err(`${PROGRAM}: cannot start ${path}: ${errorText(error)}`)
    return Math.abs((error as NodeJS.ErrnoException).errno ?? 1)
  } finally {
    clearTimeout(timer)
  }
}
