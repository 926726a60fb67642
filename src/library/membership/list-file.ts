// The file nodes.json in a node's folder: the node list, and all else that `joinCluster` needs to restart the node
// while no member is running. It is replaced atomically, and has no key.

import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { CsError } from '../../base/cs-errors.js'
import { Disk, hostDisk } from '../../base/sys/disk.js'
import { replaceDurably, syncDirectory } from '../../base/sys/durable-files.js'
import { type Decoded, decodeWith, encodeWith, optional, recordOf, U32 } from '../codecs/codecs.js'
import { ClusterError } from '../core/errors.js'
import type { KnownList } from './gossip.js'
import { LIST_ID, PACKED_LIST, packList, unpackList } from './node-list.js'
import { type ClusterSettings, parseSettings } from './settings.js'

const FILE_NAME = 'nodes.json'
const FORMAT = 1
/** Used only to check the types of the fields. */
const CONTENT = recordOf({ nodeId: U32, list: PACKED_LIST, removedAt: optional(LIST_ID) })
type Content = Decoded<typeof CONTENT>

export interface StoredNode extends KnownList {
  readonly nodeId: number
  readonly settings: ClusterSettings
}

export async function writeListFile(folder: string, stored: StoredNode): Promise<void> {
  const path = join(folder, FILE_NAME)
  const volume = new Disk(folder)
  await volume.mkdir(folder, { recursive: true, mode: 0o700 })
  const content = { format: FORMAT, ...stored, list: packList(stored.list) }
  await replaceDurably(path, `${JSON.stringify(content, undefined, 2)}\n`, volume)
  await syncDirectory(dirname(folder), volume)
}

/** Undefined if there is no file. Throws a ClusterError that names the file if it cannot be used. */
export async function readListFile(folder: string): Promise<StoredNode | undefined> {
  const path = join(folder, FILE_NAME)
  try {
    const { format, settings, ...fields } = JSON.parse((await hostDisk.readFile(path, 'utf8')).replace(/^\uFEFF/, ''))
    if (format > FORMAT) throw new Error(`it has format ${format}, which needs a later release`)
    const content = checkedContent(format, fields)
    return { ...content, list: unpackList(content.list), settings: parseSettings(JSON.stringify(settings)) }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    const advice = 'If it is damaged, delete it while other nodes are running: the node then gets the list from them'
    throw new ClusterError(CsError.LIBRARY, `cannot read the node list ${path}: ${message}. ${advice}`, {
      cause: error,
    })
  }
}

function checkedContent(format: unknown, fields: Content): Content {
  try {
    const content = decodeWith(CONTENT, encodeWith(CONTENT, fields))
    if (format === FORMAT && isDeepStrictEqual(JSON.parse(JSON.stringify(content)), fields)) return content
  } catch {
    // The codec's own message would not help.
  }
  throw new Error('a field is missing or invalid')
}

/** The nodes that have a list in a state directory, which several nodes may share. */
export async function storedNodes(stateDir: string, nodeId: number | undefined): Promise<readonly StoredNode[]> {
  const isWanted = (name: string): boolean =>
    name.startsWith('services-') && name.endsWith(nodeId === undefined ? '' : `-${nodeId}`)
  const names = (await hostDisk.readdir(stateDir)).filter(isWanted)
  return (await Promise.all(names.map(name => readListFile(join(stateDir, name))))).flatMap(node => node ?? [])
}
