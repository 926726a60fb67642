// Creates an operating system pipe. Node.js uses sockets as pipes, which a child process cannot reopen as /dev/stdout.

import { bindFunctions, checkResult } from './native.js'

const O_CLOEXEC = 0x80000

interface PipeFunctions {
  pipe2(fds: Int32Array, flags: number): number
}

let functions: PipeFunctions | undefined

/** Creates a pipe. Throws if the C library cannot be called. */
export function openPipe(): { readonly readFd: number; readonly writeFd: number } {
  functions ??= bindFunctions<PipeFunctions>(null, { pipe2: ['int', ['void *', 'int']] })
  const fds = new Int32Array(2)
  checkResult(functions.pipe2(fds, O_CLOEXEC), 'pipe2')
  return { readFd: fds[0]!, writeFd: fds[1]! }
}
