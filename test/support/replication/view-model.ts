// A model of views without replicas: processes join, leave, stop and resume, and each consumes one message order at its
// own pace. Whenever a process treats a message as safe, all members of its view must have it, and must eventually
// deliver it in the same view. In: a seed. Throws at the first violation.

import assert from 'node:assert/strict'
import { ConfirmedDelivery } from '../../../src/replication/consensus/confirmed/delivery.js'
import type { ConsensusCore } from '../../../src/replication/consensus/core.js'
import {
  addressKey,
  compareAddresses,
  type ReplicaAddress,
  type ReplicaId,
} from '../../../src/replication/consensus/replica-id.js'
import { Prng } from '../../../src/sim/prng.js'

const STEPS = 600
const NODES = 4
/** The rates at which processes come and go, and time passes. */
const HURRIES = [0.002, 0.005, 0.02]
/** The limit on messages sent just before a ring ends. */
const LAST_MESSAGES = 12
/** Fault-free turns of a few messages each, followed by a tick. */
const CALM_TURNS = 40
const CALM_SECONDS = 12

type Ordered =
  | { readonly kind: 'message'; readonly from: ReplicaAddress; readonly bytes: Uint8Array }
  | { readonly kind: 'members'; readonly members: readonly Process[]; readonly newcomer?: Process }
  | { readonly kind: 'ring'; readonly seq: number; readonly apart: Apart | undefined }

/** Nodes that were partitioned from the others, and lack their last messages. */
interface Apart {
  readonly processes: readonly Process[]
  /** The first place that they may lack. */
  readonly from: number
}

/** A stand-in for the core: it sends a message when a ring starts, and records what it receives. */
class Process {
  readonly options: { readonly self: ReplicaId }
  /** There is no log here. */
  readonly memory = { stayBehind: () => {} }
  readonly isSafe: boolean
  readonly delivery: ConfirmedDelivery
  readonly outbox: Uint8Array[] = []
  readonly #model: ViewModel
  /** Sent, without a place in the order yet. */
  readonly queue: Uint8Array[] = []
  /** The positions of the process's first event and of its next one. */
  readonly since: number
  next: number
  isStopped = false
  /** With safe delivery, the position from which delivery is uncertain. */
  endsAt = Number.POSITIVE_INFINITY
  ring = ''
  isCertain = false
  #isTorn = false
  members: readonly ReplicaAddress[] = []

  constructor(model: ViewModel, self: ReplicaId, isSafe: boolean, next: number) {
    this.#model = model
    this.options = { self }
    this.isSafe = isSafe
    this.since = next
    this.next = next
    this.delivery = new ConfirmedDelivery(this as unknown as ConsensusCore, isSafe)
  }

  uncertain(): void {
    this.isCertain = false
  }

  torn(): void {
    this.#isTorn = true
  }

  overhear(): void {}

  heldBack(): void {}

  snapshotTicksOf(): number {
    return 0
  }

  membershipChanged(members: readonly ReplicaAddress[]): void {
    this.members = [...members].sort(compareAddresses)
  }

  ringChanged({ nodeId, seq }: { nodeId: number; seq: number }): void {
    this.ring = `${seq}.${nodeId}`
    this.isCertain = true
    this.#isTorn = false
    this.say()
  }

