// Keeps the files of a replaced log that may have acknowledged writes which no other replica has. In: a request from
// the core, the manifests before and after the replacement, and the free space. Out: renames, and log messages.
//
// The old manifest is copied to `kept-N-pending` before the new one is written. The files are then renamed, the copy
// last, so a start after a crash can complete the set. No data is copied, and sets are dropped when space is short.

import type { KeepReason } from '../consensus/journal.js'
import { Damage } from './damage.js'
import {
  EXPENDABLE_FILE,
  keptFile,
  keptNumber,
  keptSet,
  listedFiles,
  MANIFEST_FILE,
  PENDING_FILE,
} from './file-names.js'
import { isNearlyFull, isOutOfSpace, type StorageFiles, writeFile } from './files.js'
import { MirroredRecord } from './mirrored-record.js'
import { MANIFEST, type Manifest } from './records.js'
import type { VolumeFiles } from './volume-files.js'

export const KEPT_SETS_MAX = 3

const REASONS: Record<KeepReason, string> = {
  discarded: 'has acknowledged writes that the other nodes lack',
  uncompared: 'could not be verified against that of the other nodes, and may have writes that they lack',
  outvoted: 'differs from that of a majority',
  disputed: 'differs from that of another replica, and may have effects of commands that the other lacks',
}
const NO_SPACE = 'the volume is short of space'

export interface KeptFilesOptions {
  readonly name: string
  readonly space?: VolumeFiles | undefined
  /** An alert must be seen even by an application that has no logger. */
  readonly log?: (level: 'error' | 'warning' | 'notice', message: string, isAlert?: boolean) => void
}

interface PendingSet {
  readonly number: number
  readonly names: readonly string[]
}

export class KeptFiles {
  readonly #files: StorageFiles
  readonly #options: KeptFilesOptions
  #request: { readonly reason: KeepReason; readonly lastNumber: number; readonly isExpendable: boolean } | undefined
  #pending: PendingSet | undefined
  /** The numbers of the complete sets, oldest first. */
  #sets: readonly number[] = []
  #trimming: Promise<void> | undefined

  constructor(files: StorageFiles, options: KeptFilesOptions) {
    this.#files = files
    this.#options = options
  }

  get isEmpty(): boolean {
    return this.#sets.length === 0
  }

  /** True if this image belongs to a log that is still to be kept. */
  isRequestedFor(imageNumber: number): boolean {
    return this.#request !== undefined && imageNumber <= this.#request.lastNumber
  }

