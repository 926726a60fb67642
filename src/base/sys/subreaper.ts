// System calls for supervising descendants that Node.js lacks. In: process ids and a limit. Out: orphans become
// children of this process, and are reaped. All functions throw if the C library cannot be called.

import { bindFunctions, checkResult } from './native.js'

const PR_SET_CHILD_SUBREAPER = 36
const RLIMIT_LOCKS = 10
const P_ALL = 0
const WNOHANG = 1
const WEXITED = 4
const WNOWAIT = 0x1000000
const SIGINFO_WORDS = 32

interface ReaperFunctions {
  prctl(option: number, argument: number): number
  waitid(type: number, id: number, info: Int32Array, options: number): number
  waitpid(pid: number, status: null, options: number): number
  prlimit(pid: number, resource: number, limits: BigUint64Array | null, previous: BigUint64Array | null): number
}

let functions: ReaperFunctions | undefined

function libc(): ReaperFunctions {
  functions ??= bindFunctions<ReaperFunctions>(null, {
    prctl: ['int', ['int', 'long']],
    waitid: ['int', ['int', 'int', 'void *', 'int']],
    waitpid: ['int', ['int', 'void *', 'int']],
    prlimit: ['int', ['int', 'int', 'void *', 'void *']],
  })
  return functions
}

export function becomeSubreaper(): void {
  checkResult(libc().prctl(PR_SET_CHILD_SUBREAPER, 1), 'prctl')
}

export function hasZombieChild(): boolean {
  const info = new Int32Array(SIGINFO_WORDS)
  return libc().waitid(P_ALL, 0, info, WEXITED | WNOHANG | WNOWAIT) === 0 && info[0] !== 0
}

/** Never call this for a child that Node.js has spawned, which would then emit no `exit` event. */
export function reapOrphan(pid: number): void {
  libc().waitpid(pid, null, WNOHANG)
}

/** Gives another process this one's limit on file locks. Does nothing if it has exited, or without permission. */
export function copyFileLockLimit(pid: number): void {
  libc().prlimit(pid, RLIMIT_LOCKS, ownFileLockLimits(), null)
}

function ownFileLockLimits(): BigUint64Array {
  const limits = new BigUint64Array(2)
  checkResult(libc().prlimit(0, RLIMIT_LOCKS, null, limits), 'prlimit')
  return limits
}

/** Sets the soft limit on file locks, which Linux does not enforce. Returns the previous one. */
export function swapFileLockLimit(limit: bigint): bigint {
  const limits = ownFileLockLimits()
  checkResult(libc().prlimit(0, RLIMIT_LOCKS, BigUint64Array.of(limit, limits[1]!), null), 'prlimit')
  return limits[0]!
}
