// Watches the work on a node's marker and folder that comes before or beside its replicas, whose own files have a
// DiskWatch. In: the work. Out: its result, or a warning and then an error. A disk that hangs never counts as empty.

import { CsError } from '../../base/cs-errors.js'
import { hostDisk } from '../../base/sys/disk.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { DISK_WARNING_INTERVAL_MS } from '../../replication/storage/disk-watch.js'

/** Time is counted in ticks of a second, so that a pause of the process counts as one. */
const TICK_MS = 1000
const WARNING_TICKS = 4
const START_TICKS = 30

/** All replicas of a cluster wait for the same folder. */
const warnedAt = new WeakMap<ClusterHandle['context'], number>()

/** For the start of a node, which the application cannot cancel. Rejects if the disk hangs for 30 s. */
export function awaitFolderAtStart<T>(path: string, work: Promise<T>, warn?: (message: string) => void): Promise<T> {
  return watch(path, work, warn, ticks => ticks >= START_TICKS)
}

/** Rejects if the disk hangs and the cluster is closed. */
export function awaitFolder<T>({ context }: ClusterHandle, path: string, work: Promise<T>): Promise<T> {
  const warn = (message: string): void => {
    const now = context.timers.now()
    if (now < (warnedAt.get(context) ?? Number.NEGATIVE_INFINITY) + DISK_WARNING_INTERVAL_MS) return
    warnedAt.set(context, now)
    context.log('warning', message)
  }
  return watch(path, work, warn, ticks => ticks >= WARNING_TICKS && context.departure.isClosed)
}

function watch<T>(
  path: string,
  work: Promise<T>,
  warn: ((message: string) => void) | undefined,
  givesUp: (ticks: number) => boolean,
): Promise<T> {
  let ticks = 0
  let timer: NodeJS.Timeout | undefined
  return new Promise<T>((resolve, reject) => {
    timer = setInterval(() => {
      if (++ticks === WARNING_TICKS) warn?.(`The disk of ${path} is slow: I/O has been pending for ${ticks} s.`)
      if (!givesUp(ticks)) return
      hostDisk.abandon()
      reject(new ReplicaFilesError(CsError.TIMEOUT, `${path} cannot be used: the disk hangs`))
    }, TICK_MS).unref()
    work.then(resolve, reject)
  }).finally(() => clearInterval(timer))
}
