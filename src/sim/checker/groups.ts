// Checks the delivery properties at the level of closed process groups: client messages (B2, B5, B6, D1, D2),
// membership events (S2, S5), which client may receive a message and when (S1, S4), and a single order for all members
// (S3). Input: client requests and the events delivered to clients. Output: violations, in the model shared with the
// packet checks.
//
// A session is one client's membership in one group, from join to end. Its pid is unique in the run.

import { type CpgAddress, type CpgMembershipChange, CpgReason } from '../../engine/services/cpg/types.js'
import type { RingIdentity } from '../../engine/totem/types.js'
import { isMessage, MESSAGE_HEADER_LENGTH, readCounter } from '../workload/message.js'
import type { Process, TraceModel } from './model.js'

/**
 * A value for the expected message counter that matches any counter. Used if the sender was not a member continuously.
 */
const ANY = -1

export class Session {
  readonly pid: number
  readonly group: string
  readonly process: Process
  /** How the session is ending: it asked to leave, it was closed, or its node stopped. */
  ending: 'no' | 'leave' | 'closed' | 'node' = 'no'
  /** True once a leave was requested. The leave may be delivered even after the node has stopped. */
  askedToLeave = false
  /** True between the session's own join event and its own leave event. */
  joined = false
  over = false
  /** False from the installation of a ring until the group service reports that it is synchronised. */
  synchronised = true
  /** The members according to the events so far, as a map from pid to node id. */
  readonly members: Map<number, number> = new Map()
  /** For each message accepted for sending, the offset of its payload in the test pattern, and its length. */
  readonly places: number[] = []
  readonly lengths: number[] = []
  /** For each message, the packet (ring name and index) that completed it at its first receiver. */
  readonly deliveredRing: string[] = []
  readonly deliveredIndex: number[] = []
  /** For each sender pid, the counter of the next expected message, or ANY if unknown. */
  readonly expected: Map<number, number> = new Map()
  /** For each sender pid, the highest counter delivered to this session. */
  readonly highest: Map<number, number> = new Map()
  delivered = 0
  /** Hashes of the membership events on the current ring, including the packet at which each occurred. */
  readonly log: number[] = []
  /** The hash and length of the replicated log since its agreed start. The length is -1 before the start. */
  replica = 0
  replicaLength = -1
  /** The counter of this session's first message in the replicated log. */
  firstOfReplica = Number.POSITIVE_INFINITY

  constructor(pid: number, group: string, process: Process) {
    this.pid = pid
    this.group = group
    this.process = process
  }
}

export class GroupChecker {
  readonly sessions: Map<number, Session> = new Map()
  readonly #model: TraceModel
  /**
   * For each process, the rings it passed through since its group service last synchronised: `entry` as of entering the
   * current ring, `current` as of now. Processes with the same path must receive the same events.
   */
  readonly #paths: Map<Process, { entry: string; current: string }> = new Map()
  /** The longest event log seen for each group and path. */
  readonly #logs: Map<string, { log: number[]; pid: number }> = new Map()
  /** For each group, the message that starts the replicated log and the members that must receive it. */
  readonly #beginnings: Map<string, { pid: number; counter: number; members: Session[] }> = new Map()

  constructor(model: TraceModel) {
    this.#model = model
  }

  /** Records an accepted join request. */
  begin(pid: number, group: string, process: Process): Session {
    const session = new Session(pid, group, process)
    this.sessions.set(pid, session)
    return session
  }

  accepted(session: Session, place: number, length: number): void {
    session.places.push(place)
    session.lengths.push(length)
    session.deliveredRing.push('')
    session.deliveredIndex.push(-1)
  }

  /** Marks this message as the start of the group's replicated log. */
  beginReplica(session: Session, counter: number): void {
    const members = [...this.sessions.values()].filter(
      other => other.group === session.group && other.joined && !other.over && other.process.alive,
    )
    for (const member of members) member.firstOfReplica = member === session ? counter : member.places.length
    this.#beginnings.set(session.group, { pid: session.pid, counter, members })
  }

