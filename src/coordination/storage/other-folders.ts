// Finds the folders in which a node may have its state, other than the one that its settings select. In: the node's
// folder. Out: the other folders, and the remedy. It does not read them: only an operator can say which one is right.
// No node creates its folder beside one with its state. A primary component is stricter: any other folder with a
// decision, as after a change of the node id, would be a second vote.

import { basename, dirname, join } from 'node:path'
import { CsError } from '../../base/cs-errors.js'
import { hostDisk } from '../../base/sys/disk.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import { DECISION_FILE, PRIMARY_DIRECTORY } from '../voters/primary-file.js'
import { isAbsence, mayHide, mayHoldState } from './host-marker.js'

/** All that a node without a vote stores (node/membership/list-file.ts). */
export const LIST_FILE = 'nodes.json'

type ListNames = (path: string) => Promise<readonly string[]>

/**
 * Returns an error if the folder does not exist, but the node id has a state under another cluster name or port. It
 * leaves a state directory that cannot be listed to the caller's other checks.
 */
export async function formerFolderProblem(folder: string, nodeId: number): Promise<ReplicaFilesError | undefined> {
  const namesIn = (path: string): Promise<readonly string[]> => hostDisk.readdir(path).catch(() => [])
  const names = await namesIn(dirname(folder))
  if (names.includes(basename(folder))) return undefined
  const former: string[] = []
  for (const name of names.filter(each => each.startsWith('services-') && each.endsWith(`-${nodeId}`)).sort()) {
    const path = join(dirname(folder), name)
    if ((await mayHoldState(path)) || (await namesIn(path)).includes(LIST_FILE)) former.push(path)
  }
  if (former.length === 0) return undefined
  return new ReplicaFilesError(
    CsError.EXIST,
    `node ${nodeId} has its state in ${former.join(' or ')}, but its cluster name or port now selects ${folder}, ` +
      'which would start empty. Restore the previous setting. To keep the new one and the data, stop all nodes, and ' +
      `rename the folder of each, here with: mv ${former.length === 1 ? quoted(former[0]!) : 'FOLDER'} ${quoted(folder)}. ` +
      `To start another cluster with an empty state, use another state directory, or run: mkdir -m 700 ${quoted(folder)}`,
  )
}

function quoted(path: string): string {
  return `'${path.replaceAll("'", "'\\''")}'`
}

/** Finds a folder under any name. Rejects if it cannot list the state directory. */
export async function findOtherFolders(
  folder: string,
  list: ListNames = path => hostDisk.readdir(path),
): Promise<readonly string[]> {
  const found: string[] = []
  // `mv` puts the old folder inside the new one, if that exists.
  for (const parent of [dirname(folder), folder]) {
    const names = await list(parent).catch(error => (isAbsence(error) ? [] : Promise.reject(error)))
    for (const path of names.map(name => join(parent, name))) {
      // rule: node-has-one-folder
      if (path !== folder && (await mayHaveDecision(path, list))) found.push(path)
    }
  }
  return found
}

async function mayHaveDecision(path: string, list: ListNames): Promise<boolean> {
  try {
    if (!(await list(path)).includes(PRIMARY_DIRECTORY)) return false
    return (await list(join(path, PRIMARY_DIRECTORY))).some(name => name.startsWith(DECISION_FILE))
  } catch (error) {
    // A state directory may also have directories of other users, such as lost+found.
    return basename(path).startsWith('services-') && /* rule: unreadable-folder-counts */ mayHide(path, error)
  }
}

export function otherFoldersText(folder: string, others: readonly string[], nodeId: number): string {
  const formerId = Number(/^services-(?!port-\d+$).+-(\d+)$/.exec(basename(others[0]!))?.[1] ?? nodeId)
  const remedy =
    formerId === nodeId
      ? `Leave only the folder that it used last in ${dirname(folder)}, and name it ${folder}`
      : `If this host is a clone of another, empty ${dirname(folder)}. ` +
        `Otherwise leave only the folder that it used last there, and set that folder's id, such as "nodeid: ${formerId}"`
  const cause = `its folder is ${folder}, but it found ${others.join(' and ')} at its start`
  return `${cause}, and the primary component allows only one. Stop this node. ${remedy}`
}
