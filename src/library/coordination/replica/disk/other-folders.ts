// With a primary component, a node uses its folder only if no other folder of its state directory has a decision. A
// second one, as after a change of the port or the node id, would be a second vote. In: the node's folder. Out: the
// other folders, and the remedy. It does not read them: only an operator can say which one is right.

import { dirname, join } from 'node:path'
import { hostDisk } from '../../../../base/sys/disk.js'
import { isAbsence, mayHide } from './host-marker.js'
import { PRIMARY_DIRECTORY } from './primary-file.js'

const NODE_FOLDER = /^services-.+-\d+$/

type ListNames = (path: string) => Promise<readonly string[]>

/** Leaves out only the folders that are known to have no decision. Rejects if it cannot list the state directory. */
export async function findOtherFolders(
  folder: string,
  list: ListNames = path => hostDisk.readdir(path),
): Promise<readonly string[]> {
  const found: string[] = []
  // `mv` puts the old folder inside the new one, if that exists.
  for (const parent of [dirname(folder), folder]) {
    const names = await list(parent).catch(error => (isAbsence(error) ? [] : Promise.reject(error)))
    for (const path of names.filter(name => NODE_FOLDER.test(name)).map(name => join(parent, name))) {
      const mayHaveDecision = await list(path).then(
        entries => entries.includes(PRIMARY_DIRECTORY),
        error => /* rule: unreadable-folder-counts */ mayHide(path, error),
      )
      // rule: node-has-one-folder
      if (mayHaveDecision && path !== folder) found.push(path)
    }
  }
  return found
}

export function otherFoldersText(folder: string, others: readonly string[], nodeId: number): string {
  const formerId = Number(others[0]!.split('-').at(-1))
  const step =
    formerId === nodeId ? `name it ${folder}` : `set its id in the totem section, such as "nodeid: ${formerId}"`
  return (
    `its folder is ${folder}, but it found ${others.join(' and ')} at its start, and vsftype: ykd allows only one. ` +
    `Stop this node, leave only the folder that it used last in ${dirname(folder)}, and ${step}`
  )
}
