// Replicas on the real storage code, on a ring that a test turns by hand. Their state machines count commands.

import assert from 'node:assert/strict'
import { FieldReader } from '../../../src/connection/codecs/fields.js'
import type { RestoreSteps, SnapshotInput } from '../../../src/connection/codecs/snapshot-input.js'
import { chunksOf, type SnapshotView, viewOfChunks } from '../../../src/connection/codecs/snapshot-view.js'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { isStateChunk } from '../../../src/replication/consensus/messages.js'
import { FIRST_WITNESS } from '../../../src/replication/consensus/replica-id.js'
import { MajorityReplica } from '../../../src/replication/majority/replica.js'
import { ReplicaDirectory } from '../../../src/replication/storage/directory.js'
import { SimulatedFiles } from './simulated-files.js'
import { settle } from './stored-writer.js'

const STATE_BYTES = 4000
const STEP_BYTES = 100
const TURNS_MAX = 5000
/** The speed of the link in `passSecond`. */
export const CHUNKS_PER_SECOND = 4

/** The state is the number of commands. */
export class Counter {
  count = 0
  stateBytes = STATE_BYTES
  installs = 0
  openViews = 0
  /** Called for each snapshot. */
  onSnapshot: (() => void) | undefined
  readonly snapshot = (): Uint8Array => assert.fail('a whole snapshot')
  readonly restore = (): void => assert.fail('a whole snapshot')

  apply(): number {
    return ++this.count
  }

  openSnapshot(): SnapshotView {
    this.onSnapshot?.()
    this.openViews++
    const bytes = Buffer.alloc(this.stateBytes)
    bytes.writeUInt32LE(this.count)
    return viewOfChunks(bytes.length, chunksOf(bytes), () => this.openViews--)
  }

  *restoreInSteps(input: SnapshotInput): RestoreSteps {
    const bytes = yield* input.copy(input.remainingBytes)
    return () => {
      this.count = new FieldReader(bytes).u32()
      this.installs++
    }
  }
}

/** The previous release takes only whole snapshots of an application. */
class WholeCounter extends Counter {
  override readonly snapshot = (): Uint8Array => {
    this.onSnapshot?.()
    const bytes = Buffer.alloc(this.stateBytes)
    bytes.writeUInt32LE(this.count)
    return bytes
  }

  override readonly restore = (bytes?: Uint8Array): void => {
    this.count = new FieldReader(bytes!).u32()
    this.installs++
  }
}

export interface Process {
  readonly self: { readonly nodeId: number; readonly pid: number }
  readonly machine: Counter
  readonly replica: MajorityReplica<number>
  readonly files: SimulatedFiles | undefined
  step?: (() => boolean) | undefined
  /** The events that it has not read, because its event loop is or was blocked. */
  readonly unread: (() => void)[]
  blockedSeconds: number
  /** A chunk that it has sent, and that waits for the link. */
  chunk?: Uint8Array | undefined
}

export class Ring {
  nodes = [1, 2, 3]
  /** The replicas confirm by message, as behind C daemons. */
  isAgreed = false
  /** The replicas are those of an application. */
  isApplication = false
  /** The elections that replicas have asked for, because of a silent member. */
  timeouts = 0
  stepBytes = STEP_BYTES
  level = FEATURE_LEVEL
  /** The release that a node runs. */
  replicaClassOf = (_nodeId: number): typeof MajorityReplica => MajorityReplica
  /** If set, the replicas are those of an application, with a witness on this node. */
  witnessNode: number | undefined
  /** If set, collects the calls that wait for the start of a disk write. */
  deferred: (() => void)[] | undefined
  #members: readonly Process[] = []
  #seq = 0
  #ring = { nodeId: 0, seq: 0 }
  readonly #failures: unknown[] = []

  async create(nodeId: number, files?: SimulatedFiles): Promise<Process> {
    const incarnation = ++this.#seq
    const self = { nodeId, pid: incarnation }
    const options = { name: 'state', self: { ...self, incarnation }, isSynced: true, inlineBytes: 0 }
    const isService = this.witnessNode === undefined && !this.isApplication
    const machine = isService ? new Counter() : new WholeCounter()
    const runSteps = (step: () => boolean): void => {
      process.step = step
    }
    const replica = new (this.replicaClassOf(nodeId))<number>({
      self,
      incarnation: nodeId === this.witnessNode ? FIRST_WITNESS + incarnation : incarnation,
      machine,
      configured: this.nodes,
      chunkBytes: this.stepBytes,
      stepBytes: this.stepBytes,
      ...(isService && { service: { level: this.level } }),
      directory: files && (await ReplicaDirectory.open(files, options)),
      output: {
        wake() {},
        changed() {},
        discarded() {},
        failed: error => this.#failures.push(error),
        leaderTimedOut: () => this.timeouts++,
        runSteps,
        ...(this.deferred && { afterWriteStarted: call => this.deferred!.push(call) }),
      },
    })
    if (this.isAgreed) replica.confirmByMessage()
    const process: Process = { self, machine, replica, files, unread: [], blockedSeconds: 0 }
    return process
  }

