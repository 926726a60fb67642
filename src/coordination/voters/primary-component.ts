// Runs the voting for the primary component (../../replication/primary/) for all services of a process. In: a process
// group, the node's folder, the close of the cluster. Out: the decision for the replicas, and log lines.
//
// A member counts only with its stored record. Without any state directory, each restart makes a node a new one, so a
// crash of half of the primary may need a forced recovery. If only some nodes have a directory, only those are members,
// and one of them must stop last. A client that finds no server votes in its place, in memory: if most such clients of
// a new cluster die before their servers have taken over, the primary is lost.

import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { CsError } from '../../base/cs-errors.js'
import { hostDisk } from '../../base/sys/disk.js'
import { replaceDurably } from '../../base/sys/durable-files.js'
import { encodeWith, tryDecodeWith } from '../../connection/codecs/codecs.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { Leaver } from '../../connection/core/departure.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import type { GroupEvent } from '../../connection/core/events.js'
import { type Group, NO_REJOIN } from '../../connection/core/group.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { nodesInWords } from '../../connection/core/members.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { PRIMARY_GROUP, SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import type { PrimaryLabel } from '../../replication/consensus/context.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import {
  PRIMARY_MESSAGE,
  type PrimaryMessage,
  type PrimaryRecord,
  type RecordDetails,
} from '../../replication/primary/records.js'
import { PRIMARY_TICK_MS, PrimaryVoting, type RecordSource } from '../../replication/primary/voting.js'
import { hardwareOf, interfaceAddresses } from '../storage/host-addresses.js'
import { formerFolderOf, moveFolder } from '../storage/moved-folder.js'
import { findOtherFolders, otherFoldersText } from '../storage/other-folders.js'
import { type FolderGuard, storageOf } from '../storage/service-storage.js'
import { awaitFolder } from '../storage/storage-wait.js'
import { newRecord, PRIMARY_DIRECTORY, PrimaryFile, prepareFolder } from './primary-file.js'
import { holdsApplicationData, labelPath, type NodeProfile, readLabel } from './profile-file.js'

const PRIMARY_COMPONENT = new FeatureKey<PrimaryComponent>()
const ROUND_LIMIT = 2 ** 48 - 1
/** The longest wait for the disk before the first report, and at the close. */
const DISK_MS = 2000
const POLL_MS = 5
/** A longer gap between two ticks is a pause of the process, and no running time. */
const TICK_GAP_MAX_MS = 5000
/** An interface shows its MAC address only once it has a link, which may be long after the start. */
const HARDWARE_TICKS = 8
const DAMAGED_TEXT =
  'This node starts no new primary component, because its stored decision was damaged. ' +
  'Start the other nodes, or force a recovery if they are lost.'

