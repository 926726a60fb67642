// Restores a backup file into the replica directories of one node, which must not be running. In: the file, and the
// node's folder. Out: one directory for each service and replica. They are written beside the folder, which one rename
// replaces, so a restore that fails or is interrupted leaves no partial state.

import { dirname, join } from 'node:path'
import { CsError } from '../../base/cs-errors.js'
import type { Wording } from '../../base/program-wording.js'
import { disk } from '../../base/sys/disk.js'
import { commitRename, replaceDurably, syncDirectory } from '../../base/sys/durable-files.js'
import { markUnfinished } from '../../base/sys/unfinished-files.js'
import type { MapTable } from '../../coordination/maps/state.js'
import { serviceFolderName } from '../../coordination/storage/service-directories.js'
import { clock, dateOf } from '../../coordination/time/clock.js'
import { HOLD_KEY, HOLD_VARIABLE } from '../../coordination/upgrade/level-hold.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { FEATURE_LEVEL, isReplicaLevel, supportsLevel, V0_1_LEVEL } from '../../replication/consensus/feature-rules.js'
import { restoredApplicationImage, restoredImage } from '../../replication/majority/restored.js'
import { defaultFolderIn } from '../../replication/storage/default-folder.js'
import { IDENTITY_FILE } from '../../replication/storage/file-names.js'
import { writeRestoredDirectory } from '../../replication/storage/open.js'
import { LOCATIONS_FILE, locationsText } from '../../replication/storage/stored-applications.js'
import { type BackupContent, newerBackup, readBackupFile, type SavedSnapshot } from './file.js'
import { BackupError, withFileErrors } from './file-system.js'
import { RESTORED_SERVICES, restoredState } from './machines.js'
import { readSavedReplica, replicaOfEntry } from './saved-replicas.js'

/** The third argument of `restoreBackup`. */
export interface RestoreOptions {
  /**
   * The names of the credentials to revoke, because a restore undoes the revocations since the backup. `[]` keeps all.
   * Required if the backup has credentials that were added with `credential add`.
   */
  readonly revoke?: readonly string[] | undefined
}

/** A credential that is valid after a restore. */
export interface RestoredCredential {
  readonly name: string
  readonly role: 'read' | 'write' | 'admin'
  readonly prefix: string
  /** `cluster` if it was added with `credential add`, and `file` if it is in the node's `credentials.json`. */
  readonly source: 'cluster' | 'file'
}

/** The result of `restoreBackup`. */
export interface RestoreInfo {
  /** When the backup was taken. */
  readonly takenAt: Date
  /** The folder that now holds the state of this node. */
  readonly directory: string
  /** The replicas of `replicate()` in the backup. A call without `directory` finds its state in that folder. */
  readonly replicas: readonly { readonly name: string; readonly directory: string }[]
  /** The node list of the cluster that was backed up, if it was ever changed. The restored cluster does not use it. */
  readonly nodes?: readonly { readonly nodeId: number; readonly address: string }[]
  /** The credentials that are valid now. Those of `credentials.json` are included if `listen` names that file. */
  readonly credentials: readonly RestoredCredential[]
}

type RestoredNode = Pick<RestoreInfo, 'takenAt' | 'directory' | 'replicas'>

/** The node that gets the state. */
export interface RestoreTarget {
  readonly directory: string
  readonly nodeId: number
  readonly allowedLevel: number
  readonly wording: Wording
  /** Gets the maps of the backup, which it may change, and when their cluster was restored (0: never). */
  readonly visitMaps: (maps: MapTable, restoredAt: number) => void
  /** Adds files to the folder that will become `directory`. */
  readonly addFiles: (folder: string, restoredAt: number) => Promise<void>
}

/** Restores the backup at `path`. On failure it rejects with BackupError and has restored nothing. */
export function restoreNode(path: string, target: RestoreTarget): Promise<RestoredNode> {
  return readBackupFile(path, content => restoreContent(path, content, target))
}

