// The workload of slow consumers. Like library clients, they talk to their node through a channel, but they read events
// late and a few at a time. The daemon's side of the channel (runtime/executive/local-members.ts) buffers events in a
// ring, then in a queue, and finally disconnects the client.
//
// Checks S6: a client receives all its events in order until it is notified of its disconnection, and it is
// disconnected if and only if the backlog exceeded the limit. The node's events also go to the group checker, because a
// slow client must not affect others.

import { CsError } from '../../base/cs-errors.js'
import type { CpgConnection, CpgListener } from '../../engine/services/cpg/types.js'
import { LocalMembers } from '../../runtime/executive/local-members.js'
import {
  EventKind,
  encodeAddresses,
  encodeNodeIds,
  MAILBOX_WORDS,
  MAX_RECORD_BYTES,
  MailboxWord,
  mailboxLayout,
  RequestKind,
} from '../../runtime/executive/mailbox.js'
import { RingReader, RingWriter } from '../../runtime/ipc/ring-buffer.js'
import { hashBytes } from '../../runtime/recorder/payload-hash.js'
import type { Session } from '../checker/groups.js'
import type { SimHost } from '../host.js'
import type { SlowPlan } from '../scenario.js'
import { MESSAGE_HEADER_LENGTH, randomPlace, readPlace, writeMessage } from './message.js'
import { sessionListener } from './session-listener.js'
import type { Workload, WorkloadContext } from './types.js'

/** The first pid of slow clients, between those of ordinary clients and replicas. */
const FIRST_PID = 500_000
/** The interval at which the daemon retries rejected requests. */
const SERVICE_MS = 15
/** The upper limit on the mean interval at which a client checks whether to read. */
const LOOK_MS = 200
/** The maximum message length, so that a request always fits in one piece of the ring buffer. */
const LONGEST = 180
/** The maximum number of pending requests per client. */
const MAX_PENDING = 3
/** An upper bound on the overhead that the channel counts for each queued event. */
const EVENT_OVERHEAD = 256

/** An event that the node has emitted and the client has not read yet. */
interface Untaken {
  readonly kind: number
  readonly a: number
  readonly b: number
  readonly len: number
  readonly hash: number
  /**
   * True if the backlog was already over the limit, so that the client must be disconnected instead of reading this
   * event.
   */
  readonly tooMuch: boolean
}

export class SlowProgram {
  readonly host: SimHost
  readonly incarnation: number
  readonly pid: number
  readonly group: string
  session: Session | undefined
  /** The channel's shared memory. */
  readonly memory: ArrayBuffer
  readonly #context: WorkloadContext
  readonly #plan: SlowPlan
  readonly #control: Int32Array
  readonly #requests: RingWriter
  readonly #events: RingReader
  readonly #scratch = new Uint8Array(LONGEST)
  #untaken: Untaken[] = []
  #untakenBytes = 0
  /** The peak backlog in bytes, including the per-event overhead. */
  #mostAccountedBytes = 0
  #longestEvent = 0
  #written = 0
  #counter = 0
  /** True once the client has seen its disconnection, or its node has stopped. */
  over = false

  constructor(context: WorkloadContext, plan: SlowPlan, host: SimHost, pid: number, group: string) {
    this.#context = context
    this.#plan = plan
    this.host = host
    this.incarnation = host.incarnation
    this.pid = pid
    this.group = group
    const layout = mailboxLayout(plan.ringBytes)
    this.memory = new ArrayBuffer(layout.totalBytes)
    this.#control = new Int32Array(this.memory, 0, MAILBOX_WORDS)
    this.#requests = new RingWriter(this.memory, layout.requestRing, layout.ringDataBytes)
    this.#events = new RingReader(this.memory, layout.eventRing, layout.ringDataBytes, MAX_RECORD_BYTES)
    const name = new TextEncoder().encode(group)
    this.#request(RequestKind.JOIN, pid, name, name.length)
  }