  restart({ self, files }: Process): Promise<Process> {
    return this.create(self.nodeId, new SimulatedFiles(files!.contents))
  }

  get members(): readonly Process[] {
    return this.#members
  }

  #notify(member: Process, event: () => void): void {
    if (member.blockedSeconds > 0 || member.unread.length > 0) member.unread.push(event)
    else event()
  }

  form(...members: readonly Process[]): void {
    const nodes = [...new Set(members.map(({ self }) => self.nodeId))]
    const ring = { nodeId: nodes[0]!, seq: ++this.#seq }
    this.#ring = ring
    for (const each of this.isAgreed ? [] : this.#members)
      this.#notify(each, () => each.replica.uncertain([each.self.nodeId], false))
    this.#members = members
    for (const member of members) {
      this.#notify(member, () => {
        member.replica.membershipChanged(members.map(({ self }) => self))
        member.replica.ringChanged(ring, nodes)
      })
    }
  }

  /** Processes join or leave on a ring of all nodes. */
  change(...members: readonly Process[]): void {
    this.setMembers(members)
    this.flush()
  }

  /** The same without a delivery. */
  setMembers(members: readonly Process[]): void {
    for (const member of members) {
      const isNew = !this.#members.includes(member)
      this.#notify(member, () => {
        member.replica.membershipChanged(members.map(({ self }) => self))
        if (isNew) member.replica.ringChanged(this.#ring, this.nodes)
      })
    }
    this.#members = members
  }

  /** The group drops the unread events of a process, which joins it again. */
  overflow(process: Process): void {
    const members = this.#members
    this.setMembers(members.filter(member => member !== process))
    process.unread.length = 0
    process.chunk = undefined
    process.replica.missedEvents()
    this.setMembers(members)
  }

  send({ replica, self }: Process): boolean {
    const bytes = replica.take()
    if (bytes !== undefined) this.#deliver(self, bytes)
    return bytes !== undefined
  }

  #deliver(from: Process['self'], bytes: Uint8Array): void {
    for (const member of this.#members) this.#notify(member, () => member.replica.messageDelivered(from, bytes.slice()))
  }

  /** Lets a second pass on a slow link, and fires the timers of the processes that are not blocked. */
  async passSecond(): Promise<void> {
    for (let turn = 0; turn < CHUNKS_PER_SECOND; turn++) {
      for (const member of this.#members) {
        const { chunk, self } = member
        member.chunk = undefined
        if (chunk !== undefined) this.#deliver(self, chunk)
      }
      do await settle()
      while (this.#run())
    }
    for (const member of this.#members) {
      const { replica, blockedSeconds } = member
      if (blockedSeconds > 0) member.blockedSeconds--
      else {
        if (replica.awaitsReplies) replica.repliesTimedOut()
        replica.confirmationsTimedOut()
      }
    }
    assert.deepEqual(this.#failures, [])
  }

  /** Returns true if any process had work. */
  #run(): boolean {
    let turns = 0
    while (this.#members.filter(member => this.#work(member)).length > 0) assert.ok(++turns < TURNS_MAX, 'a livelock')
    return turns > 0
  }

  #work(member: Process): boolean {
    if (member.blockedSeconds > 0) return false
    const event = member.unread.shift()
    event?.()
    if (event !== undefined || member.step?.()) return true
    member.step = undefined
    const bytes = member.chunk === undefined ? member.replica.take() : undefined
    if (bytes === undefined) return false
    if (isStateChunk(bytes)) member.chunk = bytes
    else this.#deliver(member.self, bytes)
    return true
  }

  /** Delivers all messages, and runs no steps. */
  flush(): void {
    while (this.#members.filter(member => this.send(member)).length > 0);
  }

  async until(isDone: () => boolean): Promise<void> {
    for (let turn = 0; !isDone(); turn++) {
      assert.ok(turn < TURNS_MAX, `never: ${isDone}`)
      for (const member of this.#members) {
        if (!member.step?.()) member.step = undefined
        this.send(member)
      }
      await settle()
      if (!isDone()) for (const call of this.deferred?.splice(0) ?? []) call()
      assert.deepEqual(this.#failures, [])
    }
  }

  ready(): Promise<void> {
    return this.until(() => this.#members.every(({ replica }) => replica.status.isReady))
  }

  write({ replica }: Process, count: number): Promise<void> {
    for (let i = 0; i < count; i++) replica.submit(Uint8Array.of(1), () => {}, assert.ifError)
    return this.until(() => replica.pending === 0)
  }
}
