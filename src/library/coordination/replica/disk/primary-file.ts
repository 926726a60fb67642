// The file in which a node stores its decision about the primary component. One process of the node holds it, under
// the lock of its directory. In: records. Out: the stored record. A write needs no free space.

import { randomInt } from 'node:crypto'
import { basename, dirname, join } from 'node:path'
import { hostDisk } from '../../../../base/sys/disk.js'
import { isOlder } from '../../../replication/primary/decision.js'
import { emptyRecord, PRIMARY_RECORD, type PrimaryRecord } from '../../../replication/primary/records.js'
import { BlockKind } from '../../../replication/storage/blocks.js'
import { Damage } from '../../../replication/storage/damage.js'
import { DirectoryFiles } from '../../../replication/storage/files.js'
import { MirroredRecord } from '../../../replication/storage/mirrored-record.js'
import { isAbsence } from './host-marker.js'

const FILE = 'decision'
const DAMAGED_FILE = `${FILE}.damaged`
export const DAMAGED_DECISION =
  'its stored decision was damaged. Start the other nodes, or force a recovery if they are lost'
const CODEC = { ...PRIMARY_RECORD, kind: BlockKind.PRIMARY }

export function newRecord(): PrimaryRecord {
  return emptyRecord(randomInt(2 ** 32))
}

interface FormerFolder {
  readonly path: string
  /** Undefined if it cannot be read. */
  readonly record: PrimaryRecord | undefined
}

/** The other folders beside `folder` that have a record, as after a change of the node's id or the cluster's port. */
async function formerFolders(folder: string): Promise<readonly FormerFolder[]> {
  const found: FormerFolder[] = []
  // `mv` puts the old folder inside the new one, if that exists.
  for (const parent of [dirname(folder), folder]) {
    for (const name of await hostDisk.readdir(parent)) {
      if (name === basename(folder) || !/^services-.+-\d+$/.test(name)) continue
      const path = join(parent, name)
      if (await hostDisk.access(join(path, 'primary', FILE)).catch(isAbsence)) continue
      const files = new DirectoryFiles(join(path, 'primary'))
      found.push({ path, record: (await MirroredRecord.read(files, FILE, CODEC).catch(() => undefined))?.found })
    }
  }
  const numberOf = ({ record }: FormerFolder): number => record?.history?.last?.number ?? 0
  // The advice names the first, which must not be the empty folder of a refused start.
  return found.sort((a, b) => numberOf(b) - numberOf(a))
}

/** Detects the one kind of old copy that can be detected: its successor is in a readable folder beside it. */
export async function isSuperseded(folder: string, record: PrimaryRecord): Promise<boolean> {
  const others = await formerFolders(folder).catch(() => [])
  return others.some(other => other.record !== undefined && isOlder(record, other.record))
}

/**
 * Why a node whose record is empty may still have been in a primary component, with the remedy. Undefined if it is new.
 * `isShared`: the folders beside this one may be those of other nodes.
 */
export async function whyNotNew(folder: string, nodeId: number, isShared: boolean): Promise<string | undefined> {
  try {
    if ((await hostDisk.readdir(join(folder, 'primary'))).includes(DAMAGED_FILE)) return DAMAGED_DECISION
    const former = isShared ? undefined : (await formerFolders(folder))[0]?.path
    if (former === undefined) return undefined
    const id = Number(former.split('-').at(-1))
    const step =
      id === nodeId
        ? `stop this node, move ${folder} away, and give that name to the other folder`
        : `set "nodeid: ${id}" in the totem section`
    return `${former} has a state. To use that state, ${step}. Discard that state only if no node still runs that cluster`
  } catch (error) {
    return `it cannot look for an earlier state: ${(error as Error).message}. Correct that, and restart`
  }
}

export class PrimaryFile {
  readonly #files: DirectoryFiles
  readonly #record: MirroredRecord<PrimaryRecord>
  #writing: Promise<unknown> | undefined

  /** Resolves with undefined while another process holds it. A damaged record is replaced by one without a vote. */
  static async open(folder: string, damaged: (message: string) => void): Promise<PrimaryFile | undefined> {
    const files = new DirectoryFiles(join(folder, 'primary'))
    if (!(await files.lock())) return undefined
    try {
      if (!(await files.list()).includes(FILE)) await create(files, newRecord())
      const record = await MirroredRecord.read(files, FILE, CODEC).catch(async error => {
        if (!(error instanceof Damage)) throw error
        damaged(`${files.path}/${error.message}`)
        await files.rename(FILE, DAMAGED_FILE)
        await create(files, newRecord())
        return MirroredRecord.read(files, FILE, CODEC)
      })
      await record.repair()
      return new PrimaryFile(files, record)
    } catch (error) {
      await files.unlock()
      throw error
    }
  }

  private constructor(files: DirectoryFiles, record: MirroredRecord<PrimaryRecord>) {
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
  await MirroredRecord.create(files, `${FILE}.new`, CODEC, record)
  await files.rename(`${FILE}.new`, FILE)
  await files.syncNames()
}
