// What one process knows of the state that its host has stored, and the upkeep of the host's marker (host-marker.ts).
// In: the marker, and the folder that this process uses. Out: the facts that its replicas report in an election.

import { constants } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { CsError } from '../../base/cs-errors.js'
import { hostDisk } from '../../base/sys/disk.js'
import { STATE_DIR_KEY } from '../../base/wire/host-report.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { StoredStateFacts } from '../../replication/consensus/context.js'
import { readExtension } from '../../replication/stored-hosts.js'
import { areCopies, mountPointOf } from './folder-check.js'
import {
  type HostMarker,
  markerPath,
  mayHide,
  mayHoldLog,
  mayHoldState,
  readMarker,
  writeMarker,
} from './host-marker.js'
import { findOtherFolders } from './other-folders.js'
import { DEFAULT_STATE_DIR, nodeDirectoryPath, serviceFolderName, storageNameOf } from './service-directories.js'
import { awaitFolder } from './storage-wait.js'

/** The folder of a daemon's node in this state directory. */
export async function daemonFolderIn(cluster: ClusterHandle, stateDir: string): Promise<string> {
  const port = await cluster.cmap.get('totem.interface.0.mcastport')
  const name = await cluster.cmap.get('totem.cluster_name')
  const storageName = storageNameOf(name?.value.toString(), port && Number(port.value))
  return nodeDirectoryPath(resolve(stateDir), storageName, cluster.nodeId)
}

/** True if this user may not look into the directory. */
export function isForbidden(directory: string): Promise<boolean> {
  return hostDisk.access(directory, constants.X_OK).then(
    () => false,
    ({ code }: NodeJS.ErrnoException) => code === 'EACCES',
  )
}

export class HostStorage {
  /** True if this process has written the marker, and has yet to call `noteDurable`. */
  awaitsDurable = false
  readonly #cluster: ClusterHandle
  readonly #defaultFolder: string
  #marker: HostMarker | undefined

  /** For a client or server of a daemon. Only the daemon knows a state directory that its environment has set. */
  static async besideDaemon(cluster: ClusterHandle): Promise<HostStorage> {
    const stateDir =
      (await readExtension(cluster, STATE_DIR_KEY)) ??
      (await cluster.cmap.get('system.state_dir'))?.value.toString() ??
      (process.env.COROSYNC_RUN_DIR || DEFAULT_STATE_DIR)
    return new HostStorage(cluster, await daemonFolderIn(cluster, stateDir), undefined)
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

  /** Logs if work on the marker or the folders hangs, and then rejects once the cluster is closed. */
  watch<Result>(work: Promise<Result>): Promise<Result> {
    return awaitFolder(this.#cluster, this.#defaultFolder, work)
  }

  async reread(): Promise<void> {
    // Such a user cannot tell a marked host from any other. The daemon's report decides.
    if (await isForbidden(dirname(this.#defaultFolder))) return
    this.#marker = await readMarker(this.#defaultFolder)
  }

  /** Returns an error if the folder is empty only because the volume with its state is not mounted. */
  async missingVolume(folder: string): Promise<Error | undefined> {
    const mount = this.#marker?.mounts?.[folder]
    if (typeof mount !== 'string' || (await mountPointOf(folder)).length >= mount.length) return undefined
    if (await mayHoldState(folder, 'services')) return undefined
    const advice = `mount it or, to discard its state, remove ${markerPath(this.#defaultFolder)}`
    return new ReplicaFilesError(CsError.NOT_EXIST, `${folder} cannot be used: ${mount} is not mounted; ${advice}`)
  }

  /** Returns an error if the node has since run on a copy of this folder, which has the later writes. */
  async laterCopy(folder: string): Promise<Error | undefined> {
    const position = this.folders.indexOf(folder)
    for (const later of position < 0 ? [] : this.folders.slice(position + 1)) {
      if (!(await areCopies(folder, later))) continue
      const advice = 'use that state directory, or move the outdated one of the two away'
      return new ReplicaFilesError(
        CsError.EXIST,
        `${folder} cannot be used: this node has since used its copy ${later}; ${advice}`,
      )
    }
    return undefined
  }

  /**
   * Records the folder of a server or agent, before anything is stored there. Earlier folders stay in the marker until
   * they are gone. A memory-only server passes undefined, and removes a marker whose folders are all gone.
   */
  async mark(folder: string | undefined): Promise<void> {
    const { context } = this.#cluster
    await this.reread()
    if (this.#marker?.folders.length === 0) {
      context.log(
        'warning',
        `The marker ${markerPath(this.#defaultFolder)} is unreadable, so the earlier folders of this node are unknown.`,
      )
    }
    const kept: string[] = []
    for (const known of this.folders) {
      const names = await hostDisk.readdir(known).catch(() => [])
      if (names.length === 0 && !(await this.#isOutOfReach(known))) {
        context.log('warning', `The state of this node was in ${known}, which is now empty.`)
        continue
      }
      kept.push(known)
      if (known !== folder)
        context.log('warning', `This node has also stored state in ${known}, which this process does not read.`)
    }
    if (folder !== undefined) {
      const mounts = Object.fromEntries(kept.map(known => [known, this.#marker?.mounts?.[known]]))
      mounts[folder] = await mountPointOf(folder)
      const wasDurable = this.#marker?.wasDurable ?? false
      this.awaitsDurable = (await this.#write({ folders: Object.keys(mounts), mounts, wasDurable })) && !wasDurable
    } else if (this.folders.length > 0 && kept.length === 0) {
      await hostDisk
        .unlink(markerPath(this.#defaultFolder))
        .catch(({ message }: Error) => context.log('warning', `Cannot remove the marker: ${message}.`))
      await this.reread()
    }
  }

  /** True if a primary component is stored under another name, as before the first server at a new address starts. */
  async hasOtherFolder(): Promise<boolean> {
    return (await findOtherFolders(this.#defaultFolder).catch(() => [])).length > 0
  }

  /** Removes the marker of the id that the node had in this folder. */
  async forgetFormerFolder(folder: string): Promise<void> {
    await hostDisk.unlink(markerPath(join(dirname(this.#defaultFolder), basename(folder)))).catch(() => {})
  }

  async noteDurable(): Promise<void> {
    this.awaitsDurable = false
    // The server and the agent of a host share the marker.
    await this.reread()
    if (this.#marker !== undefined) await this.#write({ ...this.#marker, wasDurable: true })
  }

  /** `folder` is the one in which the replica has opened its directory, if it has one. */
  async factsOf(service: string, folder: string | undefined): Promise<StoredStateFacts> {
    const wasDurable = this.#marker?.wasDurable ?? false
    if (folder === undefined) return { hasUnreadState: this.#marker !== undefined, wasDurable }
    const mayHaveLog = async (other: string): Promise<boolean> =>
      (await this.#isOutOfReach(other)) || mayHoldLog(join(other, serviceFolderName(service)))
    const others = this.folders.filter(other => other !== folder)
    return { hasUnreadState: (await Promise.all(others.map(mayHaveLog))).includes(true), wasDurable }
  }

  /** True if the folder cannot be listed, although it may exist. */
  async #isOutOfReach(folder: string): Promise<boolean> {
    if ((await this.missingVolume(folder)) !== undefined) return true
    return hostDisk.readdir(folder).then(
      () => false,
      error => mayHide(folder, error),
    )
  }

  async #write(marker: HostMarker): Promise<boolean> {
    const warning = await writeMarker(this.#defaultFolder, marker)
    if (warning === undefined) this.#marker = marker
    else this.#cluster.context.alert('warning', warning)
    return warning === undefined
  }
}