  say(): void {
    this.outbox.push(this.#model.newMessage())
  }

  deliver(_from: ReplicaAddress, bytes: Uint8Array): void {
    if (!this.#isTorn) this.#model.passed(this, bytes)
  }

  take(): Uint8Array | undefined {
    return this.outbox.shift()
  }
}

export class ViewModel {
  readonly #prng: Prng
  readonly #hurry: number
  readonly #order: Ordered[] = []
  #processes: Process[] = []
  #messages = 0
  #incarnations = 0
  #ringSeq = 4
  /** By ring and message: the processes that delivered it, and those that had to. */
  readonly #passed = new Map<string, { readonly by: Set<Process>; wanted: readonly Process[]; members: string }>()

  constructor(seed: number) {
    this.#prng = new Prng(seed, 'views')
    this.#hurry = this.#prng.pick(HURRIES)
  }

  run(): void {
    for (let node = 1; node <= 3; node++) this.#join(node)
    this.#calm()
    for (let i = 0; i < STEPS; i++) this.#step()
    for (const process of this.#processes) process.isStopped = false
    this.#calm()
    this.#verify()
  }

  newMessage(): Uint8Array {
    const bytes = new Uint8Array(8)
    new DataView(bytes.buffer).setUint32(4, ++this.#messages)
    return bytes
  }

  passed(process: Process, bytes: Uint8Array): void {
    const number = new DataView(bytes.buffer).getUint32(4)
    const key = `${process.ring} ${number}`
    const passed = this.#passed.get(key) ?? { by: new Set(), wanted: [], members: '' }
    this.#passed.set(key, passed)
    passed.by.add(process)
    if (!process.isCertain) return
    const members = process.members.map(addressKey).join(' ')
    if (passed.members !== '') assert.equal(members, passed.members, `members of ${process.ring} at message ${number}`)
    passed.members = members
    const place = this.#order.findIndex(event => event.kind === 'message' && event.bytes === bytes)
    const isMember = ({ options, since }: Process) =>
      since <= place && process.members.some(member => compareAddresses(member, options.self) === 0)
    passed.wanted = this.#processes.filter(isMember)
    if (process.isSafe) return
    for (const other of passed.wanted) {
      const hasIt = other.next > place && !this.#isLost(other, place)
      assert.ok(hasIt, `${nameOf(other)} lacks message ${number}, which is safe for ${nameOf(process)}`)
    }
  }

  #verify(): void {
    for (const [key, { by, wanted }] of this.#passed) {
      for (const process of wanted) {
        if (this.#processes.includes(process)) assert.ok(by.has(process), `${nameOf(process)} has dropped ${key}`)
      }
    }
    const rings = new Set(this.#processes.map(({ ring }) => ring))
    assert.equal(rings.size, 1, `they are in views ${[...rings].join(' and ')}`)
    const last = this.newMessage()
    const [first] = this.#processes
    first!.outbox.push(last)
    this.#calm()
    const count = [...this.#passed.values()].at(-1)!.by.size
    assert.equal(count, this.#processes.length, 'the last message has reached all')
  }

  #step(): void {
    const prng = this.#prng
    const roll = prng.float()
    const process = prng.pick(this.#processes)
    const hurry = this.#hurry
    if (roll < 0.6) this.#advance(process, 1 + prng.int(8))
    else if (roll < 0.8) this.#number(process)
    else if (roll < 0.95 - 7 * hurry) process.say()
    else if (roll < 0.95 - 3 * hurry) this.#passTime()
    else if (roll < 0.95 - 2 * hurry) process.isStopped = !process.isStopped
    else if (roll < 0.95 - hurry / 2) this.#join(1 + prng.int(NODES))
    else if (roll < 0.95) this.#leave(process)
    else if (roll < 0.965) this.#changeRing()
    else for (let turn = prng.int(CALM_TURNS); turn > 0; turn--) this.#getOn()
  }

  /** Some nodes may have been apart: they did not get the last messages of the others. */
  #changeRing(): void {
    for (let i = this.#prng.int(LAST_MESSAGES); i > 0; i--) this.#number(this.#prng.pick(this.#processes))
    const processes = this.#processes.filter(() => this.#prng.chance(0.4))
    const others = this.#processes.filter(process => !processes.includes(process))
    const changed = this.#order.findLastIndex(({ kind }) => kind !== 'message') + 1
    const told = [...processes, ...this.#processes.filter(({ isSafe }) => isSafe)].map(({ next }) => next)
    const from = Math.max(changed, ...told)
    for (const process of this.#processes) process.endsAt = Math.min(process.endsAt, process.next)
    this.#ringSeq += 4
    const apart = processes.length > 0 && others.length > 0 ? { processes, from } : undefined
    this.#order.push({ kind: 'ring', seq: this.#ringSeq, apart })
  }

  /** A partitioned process receives only the messages of its own side. */
  #isLost(process: Process, place: number): boolean {
    const event = this.#order[place]!
    if (event.kind !== 'message') return false
    const end = this.#order.slice(place).find(other => other.kind === 'ring')
    if (end?.kind !== 'ring' || end.apart === undefined || place < end.apart.from) return false
    const { processes } = end.apart
    const isWithThem = processes.some(({ options }) => options.self.nodeId === event.from.nodeId)
    return processes.includes(process) && !isWithThem
  }

  /** A process id is used again at once. */
  #join(nodeId: number): void {
    if (this.#processes.some(({ options }) => options.self.nodeId === nodeId)) return
    const self = { nodeId, pid: 1, incarnation: ++this.#incarnations }
    const newcomer = new Process(this, self, this.#prng.chance(0.3), this.#order.length)
    this.#processes = [...this.#processes, newcomer]
    this.#order.push({ kind: 'members', members: this.#processes, newcomer })
  }

  #leave(process: Process): void {
    if (this.#processes.length === 1) return
    this.#processes = this.#processes.filter(other => other !== process)
    this.#order.push({ kind: 'members', members: this.#processes })
  }

  /** Delivers the next events to the process, and sends its output. */
  #advance(process: Process, events: number): void {
    if (process.isStopped) return
    const { delivery } = process
    for (let i = 0; i < events && process.next < this.#order.length; i++) {
      if (process.next >= process.endsAt) this.#tellEnd(process)
      const place = process.next++
      const event = this.#order[place]!
      if (event.kind === 'message') {
        if (!this.#isLost(process, place)) delivery.deliver(event.from, event.bytes)
        else if (process.isSafe) delivery.torn()
      } else if (event.kind === 'ring') this.#tellChange(process, event.seq, event.apart)
      else {
        const isNew = event.newcomer === process
        const isRingFirst = isNew && this.#prng.chance(0.3)
        if (isRingFirst) this.#tellRing(process, this.#ringSeqAt(process.next))
        delivery.membershipChanged(event.members.map(({ options }) => options.self))
        if (isNew && !isRingFirst) this.#tellRing(process, this.#ringSeqAt(process.next))
      }
    }
    for (let bytes = delivery.take(); bytes !== undefined; bytes = delivery.take()) process.queue.push(bytes)
  }

  /** Reports the end of the ring to a process with safe delivery that has missed earlier messages. */
  #tellEnd(process: Process): void {
    process.endsAt = Number.POSITIVE_INFINITY
    if (!process.isSafe) return
    const end = this.#order.slice(process.next).find(({ kind }) => kind === 'ring')
    const along = end?.kind === 'ring' ? this.#along(process, end.apart) : []
    process.delivery.uncertain(along.map(({ options }) => options.self.nodeId))
  }

  #along(process: Process, apart: Apart | undefined): readonly Process[] {
    const isApart = apart?.processes.includes(process) ?? false
    return this.#processes.filter(other => (apart?.processes.includes(other) ?? false) === isApart)
  }

  /** Reports that partitioned processes have left and rejoined. */
  #tellChange(process: Process, seq: number, apart: Apart | undefined): void {
    if (apart !== undefined) {
      const place = this.#order.findIndex(event => event.kind === 'ring' && event.seq === seq)
      const last = this.#order.slice(0, place).findLast(event => event.kind === 'members')
      const members = last?.kind === 'members' ? last.members : []
      for (const present of [members.filter(other => this.#along(process, apart).includes(other)), members]) {
        process.delivery.membershipChanged(
          present.map(({ options }) => options.self),
          true,
        )
      }
    }
    this.#tellRing(process, seq)
  }

  #tellRing(process: Process, seq: number): void {
    const nodes = Array.from({ length: NODES }, (_, i) => i + 1)
    process.delivery.ringChanged({ nodeId: 1, seq }, nodes)
  }

  #ringSeqAt(place: number): number {
    const rings = this.#order.slice(0, place).filter(event => event.kind === 'ring')
    return rings.at(-1)?.seq ?? 4
  }

  #number(process: Process): void {
    const bytes = process.queue.shift()
    if (bytes !== undefined) this.#order.push({ kind: 'message', from: process.options.self, bytes })
  }

  #calm(seconds = CALM_SECONDS): void {
    for (let second = 0; second < seconds; second++) {
      for (let turn = 0; turn < CALM_TURNS; turn++) this.#getOn()
      this.#passTime()
    }
  }

  #getOn(): void {
    for (const process of this.#processes) {
      this.#advance(process, 10)
      for (let i = 0; i < 10; i++) this.#number(process)
    }
  }

  #passTime(): void {
    for (const process of this.#processes) if (!process.isStopped) process.delivery.confirmationsTimedOut()
  }
}

function nameOf({ options }: Process): string {
  const { nodeId, incarnation } = options.self
  return `${nodeId}/${incarnation}`
}
