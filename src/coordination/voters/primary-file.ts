// The file in which a node stores its decision about the primary component. One process of the node holds it, under
// the lock of its directory. In: records. Out: the stored record. A write needs no free space.

import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { saltedId } from '../../replication/primary/identities.js'
import { mergedContents } from '../../replication/primary/ranking.js'
import {
  emptyRecord,
  PRIMARY_RECORD,
  type PrimaryRecord,
  type RecordDetails,
} from '../../replication/primary/records.js'
import { BlockKind } from '../../replication/storage/blocks.js'
import { Damage } from '../../replication/storage/damage.js'
import { DirectoryFiles, isOutOfSpace } from '../../replication/storage/files.js'
import { MirroredRecord } from '../../replication/storage/mirrored-record.js'
import {
  createDurably,
  movedTo,
  type NodeProfile,
  peek,
  readContents,
  readProfile,
  writeProfile,
} from './profile-file.js'

export const PRIMARY_DIRECTORY = 'primary'
export const DECISION_FILE = 'decision'
/** How long to wait for a directory that another process of this host may hold during a handover. */
export const HANDOVER_WAIT_MS = 15_000
export const BUSY_RETRY_MS = 50
const DAMAGED_FILE = `${DECISION_FILE}.damaged`
const CODEC = { ...PRIMARY_RECORD, kind: BlockKind.PRIMARY }

export function newRecord(): PrimaryRecord {
  return emptyRecord(randomInt(2 ** 32))
}

/** Call this before any directory of the folder is opened. It stores a new identity if the node id has changed. */
export async function prepareFolder(folder: string, nodeId: number, formerId?: number): Promise<NodeProfile> {
  const files = new DirectoryFiles(join(folder, PRIMARY_DIRECTORY))
  const until = performance.now() + HANDOVER_WAIT_MS
  let isLocked = false
  try {
    for (;;) {
      const found = await peek(files, DECISION_FILE, CODEC)
      const record = typeof found === 'string' ? undefined : found
      const profile = await readProfile(files, nodeId, record, formerId)
      if (profile.identities.at(-1)!.nodeId === nodeId) {
        const own = profile.profiles.find(({ root }) => root === record?.history?.root)
        if (own === undefined) return profile
        return {
          ...profile,
          profiles: [own.hasData ? own : { ...own, ...(await readContents(folder, files.path, own)) }],
        }
      }
      if (isLocked) await writeProfile(files, movedTo(nodeId, profile, record ?? newRecord()))
      else isLocked = await files.lock()
      if (isLocked) continue
      if (performance.now() >= until) throw new Error(`${files.path} is used by a process with another node id`)
      await pause(BUSY_RETRY_MS)
    }
  } finally {
    if (isLocked) await files.unlock()
  }
}

export class PrimaryFile {
  /** True if an earlier record was damaged, so that an empty one does not show a new node. */
  readonly wasDamaged: boolean
  readonly #files: DirectoryFiles
  readonly #record: MirroredRecord<PrimaryRecord>
  #profile: NodeProfile
  /** The history of the decision on disk. */
  #storedRoot: number | undefined
  #lastStored: PrimaryRecord | undefined
  #writing: Promise<unknown> | undefined

  /**
   * Resolves with undefined while another process holds it. A damaged record is replaced by one without a vote.
   * `prepared` comes from `prepareFolder`.
   */
  static async open(
    folder: string,
    prepared: NodeProfile,
    damaged: (message: string) => void,
  ): Promise<PrimaryFile | undefined> {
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
      // Another process may have held the file since.
      const profile = await readProfile(files, prepared.identities.at(-1)!.nodeId, record.found)
      const profiles = profile.profiles.map(each => ({
        ...each,
        ...mergedContents([each, ...prepared.profiles.filter(({ root }) => root === each.root)]),
      }))
      return new PrimaryFile(files, record, { ...profile, profiles }, (await files.list()).includes(DAMAGED_FILE))
    } catch (error) {
      await files.unlock()
      throw error
    }
  }

  private constructor(
    files: DirectoryFiles,
    record: MirroredRecord<PrimaryRecord>,
    profile: NodeProfile,
    wasDamaged: boolean,
  ) {
    this.#profile = profile
    this.#storedRoot = record.found.history?.root
    this.wasDamaged = wasDamaged
    this.#files = files
    this.#record = record
  }

  get found(): PrimaryRecord {
    return this.#salted(this.#record.found)
  }

  get details(): RecordDetails {
    const { identities, profiles } = this.#profile
    return { identities, profile: profiles.find(({ root }) => root === this.#storedRoot) }
  }

  #salted(record: PrimaryRecord): PrimaryRecord {
    return { ...record, id: saltedId(record.id, this.#profile.identities.at(-1)!) }
  }

  /** Calls must not overlap. */
  write(record: PrimaryRecord, details: RecordDetails): Promise<void> {
    const write = async (): Promise<void> => {
      // The directory has been removed.
      if (await this.#files.reclaim()) await create(this.#files, this.#salted(record))
      await this.#writeProfile(details)
      if (record === this.#lastStored) return
      await this.#record.write(this.#salted(record))
      this.#lastStored = record
      this.#storedRoot = record.history?.root
    }
    const writing = write()
    this.#writing = writing.catch(() => {})
    return writing
  }

  async #writeProfile({ identities, profile }: RecordDetails): Promise<void> {
    const before = this.#profile
    const kept = before.profiles.filter(({ root }) => root === this.#storedRoot && root !== profile?.root)
    const next = { identities, firstRoot: before.firstRoot ?? profile?.root, profiles: kept.concat(profile ?? []) }
    try {
      await writeProfile(this.#files, next)
      this.#profile = next
    } catch (error) {
      // A node that is upgraded on a full volume keeps its vote: without the file, it finds the same facts again.
      const isImplied = profile?.isOfOlderRelease && profile.root === this.#storedRoot && before.identities.length === 1
      if (!isImplied || !isOutOfSpace(error)) throw error
    }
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

function create(files: DirectoryFiles, record: PrimaryRecord): Promise<void> {
  return createDurably(files, DECISION_FILE, CODEC, record)
}
