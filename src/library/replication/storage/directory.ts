// The directory of a replica, as its storage: entries go to a file, many at a time; when that has grown, an image of
// the state takes its place. Writes never hold up the caller. In: what the replica's core stores. Out: how far that is
// on disk; trouble with the disk, after which all is written again. The layout is in docs/replica-files.md.

import { CsError } from '../../../base/cs-errors.js'
import { ReplicaFilesError } from '../../core/errors.js'
import type { ReplicaImage, ReplicaStorage, StoredEntry } from '../consensus/journal.js'
import type { ReplicaId } from '../consensus/replica-id.js'
import type { Term } from '../consensus/term.js'
import type { StorageFile, StorageFiles } from './files.js'
import {
  type FoundFiles,
  IDENTITY_FILE,
  logFile,
  PROMISE_FILE,
  PROMISE_SLOTS,
  readFiles,
  stateFile,
} from './read-files.js'
import {
  encodeCommitted,
  encodeEntries,
  encodeIdentity,
  encodeImage,
  encodeLogStart,
  encodePromise,
  type Identity,
} from './records.js'

/** Of entries that are written at once. */
const BATCH_BYTES = 4 << 20
/** Of entries that wait for the disk. Beyond, it counts as one that does not work. */
const MAX_WAITING_BYTES = 64 << 20
/** Entries are worth an image when they are as large as the last one, and this large. */
const LEAST_LOG_BYTES = 16 << 20
/** Of an entry, beside its command. */
const ENTRY_BYTES = 64
/** Until all is written again after trouble. Twice as long after each time that it fails. */
const RETRY_MS = 2000
const MAX_RETRY_MS = 60_000

/** The replica's core, as far as its storage knows it. */
export interface StoredCore {
  stored(log: number, length: number): void
  promiseStored(term: Term): void
  renewImage(): void
  rewrite(): void
  storageFailed(): void
}

export interface DirectoryOptions {
  /** Of the state. */
  readonly name: string
  /** The replica that starts. */
  readonly self: ReplicaId
  /** Waits for the disk. */
  readonly isSynced: boolean
}

export interface DirectoryListener {
  /** The replica may have something new to send. */
  wake(): void
  /** The disk does not work. Undefined: it does again. */
  diskTroubled(error: Error | undefined): void
}

/** A new file of entries. */
interface Turn {
  readonly number: number
  readonly log: number
  readonly length: number
}

export class ReplicaDirectory implements ReplicaStorage {
  readonly home: ReplicaId
  readonly #files: StorageFiles
  /** Waits for the disk. */
  readonly isSynced: boolean
  #found: FoundFiles | undefined
  #core: StoredCore | undefined
  /** Of the core's first log: each core counts its own. */
  #firstLog = 0
  #listener: DirectoryListener | undefined

  /** Entries, and turns to other files, in order. */
  #queue: (StoredEntry | Turn)[] = []
  #waitingBytes = 0
  #committed = 0
  #isWriting = false
  #writing: Promise<void> = Promise.resolve()
  #file: StorageFile | undefined
  #fileBytes = 0
  #lastNumber: number
  /** How far the log has been written, and which one. */
  #written: Turn
  #lastLog = 0
  /** That of the last image, which alone counts. */
  #goodLog = 0
  #lastImage = 0
  /** Turns before this one were lost with the disk. */
  #firstNumber = 0
  #imageBytes = 0
  #isRenewing = false
  #loggedBytes = 0

  #promised: Term | undefined
  #promises: number
  #promising: Promise<void> | undefined
  #imaging: Promise<void> = Promise.resolve()

  #trouble: Error | undefined
  /** After trouble, until all is written again. */
  #isRecovering = false
  #retry: NodeJS.Timeout | undefined
  #retryMs = RETRY_MS
  #isClosed = false
  #closing: Promise<void> | undefined

  /** Throws a ReplicaFilesError when it is in use, damaged, of another state or node, or of a later release. */
  static async open(files: StorageFiles, options: DirectoryOptions): Promise<ReplicaDirectory> {
    if (!(await files.lock())) {
      throw new ReplicaFilesError(CsError.BUSY, `${files.path} is used by another replica that is running`)
    }
    try {
      const found = await readFiles(files)
      const identity = found.identity ?? { home: options.self, name: options.name }
      checkIdentity(files, identity, options)
      if (found.identity === undefined) await createIdentity(files, encodeIdentity(identity))
      await tidy(files, found, options.isSynced)
      return new ReplicaDirectory(files, options.isSynced, found, identity.home)
    } catch (error) {
      await files.unlock()
      throw error
    }
  }

  private constructor(files: StorageFiles, isSynced: boolean, found: FoundFiles, home: ReplicaId) {
    this.#files = files
    this.isSynced = isSynced
    this.#found = found
    this.home = home
    this.#promises = found.promises
    this.#lastNumber = found.lastNumber
    this.#written = this.#nextTurn(0, found.length)
    this.#queue.push(this.#written)
  }

