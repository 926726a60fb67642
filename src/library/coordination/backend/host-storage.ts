// What one process knows of the state that its host has stored, and the upkeep of the host's marker (host-marker.ts).
// In: the marker, and the folder that this process uses. Out: the facts that its replicas report in an election.

import { access, constants, readdir, rm } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { STATE_DIR_KEY } from '../../../base/wire/host-report.js'
import type { ClusterHandle } from '../../core/handle.js'
import type { StoredStateFacts } from '../../replication/consensus/context.js'
import { type HostMarker, isAbsence, markerPath, mayHoldLog, readMarker, writeMarker } from './host-marker.js'
import { readExtension } from './host-reports.js'
import { DEFAULT_STATE_DIR, nodeDirectoryPath, serviceFolderName, storageNameOf } from './service-directories.js'

/** The folder of a daemon's node in this state directory. */
export async function daemonFolderIn(cluster: ClusterHandle, stateDir: string): Promise<string> {
  const port = await cluster.cmap.get('totem.interface.0.mcastport')
  const name = await cluster.cmap.get('totem.cluster_name')
  const storageName = storageNameOf(name?.value.toString(), port && Number(port.value))
  return nodeDirectoryPath(resolve(stateDir), storageName, cluster.nodeId)
}

/** True if this user may not look into the directory. */
export function isForbidden(directory: string): Promise<boolean> {
  return access(directory, constants.X_OK).then(
    () => false,
    ({ code }: NodeJS.ErrnoException) => code === 'EACCES',
  )
}

export class HostStorage {
  readonly #cluster: ClusterHandle
  readonly #defaultFolder: string
  #marker: HostMarker | undefined
  /** True if this process has written the marker, and keeps it up to date. */
  #hasMarked = false

  /** For a client or server of a daemon. Only the daemon knows a state directory that its environment has set. */
  static async besideDaemon(cluster: ClusterHandle): Promise<HostStorage> {
    const stateDir =
      (await readExtension(cluster, STATE_DIR_KEY)) ??
      (await cluster.cmap.get('system.state_dir'))?.value.toString() ??
      (process.env.COROSYNC_RUN_DIR || DEFAULT_STATE_DIR)
    const host = new HostStorage(cluster, await daemonFolderIn(cluster, stateDir), undefined)
    await host.reread()
    return host
  }

  constructor(cluster: ClusterHandle, defaultFolder: string, marker: HostMarker | undefined) {
    this.#cluster = cluster
    this.#defaultFolder = defaultFolder
    this.#marker = marker
  }

  /** The folders that the marker names. */
  get folders(): readonly string[] {
    return this.#marker?.folders ?? []
  }

  async reread(): Promise<void> {
    // Such a user cannot tell a marked host from any other. The daemon's report decides.
    if (await isForbidden(dirname(this.#defaultFolder))) return
    this.#marker = await readMarker(this.#defaultFolder)
  }

  /**
   * Records the folder of a server or agent, before anything is stored there. Earlier folders stay in the marker until
   * they are gone. A memory-only server passes undefined, and removes a marker whose folders are all gone.
   */
  async mark(folder: string | undefined): Promise<void> {
    const { context } = this.#cluster
    const others: string[] = []
    for (const known of this.folders) {
      if (await isEmpty(known)) context.log('warning', `The state of this node was in ${known}, which is now empty.`)
      else if (known !== folder) others.push(known)
    }
    if (others.length > 0) {
      context.log(
        'warning',
        `This node has also stored state in ${others.join(', ')}, which this process does not read.`,
      )
    }
    if (folder !== undefined) {
      this.#write({ folders: [...others, folder], wasDurable: this.#marker?.wasDurable ?? false })
    } else if (this.folders.length > 0 && others.length === 0) {
      await rm(markerPath(this.#defaultFolder)).catch(({ message }: Error) =>
        context.log('warning', `Cannot remove the marker: ${message}.`),
      )
      await this.reread()
    }
  }

  /** True until `noteDurable` has nothing left to record. */
  get awaitsDurable(): boolean {
    return this.#hasMarked && this.#marker?.wasDurable === false
  }

  noteDurable(): void {
    this.#write({ folders: this.folders, wasDurable: true })
  }

  /** `folder` is the one in which the replica has opened its directory, if it has one. */
  async factsOf(service: string, folder: string | undefined): Promise<StoredStateFacts> {
    const wasDurable = this.#marker?.wasDurable ?? false
    if (folder === undefined) return { hasUnreadState: this.#marker !== undefined, wasDurable }
    const others = this.folders.filter(other => other !== folder).map(other => join(other, serviceFolderName(service)))
    return { hasUnreadState: (await Promise.all(others.map(mayHoldLog))).includes(true), wasDurable }
  }

  #write(marker: HostMarker): void {
    const warning = writeMarker(this.#defaultFolder, marker)
    this.#hasMarked = warning === undefined
    if (warning === undefined) this.#marker = marker
    else this.#cluster.context.alert('warning', warning)
  }
}

function isEmpty(folder: string): Promise<boolean> {
  return readdir(folder).then(names => names.length === 0, isAbsence)
}
