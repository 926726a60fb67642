// The stepwise operations of one process, spread over turns. Input: the replica's requests for steps, snapshots and
// images, and faults. Output: which fault has hit which operation, and a violation if a snapshot stays open.

import { chunksOf, type SnapshotView, viewOf, viewOfChunks } from '../../../connection/codecs/snapshot-view.js'
import type { MajorityReplica, StateDirectory } from '../../../replication/majority/replica.js'
import type { OperatorChecker } from './checker.js'

type Activity = MajorityReplica<unknown>['activity']
type Replica = Pick<MajorityReplica<unknown>, 'activity' | 'openTransfers'>
type ImageWrite = 'compacting' | 'writing a new log' | 'rewriting'
type Fault = 'crash' | 'ring change' | 'disk error'

/** Spaces make a snapshot long enough for several steps. */
const PADDING = new Uint8Array(8).fill(0x20)
const PADDING_STEPS = 6
/** Steps without output make the storage and the donor continue in a later turn. */
const EMPTY_STEPS = Array.from({ length: 20 }, () => new Uint8Array())
const STEPS_PER_TURN = 2

export class SimSteps {
  readonly #checker: OperatorChecker
  readonly #replica: () => Replica | undefined
  readonly #images = new Map<SnapshotView, ImageWrite>()
  /** A disk error closes the views before it is reported. */
  #imagesBefore: readonly ImageWrite[] = []
  #hasDiskError = false
  #openViews = 0
  #step: (() => boolean) | undefined

  constructor(checker: OperatorChecker, directory: StateDirectory | undefined, replica: () => Replica | undefined) {
    this.#checker = checker
    this.#replica = replica
    if (directory !== undefined) this.#watchImages(directory)
  }

  #watchImages(directory: StateDirectory): void {
    const startImage = directory.startImage.bind(directory)
    let lastLog = 0
    directory.startImage = (log, length) => {
      const kind = log === lastLog ? 'compacting' : this.#hasDiskError ? 'rewriting' : 'writing a new log'
      const finish = startImage(log, length)
      lastLog = log
      return ({ history, state }) => {
        const view = viewOf(state)
        this.#images.set(view, kind)
        const release = (): void => {
          view.close()
          this.#images.delete(view)
        }
        finish({ history, state: viewOfChunks(view.byteLength, chunksOf(view), release) })
      }
    }
  }

  openView(snapshot: Uint8Array): SnapshotView {
    const chunks = [snapshot, ...EMPTY_STEPS, ...Array.from({ length: PADDING_STEPS }, () => PADDING)]
    this.#openViews++
    return viewOfChunks(snapshot.length + PADDING_STEPS * PADDING.length, chunks.values(), () => this.#openViews--)
  }

  run(step: () => boolean): void {
    this.#step = step
  }

  turn(): void {
    for (let i = 0; i < STEPS_PER_TURN; i++) if (!this.#step?.()) this.#step = undefined
    this.#imagesBefore = [...this.#images.values()]
    const inUse = this.#images.size + (this.#replica()?.openTransfers ?? 0)
    if (this.#openViews > inUse) this.#checker.violated('a snapshot stays open')
  }

  has(operation: Activity | ImageWrite): boolean {
    return [this.#replica()?.activity, ...this.#images.values()].includes(operation)
  }

  diskTroubled(error: Error | undefined): void {
    this.#hasDiskError = error !== undefined
    if (this.#hasDiskError) this.hit('disk error', this.#imagesBefore)
  }

  hit(fault: Fault, images: Iterable<ImageWrite> = this.#images.values()): void {
    for (const operation of [this.#replica()?.activity, ...images]) {
      if (operation !== undefined) this.#checker.sights.add(`${fault} while ${operation}`)
    }
  }
}
