// The disk of a replica: its directory while a process runs, what that process leaves to the next one, and what may
// happen to the directory in between.

import type { LogBound } from '../../../../src/replication/consensus/journal.js'
import type { ReplicaId } from '../../../../src/replication/consensus/replica-id.js'
import { decodeHistory } from '../../../../src/replication/consensus/stored-history.js'
import { compareLogs, NO_TERM, type Term } from '../../../../src/replication/consensus/term.js'
import type { StateDirectory } from '../../../../src/replication/majority/replica.js'
import { restoredImage } from '../../../../src/replication/majority/restored.js'
import type { SimDirectory } from '../../../../src/sim/replicas/disk.js'
import { privateMember, type ReplicaCode } from './code.js'
import type { DiskChange } from './inputs.js'

/** The only command in a backup. */
export const BACKED_UP = 'Z'
const RESTORED_AT = 1000

/** What a process leaves to the next one. */
export interface Remains {
  readonly starts: number
  /** Undefined stands for an empty directory. */
  readonly disk: object | undefined
  /** The commit index, after a clean shutdown. */
  readonly committed?: number
  /** A directory that is not in use. */
  readonly spare?: object | undefined
  /** What the next process with a directory finds. */
  readonly change?: DiskChange | undefined
  /** The end of a batch that damage has made unreadable. */
  readonly unreadable?: LogBound | undefined
}

export function changeDisk(remains: Remains, change: DiskChange): Remains {
  const { starts, disk, spare } = remains
  switch (change) {
    case 'swap':
      return { starts, disk: spare, spare: disk }
    case 'copy':
      return { ...remains, spare: disk }
    case 'put back':
      return { starts, disk: spare }
    case 'damage batch':
      return { ...remains, committed: 0, change: remains.change ?? change }
    default:
      return { starts, disk: undefined, spare, change }
  }
}

function endOf({ lastEntry, image }: SimDirectory): LogBound {
  if (lastEntry !== undefined) return { term: lastEntry.entry.term, length: lastEntry.index }
  return image === undefined ? { term: NO_TERM, length: 0 } : decodeHistory(image.history).point
}

/** They are a part of the files, so that copies and hashes have them. */
interface CleanStopFields {
  /** What the running process wants to record. */
  cleanStop?: { readonly log: number; readonly length: number }
  hasStoppedCleanly?: true
}

export class ProcessDisk {
  readonly files: SimDirectory & CleanStopFields
  readonly #committed: number
  readonly #isDamaged: boolean
  #unreadable: LogBound | undefined
  #owner: Parameters<StateDirectory['attach']>[1] | undefined
  #fault: 'failure' | 'hang' | undefined

  /** `creator` names the directory if it is new. */
  constructor(code: ReplicaCode, creator: ReplicaId, { disk, committed = 0, change, unreadable }: Remains) {
    const backup = change === 'restore' ? restoredImage(Buffer.from(`${BACKED_UP} `), RESTORED_AT) : undefined
    this.files = Object.assign(new code.SimDirectory(creator, backup), structuredClone(disk))
    this.#committed = committed
    this.#isDamaged = change === 'damage files'
    const end = change === 'damage batch' ? endOf(this.files) : undefined
    this.#unreadable = end !== undefined && this.files.dropLastBatch().length > 0 ? (unreadable ?? end) : unreadable
  }

  /** Without `knowsCleanStops`, it is that of an older release, which leaves such a record as it is. */
  directory(isSynced: boolean, knowsCleanStops: boolean, onKept: () => void): StateDirectory {
    const { files } = this
    const hasStoppedCleanly = knowsCleanStops && files.hasStoppedCleanly === true
    if (hasStoppedCleanly) delete files.hasStoppedCleanly
    let core: Parameters<SimDirectory['open']>[0]
    const damage = { isDamaged: this.#isDamaged, unreadable: this.#unreadable }
    return {
      directoryId: files.directoryId,
      isSynced,
      attach: (attached, owner) => {
        core = attached
        this.#owner = owner
      },
      takeFound: () => ({ saved: { ...files.open(core), committed: this.#committed, hasStoppedCleanly, ...damage } }),
      markCleanStop: (log, length) => {
        if (knowsCleanStops) files.cleanStop = { log, length }
      },
      promise: term => files.promise(term),
      markDiverged: hasDiverged => files.markDiverged(hasDiverged),
      keepReplaced: onKept,
      append: stored => files.append(stored),
      startImage: (log, length) => files.startImage(log, length),
    }
  }

  get hasPromises(): boolean {
    return this.#fault === undefined && privateMember<unknown[]>(this.files, 'promises').length > 0
  }

  get hasWrites(): boolean {
    return this.#fault === undefined && this.files.waiting > 0
  }

  /** Completes writes, and returns what the disk then has. */
  write(count: number, withPromises: boolean): { readonly promised: Term; readonly end: LogBound } {
    this.files.write(count, withPromises)
    const end = endOf(this.files)
    if (this.#unreadable !== undefined && compareLogs(end, this.#unreadable) >= 0) this.#unreadable = undefined
    return { promised: privateMember<Term>(this.files, 'promised'), end }
  }

  /** Writes fail from now on, as on a full volume. */
  fail(): void {
    this.#fault = 'failure'
    this.files.fail()
  }

  /** No write completes from now on, and the replica has noticed that. */
  hang(): void {
    this.#fault = 'hang'
    this.#owner!.diskStalled?.(new Error('the disk hangs'))
  }

  repair(): void {
    if (this.#fault === 'failure') this.files.repair()
    else this.#owner!.diskStalled?.(undefined)
    this.#fault = undefined
  }

  /** Pending writes are lost, unless the process closes a healthy disk, and passes its commit index. */
  close(committed: number | undefined): Omit<Remains, 'starts'> {
    const isClean = committed !== undefined && this.#fault === undefined
    if (isClean) this.write(Number.POSITIVE_INFINITY, true)
    const { cleanStop } = this.files
    const stored = privateMember<{ log: number; length: number }>(this.files, 'current')
    if (isClean && cleanStop?.log === stored.log && cleanStop.length <= stored.length)
      this.files.hasStoppedCleanly = true
    delete this.files.cleanStop
    this.files.close()
    return {
      disk: structuredClone({ ...this.files }),
      committed: isClean ? committed : 0,
      change: this.#isDamaged && this.files.image === undefined ? 'damage files' : undefined,
      unreadable: this.#unreadable,
    }
  }
}