async function restoreContent(
  path: string,
  content: BackupContent,
  { directory, nodeId, allowedLevel, wording, visitMaps, addFiles }: RestoreTarget,
): Promise<RestoredNode> {
  // This timestamp is the new cluster id and the base of counter-floors.ts. The local clock may be behind that of the
  // node that took the backup.
  // rule: restore-floor
  const restoredAt = Math.max(clock(), content.takenAt, ...content.snapshots.map(each => each.restoredAt)) + 1
  const services = content.snapshots.filter(({ service }) => replicaOfEntry(service) === undefined)
  const replicas = content.snapshots.flatMap(saved => {
    const name = replicaOfEntry(saved.service)
    return name === undefined ? [] : { name, saved, directory: defaultFolderIn(directory, name) }
  })
  await withFileErrors(`cannot restore into ${directory}`, async () => {
    // rule: restore-needs-empty-folder
    await checkEmpty(directory, wording)
    checkServices(path, services)
    for (const { name, saved } of replicas) {
      if (!isReplicaLevel(saved.featureLevel)) throw newerBackup(path, `the replica '${name}' has a later format`)
    }
    const level = restoredLevel(path, services, allowedLevel)
    await replaceEmptyFolder(directory, async folder => {
      // Most services are empty, and their time is that of their syncs.
      const writes = RESTORED_SERVICES.map(async service => {
        const saved = services.find(each => each.service === service)
        const restored = restoredState(service, saved, restoredAt, content.takenAt, visitMaps)
        const { state, histories } = await readable(restored, service, path)
        const identity = { name: `${SHARED_GROUP_PREFIX}${service}`, nodeId }
        await writeRestoredDirectory(
          join(folder, serviceFolderName(service)),
          identity,
          restoredImage(state, restoredAt, level, histories),
        ).finally(() => state.close())
      })
      // After a failure the folder is removed, so no write may still be running.
      await Promise.allSettled(writes)
      for (const write of writes) await write
      for (const { name, saved } of replicas) {
        const image = restoredApplicationImage({ ...(await readable(readSavedReplica(saved), name, path)), restoredAt })
        await writeRestoredDirectory(defaultFolderIn(folder, name), { name, nodeId }, image)
      }
      // The node must report these states even if the operator moves them to directories of their own.
      const locations = replicas.map(({ name }) => ({ name }))
      if (locations.length > 0) await replaceDurably(join(folder, LOCATIONS_FILE), locationsText(locations))
      await addFiles(folder, restoredAt)
    })
    for (const service of RESTORED_SERVICES)
      await commitRename(join(directory, serviceFolderName(service), IDENTITY_FILE))
    for (const replica of replicas) await commitRename(join(replica.directory, IDENTITY_FILE))
  })
  return { takenAt: dateOf(content.takenAt), directory, replicas: replicas.map(({ saved: _, ...rest }) => rest) }
}

function checkServices(path: string, snapshots: readonly SavedSnapshot[]): void {
  for (const { service, featureLevel } of snapshots) {
    if (!RESTORED_SERVICES.includes(service)) throw newerBackup(path, `it has the unknown service '${service}'`)
    if (!supportsLevel(FEATURE_LEVEL, featureLevel))
      throw newerBackup(path, `'${service}' has feature level ${featureLevel}`)
  }
}

function readable<State>(state: Promise<State>, name: string, path: string): Promise<State> {
  return state.catch((error: Error) => {
    if (error instanceof BackupError) throw error
    const message = `${path} has a state of '${name}' that this release cannot read: ${error.message}`
    throw new BackupError(CsError.MESSAGE_ERROR, message, { cause: error })
  })
}

/** A restore does not end a hold: the state keeps its level until the first election, which may raise it. */
function restoredLevel(path: string, snapshots: readonly SavedSnapshot[], allowedLevel: number): number {
  const level = Math.max(V0_1_LEVEL, ...snapshots.map(each => each.featureLevel))
  if (supportsLevel(allowedLevel, level)) return level
  const reason = `it has feature level ${level}, and this node holds level ${allowedLevel}`
  throw new BackupError(CsError.VERSION, `cannot restore ${path}: ${reason}; remove ${HOLD_KEY} and ${HOLD_VARIABLE}`)
}

async function checkEmpty(directory: string, wording: Wording): Promise<void> {
  const names = await disk.readdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error
    return []
  })
  if (names.length === 0) return
  const advice = `to give that state up, stop the node and ${wording.discard('that folder')} first`
  throw new BackupError(CsError.EXIST, `cannot restore into ${directory}: it is not empty; ${advice}`)
}

/**
 * Fills a temporary folder and renames it to `directory`. This fails if a node has started to use `directory`
 * meanwhile.
 */
async function replaceEmptyFolder(directory: string, fill: (folder: string) => Promise<void>): Promise<void> {
  const target = await disk.realpath(directory).catch(() => directory)
  const created = await disk.mkdir(dirname(target), { recursive: true, mode: 0o700 })
  const unfinished = await disk.mkdtemp(`${target}.restoring-`)
  const unmark = markUnfinished(unfinished)
  try {
    await fill(unfinished)
    await syncDirectory(unfinished)
    // Windows does not rename onto an empty folder. If the folder remains, the rename reports that.
    if (process.platform === 'win32') await disk.rmdir(target).catch(() => {})
    await disk.rename(unfinished, target)
  } catch (error) {
    await disk.rm(unfinished, { recursive: true, force: true })
    for (let at = dirname(target); at.length >= (created ?? target).length; at = dirname(at))
      await disk.rmdir(at).catch(() => {})
    throw error
  } finally {
    unmark()
  }
  for (let at = target; at.length >= (created ?? target).length; at = dirname(at)) await syncDirectory(dirname(at))
}
