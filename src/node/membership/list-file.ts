// The file nodes.json in a node's folder: the node list, and all else that `joinCluster` needs to restart the node
// while no member is running. It is replaced atomically, and has no key.

import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { CsError } from '../../base/cs-errors.js'
import { Disk, hostDisk } from '../../base/sys/disk.js'
import { replaceDurably, syncDirectory } from '../../base/sys/durable-files.js'
import { decodeText } from '../../base/wire/decode-text.js'
import {
  decodeWith,
  encodeWith,
  type FieldCodec,
  listOf,
  optional,
  recordOf,
  TEXT,
  U32,
} from '../../connection/codecs/codecs.js'
import { ClusterError } from '../../connection/core/errors.js'
import { mayHoldState } from '../../coordination/storage/host-marker.js'
import { LIST_FILE } from '../../coordination/storage/other-folders.js'
import type { KnownList } from './gossip.js'
import { LIST_ID, PACKED_LIST, packList, unpackList } from './node-list.js'
import { type ClusterSettings, parseSettings } from './settings.js'

const FORMAT = 1
/** Used only to check the types of the fields. */
const CONTENT = recordOf({ nodeId: U32, list: PACKED_LIST, removedAt: optional(LIST_ID) })
/** It is stored as `settings.given`, because releases up to 0.4.0 accept an unknown field only there. */
const GIVEN = optional(listOf(recordOf({ nodeId: U32, address: TEXT })))

export interface StoredNode extends KnownList {
  readonly nodeId: number
  readonly settings: ClusterSettings
}

export async function writeListFile(folder: string, stored: StoredNode): Promise<void> {
  const path = join(folder, LIST_FILE)
  const volume = new Disk(folder)
  await volume.mkdir(folder, { recursive: true, mode: 0o700 })
  const { given, ...fields } = stored
  const content = { format: FORMAT, ...fields, settings: { ...stored.settings, given }, list: packList(stored.list) }
  await replaceDurably(path, `${JSON.stringify(content, undefined, 2)}\n`, volume)
  await syncDirectory(dirname(folder), volume)
}

/** Undefined if there is no file. Throws a ClusterError that names the file if it cannot be used. */
export async function readListFile(folder: string): Promise<StoredNode | undefined> {
  const path = join(folder, LIST_FILE)
  try {
    const bytes = Buffer.from(await hostDisk.readFile(path, 'latin1'), 'latin1')
    const { format, settings, ...fields } = JSON.parse(decodeText(bytes))
    if (format > FORMAT) throw new Error(`it has format ${format}, which needs a later release`)
    const content = checked(CONTENT, format === FORMAT ? fields : undefined)
    const given = settings?.given === undefined ? undefined : checked(GIVEN, settings.given)
    return { ...content, list: unpackList(content.list), given, settings: parseSettings(JSON.stringify(settings)) }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    const advice = 'If it is damaged, delete it while other nodes are running: the node then gets the list from them'
    throw new ClusterError(CsError.LIBRARY, `cannot read the node list ${path}: ${message}. ${advice}`, {
      cause: error,
    })
  }
}

function checked<Value>(codec: FieldCodec<Value>, fields: NoInfer<Value>): Value {
  try {
    const content = decodeWith(codec, encodeWith(codec, fields))
    if (isDeepStrictEqual(JSON.parse(JSON.stringify(content)), fields)) return content
  } catch {
    // The codec's own message would not help.
  }
  throw new Error('a field is missing or invalid')
}

/** False only if the state directory has no replica of this node. */
export async function hasStoredState(stateDir: string, nodeId: number): Promise<boolean> {
  return (await Promise.all((await foldersOf(stateDir, nodeId)).map(folder => mayHoldState(folder)))).includes(true)
}

/** The nodes that have a list in a state directory, which several nodes may share. */
export async function storedNodes(stateDir: string, nodeId: number | undefined): Promise<readonly StoredNode[]> {
  return (await Promise.all((await foldersOf(stateDir, nodeId)).map(readListFile))).flatMap(node => node ?? [])
}

async function foldersOf(stateDir: string, nodeId: number | undefined): Promise<readonly string[]> {
  const isWanted = (name: string): boolean =>
    name.startsWith('services-') && name.endsWith(nodeId === undefined ? '' : `-${nodeId}`)
  return (await hostDisk.readdir(stateDir)).filter(isWanted).map(name => join(stateDir, name))
}
