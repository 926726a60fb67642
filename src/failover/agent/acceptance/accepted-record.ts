// Stores the models that a node has accepted. The replica's own files cannot serve, because they also receive the
// models that the node has refused. In: models. Out: the same models after a restart.

import { constants } from 'node:fs'
import { join } from 'node:path'
import { hostDisk } from '../../../base/sys/disk.js'
import { replaceDurably } from '../../../base/sys/durable-files.js'
import type { ClusterHandle } from '../../../connection/core/handle.js'
import { ConnectedMachine } from '../../../coordination/state-machine/connections.js'
import { mayHoldLog } from '../../../coordination/storage/host-marker.js'
import { storageOf } from '../../../coordination/storage/service-storage.js'
import { loadStoredState } from '../../../coordination/storage/stored-state.js'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import { DirectoryFiles } from '../../../replication/storage/files.js'
import { AmfManager } from '../../manager/manager.js'
import { readPlainText, writePlainText } from '../../manager/plain-text.js'
import type { AmfState } from '../../manager/state.js'
import { runScopeOf } from '../guard/leftovers.js'
import { openRunFolder, recordPrefixOf } from '../guard/run-records.js'
import type { Host } from '../host/host.js'

const FILE = 'accepted-models'
const VERSION = 1
const OWNER_ONLY = 0o600

export function loadedModels(state: AmfState | undefined): readonly AmfModel[] {
  return [state?.model ?? [], state?.next ?? []].flat()
}

/** In the replica's directory, or in that of the coordination server, or else with the run records. */
export async function recordPathOf(host: Host, cluster: ClusterHandle, directory: string | undefined): Promise<string> {
  if (directory !== undefined) return join(directory, FILE)
  const storage = storageOf(cluster)
  await storage.findHost()
  const folder = storage.host?.folders.at(-1)
  const served = folder && join(folder, 'amf', FILE)
  if (
    served &&
    (await hostDisk.access(served, constants.R_OK | constants.W_OK).then(
      () => true,
      () => false,
    ))
  )
    return served
  return join(openRunFolder(host), `${FILE}-${recordPrefixOf([await runScopeOf(host, cluster)])}`)
}

/** Undefined if there is no record. */
export async function readRecord(host: Host, path: string): Promise<readonly AmfModel[] | undefined> {
  const bytes = await host.files.promises.readFile(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error
  })
  if (bytes === undefined) return undefined
  // The error of the parser would quote a part of the model.
  const record = await Promise.resolve(bytes.toString())
    .then(readPlainText)
    .catch(() => undefined)
  const { version, models } = (record ?? {}) as { readonly version?: number; readonly models?: readonly AmfModel[] }
  if (version !== VERSION || !Array.isArray(models)) throw new Error(`${path} is damaged`)
  return models
}

export function writeRecord(path: string, models: readonly AmfModel[]): Promise<void> {
  return replaceDurably(path, writePlainText({ version: VERSION, models }), hostDisk, OWNER_ONLY)
}

export function removeRecord(directory: string): Promise<void> {
  return hostDisk.rm(join(directory, FILE), { force: true })
}

/** For a directory without a record: the models of its replica, unless that has run under the check of models. */
export async function storedModels(directory: string): Promise<readonly AmfModel[]> {
  if (!(await mayHoldLog(directory))) return []
  const ignore = (): void => {}
  const manager = new AmfManager(ignore, ignore)
  const machine = new ConnectedMachine(manager, { applied: ignore, left: ignore, violated: ignore }, ignore)
  await loadStoredState(new DirectoryFiles(directory), machine, level => new Error(`it has feature level ${level}`))
  const wasChecked = [...(manager.state?.nodes.values() ?? [])].some(({ needsCopy }) => needsCopy)
  return wasChecked ? [] : loadedModels(manager.state)
}
