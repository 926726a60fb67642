// The marker by which a host shows that it stores the state of the coordination services, even while no server runs.
// It is a file in the daemon's state directory, wherever the state itself is. In: the node's default folder, which is
// in that directory too. Out: what the host may have stored. An error of the file system never counts as "nothing".

import { basename, dirname, join } from 'node:path'
import { hostDisk } from '../../base/sys/disk.js'
import { replaceDurably } from '../../base/sys/durable-files.js'
import { PACKAGE_VERSION } from '../../base/version.js'
import { hostReportText } from '../../base/wire/host-report.js'
import { FEATURE_LEVEL } from '../../replication/consensus/feature-rules.js'
import { replicaNameOf } from '../../replication/storage/default-folder.js'
import { isStateFile } from '../../replication/storage/file-names.js'
import type { StoredApplications } from '../../replication/storage/stored-applications.js'
import { FULL_FILTER, filterOfNames } from '../../replication/stored-hosts.js'

export interface HostMarker {
  /** The folders in which this node has kept its services, in the order of their first use. */
  readonly folders: readonly string[]
  /** The mount point of each folder, where it is known. */
  readonly mounts?: Readonly<Record<string, unknown>> | undefined
  /** True if a state was durable, which implies that every voter had a directory. */
  readonly wasDurable: boolean
}

export function markerPath(defaultFolder: string): string {
  return join(dirname(defaultFolder), `marker-${basename(defaultFolder)}`)
}

/** Undefined if the host is not marked. A marker that cannot be read or parsed still marks it, but names no folder. */
export async function readMarker(defaultFolder: string): Promise<HostMarker | undefined> {
  try {
    const { folders, mounts, wasDurable } = JSON.parse(
      (await hostDisk.readFile(markerPath(defaultFolder), 'utf8')).trim(),
    )
    return { folders: (folders as unknown[]).map(String), mounts, wasDurable: wasDurable === true }
  } catch (error) {
    if (!isAbsence(error)) return { folders: [], wasDurable: false }
  }
  // Release 0.1.0 wrote no marker.
  return (await mayHoldState(defaultFolder, 'services')) ? { folders: [defaultFolder], wasDurable: false } : undefined
}

/** The report that a daemon or an embedded node sends to the ring. Only the latter knows its `applications`. */
export function hostReportOf(marker: HostMarker | undefined, applications?: StoredApplications): string {
  const replicas = applications?.names ?? []
  return hostReportText({
    version: PACKAGE_VERSION,
    supportedLevel: FEATURE_LEVEL,
    hasStoredState: marker !== undefined,
    replicas: replicas === 'any' ? FULL_FILTER : filterOfNames([...replicas]),
    isComplete: applications?.isComplete,
  })
}

/** Writes the marker durably. Returns a warning if that fails. */
export async function writeMarker(defaultFolder: string, marker: HostMarker): Promise<string | undefined> {
  const path = markerPath(defaultFolder)
  try {
    await replaceDurably(path, `${JSON.stringify(marker)}\n`, hostDisk)
    return undefined
  } catch (error) {
    const risk = 'Without it, clients that start before the coordination servers can create an empty state.'
    return `Cannot write the marker ${path}: ${(error as Error).message}. ${risk}`
  }
}

/** False only if the node's folder is known to have no state of any service, or by default of any replica. */
export async function mayHoldState(folder: string, of: 'services' | 'any' = 'any'): Promise<boolean> {
  try {
    const names = (await hostDisk.readdir(folder)).filter(
      name => name !== 'lost+found' && (of === 'any' || replicaNameOf(name) === undefined),
    )
    return (await Promise.all(names.map(name => mayHoldLog(join(folder, name))))).includes(true)
  } catch (error) {
    return mayHide(folder, error)
  }
}

/** False only if the directory of one service is known to have no state. */
export async function mayHoldLog(directory: string): Promise<boolean> {
  try {
    return (await hostDisk.readdir(directory)).some(isStateFile)
  } catch (error) {
    return mayHide(directory, error)
  }
}

/** True if a directory that could not be listed may exist. A dangling link may lead to a volume that is not mounted. */
export async function mayHide(path: string, error: unknown): Promise<boolean> {
  return !isAbsence(error) || (await hostDisk.readlink(path).catch(() => undefined)) !== undefined
}

export function isAbsence(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException
  return code === 'ENOENT' || code === 'ENOTDIR'
}