  ending(session: Session, how: 'leave' | 'closed' | 'node'): void {
    session.ending = how
    if (how === 'leave') session.askedToLeave = true
    if (how !== 'leave') session.over = true
  }

  /** Whether every live member has removed this finished session from its member list. */
  isForgotten(session: Session): boolean {
    for (const other of this.sessions.values()) {
      if (other.group !== session.group || other.over || !other.process.alive) continue
      if (other.members.has(session.pid)) return false
    }
    return true
  }

  delivered(receiver: Session, nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    const sender = this.sessions.get(pid)
    const what = `message of ${nodeId}:${pid} in ${receiver.group}`
    if (sender === undefined || sender.process.nodeId !== nodeId || sender.group !== receiver.group) {
      this.#fail('B1', receiver, `${what} from an unknown sender`)
      return
    }
    if (!receiver.joined || receiver.over) this.#fail('S4', receiver, `${what} while not a member`)
    if (!receiver.members.has(pid)) this.#fail('S4', receiver, `${what}, which is not a member`)
    if (!receiver.synchronised) this.#fail('S1', receiver, `${what} before the end of the synchronisation`)
    const counter = this.#identify(receiver, sender, buf, off, len)
    receiver.delivered++
    this.#replicate(receiver, sender, counter, len)
    if (counter === ANY) return
    receiver.expected.set(pid, counter + 1)
    receiver.highest.set(pid, counter)
    this.#checkPlace(receiver, sender, counter)
  }

