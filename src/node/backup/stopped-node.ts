// A backup from the directories of one node that is not running. In: its state directory, which is only read. Out: a
// backup file with every entry of its logs, because a node that has crashed does not know which ones were acknowledged.

import { basename, dirname, join, resolve } from 'node:path'
import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { disk } from '../../base/sys/disk.js'
import { viewOf } from '../../connection/codecs/snapshot-view.js'
import { checkText } from '../../connection/core/validation/arguments.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { pacedChunks, type SnapshotSink } from '../../coordination/snapshots/backup-snapshots.js'
import { withHistories } from '../../coordination/snapshots/saved-histories.js'
import { mayHoldLog } from '../../coordination/storage/host-marker.js'
import { serviceFolderName } from '../../coordination/storage/service-directories.js'
import { loadStoredState } from '../../coordination/storage/stored-state.js'
import { clock, dateOf } from '../../coordination/time/clock.js'
import { isReplicaLevel } from '../../replication/consensus/feature-rules.js'
import { decodeHistory } from '../../replication/consensus/stored-history.js'
import type { ReplicaBackup } from '../../replication/majority/restored.js'
import { replicaNameOf } from '../../replication/storage/default-folder.js'
import { IDENTITY_FILE, keptNumber, MANIFEST_FILE } from '../../replication/storage/file-names.js'
import { DirectoryFiles, type StorageFiles } from '../../replication/storage/files.js'
import { isLocked } from '../../replication/storage/lock.js'
import { readFiles } from '../../replication/storage/read-files.js'
import { filesKept } from '../../replication/storage/set-aside.js'
import { type BackupInfo, newerBackup, writeBackupFile } from './file.js'
import { BackupError, checkBackupPath, withFileErrors } from './file-system.js'
import { emptyMachine, RESTORED_SERVICES } from './machines.js'
import { entryNameOf, replicaOfEntry, replicaSnapshot } from './saved-replicas.js'

/** The options of `backupStoppedNode`. */
export interface StoppedNodeOptions {
  /**
   * The node's state directory or, if several nodes share that, its folder `services-CLUSTER-NODEID`. A path such as
   * `FOLDER/maps/kept-1` names a replaced state of one service or replica, which can be read while the node runs.
   */
  readonly stateDir: string
}

/** The result of `backupStoppedNode`. `takenAt` is the time of the last write that the node has stored. */
export interface StoppedNodeBackupInfo extends BackupInfo {
  /** The limitations of this backup, as text for the operator. */
  readonly warning: string
}

const WARNING =
  'this backup is from one stopped node: it may lack the latest writes, may have some that were never acknowledged, ' +
  'its services may end at different moments, and it lacks any replica of replicate() that has its own directory'

/** Documented in ../startup/lazy-start.ts. */
export async function backupStoppedNode(path: string, options: StoppedNodeOptions): Promise<StoppedNodeBackupInfo> {
  checkBackupPath(path)
  checkOptions(options, { stateDir: checkText }, 'backupStoppedNode', { isStrict: true })
  const { stateDir } = options
  checkText('stateDir', stateDir)
  const kept = keptStateAt(resolve(stateDir))
  if (kept !== undefined) return backupKeptState(path, kept)
  const found = await withFileErrors(`cannot back up ${stateDir}`, () => findDirectories(resolve(stateDir)))
  const { directories, uncovered } = found
  const lastWrites = new Map<string, number>()
  const parts = [WARNING]
  const info = await writeBackupFile(path, async sink => {
    await checkStopped(directories.values())
    sink.start([...directories.keys()])
    for (const [service, directory] of directories)
      lastWrites.set(service, await addState(sink, service, directory, parts))
    await checkStopped(directories.values())
    return Math.max(...lastWrites.values()) || clock()
  })
  const times = [...lastWrites].flatMap(([service, time]) =>
    time > 0 ? `${service} ${dateOf(time).toISOString()}` : [],
  )
  const absent = RESTORED_SERVICES.filter(service => !directories.has(service))
  if (times.length > 0) parts.push(`last writes: ${times.join(', ')}`)
  if (absent.length > 0)
    parts.push(`the node has no state of these services, so they restore empty: ${absent.join(', ')}`)
  return { ...info, uncovered, warning: parts.join('; ') }
}

interface KeptState {
  readonly service: string
  readonly prefix: string
  readonly files: StorageFiles
}

/** The name in a backup of the service or replica whose directory has this base name. */
function entryNameIn(folderName: string): string | undefined {
  const replica = replicaNameOf(folderName)
  if (replica !== undefined) return entryNameOf(replica)
  return RESTORED_SERVICES.find(each => serviceFolderName(each) === folderName)
}

/** Undefined unless the path is the common prefix of kept files in the directory of a service or replica. */
function keptStateAt(prefix: string): KeptState | undefined {
  const number = keptNumber(`${basename(prefix)}-${MANIFEST_FILE}`)
  const service = entryNameIn(basename(dirname(prefix)))
  if (number === undefined || service === undefined) return undefined
  return { service, prefix, files: filesKept(new DirectoryFiles(dirname(prefix)), number) }
}

