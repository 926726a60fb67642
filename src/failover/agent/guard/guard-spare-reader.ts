// Keeps the output of a command readable if the guard is killed, because a write to a pipe without a reader raises
// SIGPIPE. A shell process holds the pipe open, and reads it only when the guard no longer does. In: a pipe. Out: the
// same bytes on the guard's output, until the last writer has closed the pipe.

import type { ChildProcess } from 'node:child_process'
import type { Host, OutputPipe } from '../host/host.js'

const READER_NAME = 'corosync-amf-output'
/** The pipe is opened again, because the guard's descriptor is non-blocking. Output that fails is discarded. */
const READ = `trap '' TERM INT HUP QUIT; read _; cat /proc/self/fd/3 || exec cat /proc/self/fd/3 >/dev/null`

export function startSpareReader(host: Host, { reader, readFd }: OutputPipe, outputFd: number): ChildProcess {
  // As descriptor 0, the pipe would become blocking for the guard too.
  const child = host.spawn('/bin/sh', ['-c', READ, READER_NAME], {
    cwd: '/',
    env: {},
    stdio: ['pipe', outputFd, 'ignore', readFd],
    detached: true,
  })
  reader.once('close', () => child.stdin?.destroy())
  return child
}
