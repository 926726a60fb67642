// A node with the shipped voting and two logs, one of which commits in memory. In: turns, and the events of three
// idealised process groups. Out: messages, and writes to its simulated disks.

import { decodeWith, encodeWith } from '../../../src/connection/codecs/codecs.js'
import { NO_REPLICA, type ReplicaId } from '../../../src/replication/consensus/replica-id.js'
import { decodeHistory } from '../../../src/replication/consensus/stored-history.js'
import { MajorityReplica } from '../../../src/replication/majority/replica.js'
import { identitiesAt, saltedId } from '../../../src/replication/primary/identities.js'
import {
  emptyRecord,
  PRIMARY_MESSAGE,
  type PrimaryRecord,
  type RecordDetails,
} from '../../../src/replication/primary/records.js'
import { PrimaryVoting } from '../../../src/replication/primary/voting.js'
import type { Prng } from '../../../src/sim/prng.js'
import type { BusEvent, BusProgram } from '../../../src/sim/replicas/bus.js'
import { modelDisk, type NodeDisk } from '../../../src/sim/replicas/operator/node-disk.js'

/** Gives the disks an identity for this node id, as the start of a node does. */
function moveTo(nodeId: number, disks: NodeDisks, prng: Prng): void {
  const { record, details, hardware } = disks
  const before = details.identities.length > 0 ? details.identities : [{ nodeId, salt: 0, hardware }]
  const stored = { ...record, id: saltedId(record.id, before.at(-1)!) }
  const identities = identitiesAt({ nodeId, salt: 1 + prng.int(2 ** 30), hardware }, before, stored)
  disks.details = { ...details, identities }
  disks.record = { ...record, id: saltedId(stored.id, identities.at(-1)!) }
}

let lastHardware = 0

export class NodeDisks {
  /** With the id of its current identity. */
  record: PrimaryRecord
  details: RecordDetails = { profile: undefined, identities: [] }
  /** The host that they are in. A copy is in another. */
  hardware = ++lastHardware
  firstRoot: number | undefined
  /** The history of each log. */
  labels: (number | undefined)[] = []
  readonly logs: readonly NodeDisk[]
  /** Applies to the record. */
  fault: 'hung' | 'failing' | undefined
  /** Set once a fault of the logs has been detected. */
  hasSickLogs = false
  /** The record has replaced a damaged one. */
  wasDamaged = false

  constructor(prng: Prng) {
    this.record = emptyRecord(prng.int(2 ** 30))
    this.logs = [modelDisk(prng), modelDisk(prng)]
  }
}

/** The disks must be closed. */
export function copyOf(disks: NodeDisks, prng: Prng): NodeDisks {
  const { record, details, firstRoot, labels } = disks
  const copy = Object.assign(new NodeDisks(prng), { record, details, firstRoot, labels: [...labels] })
  for (const [i, disk] of disks.logs.entries()) {
    const source = openIdle(disk, NO_REPLICA)
    const { promised, image, entries } = source.saved
    const { directory } = openIdle(copy.logs[i]!, source.directory.directoryId)
    directory.promise(promised)
    if (image !== undefined) directory.startImage(1, decodeHistory(image.history).point.length)(image)
    for (const entry of entries) directory.append(entry)
    for (const each of [disk, copy.logs[i]!]) each.close()
  }
  return copy
}

/** Opens a disk without a replica. */
function openIdle(disk: NodeDisk, self: ReplicaId) {
  disk.open(self)
  const directory = disk.directory!
  const ignore = (): void => {}
  directory.attach(
    { storageFailed: ignore, rewrite: ignore, stored: ignore, promiseStored: ignore } as never,
    { wake: ignore } as never,
  )
  return { directory, saved: directory.takeFound()!.saved }
}

/** A member of one process group. */
export interface Part extends BusProgram {
  handle(event: BusEvent): void
  take(): Uint8Array | undefined
  /** A quarter of a second has passed. */
  tick(count: number): void
}

export interface NodeOptions {
  readonly nodeId: number
  readonly pid: number
  readonly prng: Prng
  readonly disks: NodeDisks | undefined
  readonly hasKey: boolean
  readonly hasOtherFolder: boolean
  readonly level: number
}

export class LogPart implements Part {
  readonly nodeId: number
  readonly pid: number
  readonly inbox: BusEvent[] = []
  readonly hasSafeDelivery = true
  readonly replica: MajorityReplica<readonly string[]>
  /** The writes, and `recovered` where earlier ones may be missing. */
  state: readonly string[] = []

