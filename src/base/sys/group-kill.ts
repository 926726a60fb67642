// System calls for supervising process groups that Node.js lacks. In: process ids. Out: a signal that the kernel sends
// when this process exits.

import { constants } from 'node:os'
import { bindFunctions, checkResult } from './native.js'
import { openPipe } from './pipe.js'

const F_SETFL = 4
const F_SETOWN = 8
const F_SETSIG = 10
const O_ASYNC = 0x2000

interface GroupFunctions {
  fcntl(fd: number, command: number, argument: number): number
}

let functions: GroupFunctions | undefined

function libc(): GroupFunctions {
  functions ??= bindFunctions<GroupFunctions>(null, {
    fcntl: ['int', ['int', 'int', 'long']],
  })
  return functions
}

/**
 * Makes the kernel send SIGKILL to a process group when this process exits, even by SIGKILL. This process keeps both
 * ends of a pipe with signal-driven I/O, so closing either end signals the owner of the other. A later group with the
 * same id is not affected.
 */
export function killGroupOnExit(group: number): void {
  const { fcntl } = libc()
  for (const fd of Object.values(openPipe())) {
    checkResult(fcntl(fd, F_SETOWN, -group), 'fcntl')
    checkResult(fcntl(fd, F_SETSIG, constants.signals.SIGKILL), 'fcntl')
    checkResult(fcntl(fd, F_SETFL, O_ASYNC), 'fcntl')
  }
}
