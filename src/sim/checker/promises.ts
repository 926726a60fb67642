// Checks S8 - S11 and T9, what a process group promises about other nodes (docs/internals/safety.md), and counts the
// counterexamples to what it does not promise. Input: the sends and events of the clients in ../workload/promises.ts,
// and token visits. Output: violations in the model, and counts.
//
// A member with agreed delivery gets a message as soon as its node does, so it shows which nodes have the message.

import { type CpgMembershipChange, CpgReason } from '../../engine/services/cpg/types.js'
import type { TotemObserver } from '../../engine/totem/types.js'
import type { Counts } from '../counts.js'
import { Occurs } from '../fast-path-coverage.js'
import type { Process, RingRecord, TraceModel } from './model.js'

/** The counterexamples to the assumptions that are not promised. */
export const Unpromised = {
  presence: 'two own deliveries without any contact with a member',
  receipt: 'two own deliveries and a rotation while a member lacked the first',
  round: 'rounds completed while a member lacked an earlier message',
  sameRing: 'safe sends confirmed in a ring without a member of the call',
  uncertain: 'uncertain deliveries that a member lacked',
  stopped: 'nodes reported down that were still in the old ring',
  longMessage: 'safe deliveries of a long message that a new member lacked',
  directReceipt: 'direct receipts that skipped an earlier one',
} as const

/** A `first` is followed by a `second` as soon as its sender has delivered it. A `long` one needs several frames. */
export type MessageKind = 'short' | 'long' | 'first' | 'second' | 'record' | 'receipt' | 'barrier'

/** A message's place in the order, as one member saw it. */
interface Place {
  readonly message: SentMessage
  readonly ring: RingRecord
  readonly members: readonly PromiseClient[]
}

export interface SentMessage {
  readonly id: number
  readonly kind: MessageKind
  readonly sender: PromiseClient
  readonly calledIn: RingRecord
  /** Set when its sender delivers it. */
  place?: Place
  /** True once any member has delivered it as safe. */
  isSafe?: boolean
  /** For a barrier: whether all members were in the ring at the call, and the last message that was safe on any. */
  readonly barrier?: { readonly wasRingWhole: boolean; readonly lastSafe: Place | undefined }
}

export class PromiseClient {
  readonly pid: number
  readonly process: Process
  readonly isSafe: boolean
  /** False once a clean shutdown of its node has disconnected it. */
  isConnected = true
  isCertain = true
  members: readonly PromiseClient[] = []
  readonly delivered: Set<SentMessage> = new Set()
  /** Confirmed messages that safe delivery still holds back here. */
  readonly owed: Set<SentMessage> = new Set()
  readonly unconfirmed: SentMessage[] = []
  /** The records since the last receipt. */
  records: Place[] = []
  /** Its last `first`, and the step at which that was numbered. */
  first: { readonly place: Place; readonly numberedAt: number } | undefined
  /** The receipts that it has sent, in order. */
  readonly receipts: SentMessage[] = []

  constructor(pid: number, process: Process, isSafe: boolean) {
    this.pid = pid
    this.process = process
    this.isSafe = isSafe
  }
}

export class PromiseChecker {
  readonly #model: TraceModel
  readonly #counts: Counts
  readonly #clients = new Map<number, PromiseClient>()
  readonly #messages: SentMessage[] = []
  readonly #lastSafe = new Map<RingRecord, Place>()
  /** By a logical clock: when each packet was numbered, and when each process last had a visit or used a loan. */
  readonly #numberedAt = new Map<RingRecord, number[]>()
  readonly #visitedAt = new Map<Process, number>()
  readonly #borrowedAt = new Map<Process, number>()
  #step = 0

  constructor(model: TraceModel, counts: Counts) {
    this.#model = model
    this.#counts = counts
  }