  get #pending(): number {
    return this.#written - Atomics.load(this.#control, MailboxWord.COMPLETED)
  }

  /** Whether all requests are complete and all events read, or the session is over and all members have removed it. */
  get idle(): boolean {
    const { session } = this
    if (session === undefined) return false
    if (this.over || session.over) return this.over && session.over && this.#context.groups.isForgotten(session)
    if (!session.joined || this.#pending > 0 || this.waiting > 0) return false
    return (session.expected.get(session.pid) ?? 0) === session.places.length
  }

  /** The number of unread events. */
  get waiting(): number {
    return this.#untaken.length
  }

  send(): boolean {
    if (this.#pending >= MAX_PENDING || this.session?.joined !== true) return false
    const { prng } = this.#context
    const length = MESSAGE_HEADER_LENGTH + prng.int(LONGEST - MESSAGE_HEADER_LENGTH)
    writeMessage(this.#scratch, this.pid, this.#counter, randomPlace(prng), length)
    if (!this.#request(RequestKind.MCAST, 0, this.#scratch, length)) return false
    this.#counter++
    return true
  }

  /** Reads up to `count` events. Returns true if the daemon was waiting for space in the ring buffer. */
  take(count: number): boolean {
    for (let i = 0; i < count && !this.over && this.#events.peek(); i++) {
      this.#check()
      this.#events.consume()
    }
    return Atomics.exchange(this.#control, MailboxWord.EVENT_SPACE_WANTED, 0) !== 0
  }

  /** Ends the client because its node has stopped. */
  end(): void {
    this.over = true
    if (this.session !== undefined && !this.session.over) this.#context.groups.ending(this.session, 'node')
  }

  #request(kind: number, a: number, bytes: Uint8Array, length: number): boolean {
    if (this.#requests.write(kind, a, 0, 0, bytes, 0, length, 0) !== length) return false
    this.#written++
    return true
  }

  #check(): void {
    const { kind, a, b, buf, off, len } = this.#events
    const next = this.#untaken.shift()
    if (kind === EventKind.DISCONNECTED) {
      if (this.#mostAccountedBytes <= this.#plan.maxQueuedBytes)
        this.#fail('was disconnected although its backlog was within the limit')
      this.#context.tell(this.host.now, this.host, () => `slow program ${this.pid} was disconnected`)
      this.#untaken = []
      this.over = true
      return
    }
    if (
      next === undefined ||
      next.kind !== kind ||
      next.a !== a ||
      next.b !== b ||
      next.len !== len ||
      next.hash !== hashBytes(buf, off, len)
    ) {
      this.#fail(`read an event that is not the next one its node emitted (kind ${kind}, ${len} bytes)`)
      return
    }
    this.#untakenBytes -= len
    if (next.tooMuch) this.#fail(`got an event behind more than ${this.#plan.maxQueuedBytes} bytes that were waiting`)
  }

  #told(kind: number, a: number, b: number, buf: Uint8Array, off: number, len: number): void {
    if (this.over) return
    this.#longestEvent = Math.max(this.#longestEvent, len)
    this.#untakenBytes += len
    const { maxQueuedBytes, ringBytes } = this.#plan
    // The ring buffer holds part of the backlog, and the client may hold the start of a long event.
    const tooMuch = this.#untakenBytes > maxQueuedBytes + ringBytes + this.#longestEvent
    this.#untaken.push({ kind, a, b, len, hash: hashBytes(buf, off, len), tooMuch })
    const accounted = this.#untakenBytes + this.#untaken.length * EVENT_OVERHEAD
    this.#mostAccountedBytes = Math.max(this.#mostAccountedBytes, accounted)
  }

  /** Connects to the node's group service, and intercepts requests and events for the checkers. */
  connect(cpg: { connect(listener: CpgListener): CpgConnection }, channel: CpgListener): CpgConnection {
    const { groups } = this.#context
    let checked: CpgListener | undefined
    const connection = cpg.connect({
      deliver: (nodeId, pid, buf, off, len) => {
        checked?.deliver(nodeId, pid, buf, off, len)
        this.#told(EventKind.DELIVER, nodeId, pid, buf, off, len)
        channel.deliver(nodeId, pid, buf, off, len)
      },
      deliverPartial: (...piece) => checked?.deliverPartial(...piece),
      membershipChanged: change => {
        checked?.membershipChanged(change)
        const { members, left, joined } = change
        const bytes = encodeAddresses(members, left, joined)
        this.#told(EventKind.MEMBERSHIP, members.length, left.length, bytes, 0, bytes.length)
        channel.membershipChanged(change)
      },
      ringChanged: (ring, members) => {
        checked?.ringChanged(ring, members)
        const bytes = encodeNodeIds(members)
        this.#told(EventKind.RING, ring.nodeId, ring.seq >>> 0, bytes, 0, bytes.length)
        channel.ringChanged(ring, members)
      },
    })
    return {
      deliverSafely: hasEarlyReceipts => connection.deliverSafely(hasEarlyReceipts),
      join: (group, pid, flags) => {
        const code = connection.join(group, pid, flags)
        if (code !== CsError.OK) return code
        this.session = groups.begin(pid, this.group, this.#context.processOf(this.host))
        checked = sessionListener(this.#context, this.host, this.session, () => this.#nodeAlive)
        return code
      },
      leave: (group, pid) => connection.leave(group, pid),
      mcast: (buf, off, len) => {
        const code = connection.mcast(buf, off, len)
        if (code === CsError.OK) groups.accepted(this.session!, readPlace(buf, off), len)
        return code
      },
      mcastPartial: (type, total, buf, off, len) => connection.mcastPartial(type, total, buf, off, len),
      membership: () => connection.membership(),
      close: () => {
        if (this.session !== undefined && !this.session.over) groups.ending(this.session, 'closed')
        connection.close()
      },
    }
  }

  get #nodeAlive(): boolean {
    return this.host.state !== 'down' && this.host.incarnation === this.incarnation
  }

  #fail(text: string): void {
    this.#context.fail('S6', this.host, `slow program ${this.pid} ${text}`)
  }
}

/** The daemon's side of the channels on one node, and its clients. */
interface Served {
  readonly members: LocalMembers
  /**
   * The node's slow clients. The last one is running; earlier ones were disconnected, which some members may not have
   * seen yet.
   */
  programs: SlowProgram[]
}

export class SlowWorkload implements Workload {
  accepted = 0
  readonly #context: WorkloadContext
  readonly #plan: SlowPlan
  /** The channel state of each running host. */
  readonly #served: (Served | undefined)[]
  #nextPid = FIRST_PID
  #stopped = false

  constructor(context: WorkloadContext, plan: SlowPlan) {
    this.#context = context
    this.#plan = plan
    this.#served = context.hosts.map(() => undefined)
  }

  hostStarted(now: number, host: SimHost): void {
    const served: Served = {
      members: new LocalMembers({
        cpg: { connect: listener => served.programs.at(-1)!.connect(host.node!.cpg!, listener) },
        nodeId: host.nodeId,
        ringUser: () => {},
        maxQueuedBytes: this.#plan.maxQueuedBytes,
      }),
      programs: [],
    }
    this.#served[host.index] = served
    const { gapMs } = this.#context.plan
    const lookMs = Math.min(this.#plan.takeMs, LOOK_MS)
    this.#again(now, host, served, SERVICE_MS, () => served.members.service())
    this.#again(now, host, served, lookMs, () => this.#take(served, lookMs / this.#plan.takeMs))
    this.#again(now, host, served, gapMs, at => this.#work(at, host, served))
  }

  hostLeaving(host: SimHost): void {
    this.#served[host.index]?.members.closeAll()
    this.hostEnded(host)
  }

  hostEnded(host: SimHost): void {
    for (const program of this.#served[host.index]?.programs ?? []) program.end()
    this.#served[host.index] = undefined
  }

  settled(): void {}

  stop(): void {
    this.#stopped = true
  }

  isDrained(): boolean {
    return this.#served.every(served => served?.programs.every(({ idle }) => idle) ?? true)
  }

  finish(): void {}

  #again(now: number, host: SimHost, served: Served, meanMs: number, action: (now: number) => void): void {
    this.#context.queue.pushAction(now + this.#context.prng.exponential(meanMs), at => {
      if (this.#served[host.index] !== served) return
      if (host.state === 'running') {
        host.advance(at)
        action(at)
        host.touched()
      }
      this.#again(at, host, served, meanMs, action)
    })
  }

  /** Lets the client read events. After sending has stopped it reads all of them, so that the run can finish. */
  #take({ members, programs }: Served, chance: number): void {
    const program = programs.at(-1)
    if (program === undefined) return
    if (!this.#stopped) {
      if (this.#context.prng.chance(chance) && program.take(this.#plan.takeEvents)) members.service()
    } else while (program.take(Number.POSITIVE_INFINITY)) members.service()
  }

  #work(now: number, host: SimHost, served: Served): void {
    const { prng, plan, tell } = this.#context
    const program = served.programs.at(-1)
    if (this.#stopped) return
    if (program !== undefined && !program.over) {
      if (program.send()) this.accepted++
      return
    }
    const [pid, group] = [this.#nextPid++, `group-${prng.int(plan.groups)}`]
    tell(now, host, () => `slow program ${pid} asks to join ${group}`)
    const next = new SlowProgram(this.#context, this.#plan, host, pid, group)
    served.programs = [...served.programs.filter(({ idle }) => !idle), next]
    served.members.add(next.memory)
  }
}
