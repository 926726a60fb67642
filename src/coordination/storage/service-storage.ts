// Opens the directories of a node's coordination services. In: the node's folder, if it has one. Out: directories,
// or an error. Only a default folder that has never had a state gives way to memory, with one warning.

import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { CsError } from '../../base/cs-errors.js'
import { traitsOf } from '../../base/service-traits.js'
import { hostDisk } from '../../base/sys/disk.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError, ReplicaFilesError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import type { StoredStateFacts } from '../../replication/consensus/context.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { ReplicaDirectory } from '../../replication/storage/directory.js'
import { openServiceDirectory } from '../../replication/storage/open.js'
import { VolumeFiles } from '../../replication/storage/volume-files.js'
import { spaceOf } from '../quota/service-space.js'
import { BUSY_RETRY_MS, HANDOVER_WAIT_MS } from '../voters/primary-file.js'
import { isAbsence } from './host-marker.js'
import { HostStorage } from './host-storage.js'
import { formerFolderProblem } from './other-folders.js'
import { serviceFolderName } from './service-directories.js'

export const SERVICE_STORAGE = new FeatureKey<ServiceStorage>()

export function storageOf(cluster: ClusterHandle): ServiceStorage {
  return cluster.context.feature(SERVICE_STORAGE, () => new ServiceStorage(cluster))
}

export interface FolderOptions {
  /** Services whose directory belongs to another process of this node. */
  readonly except?: readonly string[]
  /** True for a default folder without a state. If it cannot be created, the services run in memory. */
  readonly isOptional?: boolean
}

export interface FolderGuard {
  /** True if the service can use a directory that it has written under another node id. */
  readonly allowsMoves: boolean
  readonly hasOtherFolder: boolean
  /** Rejects if the node's state may be in another folder. */
  checkFolder(folder: string): Promise<void>
}

export class ServiceStorage {
  /** Undefined for a node without a state directory. A client of a daemon sets it in `findHost`. */
  host: HostStorage | undefined
  /** Set for a server or agent. It updates the host's marker when its first service starts. */
  marksHost = false
  /** The last error with which `open` has rejected. */
  openError: Error | undefined
  /** Set if the node has its state under another cluster name or port. No directory is opened then. */
  formerFolder: Error | undefined
  readonly #cluster: ClusterHandle
  #path: string | undefined
  #except: readonly string[] = []
  #isOptional = false
  /** Why the directory of a service could not be opened. */
  readonly #failures = new Map<string, string>()
  readonly #handedOver = new Set<string>()
  readonly #stalls = new Map<string, Error>()
  /** The names of the directories in the folder. */
  #existing = new Set<string>()
  #hasWarned = false
  #marking: Promise<void> | undefined

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** The folder of this node. Undefined if state is kept in memory only. */
  get path(): string | undefined {
    return this.#path
  }

