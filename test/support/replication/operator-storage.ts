// The operator's histories on the real storage code, over a simulated file system. Any byte or file may be damaged. The
// storage is asynchronous, so the event loop runs after each turn; the history still depends on its seed alone.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { ReplicaId } from '../../../src/library/replication/consensus/replica-id.js'
import { ReplicaDirectory } from '../../../src/library/replication/storage/directory.js'
import { createWithImage } from '../../../src/library/replication/storage/recovery.js'
import type { Prng } from '../../../src/sim/prng.js'
import type { NodeDisk, RestoredLog } from '../../../src/sim/replicas/operator/node-disk.js'
import { type OperatorOptions, type OperatorResult, operatorHistory } from '../../../src/sim/replicas/operator/run.js'
import { SimulatedFiles } from './simulated-files.js'

const NAME = 'service'
/** Share of turns in which a pending write finishes; the seed chooses for each disk. */
const SPEEDS = [1, 0.8, 0.5] as const

class StorageDisk implements NodeDisk {
  directory: ReplicaDirectory | undefined
  isInUse = false
  readonly #files = new SimulatedFiles()
  readonly #prng: Prng
  readonly #speed: number
  readonly #failed: (error: unknown) => void
  #restored: RestoredLog | undefined

  constructor(prng: Prng, restored: RestoredLog | undefined, failed: (error: unknown) => void) {
    this.#prng = prng
    this.#speed = prng.pick(SPEEDS)
    this.#restored = restored
    this.#failed = failed
  }

  open(self: ReplicaId): void {
    this.isInUse = true
    this.#open(self).catch(this.#failed)
  }

  async #open(self: ReplicaId): Promise<void> {
    const restored = this.#restored
    this.#restored = undefined
    if (restored !== undefined)
      await createWithImage(this.#files.mount(true), { name: NAME, directoryId: self }, restored)
    const options = { name: NAME, self, isSynced: true, replacesDamaged: true }
    this.directory = await ReplicaDirectory.open(this.#files.mount(), options)
  }

  work(): void {
    this.#files.work(this.#prng, this.#speed)
  }

  close(): void {
    this.directory?.close().then(() => {
      this.isInUse = false
    }, this.#failed)
    this.directory = undefined
  }

  crash(isPowerCut: boolean): void {
    this.#files.crash(this.#prng, isPowerCut)
    this.directory = undefined
    this.isInUse = false
  }

  damage(): string {
    return this.#files.damage(this.#prng)
  }
}

export async function runOnStorage(seed: number, options: OperatorOptions = {}): Promise<OperatorResult> {
  const errors: unknown[] = []
  const history = operatorHistory(seed, {
    ...options,
    createDisk: (prng, restored) => new StorageDisk(prng, restored, error => errors.push(error)),
  })
  for (;;) {
    const { done, value } = history.next()
    if (done) return value
    await nextTurn()
    if (errors.length > 0) throw new Error(`seed ${seed}: the storage has failed`, { cause: errors[0] })
  }
}