  membershipChanged(receiver: Session, change: CpgMembershipChange): void {
    const before = receiver.members
    const known = new Map(before)
    for (const left of change.left) {
      if (!known.delete(left.pid) && !this.#isRepeat(left)) {
        this.#fail('S2', receiver, `${left.nodeId}:${left.pid} left ${receiver.group} and was not a member`)
      }
      this.#checkLeft(receiver, left)
      receiver.expected.delete(left.pid)
    }
    for (const joined of change.joined) {
      if (known.has(joined.pid) && before.size > 0) {
        this.#fail('S2', receiver, `${joined.nodeId}:${joined.pid} joined ${receiver.group} and was a member`)
      }
      known.set(joined.pid, joined.nodeId)
      this.#checkJoined(receiver, joined)
    }
    const own = change.joined.some(joined => joined.pid === receiver.pid)
    if (own) {
      receiver.joined = true
      // The first event lists the existing members. Later memberships are derived from the events.
      for (const member of change.members) known.set(member.pid, member.nodeId)
    }
    if (!receiver.joined || receiver.over) {
      this.#fail('S4', receiver, `membership of ${receiver.group} delivered to a non-member`)
    }
    if (
      known.size !== change.members.length ||
      change.members.some(member => known.get(member.pid) !== member.nodeId)
    ) {
      this.#fail(
        'S2',
        receiver,
        `${receiver.group} is {${list(change.members)}}, it should be {${[...known.keys()].join(' ')}}`,
      )
    }
    before.clear()
    for (const member of change.members) before.set(member.pid, member.nodeId)
    let hash = receiver.process.view!.last
    for (const part of [change.members, change.left, change.joined]) {
      hash = Math.imul(hash, 31) + part.length
      for (const address of part) hash = Math.imul(hash ^ address.pid, 0x01000193) + address.reason
    }
    receiver.log.push(hash | 0)
    if (change.left.some(left => left.pid === receiver.pid)) {
      receiver.joined = false
      receiver.over = true
    }
  }

  /** Records that the group service has synchronised on this ring. */
  ringChanged(receiver: Session, ring: RingIdentity): void {
    const view = receiver.process.view
    if (view === null || view.ring.nodeId !== ring.nodeId || view.ring.seq !== ring.seq) return
    receiver.synchronised = true
    this.#pathOf(receiver.process).current = view.ring.name
  }

  /**
   * Records that `process` installed a regular configuration, and compares its sessions' event logs of the previous
   * ring (S3).
   */
  installed(process: Process): void {
    const { ring } = process.view!
    const path = this.#pathOf(process)
    for (const session of this.sessions.values()) {
      if (session.process !== process || session.over) continue
      session.synchronised = false
      if (session.joined) this.#compare(session, `${session.group}: ${path.entry} > ${ring.name}`)
      session.log.length = 0
    }
    path.entry = `${path.current} > ${ring.name}`
    path.current = path.entry
  }

  /**
   * Final check, with no message in flight: every survivor has received its own messages, and members agree on the
   * membership and the log.
   */
  finish(): void {
    const living = new Map<string, Session[]>()
    for (const session of this.sessions.values()) {
      if (session.over || !session.process.alive) continue
      if (!session.joined) {
        this.#fail('S2', session, `joined ${session.group} and never received its join event`)
        continue
      }
      const group = living.get(session.group)
      if (group === undefined) living.set(session.group, [session])
      else group.push(session)
      this.#compare(session, `${session.group}: ${this.#pathOf(session.process).entry} to the end`)
      const next = session.expected.get(session.pid) ?? 0
      if (next !== session.places.length && session.places.length > 0) {
        this.#fail('D1', session, `sent ${session.places.length} messages to ${session.group}, got ${next} back`)
      }
    }
    for (const members of living.values()) this.#compareMembers(members)
  }

  #pathOf(process: Process): { entry: string; current: string } {
    let path = this.#paths.get(process)
    if (path === undefined) {
      // A new process starts with a path that no other process shares.
      path = { entry: `process ${process.index}`, current: `process ${process.index}` }
      this.#paths.set(process, path)
    }
    return path
  }

  #compareMembers(members: readonly Session[]): void {
    const pids = members.map(member => member.pid)
    const first = members[0]!
    for (const member of members) {
      const seen = [...member.members.keys()]
      if (seen.length !== pids.length || pids.some(pid => !member.members.has(pid))) {
        this.#fail('S2', member, `sees {${seen.join(' ')}} in ${member.group}, there are {${pids.join(' ')}}`)
      }
    }
    const beginning = this.#beginnings.get(first.group)
    if (beginning === undefined) return
    const sender = this.sessions.get(beginning.pid)!
    for (const member of beginning.members) {
      // Skip a member that has left: it had already asked to leave when the replicated log started.
      if (member.over) continue
      if (member.replicaLength !== sender.replicaLength || member.replica !== sender.replica) {
        this.#fail(
          'D2',
          member,
          `replicated log of ${member.group} has ${member.replicaLength} entries, that of ${sender.pid} ` +
            `${sender.replicaLength}${member.replicaLength === sender.replicaLength ? ' others' : ''}`,
        )
      }
    }
  }

  /** Returns the sender's counter for this message, and checks B2, B5, B6 and D2. */
  #identify(receiver: Session, sender: Session, buf: Uint8Array, off: number, len: number): number {
    const expected = receiver.expected.get(sender.pid) ?? ANY
    const highest = receiver.highest.get(sender.pid) ?? -1
    let counter = expected
    if (len >= MESSAGE_HEADER_LENGTH) counter = readCounter(buf, off)
    if (counter === ANY) return ANY
    const what = `message ${counter} of ${sender.process.nodeId}:${sender.pid} in ${receiver.group}`
    const place = sender.places[counter]
    if (place === undefined || !isMessage(buf, off, len, sender.pid, counter, place, sender.lengths[counter]!)) {
      this.#fail('B5', receiver, `${what} differs from what was sent (${len} bytes)`)
      return expected
    }
    if (counter === highest) this.#fail('B2', receiver, `${what} delivered twice`)
    else if (counter < highest) this.#fail('B6', receiver, `${what} after message ${highest}`)
    else if (expected !== ANY && counter !== expected)
      this.#fail('D2', receiver, `${what} where ${expected} was expected`)
    return counter
  }

  /** Checks S3: the same packet completes a message at every receiver. */
  #checkPlace(receiver: Session, sender: Session, counter: number): void {
    const view = receiver.process.view!
    const name = view.ring.name
    const known = sender.deliveredRing[counter]!
    if (known === '') {
      sender.deliveredRing[counter] = name
      sender.deliveredIndex[counter] = view.last
    } else if (known !== name) {
      // The sender is on only one ring at a time, so two rings cannot complete the same message.
      this.#fail('S3', receiver, `message ${counter} of ${sender.pid} on ring ${name}, elsewhere on ${known}`)
    } else if (sender.deliveredIndex[counter] !== view.last) {
      this.#fail('S3', receiver, `message ${counter} of ${sender.pid} with another packet than elsewhere`)
    }
  }

  /**
   * Adds a message to the replicated log. Messages sent before the log started are skipped, because they may span the
   * last configuration change. So are short messages, which not every receiver can identify.
   */
  #replicate(receiver: Session, sender: Session, counter: number, len: number): void {
    if (len < MESSAGE_HEADER_LENGTH || counter < sender.firstOfReplica) return
    const beginning = this.#beginnings.get(receiver.group)
    if (beginning !== undefined && beginning.pid === sender.pid && beginning.counter === counter) {
      receiver.replica = 0
      receiver.replicaLength = 0
    }
    if (receiver.replicaLength < 0) return
    receiver.replica = Math.imul(receiver.replica ^ sender.pid, 0x9e3779b1) + counter
    receiver.replica = (receiver.replica ^ (receiver.replica >>> 15)) | 0
    receiver.replicaLength++
  }

  /**
   * Checks S3 for membership events: members that made the same transitions have logs with the same suffix (a later
   * joiner has only the suffix). Messages are not compared, because one whose fragments span a change may reach only
   * some members.
   */
  #compare(session: Session, key: string): void {
    const known = this.#logs.get(key)
    if (known === undefined) {
      this.#logs.set(key, { log: session.log.slice(), pid: session.pid })
      return
    }
    const shorter = known.log.length < session.log.length ? known.log : session.log
    const longer = shorter === known.log ? session.log : known.log
    for (let i = 1; i <= shorter.length; i++) {
      if (shorter[shorter.length - i] !== longer[longer.length - i]) {
        this.#fail('S3', session, `saw other events than ${known.pid} (${key}), from the end: ${i}`)
        return
      }
    }
    if (session.log.length > known.log.length) known.log = session.log.slice()
  }

  #checkJoined(receiver: Session, joined: CpgAddress): void {
    const session = this.sessions.get(joined.pid)
    if (session === undefined || session.process.nodeId !== joined.nodeId || session.group !== receiver.group) {
      this.#fail('S5', receiver, `${joined.nodeId}:${joined.pid} joined ${receiver.group} without asking for it`)
      return
    }
    if (joined.reason === CpgReason.JOIN) {
      receiver.expected.set(joined.pid, 0)
    } else if (joined.reason === CpgReason.NODEUP) {
      receiver.expected.set(joined.pid, ANY)
    } else {
      this.#fail('S5', receiver, `${joined.nodeId}:${joined.pid} joined ${receiver.group} for reason ${joined.reason}`)
    }
  }

  #checkLeft(receiver: Session, left: CpgAddress): void {
    const ending = this.sessions.get(left.pid)?.ending
    const what = `${left.nodeId}:${left.pid} left ${receiver.group} for reason ${left.reason}`
    if (left.reason === CpgReason.LEAVE) {
      if (!this.sessions.get(left.pid)?.askedToLeave) this.#fail('S5', receiver, `${what} without asking for it`)
    } else if (left.reason === CpgReason.PROCDOWN) {
      if (ending === 'no' || ending === undefined) this.#fail('S5', receiver, `${what}, but it runs`)
    } else if (left.reason === CpgReason.NODEDOWN) {
      if (left.nodeId === receiver.process.nodeId) this.#fail('S5', receiver, `${what}, which is the local node`)
    } else {
      this.#fail('S5', receiver, what)
    }
  }

  /** A leave may be reported twice if the client also exited. */
  #isRepeat(left: CpgAddress): boolean {
    return this.sessions.get(left.pid)?.ending !== 'no'
  }

  #fail(property: string, session: Session, text: string): void {
    this.#model.fail(property, session.process, `program ${session.pid}: ${text}`)
  }
}

function list(addresses: readonly CpgAddress[]): string {
  return addresses.map(address => `${address.nodeId}:${address.pid}`).join(' ')
}
