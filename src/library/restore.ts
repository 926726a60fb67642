// `restoreBackup()`: prepares a node to start a new cluster from a backup. In: the file, and the options with which the
// node will start. Out: its state directory (backup/restore.ts).

import { CsError } from '../base/cs-errors.js'
import type { Configuration } from '../engine/config/index.js'
import { BackupError, checkBackupPath } from './backup/file-system.js'
import type { RestoreInfo } from './backup/restore.js'
import { nodeDirectoryPath } from './coordination/backend/service-directories.js'
import { checkStart, type StartOptions, servicesPlace, startConfiguration } from './start.js'

/** Documented in lazy-start.ts. */
export async function restoreBackup(path: string, options: StartOptions): Promise<RestoreInfo> {
  checkBackupPath(path)
  checkStart(options)
  const configuration = await startConfiguration(options, () => {})
  const { stateDir, clusterName, nodeId } = servicesPlace(configuration, options)
  const refused = (reason: string): BackupError => new BackupError(CsError.INVALID_PARAM, `cannot restore: ${reason}`)
  if (stateDir === undefined) throw refused(`node ${nodeId} has no state directory; set stateDir, without memoryOnly`)
  if (!isVoter(configuration)) throw refused(`node ${nodeId} is not a voter (shared_state: no); restore on a voter`)
  // Imported lazily: it loads the state machines of all services, which few applications need.
  const { restoreNode } = await import('./backup/restore.js')
  return restoreNode(path, nodeDirectoryPath(stateDir, clusterName, nodeId), nodeId)
}

function isVoter({ map }: Configuration): boolean {
  const position = map.getNumber('nodelist.local_node_pos', 'u32')
  return map.getString(`nodelist.node.${position}.shared_state`) !== 'no'
}
