// Finds the folder of a node whose id is derived from its address, after that address has changed. In: the node's
// folder, the other folders with a decision, and the addresses of the host. Out: the folder to rename, if any.

import { basename, dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { hostDisk } from '../../base/sys/disk.js'
import { renameFile, syncDirectory } from '../../base/sys/durable-files.js'
import { isLocked } from '../../replication/storage/lock.js'
import { BUSY_RETRY_MS, HANDOVER_WAIT_MS, PRIMARY_DIRECTORY } from '../voters/primary-file.js'
import { idsOf } from './host-addresses.js'
import { isAbsence } from './host-marker.js'
import { serviceFolderName } from './service-directories.js'

const LOOPBACK_BYTE = 127

/** The only other folder, if it differs only in its node id, and cannot be that of another daemon of this host. */
export function formerFolderOf(
  folder: string,
  nodeId: number,
  others: readonly string[],
  addresses: readonly string[],
): string | undefined {
  const prefix = folder.slice(0, -String(nodeId).length)
  const [other = ''] = others
  if (others.length !== 1 || !other.startsWith(prefix) || !/^\d+$/.test(other.slice(prefix.length))) return undefined
  const isOneOf = (id: number, some: readonly string[]): boolean => some.some(address => idsOf(address).includes(id))
  // A host has all loopback addresses, but lists only one. It lists none of an interface without a link.
  const external = addresses.filter(address => !address.startsWith(`${LOOPBACK_BYTE}.`))
  const isLoopback = !isOneOf(nodeId, external) && [nodeId >>> 24, nodeId & 0xff].includes(LOOPBACK_BYTE)
  // rule: neighbour-keeps-its-folder
  const isOfThisHost = isLoopback || isOneOf(Number(other.slice(prefix.length)), addresses)
  return isOfThisHost ? undefined : other
}

/** Resolves with false if another process of this node has done it. A process of the old id may still be exiting. */
export async function moveFolder(from: string, to: string, includesManager: boolean): Promise<boolean> {
  try {
    const until = performance.now() + HANDOVER_WAIT_MS
    while (await isLocked(await hostDisk.realpath(join(from, PRIMARY_DIRECTORY)), hostDisk)) {
      if (performance.now() >= until) throw new Error(`another process uses ${basename(from)}`)
      await pause(BUSY_RETRY_MS)
    }
    if (!includesManager) await setManagerAside(from)
    await renameFile(from, to, hostDisk)
  } catch (error) {
    if (isAbsence(error)) return false
    throw error
  }
  await syncDirectory(dirname(to), hostDisk)
  return true
}

/** Without a primary component, a log knows no moves: the manager joins as a new node, and gets the state again. */
async function setManagerAside(folder: string): Promise<void> {
  const path = join(folder, serviceFolderName('amf'))
  await renameFile(path, `${path}.before-move-${Date.now()}`, hostDisk).catch(error => {
    if (!isAbsence(error)) throw error
  })
}
