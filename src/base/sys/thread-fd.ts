// Descriptors that are closed when the thread that opened them exits. A worker thread may be terminated at any moment,
// without running cleanup code, and Node.js closes only descriptors opened through `fs`. Each descriptor is therefore
// duplicated over one that `fs` opened.

import { closeSync, openSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import { Socket } from './layout.js'
import { native } from './native.js'

/** This thread's descriptors that Node.js tracks, and closes when the thread exits. */
const kept = new Set<number>()

/** Moves the descriptor to a number that Node.js closes when this thread exits. Close it with `closeFd`. */
export function closeWithThread(fd: number): number {
  if (isMainThread) return fd
  let place: number
  try {
    place = openSync('/dev/null', 'r')
  } catch {
    // If /dev/null cannot be opened, for example because too many files are open, keep the original descriptor.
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
