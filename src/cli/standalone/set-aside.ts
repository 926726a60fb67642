// `corosync-node --set-aside`: gives a stopped node an empty disk, and deletes nothing. In: its settings. Out: a folder
// `set-aside-TIME` in the state directory. There, a rename is atomic and needs no space, also on a volume of its own.

import { lchownSync, mkdirSync, readdirSync, renameSync, rmdirSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { disk } from '../../base/sys/disk.js'
import { syncDirectory } from '../../base/sys/durable-files.js'
import { mayHide, mayHoldState } from '../../coordination/storage/host-marker.js'
import { PROMISE_FILE } from '../../replication/storage/file-names.js'
import { DirectoryLock, isLocked, isLockName } from '../../replication/storage/lock.js'
import { withoutPartialFiles } from '../interruption.js'
import { Failure } from '../tool.js'
import { inquireAboutDisk } from './disk-inquiry.js'
import { NODE_FOLDER } from './launch.js'
import type { SetAsideOptions } from './options.js'

/** All that a node stores in its state directory. Anything else there is the user's, and stays. */
const STATE_NAME = /^(services-|marker-services-|ringid_)/
const RUNNING =
  'a node is running on it. Check that this is the right host, and stop its node only if the cluster can spare it'
const FORCE =
  'Add --force only if this disk is damaged, or if a restore or a forced recovery gives up its cluster: ' +
  'otherwise that can cost the majority and acknowledged writes'

/** Resolves with the text for the user. */
export async function setStateAside(options: SetAsideOptions): Promise<string> {
  const { stateDir } = options
  const nothing = `${stateDir} has no state; nothing was set aside`
  try {
    const names = await disk.readdir(stateDir).catch(async error => {
      // A dangling link may lead to a volume that is not mounted.
      if (await mayHide(stateDir, error)) throw error
      return []
    })
    if (names.length === 0) return nothing
    const directory = await disk.realpath(stateDir)
    const lock = await DirectoryLock.acquire(directory, disk)
    if (lock === undefined) throw new Error(RUNNING)
    try {
      shareLock(directory)
      const moved = await checkAndMove(directory, options)
      return moved ?? nothing
    } finally {
      await lock.release()
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const advice = code === 'EACCES' ? ". Run this as root, or as the node's user" : ''
    throw new Failure(`cannot set aside the state in ${stateDir}: ${message}${advice}`)
  }
}

/** Undefined if there is no state. */
async function checkAndMove(directory: string, options: SetAsideOptions): Promise<string | undefined> {
  const names = (await disk.readdir(directory)).filter(name => STATE_NAME.test(name))
  if (names.length === 0) return undefined
  const folders = names.filter(name => NODE_FOLDER.test(name))
  const unknown = names.filter(name => /^services-.*-\d+$/.test(name) && !folders.includes(name))
  if (unknown.length > 0 || folders.length > 1)
    throw new Error(
      `it has the state of other nodes (${[...folders, ...unknown].join(', ')}); move one of them by hand`,
    )
  const [folder] = folders
  const reason = folder === undefined ? 'it had no data' : await reasonToMove(directory, folder, options)
  if (folder !== undefined) voidCleanStop(join(directory, folder, 'locks', PROMISE_FILE))
  // The first rename takes all data at once. What a crash leaves after it is harmless, and a repetition moves it.
  const ordered = [...folders, ...names.filter(name => name !== folder)]
  const target = await withoutPartialFiles(async () => moveInto(directory, ordered))
  await syncDirectory(target)
  await syncDirectory(directory)
  return `moved the state to ${target}: ${reason}`
}

/** Throws unless the folder may be moved. */
async function reasonToMove(directory: string, name: string, options: SetAsideOptions): Promise<string> {
  const folder = join(directory, name)
  // An embedded node or a coordination server locks only the directories of its services.
  for (const service of await disk.readdir(folder)) {
    const path = await disk.realpath(join(folder, service))
    if ((await disk.stat(path)).isDirectory && (await isLocked(path, disk))) throw new Error(RUNNING)
  }
  if (options.isForced) return 'this was forced'
  if (!(await mayHoldState(folder))) return 'it had no data'
  const nodeId = Number(NODE_FOLDER.exec(name)![1])
  const { verdict, observed } = await inquireAboutDisk(folder, nodeId, options)
  switch (verdict) {
    case 'removed':
      return `node ${nodeId} is no longer a member of its cluster`
    case 'superseded':
      return `another disk has replaced this one as node ${nodeId}`
    case 'restored':
      return 'the cluster has been restored from a backup'
    case 'counted': {
      const advice = `If this is the right host, first run 'corosync-services node remove ${nodeId}', or start its replacement`
      throw new Error(`the cluster still counts this disk as node ${nodeId}: ${observed}. ${advice}. ${FORCE}`)
    }
    case 'unknown':
      throw new Error(`the cluster may still count this disk as node ${nodeId}: ${observed}. ${FORCE}`)
  }
}

/**
 * The record of a clean stop names the change time of this file. If the cluster grants a lock on other directories,
 * and these are moved back, the record must not end the pause.
 */
function voidCleanStop(file: string): void {
  const stats = statSync(file, { throwIfNoEntry: false })
  if (stats !== undefined) utimesSync(file, stats.atime, stats.mtime)
}

function moveInto(directory: string, names: readonly string[]): string {
  const target = join(directory, `set-aside-${new Date().toISOString().replace(/[-:]/g, '')}`)
  mkdirSync(target, { mode: 0o700 })
  try {
    giveToOwner(directory, target)
    for (const name of names) renameSync(join(directory, name), join(target, name))
  } catch (error) {
    if (readdirSync(target).length === 0) rmdirSync(target)
    throw error
  }
  return target
}

/** The node's user could not take a lock whose files root has created, or has left behind when it was killed. */
function shareLock(directory: string): void {
  for (const entry of readdirSync(directory, { withFileTypes: true }).filter(({ name }) => isLockName(name))) {
    const path = join(directory, entry.name)
    if (entry.isDirectory()) for (const socket of readdirSync(path)) giveToOwner(directory, join(path, socket))
    giveToOwner(directory, path)
  }
}

function giveToOwner(directory: string, path: string): void {
  const { uid, gid } = statSync(directory)
  if (process.geteuid?.() === 0 && uid !== 0) lchownSync(path, uid, gid)
}
