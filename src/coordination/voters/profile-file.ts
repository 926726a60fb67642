// The file beside a node's decision that release 0.3.0 does not know: the identities of its disk, and the profile of
// its history. In: the node's folder and id. Out: what the node has stored, completed from an older or damaged folder.
// Every process of the node reads it at its start. Only the holder of the lock of its directory writes it.

import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { REPLICATED_SERVICES, traitsOf } from '../../base/service-traits.js'
import { hostDisk } from '../../base/sys/disk.js'
import { lazyModule } from '../../base/sys/lazy-module.js'
import { type Decoded, listOf, optional, recordOf, U53 } from '../../connection/codecs/codecs.js'
import type { LogContents } from '../../replication/consensus/log.js'
import { FIRST_WITNESS } from '../../replication/consensus/replica-id.js'
import { decodeHistory } from '../../replication/consensus/stored-history.js'
import { identitiesAt } from '../../replication/primary/identities.js'
import { newProfile } from '../../replication/primary/ranking.js'
import {
  HISTORY_PROFILE,
  type HistoryProfile,
  NODE_IDENTITY,
  type PrimaryRecord,
} from '../../replication/primary/records.js'
import { BlockKind } from '../../replication/storage/blocks.js'
import { Damage } from '../../replication/storage/damage.js'
import { DirectoryFiles, type StorageFiles } from '../../replication/storage/files.js'
import { MirroredRecord } from '../../replication/storage/mirrored-record.js'
import type { RecordCodec } from '../../replication/storage/records.js'
import { hardwareOf } from '../storage/host-addresses.js'
import { isAbsence, mayHoldLog } from '../storage/host-marker.js'
import { serviceFolderName } from '../storage/service-directories.js'

const loadReadFiles = lazyModule(() => import('../../replication/storage/read-files.js'))

export const PROFILE_FILE = 'profile'

const NODE_PROFILE = recordOf({
  /** The current one is last. */
  identities: listOf(NODE_IDENTITY),
  /** The history of the logs that have no label. */
  firstRoot: optional(U53),
  /** It is written before the decision, so it has the profiles of the stored history and of the next. */
  profiles: listOf(HISTORY_PROFILE),
})
const CODEC = { ...NODE_PROFILE, kind: BlockKind.PROFILE }
const UNUSED: LogContents = { hasData: false, restoredAt: 0 }
const UNREAD: LogContents = { ...UNUSED, hasData: true }

export type NodeProfile = Decoded<typeof NODE_PROFILE>

/** Locks and the availability manager describe running processes, and hold no data that a merge could lose. */
export function holdsApplicationData(service: string): boolean {
  const { isTransient, kind } = traitsOf(service)
  return !isTransient && kind !== 'availability'
}

/** Reads a file without its lock, which is safe because one copy is always intact. */
export async function peek<T>(
  files: StorageFiles,
  name: string,
  codec: RecordCodec<T>,
): Promise<T | 'missing' | 'damaged'> {
  try {
    if (!(await files.list()).includes(name)) return 'missing'
    return (await MirroredRecord.read(files, name, codec)).found
  } catch (error) {
    if (error instanceof Damage) return 'damaged'
    if (isAbsence(error)) return 'missing'
    throw error
  }
}

/**
 * `record` is the stored decision, and must have been read before. The current identity may have another node id.
 * `formerId` comes from the name of a renamed folder: release 0.3.0 stores it nowhere else after a resignation.
 */
export async function readProfile(
  files: StorageFiles,
  nodeId: number,
  record: PrimaryRecord | undefined,
  formerId = nodeId,
): Promise<NodeProfile> {
  const stored = await peek(files, PROFILE_FILE, CODEC)
  const history = record?.history
  const sessions = [history?.last ?? [], history?.ambiguous ?? []].flat().flatMap(({ members }) => members)
  const self = [...sessions, ...(history?.founders ?? [])].find(({ recordId }) => recordId === record?.id)
  const first = {
    identities: [{ nodeId: self?.nodeId ?? formerId, salt: 0, hardware: 0 }],
    firstRoot: history?.root,
    profiles: [],
  }
  const read: NodeProfile = typeof stored === 'string' || stored.identities.length === 0 ? first : stored
  const current = read.identities.at(-1)!
  // An interface may have had no link at an earlier start, or may have been replaced.
  const hardware = (current.nodeId === nodeId && hardwareOf(nodeId)) || current.hardware
  const found = { ...read, identities: read.identities.with(-1, { ...current, hardware }) }
  if (history === undefined || found.profiles.some(({ root }) => root === history.root)) return found
  // Damage must not make a new node older than its cluster. The other members still know the age.
  return { ...found, profiles: [newProfile(history.root, stored !== 'damaged')] }
}

export function movedTo(nodeId: number, profile: NodeProfile, record: PrimaryRecord): NodeProfile {
  const next = { nodeId, salt: randomInt(1, FIRST_WITNESS), hardware: hardwareOf(nodeId) }
  return { ...profile, identities: identitiesAt(next, profile.identities, record) }
}

/** Needs free space only for a new or damaged file. */
export async function writeProfile(files: StorageFiles, profile: NodeProfile): Promise<void> {
  if (typeof (await peek(files, PROFILE_FILE, CODEC)) === 'string')
    return createDurably(files, PROFILE_FILE, CODEC, profile)
  await (await MirroredRecord.read(files, PROFILE_FILE, CODEC)).write(profile)
}

export async function createDurably<T>(
  files: StorageFiles,
  name: string,
  codec: RecordCodec<T>,
  value: T,
): Promise<void> {
  await MirroredRecord.create(files, `${name}.new`, codec, value)
  await files.rename(`${name}.new`, name)
  await files.syncNames()
}

export function labelPath(primaryDirectory: string, service: string): string {
  return join(primaryDirectory, `label-${serviceFolderName(service)}`)
}

export async function readLabel(primaryDirectory: string, service: string): Promise<number | undefined> {
  const text = await hostDisk.readFile(labelPath(primaryDirectory, service), 'utf8').catch(() => '')
  return /^\d+\n$/.test(text) ? Number(text) : undefined
}

/** The first vote may precede the start of the logs, and a power cut may follow their first write at once. */
export async function readContents(
  folder: string,
  primaryDirectory: string,
  profile: HistoryProfile,
): Promise<LogContents> {
  for (const service of REPLICATED_SERVICES.filter(holdsApplicationData)) {
    const path = join(folder, serviceFolderName(service))
    const root = (await readLabel(primaryDirectory, service)) ?? profile.root
    // A crash in a merge may leave the winner's data beside the loser's decision.
    if (root !== profile.root && !profile.ancestors.some(each => each.root === root)) continue
    const contents = (await mayHoldLog(path)) ? await contentsOf(path).catch(() => UNREAD) : UNUSED
    if (contents.hasData) return contents
  }
  return UNUSED
}

async function contentsOf(directory: string): Promise<LogContents> {
  const { readFiles } = await loadReadFiles()
  const { image, entries, isDamaged } = (await readFiles(new DirectoryFiles(directory), 0)).saved
  if (image === undefined) return isDamaged ? UNREAD : UNUSED
  const log = decodeHistory(image.history)
  for (const { entry } of entries) log.append(entry)
  return log.contents
}