export class PrimaryComponent implements Leaver {
  readonly groupNames = [PRIMARY_GROUP]
  readonly allowsMoves = true
  readonly voting: PrimaryVoting
  /** For an availability manager outside the primary component. It must not create the folder that is being renamed. */
  readonly managerGuard: FolderGuard = {
    allowsMoves: false,
    hasOtherFolder: false,
    checkFolder: folder => awaitFolder(this.#cluster, folder, this.#findFolders(folder)),
  }
  readonly #includesManager: boolean
  readonly #cluster: ClusterHandle
  readonly #drivers = new Set<ReplicaDriver<unknown>>()
  /** The last line about each subject. */
  readonly #logged = new Map<string, string | undefined>()
  #starting: Promise<void> | undefined
  #group: Promise<Group> | undefined
  #file: PrimaryFile | undefined
  #opening: Promise<void> | undefined
  #mayHaveRecord = true
  /** Undefined until a search has succeeded. It is not repeated, because an operator may be moving the folders. */
  #otherFolders: readonly string[] | undefined
  #checking: Promise<void> | undefined
  /** The node id in the name of the folder, before it was renamed. */
  #formerId: number | undefined
  #profile: NodeProfile | undefined
  #labels: LogLabels | undefined
  #lastProfile: RecordDetails['profile']
  #tickedAt: number | undefined
  #ticks = 0
  #isClosed = false

  static of(cluster: ClusterHandle, includesManager: boolean): PrimaryComponent {
    return cluster.context.feature(PRIMARY_COMPONENT, () => new PrimaryComponent(cluster, includesManager))
  }

  private constructor(cluster: ClusterHandle, includesManager: boolean) {
    this.#includesManager = includesManager
    this.#cluster = cluster
    this.voting = new PrimaryVoting({ nodeId: cluster.nodeId, pid: process.pid }, this.#inMemory(true), {
      send: message => this.#send(message),
      store: (record, details) => this.#store(record, details),
      changed: () => this.#changed(),
      newRound: () => randomInt(1, ROUND_LIMIT),
      logs: () =>
        [...this.#drivers]
          .filter(({ name }) => holdsApplicationData(name.slice(SHARED_GROUP_PREFIX.length)))
          .flatMap(({ algorithm }) => algorithm.control?.contents ?? []),
    })
  }

  /** Notifies the replica of each decision, until the returned function is called. */
  async follow(driver: ReplicaDriver<unknown>): Promise<() => void> {
    this.#starting ??= this.#start()
    await this.#starting
    this.#drivers.add(driver)
    this.#join()
    return () => this.#drivers.delete(driver)
  }

  /** Rejects unless this is the node's only folder. Nothing in it may be opened or created before. */
  async checkFolder(folder: string): Promise<void> {
    this.#checking ??= awaitFolder(this.#cluster, folder, this.#claimFolder(folder)).catch(error => {
      this.#checking = undefined
      throw error
    })
    await this.#checking
    if (!this.hasOtherFolder) return
    // It runs no replica, but reports to the other nodes, which must not start an empty state.
    this.#starting ??= this.#start()
    throw new ReplicaFilesError(CsError.EXIST, otherFoldersText(folder, this.#otherFolders!, this.#cluster.nodeId))
  }

  async #findFolders(folder: string): Promise<void> {
    this.#otherFolders ??= await this.#moveOrFindFolders(folder)
  }

