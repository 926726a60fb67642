// The disks of all nodes in one history: their kind, the directory that each replica uses, and their failures. Input:
// replica starts and crashes. Output: directories. It has its own random stream, so histories without disks are
// unaffected.

import type { ConsensusCore } from '../../replication/consensus/core.js'
import { type ReplicaId, sameReplica } from '../../replication/consensus/replica-id.js'
import { majorityOf } from '../../replication/consensus/voters.js'
import { Prng } from '../prng.js'
import { SimDirectory } from './disk.js'

/** The storage modes. With `files`, replicas write to disk but do not wait for the writes. */
const KINDS = ['no disks', 'no disks', 'files', 'durable', 'durable'] as const
/**
 * The possible probabilities that a restarting replica loses its data directory and gets another. The seed selects one.
 */
const LOSS_RATES = [0, 0, 0.05, 0.3] as const
/**
 * The only node that may lose data directories and run several replicas. Two such nodes would be a majority of three.
 */
const CARELESS_NODE = 2
/** The possible probabilities that a disk completes writes in one simulation turn. */
const SPEEDS = [0.9, 0.3] as const
const WRITES_AT_ONCE = 10
/** The probabilities per disk turn of a failure and of a repair. */
const FAILURES = 0.002
const REPAIRS = 0.1
/** The probability of a power cut in each step. */
const POWER_CUTS = 0.002

export class SimDisks {
  readonly kind: (typeof KINDS)[number]
  readonly #prng: Prng
  readonly #lossRate: number
  readonly #speed: number
  readonly #directories: SimDirectory[] = []

  constructor(seed: number) {
    this.#prng = new Prng(seed, 'disks')
    this.kind = this.#prng.pick(KINDS)
    this.#lossRate = this.#prng.pick(LOSS_RATES)
    this.#speed = this.#prng.pick(SPEEDS)
  }

  get isPowerCut(): boolean {
    return this.kind !== 'no disks' && this.#prng.chance(POWER_CUTS)
  }

  /** How many replicas a node may have. */
  limit(node: number, most: number): number {
    return this.kind === 'durable' && !this.#isCareless(node) ? 1 : most
  }

  /** Selects an existing or new directory for a starting replica. */
  open(replica: ReplicaId): { readonly directory?: SimDirectory; readonly isDurable?: boolean } {
    if (this.kind === 'no disks') return {}
    const free = this.#directories.filter(({ directoryId, isFree }) => directoryId.nodeId === replica.nodeId && isFree)
    const isLost = this.#isCareless(replica.nodeId) && this.#prng.chance(this.#lossRate)
    let directory = isLost && this.#prng.chance(0.5) ? undefined : isLost ? free.at(-1) : free[0]
    if (directory === undefined) {
      directory = new SimDirectory(replica)
      this.#directories.push(directory)
    }
    return { directory, isDurable: this.kind === 'durable' }
  }

  #isCareless(node: number): boolean {
    return node === CARELESS_NODE && this.#lossRate > 0
  }

  close(directory: SimDirectory | undefined): void {
    if (directory === undefined) return
    directory.write(this.#prng.int(directory.waiting + 1))
    directory.close()
  }

  write(directory: SimDirectory | undefined): void {
    if (directory === undefined || !this.#prng.chance(this.#speed)) return
    if (directory.isBroken) {
      if (this.#prng.chance(REPAIRS)) directory.repair()
    } else if (this.#prng.chance(FAILURES)) directory.fail()
    else directory.write(1 + this.#prng.int(WRITES_AT_ONCE))
  }

  /** Whether a lost directory has left fewer than a majority of this log's voting directories in use. */
  areLost({ kernel }: ConsensusCore, programs: readonly { readonly directory: SimDirectory | undefined }[]): boolean {
    if (this.#lossRate === 0) return false
    const { voters, directoryIds } = kernel.log
    const isThere = (directoryId: ReplicaId) =>
      programs.some(({ directory }) => directory !== undefined && sameReplica(directory.directoryId, directoryId))
    const counting = directoryIds.filter(directoryId => voters.includes(directoryId.nodeId) && isThere(directoryId))
    return counting.length < majorityOf(voters)
  }
}
