// With a primary component, a node uses its folder only if no other folder of its state directory has a decision. A
// second one, as after a change of the port or the node id, would be a second vote. In: the node's folder. Out: the
// other folders, and the remedy. It does not read them: only an operator can say which one is right.

import { basename, dirname, join } from 'node:path'
import { hostDisk } from '../../../../base/sys/disk.js'
import { isAbsence, mayHide } from './host-marker.js'
import { DECISION_FILE, PRIMARY_DIRECTORY } from './primary-file.js'

type ListNames = (path: string) => Promise<readonly string[]>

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
  return `${cause}, and vsftype: ykd allows only one. Stop this node. ${remedy}`
}