  /** The observer of one node. Call it after the model has recorded the same event. */
  observerOf(processOf: () => Process): TotemObserver {
    /** The number of messages that this node had delivered at the start of each round. */
    const rounds = new Map<number, number>()
    let isLent = false
    return {
      tokenAccepted: () => {
        isLent = false
        this.#visitedAt.set(processOf(), ++this.#step)
      },
      loanUsed: () => {
        isLent = true
      },
      numbered: () => {
        const { ring } = processOf().view!
        if (!this.#numberedAt.has(ring)) this.#numberedAt.set(ring, [])
        this.#numberedAt.get(ring)!.push(++this.#step)
        if (isLent) this.#borrowedAt.set(processOf(), this.#step)
      },
      roundStarted: id => rounds.set(id, processOf().view!.prefix),
      roundCompleted: id => {
        const { ring } = processOf().view!
        const isLacking = ring.installers.some(({ views }) => views.get(ring)!.prefix < rounds.get(id)!)
        if (isLacking) this.#counts.add(Unpromised.round)
      },
    }
  }

  begin(pid: number, process: Process, isSafe: boolean): PromiseClient {
    const client = new PromiseClient(pid, process, isSafe)
    this.#clients.set(pid, client)
    return client
  }

  /** The id of the next message. */
  get nextId(): number {
    return this.#messages.length
  }

  /** The node has accepted a message. With `isSafeSend`, it will confirm it. */
  sent(sender: PromiseClient, kind: MessageKind, isSafeSend: boolean): void {
    const ring = sender.process.view!.ring
    const isPresent = ({ alive, view, passing }: Process): boolean => alive && view!.ring === ring && passing === null
    const barrier = { wasRingWhole: ring.installers.every(isPresent), lastSafe: this.#lastSafe.get(ring) }
    const message = { id: this.nextId, kind, sender, calledIn: ring, ...(kind === 'barrier' && { barrier }) }
    this.#messages.push(message)
    if (isSafeSend) sender.unconfirmed.push(message)
    if (kind === 'receipt') sender.receipts.push(message)
  }

  delivered(client: PromiseClient, id: number): SentMessage {
    const message = this.#messages[id]!
    const { kind, sender } = message
    const place = { message, ring: client.process.view!.ring, members: client.members }
    client.delivered.add(message)
    client.owed.delete(message)
    if (sender === client) message.place = place
    if (!client.isSafe) {
      if (sender === client && kind === 'first') this.#firstReturned(client, place)
      if (sender === client && kind === 'second') this.#secondReturned(client, place)
    } else if (!client.isCertain) {
      if (kind === 'short' && lacking(place).length > 0) this.#counts.add(Unpromised.uncertain)
    } else if (kind === 'record') client.records.push(place)
    else if (kind === 'receipt') this.#receiptCame(client, message)
    else if (kind === 'barrier') this.#barrierReturned(client, place)
    else this.#checkSafe('S9', client, place)
    return message
  }

  membershipChanged(client: PromiseClient, { members, left }: CpgMembershipChange): void {
    client.members = members.map(({ pid }) => this.#clients.get(pid)!)
    for (const { pid, reason } of left) {
      const { alive, view } = this.#clients.get(pid)!.process
      const isUnaware = alive && view!.ring === client.process.view!.into?.from
      if (reason === CpgReason.NODEDOWN && isUnaware) this.#counts.add(Unpromised.stopped)
    }
  }

  uncertain(client: PromiseClient): void {
    client.isCertain = false
    client.records = []
  }

  ringChanged(client: PromiseClient): void {
    client.isCertain = true
    client.first = undefined
    this.checkOwed(client)
  }

  // ---- S8: safe sends ----

  /** The oldest `messages` safe sends are confirmed for all nodes but the `unknown` ones. */
  confirmed(sender: PromiseClient, messages: number, unknown: readonly number[]): void {
    if (messages > sender.unconfirmed.length) this.#fail('S8', sender, 'gets more confirmations than it has asked for')
    for (const { id, place, calledIn } of sender.unconfirmed.splice(0, messages)) {
      if (place === undefined) {
        this.#fail('S8', sender, `message ${id} is confirmed before its sender has delivered it`)
        continue
      }
      this.#counts.add(Occurs.safeSend)
      const isSmaller = calledIn.members.some(nodeId => !place.ring.members.includes(nodeId))
      if (unknown.length === 0 && isSmaller) this.#counts.add(Unpromised.sameRing)
      for (const member of place.members) {
        const { nodeId } = member.process
        if (unknown.includes(nodeId) || !member.isConnected || member.delivered.has(place.message)) continue
        if (member.isSafe && member.isCertain && member.process.view!.ring === place.ring)
          member.owed.add(place.message)
        else this.#fail('S8', sender, `message ${id} is confirmed, but ${nodeId}:${member.pid} lacks it`)
      }
    }
  }

  /** Call this at each ring event, and at the end of a run. */
  checkOwed(client: PromiseClient): void {
    for (const { id } of client.owed) this.#fail('S8', client, `has not delivered the confirmed message ${id}`)
  }

  // ---- S9 - S11: safe delivery, barriers and receipts ----

  #checkSafe(property: string, client: PromiseClient, place: Place): void {
    const { message, ring } = place
    // A node that has joined since the call may have missed the first frames.
    const isNew = ({ process }: PromiseClient): boolean =>
      message.kind === 'long' && hasJoinedSince(process, message, ring)
    const missing = lacking(place)
    if (missing.some(isNew)) this.#counts.add(Unpromised.longMessage)
    for (const { process } of missing.filter(member => !isNew(member))) {
      this.#fail(property, client, `takes message ${message.id} for safe, which node ${process.nodeId} lacks`)
    }
    this.#counts.add(Occurs.safeDelivery)
    if (message.calledIn === ring && !message.isSafe) this.#lastSafe.set(ring, place)
    message.isSafe = true
  }

  #receiptCame(client: PromiseClient, receipt: SentMessage): void {
    const { sender } = receipt
    this.#counts.add(Occurs.receipt)
    if (!client.members.includes(sender)) this.#fail('S11', client, `gets a receipt of the non-member ${sender.pid}`)
    for (const record of client.records.splice(0)) this.#checkSafe('S11', client, record)
    const before = sender.receipts[sender.receipts.lastIndexOf(receipt) - 1]
    const isSkipped = before?.place?.members.includes(client) && !client.delivered.has(before)
    if (isSkipped && before!.calledIn === receipt.calledIn) this.#counts.add(Unpromised.directReceipt)
  }

  #barrierReturned(client: PromiseClient, { message, ring }: Place): void {
    const { wasRingWhole, lastSafe } = message.barrier!
    if (message.sender !== client || message.calledIn !== ring) return
    this.#counts.add(Occurs.barrier)
    if (!wasRingWhole) this.#fail('S10', client, `barrier ${message.id} returns, but a node had left before its call`)
    if (lastSafe?.members.includes(client) && !client.delivered.has(lastSafe.message))
      this.#fail('S10', client, `barrier ${message.id} overtakes message ${lastSafe.message.id}, which was safe`)
  }

