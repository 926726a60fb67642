// What an earlier replica has left in its directory. In: the files. Out: its memory, and which files hold it. What was
// being written when the replica died is cut off; where something is missing that was there before, the files are
// refused.

import { CsError } from '../../../base/cs-errors.js'
import { ReplicaFilesError } from '../../core/errors.js'
import type { ReplicaImage, SavedReplica, StoredEntry } from '../consensus/journal.js'
import { NO_TERM, type Term } from '../consensus/term.js'
import { BlockKind, decodeBlock, findBlock, NewerBlockError } from './blocks.js'
import type { StorageFiles } from './files.js'
import {
  decodeCommitted,
  decodeEntries,
  decodeIdentity,
  decodeImage,
  decodeLogStart,
  decodePromise,
  type Identity,
  type LogStart,
} from './records.js'

export const IDENTITY_FILE = 'replica'
export const PROMISE_FILE = 'promise'
/** Promises are written here in turn, so that one of them is always whole. Two sectors of a disk. */
export const PROMISE_SLOTS = [0, 4096] as const

const NUMBERED = /^(state|log)-(\d+)$/

export function stateFile(number: number): string {
  return `state-${number}`
}

export function logFile(number: number): string {
  return `log-${number}`
}

export interface FoundFiles {
  /** Undefined in a new directory. */
  readonly identity: Identity | undefined
  readonly saved: SavedReplica
  readonly promises: number
  /** Of the log. */
  readonly length: number
  readonly lastNumber: number
  /** Those that are needed. */
  readonly names: ReadonlySet<string>
  /** The end of a file that was being written, and is to be cut off there. */
  readonly torn: readonly { readonly name: string; readonly length: number; readonly bytes: number }[]
}

export async function readFiles(files: StorageFiles): Promise<FoundFiles> {
  const reader = new FilesReader(files)
  try {
    return await reader.read()
  } catch (error) {
    if (!(error instanceof NewerBlockError)) throw error
    throw new ReplicaFilesError(
      CsError.VERSION,
      `${files.path}/${reader.name} was written by a later release of this program (${error.message}). Use that one.`,
    )
  }
}

class FilesReader {
  readonly #files: StorageFiles
  /** Of the file that is being read. */
  name = ''
  readonly #entries: StoredEntry[] = []
  #length = 0
  #committed = 0
  readonly #names = new Set<string>([IDENTITY_FILE, PROMISE_FILE])
  readonly #torn: { name: string; length: number; bytes: number }[] = []

  constructor(files: StorageFiles) {
    this.#files = files
  }

  async read(): Promise<FoundFiles> {
    const names = await this.#files.list()
    const numbers = (kind: string) =>
      names
        .map(name => NUMBERED.exec(name))
        .flatMap(match => (match?.[1] === kind ? [Number(match[2])] : []))
        .sort((a, b) => a - b)
    const states = numbers('state')
    const logs = numbers('log')
    const identity = names.includes(IDENTITY_FILE) ? decodeIdentity(await this.#read(IDENTITY_FILE)) : undefined
    if (identity === undefined && (names.includes(IDENTITY_FILE) || states.length > 0)) {
      this.name = IDENTITY_FILE
      throw this.#damaged(0)
    }
    const { count, term } = names.includes(PROMISE_FILE) ? await this.#readPromise() : { count: 0, term: NO_TERM }
    const last = states.at(-1)
    const image = last === undefined ? undefined : await this.#readImage(last)
    if (last !== undefined) await this.#readLogs(logs.filter(number => number >= last))
    return {
      identity,
      saved: { promised: term, image, entries: this.#entries, committed: this.#committed },
      promises: count,
      length: this.#length,
      lastNumber: Math.max(0, ...states, ...logs),
      names: this.#names,
      torn: this.#torn,
    }
  }

  #read(name: string): Promise<Uint8Array> {
    this.name = name
    return this.#files.read(name)
  }

  async #readPromise(): Promise<{ readonly count: number; readonly term: Term }> {
    const bytes = await this.#read(PROMISE_FILE)
    const found = PROMISE_SLOTS.map(at => decodePromise(bytes, at)).filter(promise => promise !== undefined)
    const [latest] = found.sort((a, b) => b.count - a.count)
    if (latest !== undefined) return latest
    // Nobody has waited for the first one if it is not whole.
    if (bytes.length <= PROMISE_SLOTS[1]) return { count: 0, term: NO_TERM }
    throw this.#damaged(0)
  }

  async #readImage(number: number): Promise<ReplicaImage> {
    // It got its name when all of it was on disk.
    const image = decodeImage(await this.#read(stateFile(number)))
    if (image === undefined) throw this.#damaged(0)
    this.#names.add(this.name)
    this.#length = image.length
    return image
  }

  async #readLogs(numbers: readonly number[]): Promise<void> {
    for (const [i, number] of numbers.entries()) {
      const bytes = await this.#read(logFile(number))
      const first = decodeBlock(bytes, 0)
      const start = first?.kind === BlockKind.LOG ? decodeLogStart(first.content) : undefined
      // Nothing else was written there, or what follows needs an image that is not there.
      if (first === undefined || start === undefined || (i > 0 && !start.isContinued)) return
      if (start.length !== this.#length) {
        if (start.isSynced) throw this.#damaged(0)
        // The end of the file before is missing, for nobody waited for the disk.
        this.#torn.push({ name: this.name, length: 0, bytes: bytes.length })
        return
      }
      this.#names.add(this.name)
      this.#readEntries(bytes, first.end, start)
    }
  }

  #readEntries(bytes: Uint8Array, from: number, { isSynced }: LogStart): void {
    let at = from
    while (at < bytes.length) {
      const block = decodeBlock(bytes, at)
      if (block === undefined) {
        const next = isSynced ? findBlock(bytes, at) : undefined
        const later = next && decodeEntries(next.content)
        if (later !== undefined && later.syncedBytes > at) throw this.#damaged(at)
        this.#torn.push({ name: this.name, length: at, bytes: bytes.length - at })
        return
      }
      const committed = block.kind === BlockKind.COMMITTED ? decodeCommitted(block.content) : undefined
      if (committed !== undefined && committed <= this.#length) {
        this.#committed = committed
        at = block.end
        continue
      }
      const found = block.kind === BlockKind.ENTRIES ? decodeEntries(block.content) : undefined
      if (found === undefined || found.entries[0]?.index !== this.#length + 1) throw this.#damaged(at)
      for (const entry of found.entries) this.#entries.push(entry)
      this.#length += found.entries.length
      at = block.end
    }
  }

  #damaged(at: number): ReplicaFilesError {
    const { path } = this.#files
    return new ReplicaFilesError(
      CsError.FAILED_OPERATION,
      `${path}/${this.name} is damaged at byte ${at}. Move ${path} away, and start the replica again: it gets the ` +
        'state from the others.',
    )
  }
}
