// A stand-in for the consensus core, for tests of replica directories.

import { FieldReader, FieldWriter } from '../../../src/connection/codecs/fields.js'
import { EntryKind, ReplicaLog } from '../../../src/replication/consensus/log.js'
import { NO_TERM, type Term } from '../../../src/replication/consensus/term.js'
import { type DirectoryOptions, ReplicaDirectory, type StoredCore } from '../../../src/replication/storage/directory.js'
import type { StorageFiles } from '../../../src/replication/storage/files.js'
import type { FoundFiles } from '../../../src/replication/storage/read-files.js'

export const SELF = { nodeId: 1, pid: 2, incarnation: 3 }
export const STATE_BYTES = 10
export const TERM = { ...NO_TERM, seq: 4, nodeId: 1 }

/** A replica, as far as its files see it: its state is the list of its commands. */
export class Writer implements StoredCore {
  directory!: ReplicaDirectory
  log = new ReplicaLog()
  /** The term of the entries that are appended next. */
  term: Term = TERM
  #number = 0
  /** Length of the log that is on disk for certain, and what was promised. */
  storedLength = 0
  promised: Term = NO_TERM
  /** The disk problems reported so far; 'none' marks a recovery. */
  readonly troubles: string[] = []
  #logNumber = 0

  begin(): this {
    this.log.begin({ stateId: [1, 2], voters: [1], directoryIds: [SELF] })
    this.#number = 0
    this.rewrite()
    return this
  }

  append(...texts: readonly string[]): this {
    for (const text of texts) {
      const data = new TextEncoder().encode(text)
      const { committed } = this.log
      const entry = {
        kind: EntryKind.COMMAND,
        term: this.term,
        from: SELF,
        number: ++this.#number,
        data,
        voters: [],
        members: [],
      }
      this.log.append(entry)
      this.directory.append({ entry, index: this.log.point.length, committed })
    }
    return this
  }

  read({ saved }: FoundFiles): ReplicaLog {
    const log = ReplicaLog.read(new FieldReader(saved.image!.history))
    for (const { entry } of saved.entries) log.append(entry)
    this.#number = log.lastNumber(SELF)
    return log
  }

  rewrite(): void {
    this.storedLength = 0
    this.#save(++this.#logNumber)
  }

  renewImage(): void {
    this.#save(this.#logNumber)
  }

  #save(log: number): void {
    const finish = this.directory.startImage(log, this.log.point.length)
    const fields = new FieldWriter()
    this.log.write(fields)
    finish({ history: fields.finish(), state: new Uint8Array(STATE_BYTES) })
  }

  storageFailed(): void {
    this.#logNumber++
  }

  stored(log: number, length: number): void {
    if (log === this.#logNumber) this.storedLength = Math.max(this.storedLength, length)
  }

  promiseStored(term: Term): void {
    this.promised = term
  }
}

export interface Reopened {
  readonly writer: Writer
  /** The texts of the commands that came after the image. */
  readonly commands: readonly string[]
  readonly found: FoundFiles
}

export async function open(files: StorageFiles, options: Partial<DirectoryOptions> = {}): Promise<Reopened> {
  const writer = new Writer()
  const directory = await ReplicaDirectory.open(files, { name: 'state', self: SELF, isSynced: true, ...options })
  const found = directory.takeFound()!
  directory.attach(writer, {
    wake: () => {},
    diskTroubled: error => writer.troubles.push(error?.message ?? 'none'),
  })
  writer.directory = directory
  const commands = found.saved.entries.map(({ entry }) => new TextDecoder().decode(entry.data))
  return { writer, commands, found }
}

/** Waits until all pending operations on in-memory files have finished. */
export async function settle(): Promise<void> {
  await new Promise(resolve => setImmediate(resolve))
}