  constructor({ nodeId, pid, disks, hasKey, level }: NodeOptions, index: number, voting: PrimaryVoting) {
    this.nodeId = nodeId
    this.pid = pid
    const disk = disks?.logs[index]
    disk?.open({ nodeId, pid, incarnation: pid })
    const add = (text: string): readonly string[] => {
      this.state = [...this.state, text]
      return this.state
    }
    const machine = {
      apply: (command: Uint8Array) => add(Buffer.from(command).toString()),
      recovered: () => void add('recovered'),
      snapshot: () => Buffer.from(JSON.stringify(this.state)),
      restore: (bytes: Uint8Array) => {
        this.state = JSON.parse(Buffer.from(bytes).toString())
      },
    }
    const failed = (error: unknown): never => {
      throw error
    }
    this.replica = new MajorityReplica({
      self: { nodeId, pid },
      incarnation: pid,
      machine,
      configured: [],
      configuration: () => ({ nodes: [], voters: this.replica.members.map(member => member.nodeId) }),
      output: { wake() {}, changed() {}, discarded() {}, failed },
      directory: disk?.directory,
      service: {
        level,
        commitsInMemory: index === 1,
        followsQuorum: true,
        primary: hasKey ? voting : undefined,
        primaryLabel: disks && {
          root: disks.labels[index] ?? disks.firstRoot,
          identity: disks.details.identities.at(-1),
          storeRoot: root => {
            disks.labels[index] = root
          },
        },
      },
    })
    this.replica.quorumChanged(0, true)
  }

  handle(event: BusEvent): void {
    const { replica } = this
    if (event.kind === 'members') replica.membershipChanged(event.members)
    else if (event.kind === 'ring') replica.ringChanged(event.ring, event.nodes)
    else if (event.kind === 'message') replica.messageDelivered(event.from, event.bytes)
    else replica.uncertain(event.kind === 'torn' ? [] : event.nodes, event.kind === 'torn')
  }

  take(): Uint8Array | undefined {
    return this.replica.take()
  }

  tick(count: number): void {
    if (count % 4 === 0) this.replica.confirmationsTimedOut()
    if (this.replica.awaitsReplies) this.replica.repliesTimedOut()
  }
}

export class PrimaryNode implements Part {
  readonly nodeId: number
  readonly pid: number
  readonly inbox: BusEvent[] = []
  readonly hasSafeDelivery = false
  /** If so, its logs do not run. */
  readonly hasOtherFolder: boolean
  readonly voting: PrimaryVoting
  readonly logs: readonly LogPart[]
  readonly #options: NodeOptions
  readonly #outbox: Uint8Array[] = []
  #writing: Pick<NodeDisks, 'record' | 'details'> | undefined

  constructor(options: NodeOptions) {
    const { nodeId, pid, prng, disks } = options
    this.nodeId = nodeId
    this.pid = pid
    this.#options = options
    this.hasOtherFolder = options.hasOtherFolder
    const isDurable = disks !== undefined
    if (isDurable) moveTo(nodeId, disks, prng)
    const source = {
      ...(isDurable && { details: disks.details }),
      record: disks?.record ?? emptyRecord(pid),
      isDurable,
      hasDirectory: isDurable || this.hasOtherFolder,
      mayHaveRecord: disks?.wasDamaged ?? this.hasOtherFolder,
      hasOtherFolder: this.hasOtherFolder,
    }
    this.voting = new PrimaryVoting(this, source, {
      send: message => this.#outbox.push(encodeWith(PRIMARY_MESSAGE, message)),
      store: (record, details) => {
        this.#writing = { record, details }
      },
      logs: () => [this.logs[0]!.replica.contents ?? []].flat(),
      changed: () => this.logs.map(({ replica }) => replica.hostsChanged()),
      newRound: () => 1 + prng.int(2 ** 30),
    })
    this.logs = [0, 1].map(index => new LogPart(options, index, this.voting))
  }

  get parts(): readonly Part[] {
    return [this, ...this.logs]
  }

  handle(event: BusEvent): void {
    if (event.kind === 'members') this.voting.membersChanged(event.members)
    else if (event.kind === 'ring') this.voting.ringChanged(event.ring.seq)
    else if (event.kind === 'message') this.voting.receive(event.from, decodeWith(PRIMARY_MESSAGE, event.bytes))
  }

  take(): Uint8Array | undefined {
    return this.#outbox.shift()
  }

  tick(): void {
    this.voting.tick(this.#options.disks?.hasSickLogs)
  }

  writeDisks(): void {
    const { disks, prng } = this.#options
    const record = this.#writing
    for (const disk of disks?.logs ?? []) disk.work()
    if (disks === undefined || record === undefined || disks.fault === 'hung' || prng.chance(0.5)) return
    this.#writing = undefined
    if (disks.fault === undefined) Object.assign(disks, record).firstRoot ??= record.details.profile?.root
    this.voting.stored(disks.fault === undefined)
  }
}
