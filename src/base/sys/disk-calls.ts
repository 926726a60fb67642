// A call of the file system, and how many may run at once. disk-threads.ts and disk-pool.ts both make such calls.

/** A hung volume blocks at most this many threads, and leaves the rest to other volumes. */
const THREADS_PER_VOLUME = 4
/** In addition: one for a log, and one for its election. */
const URGENT_THREADS_PER_VOLUME = 2
export const DISK_THREADS_MAX = 12

export interface DiskLane {
  readonly volume: string
  /** Leases depend on the call, so on a slow disk it does not wait for the other calls of its volume. */
  readonly isUrgent?: boolean | undefined
}

export interface DiskCall extends DiskLane {
  /** A function of node:fs without `Sync`, and its arguments. `read` and `write` take descriptor, length and offset. */
  readonly request: readonly [string, ...unknown[]]
  /** The source of a write, or the target of a read. */
  readonly bytes?: Uint8Array | undefined
  /** The call may take long on a healthy disk, so it leaves the first thread to the logs. */
  readonly isBulk?: boolean
  /** The descriptor on which the call acts. */
  readonly fd?: number
}

export interface PendingCall {
  readonly call: DiskCall
  readonly resolve: (result: unknown) => void
  readonly reject: (error: Error) => void
  isAbandoned: boolean
}

export interface DiskRunner {
  run(call: DiskCall): Promise<unknown>
  /** The pending calls of this volume no longer keep the process alive. */
  abandon(volume: string): void
  /** True while a thread is inside an abandoned call. */
  readonly isStuck: boolean
}

/** False if the calls that are running already have all threads of this call's volume. */
export function mayTakeThread(
  { volume, isBulk, isUrgent }: DiskCall,
  running: readonly (PendingCall | undefined)[],
): boolean {
  const busy = running.filter(other => other?.call.volume === volume && !other.call.isUrgent === !isUrgent)
  return busy.length < (isUrgent ? URGENT_THREADS_PER_VOLUME : THREADS_PER_VOLUME) - (isBulk ? 1 : 0)
}