  /** Files that an earlier replica could not finish. */
  get torn(): FoundFiles['torn'] {
    return this.#found?.torn ?? []
  }

  /** What an earlier replica has left. It may be large, so it is given once. */
  takeFound(): FoundFiles | undefined {
    const found = this.#found
    this.#found = undefined
    return found
  }

  /** To be called before anything is stored. Another core may take the place of the first. */
  attach(core: StoredCore, listener: DirectoryListener): void {
    if (this.#core !== undefined) this.#firstLog = this.#lastLog + 1
    this.#core = core
    this.#listener = listener
  }

  /** Writes what waits, and leaves the directory to others. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#retry)
    await this.#writing
    await this.#promising
    await this.#imaging
    await this.#writeCommitted().catch(() => {})
    await this.#closeFile()
    await this.#files.unlock()
  }

  /** Of use, but not needed. */
  async #writeCommitted(): Promise<void> {
    const { log, length } = this.#written
    if (log !== this.#goodLog || this.#trouble !== undefined || this.#committed > length) return
    await this.#file?.write(encodeCommitted(this.#committed), this.#fileBytes)
  }

  /** What counts was synced before. */
  async #closeFile(): Promise<void> {
    const file = this.#file
    this.#file = undefined
    await file?.close().catch(() => {})
  }

  // ReplicaStorage

