// The disks of all nodes in one history: of which kind they are, who writes where, what goes wrong with them. In:
// replicas that start and die. Out: directories. Has chance of its own: without disks, a history stays as it was.

import type { ConsensusCore } from '../../library/replication/consensus/core.js'
import { type ReplicaId, sameReplica } from '../../library/replication/consensus/replica-id.js'
import { majorityOf } from '../../library/replication/consensus/voters.js'
import { Prng } from '../prng.js'
import { SimDirectory } from './disk.js'

/** `files`: replicas write, and do not wait for it. */
const KINDS = ['no disks', 'no disks', 'files', 'durable', 'durable'] as const
/** Share of starts in another directory than the last one; the seed chooses. */
const LOSS_RATES = [0, 0, 0.05, 0.3] as const
/** The node to which that happens, and which then may have several replicas. Two nodes would be a majority of three. */
const CARELESS_NODE = 2
/** Share of a replica's turns in which its disk gets on. */
const SPEEDS = [0.9, 0.3] as const
const WRITES_AT_ONCE = 10
/** Share of a disk's turns in which it stops working, and in which it works again. */
const FAILURES = 0.002
const REPAIRS = 0.1
/** Share of steps. */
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

  /** For a replica that starts: a directory that its node has, or a new one. */
  open(replica: ReplicaId): { readonly directory?: SimDirectory; readonly isDurable?: boolean } {
    if (this.kind === 'no disks') return {}
    const free = this.#directories.filter(({ home, isFree }) => home.nodeId === replica.nodeId && isFree)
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

  /** Fewer than a majority of the directories that count in this log are in use, because one was lost. */
  areLost({ memory }: ConsensusCore, programs: readonly { readonly directory: SimDirectory | undefined }[]): boolean {
    if (this.#lossRate === 0) return false
    const { voters, homes } = memory.log
    const isThere = (home: ReplicaId) =>
      programs.some(({ directory }) => directory !== undefined && sameReplica(directory.home, home))
    const counting = homes.filter(home => voters.includes(home.nodeId) && isThere(home))
    return counting.length < majorityOf(voters)
  }
}