  /** Call this before any service starts. Without it, the services have no directory. */
  async useFolder(path: string, { except = [], isOptional = false }: FolderOptions = {}): Promise<void> {
    this.#path = path
    this.#except = except
    this.#isOptional = isOptional
    const names = await hostDisk.readdir(path).catch(() => undefined)
    this.#existing = new Set(names)
    this.formerFolder = names === undefined ? await formerFolderProblem(path, this.#cluster.nodeId) : undefined
    if (this.formerFolder !== undefined) this.#isOptional = false
  }

  /** True if this process has a folder, unless that is a default which it cannot create. */
  get keepsState(): boolean {
    return this.#path !== undefined && !(this.#isOptional && this.#failures.size > 0)
  }

  /** True if this process is meant to keep the service on disk. */
  isResponsibleFor(service: string): boolean {
    return this.#path !== undefined && !this.#except.includes(service)
  }

  hasDirectory(service: string): boolean {
    return this.#existing.has(serviceFolderName(service))
  }

  failureOf(service: string): string | undefined {
    return this.#failures.get(service)
  }

  /**
   * Defined while the opening of a service's directory waits for a disk that hangs. No replica runs until then: what
   * it has read may not be on disk, so it could neither vote nor acknowledge with it.
   */
  stallOf(service: string): Error | undefined {
    return this.#stalls.get(service)
  }

  /** Reads the marker of a daemon's host. */
  async findHost(): Promise<void> {
    if (!this.#cluster.context.sharesHostWithDaemon) return
    this.host ??= await HostStorage.besideDaemon(this.#cluster)
    await this.host.watch(this.host.reread())
  }

  async factsOf(service: string, hasDirectory: boolean): Promise<StoredStateFacts> {
    const { host } = this
    if (host === undefined) return { hasUnreadState: false, wasDurable: false }
    const facts = host.factsOf(service, hasDirectory ? this.#path : undefined)
    return host.watch(facts).catch(() => ({ hasUnreadState: true, wasDurable: true }))
  }

  /** Records in the host's marker that a state has become durable. */
  noteDurability(driver: ReplicaDriver<unknown> | undefined): void {
    if (this.host?.awaitsDurable && driver?.status.isDurable) this.host.watch(this.host.noteDurable()).catch(() => {})
  }

  /** Another process of this node runs the service from now on, so a start may find its directory in use. */
  noteHandover(service: string): void {
    this.#handedOver.add(service)
  }

  /** Opens a service's directory, or rejects. Resolves with undefined if the service is meant to run without one. */
  async open(
    service: string,
    group: string,
    batchMs: number,
    guard?: FolderGuard,
  ): Promise<ReplicaDirectory | undefined> {
    if (this.#path === undefined) await this.#markHost()
    if (this.#path === undefined || !this.isResponsibleFor(service)) return undefined
    const path = join(this.#path, serviceFolderName(service))
    const { lists } = await ConfiguredNodes.of(this.#cluster)
    const isVoter = lists?.voters.includes(this.#cluster.nodeId) ?? true
    if (this.#cluster.context.departure.isClosed) return undefined
    // Skip the directory on a non-voter, except in a daemon, which a reload can make a voter, or if it already exists:
    // a former voter counts until its removal is committed.
    if (!isVoter && this.#cluster.engine !== 'daemon' && (await hostDisk.access(path).catch(isAbsence)))
      return undefined
    try {
      await guard?.checkFolder(this.#path)
      if (this.formerFolder !== undefined) throw this.formerFolder
      await this.#markHost()
      const directory = await this.#openWhenFree(service, group, path, batchMs, guard?.allowsMoves === true)
      this.#failures.delete(service)
      this.#existing.add(serviceFolderName(service))
      this.#isOptional = false
      return directory
    } catch (error) {
      if (this.#cluster.context.departure.isClosed) return undefined
      const { message } = error as Error
      const isSilent = this.#failures.get(service) === message || this.#handedOver.has(service)
      this.#failures.set(service, message)
      // Another process of this host may have stored a state there since the start, or the state is elsewhere.
      if (isBusy(error) || guard?.hasOtherFolder) this.#isOptional = false
      // rule: unusable-directory-is-an-error
      if (!this.#isOptional) {
        this.openError = this.#unavailable(service, error as Error, isSilent, guard?.hasOtherFolder)
        throw this.openError
      }
      this.#warn(message)
      return undefined
    } finally {
      this.#stalls.delete(service)
    }
  }

  /** Logs why a service cannot start, and returns the error for its calls. */
  #unavailable(service: string, cause: Error, isRepeated: boolean, affectsAll = false): Error {
    const what = affectsAll ? 'its state' : `the directory of the service '${service}'`
    const text = `node ${this.#cluster.nodeId} cannot open ${what}: ${cause.message}`
    const code = cause instanceof ClusterError ? cause.number : CsError.LIBRARY
    if (!isRepeated) this.#cluster.context.alert('error', `The service is unavailable on this node: ${text}`)
    return Object.assign(new ReplicaFilesError(code, text, { cause }), { applied: 'no' as const })
  }

  async #markHost(): Promise<void> {
    const { host } = this
    if (!this.marksHost || host === undefined) return
    const problem = this.#path === undefined ? undefined : await host.watch(host.missingVolume(this.#path))
    if (problem !== undefined) throw problem
    this.#marking ??= host.watch(host.mark(this.#path))
    await this.#marking
  }

  async #openWhenFree(
    service: string,
    group: string,
    path: string,
    batchMs: number,
    mayHaveMoved: boolean,
  ): Promise<ReplicaDirectory> {
    const cluster = this.#cluster
    const until = performance.now() + (cluster.engine === 'daemon' ? HANDOVER_WAIT_MS : 0)
    for (;;) {
      try {
        return await openServiceDirectory(cluster, group, path, {
          batchMs,
          mayHaveMoved,
          isUrgent: service === 'locks',
          onOpeningStalled: ({ message }) => {
            const cause = new ReplicaFilesError(CsError.TIMEOUT, `${path} cannot be used yet: ${message}`)
            this.#stalls.set(service, this.#unavailable(service, cause, this.#stalls.has(service)))
          },
          onVolume: files => new VolumeFiles(files, spaceOf(cluster).volume, traitsOf(service).managesSpace),
        })
      } catch (error) {
        const isOver = performance.now() >= until || cluster.context.departure.isClosed || this.#handedOver.has(service)
        if (!isBusy(error) || isOver) throw error
      }
      await pause(BUSY_RETRY_MS)
    }
  }

  #warn(reason: string): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const message = `This node cannot store shared state on disk: ${reason.replace(/\.$/, '')}.`
    const warn = (): void => this.#cluster.context.alert('warning', message)
    ConfiguredNodes.of(this.#cluster).then(configured => configured.whenVoting('memory only', warn))
  }
}

function isBusy(error: unknown): boolean {
  return error instanceof ClusterError && error.number === CsError.BUSY
}
