// Where a replica of `replicate()` keeps its state if the call names no directory: in `replica-NAME`, beside the
// directories of the node's services. Whatever checks, moves or sets aside the node's folder therefore covers it.
// In: names. Out: paths, and the replicas that have a state there.

import { join } from 'node:path'
import { hostDisk } from '../../base/sys/disk.js'
import { readText, textBytes } from '../../base/wire/text.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { isStateFile } from './file-names.js'
import { DirectoryFiles, type StorageFiles } from './files.js'
import type { StoredApplications } from './stored-applications.js'

const ESCAPED_PREFIX = 'replica-'
/** For a name that is too long when escaped. In base 32, the 128 bytes of the longest name take 205 characters. */
const PACKED_PREFIX = 'replica+'
const FILE_NAME_MAX = 255

export type ListNames = (path: string) => Promise<readonly string[]>

/** The disk on which the applications of a node keep their replicas. A test cluster substitutes its virtual disk. */
export interface ApplicationDisk {
  /** The node's folder in its state directory, even with `memoryOnly`. Undefined if there is none. */
  nodeFolder: string | undefined
  readonly list: ListNames
  filesAt(path: string): StorageFiles
  /** Tells the ring which states this host stores, in any directory. A daemon cannot. */
  stored?: StoredApplications | undefined
}

export const APPLICATION_DISK = new FeatureKey<ApplicationDisk>()

const listOnHost: ListNames = path => hostDisk.readdir(path)

export function applicationDiskOf(cluster: ClusterHandle): ApplicationDisk {
  return cluster.context.feature(APPLICATION_DISK, () => ({
    nodeFolder: undefined,
    list: listOnHost,
    filesAt: path => new DirectoryFiles(path),
  }))
}

/** The default folder of a replica. Different names get different folders, even where file names ignore case. */
export function defaultFolderIn(nodeFolder: string, name: string): string {
  return join(nodeFolder, folderNameOf(name))
}

function folderNameOf(name: string): string {
  const bytes = Buffer.from(textBytes(name))
  const escapeByte = (byte: string): string => `%${Buffer.from(byte, 'latin1').toString('hex')}`
  // Windows drops a final dot.
  const escaped = ESCAPED_PREFIX + bytes.toString('latin1').replace(/[^a-z0-9_.-]|\.$/g, escapeByte)
  if (escaped.length <= FILE_NAME_MAX) return escaped
  // The first digit keeps leading zeros.
  return PACKED_PREFIX + BigInt(`0x1${bytes.toString('hex')}`).toString(32)
}

/** The name of the replica whose default folder has this base name. Undefined for any other entry. */
export function replicaNameOf(folderName: string): string | undefined {
  const text = folderName.slice(ESCAPED_PREFIX.length)
  const bytes = folderName.startsWith(PACKED_PREFIX) ? unpack(text) : unescapeBytes(text)
  const name = readText(bytes, 0, bytes.length)
  return folderNameOf(name) === folderName ? name : undefined
}

function unescapeBytes(text: string): Uint8Array {
  return Buffer.from(
    text.replace(/%([0-9a-f]{2})/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))),
    'latin1',
  )
}

function unpack(digits: string): Uint8Array {
  const value = [...digits].reduce((sum, digit) => sum * 32n + BigInt(Number.parseInt(digit, 32) || 0), 0n)
  return Buffer.from(value.toString(16).slice(1), 'hex')
}

/** The sorted names of the replicas that may have a state in their default folder. Rejects if that is unknown. */
export async function storedReplicas(nodeFolder: string, list: ListNames = listOnHost): Promise<string[]> {
  const stored: string[] = []
  for (const name of (await namesIn(nodeFolder, list)).map(replicaNameOf)) {
    // A folder that cannot be read is not known to be empty.
    if (name !== undefined && (await holdsState(defaultFolderIn(nodeFolder, name), list).catch(() => true)))
      stored.push(name)
  }
  return stored.sort()
}

/** True if the directory of a replica has a state. Rejects if it exists and cannot be read. */
export async function holdsState(directory: string, list: ListNames = listOnHost): Promise<boolean> {
  return (await namesIn(directory, list)).some(isStateFile)
}

function namesIn(path: string, list: ListNames): Promise<readonly string[]> {
  return list(path).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' || error.code === 'ENOTDIR' ? [] : Promise.reject(error),
  )
}