  /** Completes or undoes what a crash has interrupted. Call it before unlisted files are removed. */
  async recover(names: readonly string[], current: Manifest): Promise<void> {
    const numbers = new Set(names.flatMap(name => keptNumber(name) ?? []))
    for (const number of [...numbers].sort((a, b) => a - b)) {
      if (names.includes(keptFile(number, MANIFEST_FILE))) this.#sets = [...this.#sets, number]
      else {
        const old = names.includes(keptFile(number, PENDING_FILE)) ? await this.#readPending(number) : undefined
        if (old === undefined || old.some(name => listedFiles(current).includes(name))) await this.#remove(number)
        else await this.#complete({ number, names: old })
      }
    }
    if (this.#sets.length === 0) return
    const sets = this.#sets.map(keptSet).join(', ')
    this.#options.log?.('notice', `${this.#files.path} has the files of replaced states: ${sets}.`)
  }

  async #readPending(number: number): Promise<readonly string[] | undefined> {
    try {
      return listedFiles((await MirroredRecord.read(this.#files, keptFile(number, PENDING_FILE), MANIFEST)).found)
    } catch (error) {
      if (error instanceof Damage) return undefined
      throw error
    }
  }

  /** Keeps the files that are replaced by the first image with a number above `lastNumber`. */
  request(reason: KeepReason, lastNumber: number, isExpendable: boolean): void {
    this.#request ??= { reason, lastNumber, isExpendable }
  }

  /** True for a file that no manifest may list any more, and that must not be removed. */
  needs(name: string): boolean {
    return this.#pending?.names.includes(name) ?? false
  }

  /** Calls `list`, which replaces the manifest `old` with that of a new image. After a disk error, call it again. */
  async replace(old: Manifest, imageNumber: number, list: () => Promise<void>): Promise<void> {
    if (this.#request === undefined || this.isRequestedFor(imageNumber)) return list()
    await this.#trimming
    this.#pending ??= await this.#prepare(old)
    await list()
    if (this.#pending !== undefined) await this.#complete(this.#pending)
    this.#pending = undefined
    this.#request = undefined
  }

  async #prepare(old: Manifest): Promise<PendingSet | undefined> {
    const number = (this.#sets.at(-1) ?? 0) + 1
    if (old.state === 0) return this.#giveUp(number, 'it was never stored')
    if (await isNearlyFull(this.#files)) return this.#giveUp(number, NO_SPACE)
    try {
      await MirroredRecord.create(this.#files, keptFile(number, PENDING_FILE), MANIFEST, old)
      if (this.#request!.isExpendable) await writeFile(this.#files, keptFile(number, EXPENDABLE_FILE), [])
      await this.#files.syncNames()
    } catch (error) {
      if (isOutOfSpace(error)) return this.#giveUp(number, NO_SPACE)
      throw error
    }
    return { number, names: listedFiles(old) }
  }

  async #complete({ number, names }: PendingSet): Promise<void> {
    const files = this.#files
    const present = await files.list()
    const left = names.filter(name => !present.includes(keptFile(number, name)))
    if (!left.every(name => present.includes(name))) return this.#giveUp(number, 'its files were already removed')
    try {
      for (const name of left) await files.rename(name, keptFile(number, name))
      await files.syncNames()
      // A rename that has reported an error may have happened.
      if (present.includes(keptFile(number, PENDING_FILE)))
        await files.rename(keptFile(number, PENDING_FILE), keptFile(number, MANIFEST_FILE))
    } catch (error) {
      if (isOutOfSpace(error)) return this.#giveUp(number, NO_SPACE)
      throw error
    }
    this.#sets = [...this.#sets, number]
    const path = `${files.path}/${keptSet(number)}`
    const advice = 'To export them, see "A state was replaced" in docs/how-to/repair.md.'
    this.#options.log?.('warning', `${this.#subject} Its files are kept as ${path}-*. ${advice}`, true)
  }

  get #subject(): string {
    const reason = this.#request === undefined ? '' : ` ${REASONS[this.#request.reason]}. It`
    return `The previous state of the replica '${this.#options.name}'${reason} was replaced.`
  }

  async #giveUp(number: number, cause: string): Promise<undefined> {
    this.#options.log?.('error', `${this.#subject} It cannot be kept in ${this.#files.path}, because ${cause}.`, true)
    await this.#remove(number)
    return undefined
  }

  /**
   * Drops the oldest sets, expendable ones first, while there are too many, or space is short. A directory without a
   * shared volume needs `neededBytes` of free space.
   */
  trim(neededBytes = 0): void {
    if (!this.isEmpty) this.#start(() => this.#lacksSpace(neededBytes))
  }

  /** A write has found the volume or a quota full. */
  dropAll(): void {
    if (!this.isEmpty) this.#start(async () => true)
  }

  /** Defined while sets are being dropped. */
  get trimming(): Promise<void> | undefined {
    return this.#trimming
  }

  #start(lacksSpace: () => Promise<boolean>): void {
    this.#trimming ??= this.#trim(lacksSpace)
      .catch(({ message }: Error) =>
        this.#options.log?.('warning', `Cannot remove kept files from ${this.#files.path}: ${message}`),
      )
      .finally(() => {
        this.#trimming = undefined
      })
  }

  async #trim(lacksSpace: () => Promise<boolean>): Promise<void> {
    while (this.#sets.length > 0) {
      const isSurplus = this.#sets.length > KEPT_SETS_MAX
      if (!isSurplus && !(await lacksSpace())) return
      // The operator may have deleted some.
      const known = this.#sets
      const names = await this.#files.list()
      const deleted = known.filter(number => !names.some(name => keptNumber(name) === number))
      const next = known.find(number => names.includes(keptFile(number, EXPENDABLE_FILE))) ?? known[0]!
      if (deleted.length > 0) this.#sets = this.#sets.filter(number => !deleted.includes(number))
      else await this.#drop(next, isSurplus ? `only ${KEPT_SETS_MAX} are kept` : NO_SPACE)
    }
  }

  async #drop(number: number, cause: string): Promise<void> {
    this.#sets = this.#sets.filter(each => each !== number)
    const path = `${this.#files.path}/${keptSet(number)}`
    this.#options.log?.('warning', `The replaced state ${path}-* is deleted, because ${cause}.`, true)
    await this.#remove(number)
  }

  async #lacksSpace(neededBytes: number): Promise<boolean> {
    if (this.#options.space !== undefined) return this.#options.space.isShortOfSpace()
    const space = await this.#files.space().catch(() => undefined)
    return (Boolean(space?.totalBytes) && space!.freeBytes < neededBytes) || isNearlyFull(this.#files)
  }

  /** The manifest goes first, so that the next start removes what a crash has left. */
  async #remove(number: number): Promise<void> {
    const names = (await this.#files.list()).filter(name => keptNumber(name) === number)
    const manifest = keptFile(number, MANIFEST_FILE)
    if (names.includes(manifest)) await this.#files.remove(manifest).then(() => this.#files.syncNames())
    for (const name of names) if (name !== manifest) await this.#files.remove(name)
  }
}
