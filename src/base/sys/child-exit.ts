// Waits for a child process with waitpid(2), because Node.js reports death by a real-time signal as exit status 0.
// In: a child that was spawned in this tick. Out: its exit status, or the number of the signal that killed it.

import type { ChildProcess } from 'node:child_process'
import { bindFunctions, checkResult } from './native.js'

const WNOHANG = 1
const SIGNAL_MASK = 0x7f

interface WaitFunctions {
  waitpid(pid: number, status: Int32Array, options: number): number
}

export type ReapedChild = { readonly status: number } | { readonly signal: number }

/** The child then emits no `exit` event, and no longer keeps this process alive. */
export function reapChild(child: ChildProcess): Promise<ReapedChild> {
  const { waitpid } = bindFunctions<WaitFunctions>(null, { waitpid: ['int', ['int', 'void *', 'int']] })
  // libuv reaps only the children whose handles are open.
  const { _handle: handle } = child as ChildProcess & { _handle: { close(): void } }
  handle.close()
  return new Promise(resolve => {
    const result = new Int32Array(1)
    const check = (): void => {
      if (checkResult(waitpid(child.pid!, result, WNOHANG), 'waitpid') === 0) return
      process.off('SIGCHLD', check)
      const signal = result[0]! & SIGNAL_MASK
      resolve(signal === 0 ? { status: result[0]! >> 8 } : { signal })
    }
    process.on('SIGCHLD', check)
    check()
  })
}
