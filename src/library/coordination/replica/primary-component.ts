// Runs the voting for the primary component (../../replication/primary/) for all services of a process. In: a process
// group, the node's folder, the close of the cluster. Out: the decision for the replicas, and log lines.

import { randomInt } from 'node:crypto'
import { PRIMARY_GROUP } from '../../../engine/services/cpg/shared-groups.js'
import { encodeWith, tryDecodeWith } from '../../codecs/codecs.js'
import { FeatureKey } from '../../core/context.js'
import type { Leaver } from '../../core/departure.js'
import type { GroupEvent } from '../../core/events.js'
import { type Group, NO_REJOIN } from '../../core/group.js'
import type { ClusterHandle } from '../../core/handle.js'
import { nodesInWords } from '../../core/members.js'
import { settledWithin } from '../../core/validation/wait-options.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { PRIMARY_MESSAGE, type PrimaryMessage, type PrimaryRecord } from '../../replication/primary/records.js'
import { PRIMARY_TICK_MS, PrimaryVoting, type RecordSource } from '../../replication/primary/voting.js'
import { DAMAGED_DECISION, isSuperseded, newRecord, PrimaryFile, whyNotNew } from './disk/primary-file.js'
import { storageOf } from './disk/service-storage.js'

const PRIMARY_COMPONENT = new FeatureKey<PrimaryComponent>()
const ROUND_LIMIT = 2 ** 48 - 1
/** The longest wait for the disk before the first report, and at the close. */
const DISK_MS = 2000
const POLL_MS = 5

export class PrimaryComponent implements Leaver {
  readonly groupNames = [PRIMARY_GROUP]
  readonly voting: PrimaryVoting
  readonly #cluster: ClusterHandle
  readonly #drivers = new Set<ReplicaDriver<unknown>>()
  /** The last line about each subject. */
  readonly #logged = new Map<string, string | undefined>()
  #starting: Promise<void> | undefined
  #group: Promise<Group> | undefined
  #file: PrimaryFile | undefined
  #opening: Promise<void> | undefined
  #mayHaveRecord = true
  #isClosed = false

  static of(cluster: ClusterHandle): PrimaryComponent {
    return cluster.context.feature(PRIMARY_COMPONENT, () => new PrimaryComponent(cluster))
  }

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
    this.voting = new PrimaryVoting({ nodeId: cluster.nodeId, pid: process.pid }, this.#inMemory(true), {
      send: message => this.#send(message),
      store: record => this.#store(record),
      changed: () => this.#changed(),
      newRound: () => randomInt(ROUND_LIMIT),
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
      hasFormerFolder: false,
    }
  }

  async #start(): Promise<void> {
    const cluster = this.#cluster
    const storage = storageOf(cluster)
    cluster.context.departure.add(this)
    cluster.once('end', () => this.release())
    this.#mayHaveRecord = storage.keepsState || (await storage.factsOf('primary', false)).hasUnreadState
    this.voting.adopt(this.#inMemory(this.#mayHaveRecord))
    await settledWithin(DISK_MS, this.#openFile())
    this.#tick()
  }

  #tick(): void {
    if (this.#isClosed) return
    this.#cluster.context.timers.after(PRIMARY_TICK_MS, () => this.#tick()).unref()
    this.#join()
    this.voting.tick([...this.#drivers].some(({ diskError }) => diskError !== undefined))
    if (this.voting.lacksDurableRecord) this.#openFile()
    this.#report()
  }

  #join(): void {
    if (this.#group !== undefined || this.#drivers.size === 0 || this.#cluster.context.departure.isClosed) return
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
    if (!keepsState || this.#file !== undefined || this.#opening !== undefined) return
    const damaged = (message: string): void =>
      this.#cluster.context.log(
        'error',
        `${message}. This node votes again once the primary component has admitted it.`,
      )
    this.#opening = PrimaryFile.open(path!, damaged).then(
      file => file && this.#useFile(file, path!),
      error => this.#diskFailed(error),
    )
    await this.#opening
    this.#opening = undefined
  }

  async #useFile(file: PrimaryFile, path: string): Promise<void> {
    const { nodeId, engine } = this.#cluster
    const isShared = engine !== 'daemon'
    const record = !isShared && (await isSuperseded(path, file.found)) ? newRecord() : file.found
    const reason = record.history === undefined ? await whyNotNew(path, nodeId, isShared) : undefined
    this.#log('folder', 'warning', reason && `This node starts no new primary component, because ${reason}.`)
    this.#file = file
    const mayHaveRecord = reason !== undefined
    const hasFormerFolder = mayHaveRecord && reason !== DAMAGED_DECISION
    this.voting.adopt({ record, isDurable: true, hasDirectory: true, mayHaveRecord, hasFormerFolder })
  }

  async #store(record: PrimaryRecord): Promise<void> {
    if (this.#isClosed) return
    const error = await this.#file!.write(record).then(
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
    if (isChanging || isPrimary === undefined || (this.#file === undefined && !this.voting.lacksDurableRecord)) return
    if ([...this.#drivers].some(({ algorithm }) => algorithm.control?.primary === undefined)) {
      const reason = 'it needs feature level 6, so both sides of a partition continue until all nodes are upgraded'
      this.#log('decision', 'warning', `totem.vsftype: ykd is not in force: ${reason}.`)
    } else if (isPrimary) {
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

  #log(subject: string, level: 'error' | 'warning' | 'notice', line: string | undefined): void {
    if (line !== undefined && line !== this.#logged.get(subject)) this.#cluster.context.log(level, line)
    this.#logged.set(subject, line)
  }
}
