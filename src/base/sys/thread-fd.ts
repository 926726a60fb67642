// Descriptors that are closed with the thread that opened them. A worker thread may be terminated at any moment, and
// then none of its code runs again. Node.js closes only what the thread has opened through `fs`. So a descriptor takes
// the place of one that was opened there.

import { closeSync, openSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import { Socket } from './layout.js'
import { native } from './native.js'

/** Descriptors of this thread that Node.js would close. */
const kept = new Set<number>()

/** The descriptor under a number that Node.js closes with this thread. Close it with `closeFd`. */
export function closeWithThread(fd: number): number {
  if (isMainThread) return fd
  let place: number
  try {
    place = openSync('/dev/null', 'r')
  } catch {
    // Too many are open, for example. The descriptor itself works.
    return fd
  }
  const libc = native()
  if (libc.dup3(fd, place, Socket.CLOEXEC) < 0) {
    closeSync(place)
    return fd
  }
  libc.close(fd)
  kept.add(place)
  return place
}

/** Closes a descriptor, in the thread that opened it. */
export function closeFd(fd: number): void {
  if (kept.delete(fd)) closeSync(fd)
  else native().close(fd)
}
