// Starts a child process from a timer, where an exception would end this process. Node.js emits some failures of
// `spawn`, such as ENOENT, throws others, such as ENOMEM, and leaves `stdio` undefined after EMFILE.

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { EventEmitter } from 'node:events'

/** Like `spawn`, but every failure gives a child without a `pid` that emits `error`, and then `close`. */
export function startProcess(path: string, words: readonly string[], options: SpawnOptions): ChildProcess {
  try {
    const child = spawn(path, words, options)
    return Object.assign(child, { stdio: child.stdio ?? [] })
  } catch (error) {
    return failedChild(error as NodeJS.ErrnoException)
  }
}

/** Not a real ChildProcess, whose `kill` would signal this process's own group. */
function failedChild(error: NodeJS.ErrnoException): ChildProcess {
  const methods = { kill: (): boolean => false, ref(): void {}, unref(): void {} }
  const child = Object.assign(new EventEmitter(), { stdio: [], connected: false, killed: false }, methods)
  process.nextTick(() => {
    child.emit('error', error)
    child.emit('close', error.errno ?? -1, null)
  })
  return child as unknown as ChildProcess
}
