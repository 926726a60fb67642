// The main thread of an embedded node, in virtual time: a durable replica behind a mailbox. Its state is the list of
// the numbers that were written. It asserts the limit of a late wake-up.

import assert from 'node:assert/strict'
import { JOIN_SAFETY_FLAGS } from '../../../src/base/wire/cpg-safety-ipc.js'
import { CPG_DELIVER_INITIAL_TOTEM_CONF } from '../../../src/engine/services/cpg/types.js'
import { MailboxClient } from '../../../src/library/embedded/mailbox-client.js'
import { MemoryMemberConnection } from '../../../src/library/embedded/memory-member.js'
import { FEATURE_LEVEL } from '../../../src/library/replication/consensus/feature-rules.js'
import type { SavedReplica } from '../../../src/library/replication/consensus/journal.js'
import { MajorityReplica, type StateDirectory } from '../../../src/library/replication/majority/replica.js'
import { BATCH_MS_MAX, PACE_MS_MAX } from '../../../src/runtime/executive/token-pacer.js'
import { SimDirectory } from '../../../src/sim/replicas/disk.js'
import { type RingThread, WAKE_MS } from './ring-thread.js'
import type { World } from './world.js'

const PID = 1
const TIMEOUT_MS = 1000

export class Application {
  readonly replica: MajorityReplica<void>
  readonly disk: SimDirectory
  applied: number[] = []
  diskMs = (): number => 1
  busyUntil = 0
  readonly #world: World
  readonly #thread: RingThread
  readonly #mailbox: MailboxClient
  readonly #connection: MemoryMemberConnection
  #isRung = false
  #isWoken = false
  #isWriting = false
  #unreadSince = Infinity

  constructor(world: World, thread: RingThread, ids: readonly number[]) {
    const self = { nodeId: thread.node.nodeId, pid: PID }
    const { members } = thread
    this.#world = world
    this.#thread = thread
    this.disk = new SimDirectory({ ...self, incarnation: 1 })
    this.#mailbox = new MailboxClient(
      1,
      {
        allocate: bytes => new ArrayBuffer(bytes),
        ring: () => thread.ring(),
        growMember: (id, memory) => {
          thread.turn(() => members.grow(id, memory))
          thread.ring()
        },
      },
      thread.bells.toExecutive,
    )
    this.#connection = new MemoryMemberConnection(this.#mailbox, () => {})
    this.replica = new MajorityReplica<void>({
      self,
      incarnation: 1,
      configured: ids,
      service: { level: FEATURE_LEVEL },
      directory: this.#directory(),
      machine: {
        apply: bytes => void this.applied.push(Number(Buffer.from(bytes))),
        snapshot: () => Buffer.from(JSON.stringify(this.applied)),
        restore: bytes => {
          this.applied = JSON.parse(`${Buffer.from(bytes)}`)
        },
      },
      output: {
        wake: () => this.#wake(),
        changed() {},
        discarded: () => assert.fail('discarded'),
        failed: assert.fail,
      },
    })
    thread.wakeApplication = () => this.#rung()
    thread.afterTurn = () => this.#checkWakeUp()
    thread.turn(() => members.add(this.#mailbox.memory))
    this.#connection.join(Buffer.from('replicas'), PID, JOIN_SAFETY_FLAGS | CPG_DELIVER_INITIAL_TOTEM_CONF)
    this.#tick()
  }

  /** Runs `act` on this thread, once it is not busy. */
  after(ms: number, act: () => void): void {
    const world = this.#world
    world.after(ms, () => {
      if (world.now < this.busyUntil) this.after(this.busyUntil - world.now + WAKE_MS, act)
      else if (!this.#thread.isDead) act()
    })
  }

  #tick(): void {
    this.after(TIMEOUT_MS, () => {
      if (this.replica.awaitsReplies) this.replica.repliesTimedOut()
      this.replica.confirmationsTimedOut()
      this.#tick()
    })
  }

  #checkWakeUp(): void {
    const { now } = this.#world
    if (this.#isRung || this.#mailbox.peekEvent() === undefined) return
    this.#unreadSince = Math.min(this.#unreadSince, now)
    const lateMs = now - this.#unreadSince
    assert.ok(lateMs <= BATCH_MS_MAX + PACE_MS_MAX, `node ${this.#thread.node.nodeId} is not woken after ${lateMs} ms`)
  }

  #rung(): void {
    if (this.#isRung) return
    this.#isRung = true
    this.#unreadSince = Infinity
    this.after(WAKE_MS, () => {
      this.#isRung = false
      this.#read()
    })
  }

  #read(): void {
    const { replica } = this
    this.#connection.service()
    for (let event = this.#connection.next(); event !== undefined; event = this.#connection.next()) {
      if (event.type === 'message') replica.messageDelivered(event, event.data)
      else if (event.type === 'membership') replica.membershipChanged(event.members, event.left, event.joined)
      else if (event.type === 'ring') replica.ringChanged(event.ring, event.members)
      else if (event.type === 'uncertain') replica.uncertain(event.nodes, event.torn)
      else assert.fail(`unexpected event: ${event.type}`)
    }
  }

  #wake(): void {
    if (this.#isWoken) return
    this.#isWoken = true
    this.after(WAKE_MS, () => {
      this.#isWoken = false
      this.#write()
      for (let bytes = this.replica.take(); bytes; bytes = this.replica.take()) this.#connection.mcast(bytes, true)
    })
  }

  #write(): void {
    const { waiting } = this.disk
    // Promises are stored at once.
    this.disk.write(0, true)
    if (this.#isWriting || waiting === 0) return
    this.#isWriting = true
    this.after(this.diskMs(), () => {
      this.#isWriting = false
      this.disk.write(waiting)
      this.#wake()
    })
  }

  #directory(): StateDirectory {
    let saved: SavedReplica
    const attach: StateDirectory['attach'] = core => {
      saved = this.disk.open(core)
    }
    return Object.assign(this.disk, { isSynced: true, attach, takeFound: () => ({ saved }) })
  }
}
