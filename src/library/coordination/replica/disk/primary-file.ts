// The file in which a node stores its decision about the primary component. One process of the node holds it, under
// the lock of its directory. In: records. Out: the stored record. A write needs no free space.

import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { emptyRecord, PRIMARY_RECORD, type PrimaryRecord } from '../../../replication/primary/records.js'
import { BlockKind } from '../../../replication/storage/blocks.js'
import { Damage } from '../../../replication/storage/damage.js'
import { DirectoryFiles } from '../../../replication/storage/files.js'
import { MirroredRecord } from '../../../replication/storage/mirrored-record.js'

export const PRIMARY_DIRECTORY = 'primary'
export const DECISION_FILE = 'decision'
const DAMAGED_FILE = `${DECISION_FILE}.damaged`
const CODEC = { ...PRIMARY_RECORD, kind: BlockKind.PRIMARY }

export function newRecord(): PrimaryRecord {
  return emptyRecord(randomInt(2 ** 32))
}

export class PrimaryFile {
  /** True if an earlier record was damaged, so that an empty one does not show a new node. */
  readonly wasDamaged: boolean
  readonly #files: DirectoryFiles
  readonly #record: MirroredRecord<PrimaryRecord>
  #writing: Promise<unknown> | undefined

  /** Resolves with undefined while another process holds it. A damaged record is replaced by one without a vote. */
  static async open(folder: string, damaged: (message: string) => void): Promise<PrimaryFile | undefined> {
    const files = new DirectoryFiles(join(folder, PRIMARY_DIRECTORY))
    if (!(await files.lock())) return undefined
    try {
      if (!(await files.list()).includes(DECISION_FILE)) await create(files, newRecord())
      const record = await MirroredRecord.read(files, DECISION_FILE, CODEC).catch(async error => {
        if (!(error instanceof Damage)) throw error
        damaged(`${files.path}/${error.message}`)
        await files.rename(DECISION_FILE, DAMAGED_FILE)
        await create(files, newRecord())
        return MirroredRecord.read(files, DECISION_FILE, CODEC)
      })
      await record.repair()
      return new PrimaryFile(files, record, (await files.list()).includes(DAMAGED_FILE))
    } catch (error) {
      await files.unlock()
      throw error
    }
  }

  private constructor(files: DirectoryFiles, record: MirroredRecord<PrimaryRecord>, wasDamaged: boolean) {
    this.wasDamaged = wasDamaged
    this.#files = files
    this.#record = record
  }

  get found(): PrimaryRecord {
    return this.#record.found
  }

  /** Calls must not overlap. */
  write(record: PrimaryRecord): Promise<void> {
    const write = async (): Promise<void> => {
      // The directory has been removed.
      if (await this.#files.reclaim()) await create(this.#files, record)
      await this.#record.write(record)
    }
    const writing = write()
    this.#writing = writing.catch(() => {})
    return writing
  }

  async close(): Promise<void> {
    await this.#writing
    await this.#files.unlock()
  }

  /** Lets the process exit although the disk hangs. */
  abandon(): void {
    this.#files.abandon()
  }
}

async function create(files: DirectoryFiles, record: PrimaryRecord): Promise<void> {
  await MirroredRecord.create(files, `${DECISION_FILE}.new`, CODEC, record)
  await files.rename(`${DECISION_FILE}.new`, DECISION_FILE)
  await files.syncNames()
}
