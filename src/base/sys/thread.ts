// Scheduling and memory locking requests of a thread, and a file lock that is compatible with the C daemon's. Each call
// reports whether it succeeded; all of them are optional.

import { Errno, type SysError } from './errno.js'
import { LAYOUT } from './layout.js'
import { checkResult, errno, NativeMemory, native, sysError } from './native.js'

const SCHED_RR = 2
const PRIO_PROCESS = 0
const PR_SET_NAME = 15
const RLIMIT_MEMLOCK = 8
const MLOCK_ONFAULT = 1
const F_SETLK = 6
const F_OFD_SETLK = 37
const F_RDLCK = 0
const F_WRLCK = 1
/** The kernel keeps fifteen bytes of a thread's name. */
const THREAD_NAME_MAX = 15

/** Sets round-robin scheduling at the highest priority for the calling thread only. Returns the error, if any. */
export function setRoundRobin(): SysError | undefined {
  const priority = native().sched_get_priority_max(SCHED_RR)
  const parameters = new NativeMemory(8)
  parameters.words[0] = priority
  return attempt(native().sched_setscheduler(0, SCHED_RR, parameters.pointer), 'sched_setscheduler')
}

export function isRoundRobin(): boolean {
  return native().sched_getscheduler(0) === SCHED_RR
}

/** Sets the nice value of the calling thread. */
export function setNice(value: number): SysError | undefined {
  return attempt(native().setpriority(PRIO_PROCESS, 0, value), 'setpriority')
}

/** Names the calling thread; on the main thread that is the process name that ps and top show. */
export function setThreadName(name: string): void {
  const memory = new NativeMemory(16)
  memory.bytes.set(new TextEncoder().encode(name).subarray(0, THREAD_NAME_MAX))
  native().prctl(PR_SET_NAME, memory.pointer)
}

/** Lifts this process's limit on locked memory. If that fails, the limit is still raised to the hard limit. */
export function liftLockedMemoryLimit(): SysError | undefined {
  const limits = new NativeMemory(LAYOUT.rlimit.size)
  if (native().getrlimit(RLIMIT_MEMLOCK, limits.pointer) === 0) {
    limits.bytes.copyWithin(0, LAYOUT.rlimit.size / 2, LAYOUT.rlimit.size)
    native().setrlimit(RLIMIT_MEMLOCK, limits.pointer)
  }
  limits.bytes.fill(0xff)
  return attempt(native().setrlimit(RLIMIT_MEMLOCK, limits.pointer), 'setrlimit')
}

/**
 * Locks these pages in memory when they are first accessed. Use it only for our own memory: V8's must not be locked.
 */
export function lockMemory(memory: NativeMemory): SysError | undefined {
  const { mlock2 } = native()
  if (mlock2 === undefined) return sysError(Errno.ENOSYS, 'mlock2')
  return attempt(mlock2(memory.pointer, memory.bytes.length, MLOCK_ONFAULT), 'mlock2')
}

/**
 * Takes the POSIX record lock on a whole file that is open for writing. Returns false if another process holds it. The
 * lock lasts until the process closes any descriptor of that file.
 */
export function lockFile(fd: number): boolean {
  return setLock(fd, F_SETLK)
}

/**
 * Like `lockFile`, and in conflict with its lock, but owned by the descriptor: it also excludes other threads of this
 * process, and survives when the process closes another descriptor of the file.
 */
export function lockOpenFile(fd: number): boolean {
  try {
    return setLock(fd, F_OFD_SETLK)
  } catch (error) {
    // Fall back to a POSIX record lock, because some sandboxes lack open file description locks.
    if ((error as NodeJS.ErrnoException).code === 'EINVAL') return lockFile(fd)
    throw error
  }
}

/** Takes a shared lock on a file that is open for reading. False if `lockFile` or `lockOpenFile` holds it. */
export function shareFile(fd: number): boolean {
  return setLock(fd, F_SETLK, F_RDLCK)
}

function setLock(fd: number, command: number, type = F_WRLCK): boolean {
  const lock = new NativeMemory(LAYOUT.flock.size)
  lock.view.setInt16(LAYOUT.flock.type, type, true)
  if (native().fcntl(fd, command, lock.pointer) === 0) return true
  const reason = errno()
  if (reason === Errno.EAGAIN || reason === Errno.EACCES) return false
  throw sysError(reason, 'fcntl')
}

function attempt(result: number, syscall: string): SysError | undefined {
  try {
    checkResult(result, syscall)
    return undefined
  } catch (error) {
    return error as SysError
  }
}