  async #claimFolder(folder: string): Promise<void> {
    await this.#findFolders(folder)
    if (this.hasOtherFolder) return this.voting.adopt(this.#inMemory(true))
    this.#profile = await prepareFolder(folder, this.#cluster.nodeId, this.#formerId)
    this.#labels = new LogLabels(folder, this.#profile, ({ message }) =>
      this.#log('label', 'warning', `Cannot store to which primary component a log belongs: ${message}.`),
    )
  }

  /** Returns the other folders that remain. A configured id changes only on purpose, as on a clone. */
  async #moveOrFindFolders(folder: string): Promise<readonly string[]> {
    const { cmap, context, nodeId } = this.#cluster
    const others = await findOtherFolders(folder)
    const former = others.length === 0 ? undefined : formerFolderOf(folder, nodeId, others, interfaceAddresses())
    if (former === undefined || (await cmap.get('totem.nodeid')) !== undefined) return others
    this.#formerId = Number(former.slice(former.lastIndexOf('-') + 1))
    const cause = `This node has a new address, and with it the id ${nodeId}.`
    try {
      if (await moveFolder(former, folder, this.#includesManager)) {
        const rule = 'It votes once the primary component has admitted it, or all its members are present.'
        context.log('notice', `${cause} Its folder ${former} is now ${folder}. ${rule}`)
        await storageOf(this.#cluster).host?.forgetFormerFolder(former)
      }
    } catch (error) {
      context.log('error', `${cause} Its folder cannot be renamed: ${(error as Error).message}.`)
    }
    return findOtherFolders(folder)
  }

  /** For a service whose directory this process has opened. */
  async labelOf(service: string): Promise<PrimaryLabel | undefined> {
    return this.#labels?.read(service)
  }

  get hasOtherFolder(): boolean {
    return (this.#otherFolders?.length ?? 0) > 0
  }

  refuse(): void {
    if (this.#cluster.context.departure.handOverMs > 0) this.voting.resign()
  }

  async handOver(timeoutMs: number): Promise<void> {
    const { timers } = this.#cluster.context
    const deadline = timers.now() + timeoutMs
    this.voting.resign()
    while (this.voting.isChanging && this.voting.isPrimary() && timers.now() < deadline) await timers.pause(POLL_MS)
  }

  async release(): Promise<void> {
    this.#isClosed = true
    let isReleased = false
    const close = async (): Promise<void> => {
      await this.#opening
      await this.#labels?.close()
      await this.#file?.close().catch(() => {})
      isReleased = true
    }
    await settledWithin(DISK_MS, close())
    if (!isReleased) this.#file?.abandon()
  }

  #inMemory(mayHaveRecord: boolean): RecordSource {
    return {
      record: newRecord(),
      isDurable: false,
      hasDirectory: storageOf(this.#cluster).keepsState,
      mayHaveRecord,
      hasOtherFolder: this.hasOtherFolder,
    }
  }

  async #start(): Promise<void> {
    const cluster = this.#cluster
    const storage = storageOf(cluster)
    cluster.context.departure.add(this)
    cluster.once('end', () => this.release())
    this.#mayHaveRecord =
      storage.keepsState ||
      (await storage.factsOf('primary', false)).hasUnreadState ||
      (await storage.host?.hasOtherFolder()) === true
    this.voting.adopt(this.#inMemory(this.#mayHaveRecord))
    await settledWithin(DISK_MS, this.#openFile())
    this.#tick()
  }

  #tick(): void {
    if (this.#isClosed) return
    this.#cluster.context.timers.after(PRIMARY_TICK_MS, () => this.#tick()).unref()
    this.#join()
    const now = this.#cluster.context.timers.now()
    const elapsedMs = Math.min(now - (this.#tickedAt ?? now), TICK_GAP_MAX_MS)
    this.#tickedAt = now
    this.voting.tick(
      [...this.#drivers].some(({ diskError }) => diskError !== undefined),
      elapsedMs,
    )
    if (this.voting.lacksDurableRecord) this.#openFile()
    if (++this.#ticks % HARDWARE_TICKS === 0) this.#readHardware()
    this.#report()
  }

  #readHardware(): void {
    let hardware: number
    try {
      hardware = hardwareOf(this.#cluster.nodeId)
    } catch (error) {
      const effect = 'The known hardware address of this node stays in use'
      this.#log('hardware', 'warning', `Cannot list the network interfaces: ${(error as Error).message}. ${effect}.`)
      return
    }
    this.#log('hardware', 'warning', undefined)
    this.voting.setHardware(hardware)
  }

  #join(): void {
    const isNeeded = this.#drivers.size > 0 || this.hasOtherFolder
    if (this.#group !== undefined || !isNeeded || this.#cluster.context.departure.isClosed) return
    const onEnd = (): void => {
      this.#group = undefined
      // It may miss attempts of the record that it shares with the other processes of this node.
      if (this.#file === undefined) this.voting.adopt(this.#inMemory(this.#mayHaveRecord))
      this.voting.disconnected()
    }
    this.voting.disconnected()
    const options = { [NO_REJOIN]: true, onEvent: (event: GroupEvent) => this.#handle(event), onEnd }
    this.#group = this.#cluster.cpg.join(PRIMARY_GROUP, options)
    this.#group.catch(onEnd)
  }

  #handle(event: GroupEvent): void {
    if (event.type === 'ring') this.voting.ringChanged(event.ring.seq)
    else if (event.type === 'membership') this.voting.membersChanged(event.members)
    else {
      const message = tryDecodeWith(PRIMARY_MESSAGE, event.data)
      if (message !== undefined) this.voting.receive(event, message)
    }
  }

  /** A round that lacks a message is repeated. */
  #send(message: PrimaryMessage): void {
    this.#group?.then(group => group.send(encodeWith(PRIMARY_MESSAGE, message))).catch(() => {})
  }

  async #openFile(): Promise<void> {
    const { keepsState, path } = storageOf(this.#cluster)
    if (!keepsState || this.hasOtherFolder || this.#file !== undefined || this.#opening !== undefined) return
    const damaged = (message: string): void =>
      this.#cluster.context.log(
        'error',
        `${message}. This node votes again once the primary component has admitted it.`,
      )
    this.#opening = this.checkFolder(path!)
      .then(() => PrimaryFile.open(path!, this.#profile!, damaged))
      .then(
        file => file && this.#useFile(file),
        error => this.#diskFailed(error),
      )
    await this.#opening
    this.#opening = undefined
  }

  #useFile(file: PrimaryFile): void {
    const { found: record, details, wasDamaged } = file
    if (wasDamaged && record.history === undefined) this.#cluster.context.log('warning', DAMAGED_TEXT)
    this.#file = file
    this.voting.adopt({
      record,
      details,
      isDurable: true,
      hasDirectory: true,
      mayHaveRecord: wasDamaged,
      hasOtherFolder: false,
    })
  }

  async #store(record: PrimaryRecord, details: RecordDetails): Promise<void> {
    if (this.#isClosed) return
    const error = await this.#file!.write(record, details).then(
      () => undefined,
      (cause: Error) => cause,
    )
    this.#diskFailed(error)
    this.voting.stored(error === undefined)
  }

  #diskFailed(error: Error | undefined): void {
    this.#log(
      'disk',
      'error',
      error && `This node cannot store the primary component, and gives up its vote: ${error.message}.`,
    )
  }

  #changed(): void {
    for (const driver of this.#drivers) driver.algorithm.control?.hostsChanged()
    this.#report()
  }

  #report(): void {
    const { members, missing, isChanging } = this.voting
    const isPrimary = this.voting.isPrimary()
    if (this.hasOtherFolder) return
    this.#reportMerge()
    if (isChanging || isPrimary === undefined || (this.#file === undefined && !this.voting.lacksDurableRecord)) return
    if (isPrimary) {
      const tie = members.length % 2 === 0 ? ` tie_breaker=${members[0]}` : ''
      this.#log(
        'decision',
        'notice',
        `This node is within the primary component and will provide service. members=${members}${tie}`,
      )
    } else if (missing.length > 0) {
      this.#log(
        'decision',
        'warning',
        `This node is outside the primary component and will not provide service: it lacks ${nodesInWords(missing)}.`,
      )
    }
  }

  #reportMerge(): void {
    const { profile } = this.voting.details
    const before = this.#lastProfile
    this.#lastProfile = profile
    if (before === undefined || profile === undefined) return
    if (before.root === profile.root && profile.defeated.at(-1) !== before.defeated.at(-1)) {
      const effect = 'The nodes of the loser take the state of the winner, and keep their old files.'
      this.#cluster.context.log('notice', `Two primary components have merged. ${effect}`)
    }
    if (!profile.defeated.includes(before.root)) return
    const facts = [before, profile].map(({ ageMs, hasData, isOfOlderRelease }) => {
      const age = isOfOlderRelease ? 'stored by release 0.3.0' : `running for ${Math.floor(ageMs / 1000)} s`
      return `${age}, ${hasData ? 'with' : 'without'} data`
    })
    this.#cluster.context.log(
      before.hasData ? 'warning' : 'notice',
      `The primary component of this node (${facts[0]}) has lost a merge with another (${facts[1]}). ` +
        'All services take the state of the other.',
    )
  }

  #log(subject: string, level: 'error' | 'warning' | 'notice', line: string | undefined): void {
    if (line !== undefined && line !== this.#logged.get(subject)) this.#cluster.context.log(level, line)
    this.#logged.set(subject, line)
  }
}

// Stores, for each log of a node, the history of the primary component to which it belongs. In: the node's folder and
// profile, and new roots. Out: the labels for the replicas. After a failed write, a log keeps its earlier history.

class LogLabels {
  readonly #directory: string
  readonly #profile: NodeProfile
  readonly #failed: (error: Error) => void
  #writing: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(folder: string, profile: NodeProfile, failed: (error: Error) => void) {
    this.#directory = join(folder, PRIMARY_DIRECTORY)
    this.#profile = profile
    this.#failed = failed
  }

  /** The caller must hold the directory of the service. */
  async read(service: string): Promise<PrimaryLabel> {
    const path = labelPath(this.#directory, service)
    const label = {
      root: (await readLabel(this.#directory, service)) ?? this.#profile.firstRoot,
      identity: this.#profile.identities.at(-1),
      storeRoot: (root: number): void => {
        label.root = root
        if (this.#isClosed) return
        this.#writing = this.#writing.then(() => replaceDurably(path, `${root}\n`, hostDisk)).catch(this.#failed)
      },
    }
    return label
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#writing
  }
}
