// A counter in the kernel that wakes a waiting thread. Any thread of the process may write to it by number.

import { Errno } from './errno.js'
import { checkResult, errno, NativeMemory, native, sysError } from './native.js'
import { closeWithThread } from './thread-fd.js'

const EFD_NONBLOCK = 0x800
const EFD_CLOEXEC = 0x80000

let scratch: NativeMemory | undefined

export function openEventFd(): number {
  return closeWithThread(checkResult(native().eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC), 'eventfd'))
}

/** Wakes the thread that waits on this descriptor, which may also be a pipe. May be called from any thread. */
export function signalEventFd(fd: number): void {
  scratch ??= new NativeMemory(8)
  scratch.setSize(0, 1)
  // EAGAIN means that the counter is full, so the descriptor is already readable.
  if (native().write(fd, scratch.pointer, 8) < 0 && errno() !== Errno.EAGAIN) throw sysError(errno(), 'write')
}

/** Resets the counter to zero. */
export function clearEventFd(fd: number): void {
  scratch ??= new NativeMemory(8)
  native().read(fd, scratch.pointer, 8)
}
