// One replica's view of its node's disk. Writes complete asynchronously, and those pending when the replica exits are
// lost. Input: the core's writes. Output: notifications of how much is on disk.

import type { ImageSource, SavedReplica, StoredEntry } from '../../replication/consensus/journal.js'
import type { ReplicaId } from '../../replication/consensus/replica-id.js'
import type { Term } from '../../replication/consensus/term.js'
import type { StateDirectory } from '../../replication/majority/replica.js'
import type { SimHost } from '../host.js'
import type { SimDirectory } from '../replicas/disk.js'
import type { WorkloadContext } from './types.js'

export class ReplicaDisk implements StateDirectory {
  readonly isSynced = true
  readonly #context: WorkloadContext
  readonly #host: SimHost
  readonly #directory: SimDirectory
  readonly #writeMs: number
  #saved: SavedReplica | undefined
  #wake: () => void = () => {}
  #isWriting = false
  #isClosed = false

  constructor(context: WorkloadContext, host: SimHost, directory: SimDirectory, writeMs: number) {
    this.#context = context
    this.#host = host
    this.#directory = directory
    this.#writeMs = writeMs
  }

  get directoryId(): ReplicaId {
    return this.#directory.directoryId
  }

  /** Whether all writes have reached the disk. */
  get isIdle(): boolean {
    return !this.#isWriting
  }

  attach(...[core, listener]: Parameters<StateDirectory['attach']>): void {
    this.#saved = this.#directory.open(core)
    this.#wake = () => listener.wake()
  }

  takeFound(): { readonly saved: SavedReplica } | undefined {
    return this.#saved === undefined ? undefined : { saved: this.#saved }
  }

  close(): void {
    this.#isClosed = true
    this.#directory.close()
  }

  append(stored: StoredEntry): void {
    this.#directory.append(stored)
    this.#write()
  }

  startImage(log: number, length: number): (image: ImageSource) => void {
    const finish = this.#directory.startImage(log, length)
    return image => {
      finish(image)
      this.#write()
    }
  }

  promise(term: Term): void {
    this.#directory.promise(term)
    this.#write()
  }

  #write(): void {
    if (this.#isWriting) return
    this.#isWriting = true
    this.#writeLater(this.#host.now)
  }

  /** Completes all pending writes in one batch after a random delay. */
  #writeLater(now: number): void {
    const { prng, queue } = this.#context
    queue.pushAction(now + prng.exponential(this.#writeMs), at => {
      if (this.#isClosed) return
      if (this.#host.state !== 'running') {
        this.#writeLater(at)
        return
      }
      this.#isWriting = false
      this.#host.advance(at)
      this.#directory.write(Number.POSITIVE_INFINITY)
      this.#wake()
      this.#host.touched()
    })
  }
}
