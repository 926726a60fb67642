// The operator's histories on the real storage code, over a simulated file system. Any byte or file may be damaged. The
// storage is asynchronous, so the event loop runs after each turn; the history still depends on its seed alone.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Timer } from '../../../src/connection/core/timers.js'
import { ConsensusCore } from '../../../src/replication/consensus/core.js'
import type { ReplicaId } from '../../../src/replication/consensus/replica-id.js'
import { ReplicaDirectory, type StoredCore } from '../../../src/replication/storage/directory.js'
import { createWithImage } from '../../../src/replication/storage/recovery.js'
import type { Prng } from '../../../src/sim/prng.js'
import { diskFaultHistory } from '../../../src/sim/replicas/operator/disk-faults.js'
import type { DiskFault, NodeDisk, RestoredLog } from '../../../src/sim/replicas/operator/node-disk.js'
import { TINY_STEP_BYTES } from '../../../src/sim/replicas/operator/plan.js'
import { type OperatorOptions, type OperatorResult, operatorHistory } from '../../../src/sim/replicas/operator/run.js'
import { SimulatedFiles } from './simulated-files.js'

const NAME = 'service'
/** All but the shortest logs are loaded in steps. */
const INLINE_BYTES = 1000
/** Share of turns in which a pending write finishes; the seed chooses for each disk. */
const SPEEDS = [1, 0.8, 0.5] as const
/** The clock of the storage runs five times as fast as that of the replicas, which keeps histories short. */
const MS_PER_TURN = 50
/** A slow disk completes a call after this many turns. */
const SLOW_TURNS = 30
const SICK_SETUPS = ['durable', 'device', 'locks', 'device', 'both sides'] as const

class StorageDisk implements NodeDisk {
  directory: ReplicaDirectory | undefined
  isInUse = false
  readonly #files = new SimulatedFiles()
  readonly #prng: Prng
  readonly #speed: number
  readonly #failed: (error: unknown) => void
  #restored: RestoredLog | undefined
  #core: StoredCore | undefined
  #fault: DiskFault | undefined
  #now = 0
  readonly #timers = new Map<() => void, number>()

  constructor(prng: Prng, restored: RestoredLog | undefined, failed: (error: unknown) => void) {
    this.#prng = prng
    this.#speed = prng.pick(SPEEDS)
    this.#restored = restored
    this.#failed = failed
  }

  open(self: ReplicaId): void {
    this.isInUse = true
    this.#open(self).catch((error: Error) => {
      if (error.message.includes('no space left')) this.#after(SLOW_TURNS * MS_PER_TURN, () => this.open(self))
      else this.#failed(error)
    })
  }

  #after(ms: number, act: () => void): Timer {
    this.#timers.set(act, this.#now + ms)
    const timer: Timer = { cancel: () => void this.#timers.delete(act), unref: () => timer }
    return timer
  }

  async #open(self: ReplicaId): Promise<void> {
    const restored = this.#restored
    this.#restored = undefined
    if (restored !== undefined)
      await createWithImage(this.#files.mount(true), { name: NAME, directoryId: self }, restored)
    const timers = { now: () => this.#now, after: (ms: number, act: () => void) => this.#after(ms, act) }
    const options = { timers, name: NAME, self, isSynced: true, replacesDamaged: true, inlineBytes: INLINE_BYTES }
    const directory = await ReplicaDirectory.open(this.#files.mount(), options)
    const attach = directory.attach.bind(directory)
    directory.attach = (core, listener) => {
      this.#core = core
      attach(core, listener)
    }
    this.directory = directory
  }

  work(): void {
    this.#now += MS_PER_TURN
    for (const [act, dueAt] of this.#timers) if (dueAt <= this.#now && this.#timers.delete(act)) act()
    if (this.#fault !== 'hung') this.#files.work(this.#prng, this.#speed, this.#fault === 'slow' ? SLOW_TURNS : 0)
  }

  setFault(fault: DiskFault | undefined): void {
    this.#fault = fault
    this.#files.isFull = fault === 'full'
    this.#files.failsAt = fault === 'failing' ? { call: 0, isForEver: true } : undefined
    // Otherwise the preallocated log would hide the fault for a long time.
    if (fault === 'full') this.compact()
  }

  compact(): void {
    if (this.directory !== undefined && this.#core instanceof ConsensusCore && this.#core.follows)
      this.#core.renewImage()
  }

  close(): void {
    this.directory?.close().then(() => this.crash(false), this.#failed)
    this.directory = undefined
  }

  crash(isPowerCut: boolean): void {
    this.#timers.clear()
    this.#core = undefined
    this.#files.crash(this.#prng, isPowerCut)
    this.directory = undefined
    this.isInUse = false
  }

  damage(): string {
    return this.#files.damage(this.#prng)
  }
}

export function runOnSickDisks(seed: number, tell?: OperatorOptions['tell']): Promise<OperatorResult> {
  const plan = {
    setup: SICK_SETUPS[seed % SICK_SETUPS.length]!,
    onDisk: [1, 2, 3, 4, 5, 6, 7],
    stepBytes: TINY_STEP_BYTES,
    usesDirectReports: seed % 2 === 1,
  }
  return runOnStorage(seed, { tell, plan, script: diskFaultHistory })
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

/** One history in the form that `runCampaign` takes. */
export function countedHistory(play: () => Promise<OperatorResult>): {
  counts: Record<string, number>
  run(): Promise<void>
} {
  const counts: Record<string, number> = {}
  const run = async (): Promise<void> => {
    const { answers, sights, fault } = await play()
    counts.writes = answers
    for (const sight of sights) counts[sight] = 1
    if (fault !== undefined) throw new Error(fault.replace(/^seed \d+: /, ''))
  }
  return { counts, run }
}