  append(stored: StoredEntry): void {
    if (this.#isIdle) return
    this.#queue.push(stored)
    this.#waitingBytes += ENTRY_BYTES + stored.entry.data.length
    if (this.#waitingBytes > MAX_WAITING_BYTES) this.#fail(new Error('it is slower than the commands'))
    else this.#write()
  }

  startImage(log: number, length: number): (image: ReplicaImage) => void {
    this.#lastLog = this.#firstLog + log
    if (this.#isIdle) return () => {}
    const turn = this.#nextTurn(this.#lastLog, length)
    this.#queue.push(turn)
    this.#write()
    return image => {
      this.#imaging = this.#imaging.then(() => this.#writeImage(turn, image))
    }
  }

  committed(length: number): void {
    this.#committed = length
  }

  promise(term: Term): void {
    this.#promised = term
    this.#promising ??= this.#writePromises()
  }

  get #isIdle(): boolean {
    return this.#isClosed || this.#trouble !== undefined
  }

  #nextTurn(log: number, length: number): Turn {
    return { number: ++this.#lastNumber, log, length }
  }

  // Entries.

  #write(): void {
    if (this.#isWriting) return
    this.#isWriting = true
    this.#writing = this.#writeQueue()
      .catch(error => this.#fail(error))
      .finally(() => {
        this.#isWriting = false
      })
  }

  async #writeQueue(): Promise<void> {
    // What the replica stores in the same turn of the event loop is written at once.
    await undefined
    while (this.#queue.length > 0 && this.#trouble === undefined) {
      const next = this.#queue[0]!
      if ('entry' in next) await this.#writeEntries()
      else {
        this.#queue.shift()
        await this.#turnTo(next)
      }
      this.#report()
    }
  }

  async #turnTo(turn: Turn): Promise<void> {
    const { isSynced } = this
    await this.#closeFile()
    const file = await this.#files.open(logFile(turn.number))
    this.#file = file
    const start = encodeLogStart({ length: turn.length, isContinued: turn.log === this.#written.log, isSynced })
    await file.write(start, 0)
    if (isSynced) {
      await file.sync()
      await this.#files.syncNames()
    }
    this.#fileBytes = start.length
    this.#written = turn
  }

  async #writeEntries(): Promise<void> {
    const entries: StoredEntry[] = []
    let bytes = 0
    for (const next of this.#queue) {
      if (!('entry' in next) || bytes > BATCH_BYTES) break
      entries.push(next)
      bytes += ENTRY_BYTES + next.entry.data.length
    }
    this.#queue.splice(0, entries.length)
    this.#waitingBytes -= bytes
    const { isSynced } = this
    const block = encodeEntries({ syncedBytes: isSynced ? this.#fileBytes : 0, entries })
    await this.#file!.write(block, this.#fileBytes)
    if (isSynced) await this.#file!.sync()
    this.#fileBytes += block.length
    this.#loggedBytes += block.length
    this.#written = { ...this.#written, length: entries.at(-1)!.index }
    if (this.#loggedBytes > Math.max(LEAST_LOG_BYTES, this.#imageBytes) && !this.#isRenewing && !this.#isClosed) {
      this.#isRenewing = true
      this.#core?.renewImage()
    }
  }

  #report(): void {
    const { log, length } = this.#written
    if (log !== this.#goodLog || this.#trouble !== undefined || this.#isClosed) return
    this.#core?.stored(log - this.#firstLog, length)
    this.#listener?.wake()
  }

  // Images.

  async #writeImage(turn: Turn, image: ReplicaImage): Promise<void> {
    // A later one is there, or this one is of a time before the trouble.
    if (this.#trouble !== undefined || turn.number < Math.max(this.#lastImage, this.#firstNumber)) return
    const name = stateFile(turn.number)
    try {
      const bytes = await this.#writeWhole(name, encodeImage(turn.length, image))
      this.#imageBytes = bytes
      this.#goodLog = turn.log
      this.#lastImage = turn.number
      this.#report()
      if (this.#isRecovering) this.#listener?.diskTroubled(undefined)
      this.#isRecovering = false
      this.#retryMs = RETRY_MS
    } catch (error) {
      // As long as the log is the same, all is on disk without it.
      if (turn.log !== this.#goodLog) this.#fail(error as Error)
      else this.#listener?.diskTroubled(error as Error)
      await this.#files.remove(`${name}.new`).catch(() => {})
    }
    this.#loggedBytes = 0
    this.#isRenewing = false
    // What cannot be removed now is removed with the next one.
    await this.#removeBefore(this.#lastImage).catch(() => {})
  }

  /** The file gets its name when all of it is on disk. */
  async #writeWhole(name: string, blocks: Iterable<Uint8Array>): Promise<number> {
    const file = await this.#files.open(`${name}.new`)
    let bytes = 0
    try {
      for (const block of blocks) {
        await file.write(block, bytes)
        bytes += block.length
      }
      await file.truncate(bytes)
      await file.sync()
    } finally {
      await file.close()
    }
    await this.#files.rename(`${name}.new`, name)
    await this.#files.syncNames()
    return bytes
  }

  async #removeBefore(number: number): Promise<void> {
    for (const name of await this.#files.list()) {
      const [, other] = /^(?:state|log)-(\d+)$/.exec(name) ?? []
      if (other !== undefined && Number(other) < number) await this.#files.remove(name)
    }
  }

  // Promises.

  async #writePromises(): Promise<void> {
    while (this.#promised !== undefined) {
      const term = this.#promised
      this.#promised = undefined
      try {
        const file = await this.#files.open(PROMISE_FILE)
        try {
          const slot = PROMISE_SLOTS[this.#promises % 2]!
          await file.write(encodePromise(++this.#promises, term), slot)
          await file.sync()
        } finally {
          await file.close()
        }
        if (this.#promises === 1) await this.#files.syncNames()
        this.#core?.promiseStored(term)
        this.#listener?.wake()
      } catch (error) {
        this.#promised ??= term
        this.#fail(error as Error)
        break
      }
    }
    this.#promising = undefined
  }

  // Trouble.

  /** Nothing counts that was not on disk before. After a while, all is written again. */
  #fail(error: Error): void {
    if (this.#trouble !== undefined) return
    this.#trouble = error
    this.#queue = []
    this.#waitingBytes = 0
    this.#core?.storageFailed()
    this.#listener?.diskTroubled(error)
    this.#listener?.wake()
    if (this.#isClosed) return
    this.#retry = setTimeout(() => this.#startAgain(), this.#retryMs).unref()
    this.#retryMs = Math.min(2 * this.#retryMs, MAX_RETRY_MS)
  }

  #startAgain(): void {
    this.#trouble = undefined
    this.#isRecovering = true
    this.#firstNumber = this.#lastNumber + 1
    this.#core?.rewrite()
    if (this.#promised !== undefined) this.#promising ??= this.#writePromises()
  }
}

function checkIdentity(files: StorageFiles, { home, name }: Identity, { self, name: own }: DirectoryOptions): void {
  if (name !== own) {
    throw new ReplicaFilesError(CsError.INVALID_PARAM, `${files.path} belongs to the state '${name}', not '${own}'`)
  }
  if (home.nodeId !== self.nodeId) {
    throw new ReplicaFilesError(
      CsError.INVALID_PARAM,
      `${files.path} belongs to node ${home.nodeId}, and this is node ${self.nodeId}. Each node needs a directory of ` +
        'its own, and must not get a copy.',
    )
  }
}

async function createIdentity(files: StorageFiles, bytes: Uint8Array): Promise<void> {
  const name = `${IDENTITY_FILE}.new`
  const file = await files.open(name)
  try {
    await file.write(bytes, 0)
    await file.truncate(bytes.length)
    await file.sync()
  } finally {
    await file.close()
  }
  await files.rename(name, IDENTITY_FILE)
  await files.syncNames()
}

/** Cuts off what was not finished. What is left may not have been on disk yet. */
async function tidy(files: StorageFiles, { names, torn }: FoundFiles, isSynced: boolean): Promise<void> {
  for (const name of await files.list()) {
    const isOwn = /^(?:(?:state|log)-\d+|(?:state-\d+|replica)\.new)$/.test(name)
    if (isOwn && !names.has(name)) await files.remove(name)
  }
  for (const name of names) {
    const end = torn.find(each => each.name === name)
    if (!name.startsWith('log-')) continue
    const file = await files.open(name)
    try {
      if (end !== undefined) await file.truncate(end.length)
      if (isSynced || end !== undefined) await file.sync()
    } finally {
      await file.close()
    }
  }
}
