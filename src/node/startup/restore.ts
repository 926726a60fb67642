// `restoreBackup()`: prepares a node to start a new cluster from a backup. In: the file, and the options with which the
// node will start. Out: its state directory (../backup/restore.ts) with its node list, and the marker of its host.

import { CsError } from '../../base/cs-errors.js'
import { wordingFor } from '../../base/program-wording.js'
import { disk } from '../../base/sys/disk.js'
import { wrongArgument } from '../../connection/core/validation/arguments.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { mountPointOf } from '../../coordination/storage/folder-check.js'
import { isAbsence, readMarker, writeMarker } from '../../coordination/storage/host-marker.js'
import { configuredFolderIn } from '../../coordination/storage/service-directories.js'
import type { Configuration } from '../../engine/config/index.js'
import { networkSettingsOf } from '../access/options.js'
import { readCredentialsFile } from '../access/secret-files.js'
import { BackupError, checkBackupPath } from '../backup/file-system.js'
import type { RestoreInfo, RestoreOptions } from '../backup/restore.js'
import { writeListFile } from '../membership/list-file.js'
import { listIn } from '../membership/list-store.js'
import { givenList, restoredClusterId } from '../membership/node-list.js'
import { settingsOf } from '../membership/settings.js'
import { isUnedited } from '../membership/unedited.js'
import { type CredentialDecision, restoreCredentials } from './restored-credentials.js'
import { checkStart, configuredLevel, type StartOptions, servicesFolder, startConfiguration } from './start.js'
import { describedNodes } from './start-membership.js'

export type { RestoreInfo }

const LIBRARY_ADVICE =
  "Add a third argument to restoreBackup: { revoke: ['NAME'] } revokes those, and { revoke: [] } keeps all"

interface HostRestore extends CredentialDecision {
  /** It also marks the host, unless the daemon's state directory does not exist. */
  readonly mayHaveDaemon: boolean
  /** Defaults to that of `listen`. */
  readonly credentialsFile?: string | undefined
}

function checkNames(name: string, value: unknown): void {
  if (!Array.isArray(value) || !value.every(each => typeof each === 'string'))
    throw wrongArgument(name, 'an array of the names of credentials', value)
}

/** Documented in lazy-start.ts. */
export function restoreBackup(
  path: string,
  options: StartOptions,
  decision: RestoreOptions = {},
): Promise<RestoreInfo> {
  checkOptions(decision, { revoke: checkNames }, 'restoreBackup', { isStrict: true })
  // A description belongs to an embedded node, which looks into its own folder before it joins the ring.
  const mayHaveDaemon = typeof options?.config === 'string'
  return restoreOnHost(path, options, { revoke: decision.revoke, advice: LIBRARY_ADVICE, mayHaveDaemon })
}

export async function restoreOnHost(path: string, options: StartOptions, restore: HostRestore): Promise<RestoreInfo> {
  checkBackupPath(path)
  checkStart(options)
  const configuration = await startConfiguration(options, () => {})
  const { nodeId } = configuration
  const folder = options.memoryOnly === true ? undefined : servicesFolder(configuration, options)
  const refused = (reason: string): BackupError => new BackupError(CsError.INVALID_PARAM, `cannot restore: ${reason}`)
  if (folder === undefined) throw refused(`node ${nodeId} has no state directory; set stateDir, without memoryOnly`)
  if (!isVoter(configuration)) throw refused(`node ${nodeId} is not a voter (shared_state: no); restore on a voter`)
  // Imported lazily: it loads the state machines of all services, which few applications need.
  const { restoreNode } = await import('../backup/restore.js')
  const { config } = options
  const { mayHaveDaemon, credentialsFile = networkSettingsOf(options.listen ?? {})?.credentialsFile } = restore
  const inFile = credentialsFile === undefined ? [] : await readCredentialsFile(credentialsFile)
  let credentials: RestoreInfo['credentials'] = []
  let nodes: RestoreInfo['nodes']
  const restored = await restoreNode(path, {
    directory: folder,
    wording: wordingFor(options),
    nodeId,
    allowedLevel: configuredLevel(configuration),
    visitMaps: (maps, restoredAt) => {
      credentials = restoreCredentials(maps, inFile, restore)
      const list = listIn(maps, restoredAt)
      const staying = list && !isUnedited(list) ? list.nodes.filter(({ isLeaving }) => !isLeaving) : undefined
      nodes = staying?.map(({ nodeId, address }) => ({ nodeId, address }))
    },
    addFiles: async (unfinished, restoredAt) => {
      if (mayHaveDaemon || typeof config === 'string') return
      const version = Math.min(Number(configuration.configVersion), Number.MAX_SAFE_INTEGER)
      const list = givenList(describedNodes(config), version, restoredClusterId(restoredAt))
      await writeListFile(unfinished, { nodeId, settings: settingsOf(config), list, removedAt: undefined })
    },
  })
  if (mayHaveDaemon && !(await disk.access(configuration.stateDir).catch(isAbsence))) {
    const defaultFolder = configuredFolderIn(configuration.stateDir, configuration)
    // Other folders stay in the marker: this may be a trial beside the live state.
    const { folders = [], mounts, wasDurable = false } = (await readMarker(defaultFolder)) ?? {}
    const warning = await writeMarker(defaultFolder, {
      folders: [...new Set([...folders, folder])],
      mounts: { ...mounts, [folder]: await mountPointOf(folder) },
      wasDurable,
    })
    if (warning !== undefined) process.emitWarning(warning)
  }
  return { ...restored, credentials, ...(nodes && { nodes }) }
}

function isVoter({ map }: Configuration): boolean {
  const position = map.getNumber('nodelist.local_node_pos', 'u32')
  return map.getString(`nodelist.node.${position}.shared_state`) !== 'no'
}