  // ---- T9: two own deliveries ----

  #firstReturned(client: PromiseClient, place: Place): void {
    client.first = { place, numberedAt: this.#numberedAt.get(place.ring)![client.process.view!.last]! }
  }

  #secondReturned({ first, process }: PromiseClient, { message, ring }: Place): void {
    if (first === undefined) return
    const isUnvisited = (other: Process): boolean => (this.#visitedAt.get(other) ?? 0) < first.numberedAt
    const unvisited = ring.installers.filter(isUnvisited)
    const missing = lacking(first.place)
    if ((this.#borrowedAt.get(process) ?? 0) >= first.numberedAt) {
      if (missing.some(member => unvisited.includes(member.process))) this.#counts.add(Unpromised.presence)
      return
    }
    this.#counts.add(Occurs.roundTrips)
    for (const { nodeId } of unvisited)
      this.#fail('T9', message.sender, `has delivered two own messages, and the token has not visited ${nodeId}`)
    if (missing.length > 0) this.#counts.add(Unpromised.receipt)
  }

  #fail(property: string, client: PromiseClient, text: string): void {
    this.#model.fail(property, client.process, `program ${client.pid}: ${text}`)
  }
}

/** The members with agreed delivery that lack the message. */
function lacking({ message, members }: Place): readonly PromiseClient[] {
  return members.filter(({ isSafe, isConnected, delivered }) => !isSafe && isConnected && !delivered.has(message))
}

/** Whether `process` was missing from a transitional configuration of the sender between the two rings. */
function hasJoinedSince(process: Process, { sender, calledIn }: SentMessage, ring: RingRecord): boolean {
  for (let view = sender.process.views.get(ring)!; view.ring !== calledIn; ) {
    if (!view.into!.members.includes(process.nodeId)) return true
    view = sender.process.views.get(view.into!.from!)!
  }
  return false
}