async function backupKeptState(path: string, { service, prefix, files }: KeptState): Promise<StoppedNodeBackupInfo> {
  const info = await writeBackupFile(path, async sink => {
    sink.start([service])
    return (await addState(sink, service, prefix, [], files)) || clock()
  })
  const what = info.replicas.length > 0 ? `the replica '${info.replicas[0]}'` : `the service '${service}'`
  const warning =
    `this backup has only a replaced state of ${what}, so all other services restore empty; ` +
    'it may have writes that were never acknowledged'
  return { ...info, uncovered: [], warning }
}

interface FoundDirectories extends Pick<BackupInfo, 'uncovered'> {
  /** The replicas that have a state, by their names in the backup. */
  readonly directories: ReadonlyMap<string, string>
}

async function findDirectories(folder: string): Promise<FoundDirectories> {
  const nodes: string[] = []
  for (const name of await disk.readdir(folder)) {
    if (/^services-.*-\d+$/.test(name) && (await disk.stat(join(folder, name))).isDirectory) nodes.push(name)
  }
  if (nodes.length > 1) throw refused(CsError.INVALID_PARAM, folder, `name one of its folders ${nodes.join(', ')}`)
  const directories = new Map<string, string>()
  const nodeFolder = join(folder, ...nodes)
  const ofReplicas = (await disk.readdir(nodeFolder)).filter(name => replicaNameOf(name) !== undefined).sort()
  for (const name of [...RESTORED_SERVICES.map(serviceFolderName), ...ofReplicas]) {
    const directory = join(nodeFolder, name)
    if (await mayHaveState(directory)) directories.set(entryNameIn(name)!, await disk.realpath(directory))
  }
  if (directories.size === 0) throw refused(CsError.NOT_EXIST, folder, 'it has no stored state')
  const empty = ofReplicas.map(name => replicaNameOf(name)!).filter(name => !directories.has(entryNameOf(name)))
  return { directories, uncovered: empty.map(name => ({ name, reason: 'this node has not received its state' })) }
}

/** Also true if the files of a state are missing, so that `load` reports the damage. */
async function mayHaveState(directory: string): Promise<boolean> {
  if (await mayHoldLog(directory)) return true
  if (!(await disk.exists(join(directory, IDENTITY_FILE)))) return false
  return readFiles(new DirectoryFiles(directory), 0).then(
    () => false,
    () => true,
  )
}

async function checkStopped(directories: Iterable<string>): Promise<void> {
  for (const directory of directories) {
    // rule: backup-needs-stopped-node
    if (await isLocked(directory, disk)) throw refused(CsError.BUSY, directory, 'its node is running; stop it first')
  }
}

/** Resolves with the time of day of a service's last command, or 0. */
async function addState(
  sink: SnapshotSink,
  service: string,
  directory: string,
  warnings: string[],
  files: StorageFiles = new DirectoryFiles(directory),
): Promise<number> {
  const newer = (level: number): Error => newerBackup(files.path, `it has feature level ${level}`)
  const unreadable = (error: Error): never => {
    throw error instanceof BackupError ? error : refused(CsError.MESSAGE_ERROR, directory, error.message)
  }
  const replica = replicaOfEntry(service)
  if (replica !== undefined) {
    const stored = await readStoredReplica(files).catch(unreadable)
    // A refusal could withhold the last copy of the state.
    if (stored.isOutvoted) warnings.push(`the replica '${replica}' differs from a majority, so prefer another node`)
    const snapshot = replicaSnapshot(replica, stored)
    if (!isReplicaLevel(snapshot.featureLevel)) throw newer(snapshot.featureLevel)
    await sink.add(snapshot, pacedChunks(snapshot.state))
    return 0
  }
  const machine = emptyMachine(service)
  const { features } = await loadStoredState(files, machine, newer).catch(unreadable)
  const view = withHistories(machine.openBackup(), machine.level, features.histories)
  const origin = { service, featureLevel: machine.level, restoredAt: features.restoredAt }
  await sink.add(origin, pacedChunks(view)).finally(() => view.close())
  return machine.time.timeOfDay
}

function refused(code: CsErrorCode, directory: string, reason: string): BackupError {
  return new BackupError(code, `cannot back up ${directory}: ${reason}`)
}

// Reads a replica of `replicate()` that is not running. In: its files, which are only read. Out: its snapshot and every
// later entry, because a node that has crashed does not know which ones were acknowledged.

async function readStoredReplica(files: StorageFiles): Promise<ReplicaBackup & { isOutvoted: boolean }> {
  const { image, entries, isOutvoted = false } = (await readFiles(files)).saved
  if (image === undefined) throw new Error('it has not received the state yet')
  const log = decodeHistory(image.history)
  const { features, committedMembers: members } = log
  const level = features.levelOf(log.committed)
  for (const { entry, index } of entries) {
    log.append(entry)
    if (log.point.length !== index) throw new RangeError('the stored log does not match its length')
  }
  const later = log.commit().map(({ entry, index }) => ({ level: features.levelOf(index), entry }))
  const excerpt = { level, members, entries: later }
  return { excerpt, state: viewOf(image.state), restoredAt: features.restoredAt, isOutvoted }
}
