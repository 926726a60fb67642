// The layer between a process group and the consensus core. It provides safe delivery even where the group does not (C
// daemons). In: totally ordered messages, group membership changes, ring changes. Out: calls of the core, and messages
// to send. It knows nothing of logs, terms or clocks.
//
// - New ring: every replica sends HELLO, and the lowest one opens a view with those that did. The core treats a view as
//   a ring with its own id.
// - Messages: held back until all members of the view have confirmed them (CONFIRM), unless the group delivers safely.
// - Unresponsive member: a new view opens without it. When it responds again, another view readmits it.
// - Joining member: the view is extended. If that member then wins an election, it opens a new view first.
// - End of a ring: messages still held back are passed to the core as uncertain.

import { isDirectReceipt } from '../../../base/wire/cpg-safety-ipc.js'
import type { ConsensusCore } from '../core.js'
import { decodeGroupMessage, GroupMessage } from '../messages.js'
import { compareAddresses, type ReplicaAddress, type ReplicaId, sameReplica } from '../replica-id.js'
import { termSequence } from '../term.js'
import {
  type AnyViewMessage,
  type Confirmation,
  decodeViewMessage,
  encodeViewMessage,
  type HelloMessage,
  NO_VIEW,
  type OpenedView,
  type Participant,
  type RingId,
  sameView,
  type ViewId,
  ViewMessage,
} from './messages.js'
import { Roster } from './roster.js'
import { View } from './view.js'

/** A replica that may have missed the opening of a view waits this many extra timeouts before it opens one itself. */
const OUTSIDER_TIMEOUTS = 3

type Waiting =
  | { readonly place: number; readonly from: ReplicaAddress; readonly bytes: Uint8Array }
  | { readonly place: number; readonly members: readonly ReplicaAddress[] }

/** The read barriers of this replica (../../majority/read-barriers.ts). */
export interface BarrierSource {
  take(): number | undefined
  returned(number: number): void
}

export class ConfirmedDelivery {
  /** Set only with safe delivery. */
  readonly barriers: BarrierSource | undefined
  readonly #core: ConsensusCore
  readonly #self: ReplicaId
  readonly #isSafe: boolean
  readonly #roster = new Roster()
  readonly #control: Uint8Array[] = []
  #ring: RingId | undefined
  #nodes: readonly number[] = []
  /** True while the ring is ending: other nodes may not receive the messages that follow. */
  #isEnding = false
  /** The nodes that move on to the next ring together with this one. */
  #along: readonly number[] = []
  #isTorn = false
  /** True if this replica has seen all views of the ring. */
  #isInformed = false
  /** The latest known view of the ring, whether or not it includes this replica. */
  #view: View | undefined
  /** The first view in the chain of extensions that leads to the current one. */
  #first: ViewId = NO_VIEW
  /** The ring's nodes as reported to the core: without the nodes of members outside the view. */
  #viewNodes: readonly number[] = []
  /** The views that others have tried to extend, tracked while the latest view is unknown. */
  #extended: ViewId[] = []
  /** The highest number of a view, and its ring. It outlasts an overflow, so that no view id is used twice. */
  #highest = 0
  #highestOf: RingId | undefined
  /** The last view that this replica has seen announced. */
  #heard: ViewId = NO_VIEW
  /** True if this replica has missed a view, and waits for a new one that is not an extension. */
  #isLost = false
  /** True if this replica has been a member of the group before, under the same id. */
  #hasRejoined = false
  /** Messages and membership changes held back from the core, in order. */
  #waiting: Waiting[] = []
  #isOpening = false
  /** True if this replica was already opening a view at the last confirmation timeout. */
  #isOpeningLate = false
  /** True while a confirmation is in flight. The next one waits for it, and covers all messages received meanwhile. */
  #isConfirming = false
  /** The number of the view's messages that this replica's last confirmation covered. */
  #confirmed = 0
  /** The number of timeouts since replicas started to wait for a view. */
  #waitedTimeouts = 0

  /** `isSafe` is true if the process group itself provides safe delivery; `uncertain` and `torn` are then called. */
  constructor(core: ConsensusCore, isSafe: boolean, barriers?: BarrierSource) {
    this.barriers = barriers
    this.#core = core
    this.#self = core.options.self
    this.#isSafe = isSafe
  }

  /** The others have opened a view without this replica, and may commit without it. */
  get isExcluded(): boolean {
    return this.#isLost || this.#view?.isOwn === false
  }

  /** True if the core has not been notified of the latest change of the view's members. */
  get holdsBackMembers(): boolean {
    return this.#waiting.some(item => 'members' in item)
  }

  // Events from the process group.

  /** Takes the full member list after each change. `isOfRing` is true if a ring change caused it. */
  membershipChanged(members: readonly ReplicaAddress[], isOfRing = false): void {
    // Held messages become uncertain before the members are removed. Otherwise 1, alone in a partition, would have no
    // confirmation left to wait for, and would acknowledge a command.
    // rule: node-loss-ends-ring
    if (isOfRing && !this.#isSafe) this.#endRing(nodesOf(members))
    const before = this.#roster.members.length
    const left = this.#roster.update(members)
    const view = this.#view
    const isIn = view?.isOwn
    // Repeat HELLO, because new members have not received the earlier one.
    if (members.length > before - left.length && !isIn && this.#ring !== undefined && !this.#isEnding) this.#greet()
    if (view?.remove(left) && isIn) {
      this.#waiting.push({ place: view.length, members: view.participants })
      this.#passOn()
    }
    this.#review()
  }

  /** Starts a new ring. Call it after `membershipChanged` for that ring. */
  ringChanged(ring: RingId, nodes: readonly number[]): void {
    if (!this.#isSafe) this.#endRing(nodesOf(this.#roster.members))
    this.#isInformed = this.#ring !== undefined
    this.#ring = ring
    this.#nodes = nodes
    this.#isEnding = false
    this.#isTorn = false
    this.#view = undefined
    this.#isLost = false
    this.#extended = []
    if (this.#highestOf?.seq !== ring.seq || this.#highestOf.nodeId !== ring.nodeId) this.#highest = 0
    this.#highestOf = ring
    this.#heard = NO_VIEW
    this.#waiting = []
    this.#isOpening = false
    this.#isConfirming = false
    this.#waitedTimeouts = 0
    this.#roster.ringChanged()
    // After an overflow, a view may list this replica because of a HELLO from before.
    // rule: view-needs-hello-since-join
    if (!this.#isInformed) this.#roster.joined(this.#self)
    this.#control.length = 0
    this.#greet()
  }

  /** With safe delivery: the ring is ending, so later messages may not have reached all nodes. Only `nodes` move on. */
  uncertain(nodes: readonly number[]): void {
    this.#endRing(nodes)
  }

  /** With safe delivery: messages may be missing from here until the next ring. */
  torn(): void {
    this.#isTorn = true
    this.#core.torn()
  }

  /** Handles a message from the group, and takes ownership of the bytes. */
  deliver(from: ReplicaAddress, bytes: Uint8Array): void {
    // Not every member gets it, so it has no place in the view. The core counts it only while its ring is certain.
    // rule: direct-report-has-no-place
    if (isDirectReceipt(bytes, 0, bytes.length)) {
      this.#core.deliver(from, bytes)
      return
    }
    const message = decodeViewMessage(bytes)
    if (message === undefined) this.#keep(from, bytes)
    else if (message.type === ViewMessage.CONFIRM && message.view.number === NO_VIEW.number) {
      const isOwn = message.incarnation === this.#self.incarnation && compareAddresses(from, this.#self) === 0
      if (isOwn) this.barriers?.returned(message.place)
    } else if (this.#isCurrent(message.ring) && !this.#isTorn) this.#hear({ ...from, ...message })
  }

  /** Sets the members that are known not to be replicas. Views do not wait for them. */
  ignore(ignoredMembers: readonly ReplicaAddress[]): void {
    this.#roster.ignore(ignoredMembers)
    this.#review()
  }

  /** Called after a timeout that is long enough for every live replica to confirm its messages. */
  confirmationsTimedOut(): void {
    if (this.#ring === undefined || this.#isEnding) return
    this.#leaveOut()
    // A C daemon may lose a message when its queue is full.
    this.#isOpening &&= !this.#isOpeningLate
    this.#isOpeningLate = this.#isOpening
    const isIn = this.#view?.isOwn ?? false
    // Repeat HELLO, which also reaches members that have joined since.
    if (!isIn) this.#greet()
    const { greeted } = this.#roster
    if (greeted.length === 0) {
      this.#waitedTimeouts = 0
      return
    }
    const candidates = isIn ? this.#view!.participants : greeted
    const rank = candidates.findIndex(candidate => sameReplica(candidate, this.#self))
    const isSure = isIn || (this.#isInformed && this.#isVacant)
    if (rank >= 0 && this.#waitedTimeouts++ > rank + (isSure ? 0 : OUTSIDER_TIMEOUTS)) this.#admitGreeted()
  }

  /** Returns the next message to send, if any. The caller must send every returned message, in order. */
  take(): Uint8Array | undefined {
    const view = this.#view
    if (view?.isOwn && this.#core.needsView) {
      const members = [...view.participants, ...this.#roster.greeted]
      this.#open(members.filter(member => !this.#core.silentHolders.isRevoked(member)))
    }
    const control = this.#control.shift()
    if (control !== undefined) return control
    if (this.#isEnding || !view?.isOwn) return undefined
    if (view.isAsked && !this.#isConfirming && this.#confirmed < view.length) {
      this.#isConfirming = true
      this.#confirmed = view.length
      return encodeViewMessage({ type: ViewMessage.CONFIRM, ...this.#header, view: view.id, place: view.length })
    }
    const barrier = this.barriers?.take()
    if (barrier === undefined) return this.#core.take()
    return encodeViewMessage({ type: ViewMessage.CONFIRM, ...this.#header, view: NO_VIEW, place: barrier })
  }

  // Passing messages to the core.

  #keep(from: ReplicaAddress, bytes: Uint8Array): void {
    const view = this.#view
    if (!view?.isOwn) {
      // Another replica on this node takes its vote. For example, node 2 runs two replicas, and this one is stopped.
      // The other helps to commit a command, and crashes. If this one still counted, it would resume and report its old
      // log on behalf of node 2.
      // rule: excluded-replica-abstains
      if (this.#mayMakeSiblingHolder(bytes)) this.#core.stayBehind(true)
      // rule: excluded-receiver-keeps-chunks
      this.#core.overhear(from, bytes)
      return
    }
    // A message of this view from a non-member shows that this replica has missed an admission, for example that of 3.
    // If it stayed, it would drop the commands of 3, and diverge.
    if (!view.hear(from) && !this.#isEnding && /* rule: missed-view-steps-out */ this.#isOfView(bytes)) {
      this.#stepOut()
      return
    }
    const place = view.add()
    if (this.#waiting.length === 0 && this.#isReady(place)) {
      this.#core.deliver(from, bytes)
      return
    }
    this.#waiting.push({ place, from, bytes })
    // Without this rule, while 3 blocks for 7 s and nothing is delivered, receiver 5 would take its donor 2 for frozen.
    // rule: held-message-is-a-heartbeat
    this.#core.heldBack(from)
    this.#passOn()
  }

  /** True if, after this message, another replica on this node may commit entries in a view without this one. */
  #mayMakeSiblingHolder(bytes: Uint8Array): boolean {
    if (!this.#view?.participants.some(({ nodeId }) => nodeId === this.#self.nodeId)) return false
    // rule: outdated-opening-takes-no-vote
    if (!this.#isOfView(bytes)) return false
    const type = decodeGroupMessage(bytes)?.type
    // rule: idle-sibling-takes-no-vote
    return type === GroupMessage.OPEN || type === GroupMessage.READY
  }

  /** True if a message may go to the core: all other members have it, or this replica can no longer find out. */
  #isReady(place: number): boolean {
    // Without the confirmations, a command that only some replicas have would be acknowledged.
    // rule: wait-for-confirmations
    return this.#isSafe || this.#isEnding || (this.#view !== undefined && place <= this.#view.stable)
  }

  #passOn(): void {
    let count = 0
    for (const item of this.#waiting) {
      if (!this.#isReady(item.place)) break
      count++
      if ('bytes' in item) this.#core.deliver(item.from, item.bytes)
      else this.#core.membershipChanged(item.members)
    }
    this.#waiting.splice(0, count)
  }

  #endRing(nodes: readonly number[]): void {
    this.#isEnding = true
    this.#along = nodes
    this.#core.uncertain(nodes)
    // Held messages may be committed elsewhere. For example, 1 has all confirmations, and acknowledges a command. 2 and
    // 3 have the command but not all confirmations, and would lose it if they dropped their held messages.
    // rule: pass-on-at-ring-end
    this.#passOn()
  }

  // Forming and changing views.

  get #header() {
    return { incarnation: this.#self.incarnation, ring: this.#ring! }
  }

  /** True if no replica is known to be in a view. */
  get #isVacant(): boolean {
    return (this.#view?.participants.length ?? 0) === 0
  }

  #isCurrent({ nodeId, seq }: RingId): boolean {
    // rule: views-of-current-ring
    return this.#ring?.seq === seq && this.#ring.nodeId === nodeId
  }

  #greet(isReady = false): void {
    const hello = { type: ViewMessage.HELLO, ...this.#header, isSafe: this.#isSafe, isReady, heard: this.#heard }
    this.#control.push(encodeViewMessage(hello))
  }

  #hear(message: AnyViewMessage & ReplicaId): void {
    const { nodeId, pid, incarnation } = message
    const sender = { nodeId, pid, incarnation }
    if (!this.#roster.heard(sender)) return
    if (message.type === ViewMessage.VIEW) this.#enter(sender, message)
    else if (message.type === ViewMessage.CONFIRM) this.#confirm(sender, message)
    else this.#greeted(sender, message)
  }

  /**
   * A replica is ready only after its own HELLO has returned to it, which shows that it has read its backlog. Otherwise
   * all replicas would wait for the confirmations of a process that was stopped for a long time.
   */
  #greeted(sender: ReplicaId, { isSafe, isReady, heard }: HelloMessage): void {
    if (this.#view?.includes(sender)) {
      // Ignore a HELLO that was sent before its sender learned that it had been admitted.
      if (sameView(heard, this.#heard)) this.#view.greet(sender)
    } else if (isReady) {
      this.#roster.greets({ ...sender, isSafe })
      this.#review()
    } else if (sameReplica(sender, this.#self)) this.#greet(true)
  }

  #confirm(sender: ReplicaId, { view, place }: Confirmation): void {
    if (sameReplica(sender, this.#self)) this.#isConfirming = false
    // Positions restart when 3 joins, so an old confirmation from 2 would otherwise cover a new command that 2 lacks.
    if (this.#view === undefined || /* rule: confirmation-of-same-view */ !sameView(this.#view.id, view)) return
    this.#view.confirm(sender, place)
    this.#passOn()
  }

  #enter(opener: ReplicaId, message: OpenedView): void {
    if (sameReplica(opener, this.#self)) this.#isOpening = false
    this.#highest = Math.max(this.#highest, message.number)
    const id = { number: message.number, opener: opener.incarnation }
    this.#heard = id
    const isNew = sameView(message.extended, NO_VIEW)
    if (isNew || (!this.#isLost && this.#isLatest(message.extended))) {
      this.#isLost = false
      const participants = this.#roster.admit(message.members)
      const view = new View(id, this.#self, participants)
      const isEntering = view.isOwn && !this.#view?.isOwn
      if (isNew || isEntering || this.#view === undefined) this.#begin(view, message.first, isNew)
      else this.#extend(this.#view, id, participants)
    }
    this.#review()
  }

  /**
   * True if `extended` is the latest view. A replica that joined after a view opened knows it only from attempts to
   * extend it.
   */
  #isLatest(extended: ViewId): boolean {
    if (this.#view !== undefined) return /* rule: extend-latest-view */ sameView(this.#view.id, extended)
    if (this.#extended.some(id => sameView(id, extended))) return false
    this.#extended.push(extended)
    return true
  }

  #begin(view: View, first: ViewId, isNew: boolean): void {
    // An extension that excludes this replica does not tell it for certain which view is the latest.
    if (!isNew && !view.isOwn) return
    const { participants } = view
    // Delayed messages may name this replica for its earlier membership. It can tell neither whether this extension has
    // taken effect, nor which OPEN is the first. For example, 3 has missed the OPEN of 1, and would follow a delayed
    // OPEN of 2 that still lists it. Or it would enter a delayed extension of an outdated view, and stay there alone.
    // rule: rejoin-needs-new-view
    if (!isNew && this.#view === undefined && this.#hasRejoined) {
      this.#open([...participants, ...this.#roster.greeted])
      return
    }
    const isIn = (member: ReplicaAddress) => participants.some(other => compareAddresses(member, other) === 0)
    for (const member of this.#view?.participants ?? []) if (!isIn(member)) this.#roster.leftOut(member)
    // An excluded member may have entries that the others lack, so its node counts as absent. Otherwise a new state
    // could be created while a stopped process remembers the previous one.
    const outside = nodesOf(this.#roster.candidates.filter(member => !isIn(member) && !this.#isArriving(member)))
    const core = this.#core
    // rule: excluded-nodes-are-absent
    this.#viewNodes = this.#nodes.filter(node => !outside.includes(node))
    // An excluded replica is no longer sure. Otherwise, if 1 and 2 commit commands while it is stopped, and then
    // restart empty, it would continue without those commands.
    // rule: companions-of-view
    const survivors = view.isOwn ? this.#viewNodes : [this.#self.nodeId]
    // Held messages are uncertain, as at the end of a ring. For example, 4 and 5 of five voters are down, and the
    // process on 3 is stopped. When 1 and 2 exclude it, they would otherwise acknowledge a command that only two voters
    // have.
    // rule: view-end-is-uncertain
    core.uncertain(survivors, view.isOwn ? this.#nodes : survivors, true)
    const entry = !isNew ? 'joined' : this.#view?.isOwn ? 'successor' : 'first'
    // rule: flush-old-view
    if (this.#view?.isOwn) this.#flush()
    this.#view = view
    this.#first = first
    this.#waitedTimeouts = 0
    this.#confirmed = 0
    if (!view.isOwn) {
      this.#greet()
      return
    }
    core.mayHaveGaps = participants.some(({ isSafe }) => !isSafe)
    core.totemNodes = this.#nodes
    core.membershipChanged(participants)
    core.ringChanged(this.#viewRing, this.#viewNodes, entry)
    // rule: view-at-ring-end-is-uncertain
    if (this.#isEnding) core.uncertain(this.#along)
  }

  /** True for a member that has joined the group during this replica's view. It might as well have joined later. */
  #isArriving(member: ReplicaAddress): boolean {
    const view = this.#view
    if (!view?.isOwn || !this.#viewNodes.includes(member.nodeId)) return false
    // Without this rule, if 1 starts a view while a process on 3 joins and exits again, the first state would wait for
    // node 3 until the ring changes.
    // rule: arriving-member-is-not-absent
    return !view.participants.some(other => compareAddresses(member, other) === 0)
  }

  /** The ring id under which the core sees the current view. */
  get #viewRing(): RingId {
    return { nodeId: this.#first.opener, seq: termSequence(this.#ring!.seq, this.#first.number) }
  }

  #isOfView(bytes: Uint8Array): boolean {
    const { nodeId, seq } = this.#viewRing
    const term = decodeGroupMessage(bytes)?.term
    return term?.seq === seq && term.nodeId === nodeId
  }

  /**
   * Leaves the view after a message shows that this replica has missed a view change. The others count it as a holder
   * of the log until they exclude it, so it must act like a crashed replica and give up its in-memory state.
   */
  #stepOut(): void {
    this.#forget()
    this.#isLost = true
    this.#view = undefined
    this.#isInformed = false
    this.#greet()
  }

  #forget(): void {
    this.#core.uncertain([this.#self.nodeId])
    this.#flush()
    this.#core.stayBehind(true)
  }

  /**
   * Handles an overflow: the process group has dropped events for this replica and ended its membership. The other
   * replicas have counted it as holding entries that it never received. Returns a new delivery layer for rejoining.
   */
  missedEvents(): ConfirmedDelivery {
    // rule: overflow-forgets
    this.#forget()
    this.#core.membershipChanged([])
    const next = new ConfirmedDelivery(this.#core, this.#isSafe, this.barriers)
    next.#hasRejoined = true
    next.#highest = this.#highest
    next.#highestOf = this.#highestOf
    return next
  }

  /** Adds members to the view without interrupting the existing ones. */
  #extend(view: View, id: ViewId, participants: readonly Participant[]): void {
    const shift = view.extend(id, participants)
    if (!view.isOwn) return
    this.#waiting = this.#waiting.map(item => ({ ...item, place: item.place - shift }))
    this.#waiting.push({ place: 0, members: participants })
    this.#confirmed = -1
    this.#core.mayHaveGaps ||= participants.some(({ isSafe }) => !isSafe)
    this.#passOn()
    // A replica that has entered by an extension may count more nodes as absent than the opener does.
    if (participants.some(({ nodeId }) => !this.#viewNodes.includes(nodeId))) this.#open(participants)
  }

  /** Ends the view: passes the messages held back to the core as uncertain. */
  #flush(): void {
    const isEnding = this.#isEnding
    this.#isEnding = true
    this.#passOn()
    this.#isEnding = isEnding
  }

  /**
   * The lowest member of the view admits new ones. Without a view, the lowest replica does once all have sent HELLO.
   */
  #review(): void {
    const { greeted, candidates } = this.#roster
    const isComplete = !this.#isVacant || greeted.length === candidates.length
    const [lowest] = this.#isVacant ? greeted : this.#view!.participants
    if (lowest !== undefined && isComplete && sameReplica(lowest, this.#self)) this.#admitGreeted()
  }

  #admitGreeted(): void {
    const { greeted } = this.#roster
    if (greeted.length === 0) return
    const inside = this.#view?.isOwn ? this.#view.participants : []
    // The core learns of returning nodes only from a new view, not from an extension.
    const areKnown = greeted.every(({ nodeId }) => this.#viewNodes.includes(nodeId))
    this.#open([...inside, ...greeted], inside.length > 0 && areKnown)
  }

  #open(members: readonly Participant[], isExtension = false): void {
    if (this.#isOpening || this.#isEnding || this.#ring === undefined) return
    this.#isOpening = true
    // An opener never reuses a view number, even if its earlier message was delayed.
    // rule: unique-view-number
    const number = ++this.#highest
    const views = isExtension
      ? { extended: this.#view!.id, first: this.#first }
      : { extended: NO_VIEW, first: { number, opener: this.#self.incarnation } }
    this.#control.push(encodeViewMessage({ type: ViewMessage.VIEW, ...this.#header, number, ...views, members }))
  }

  /** Without a donor that takes its snapshot, the next one would take its own, and be excluded too. */
  #allowedTimeoutsOf(member: ReplicaId): number {
    // The donor may block before it has confirmed its own marker.
    const isMarked = this.#waiting.some(
      item => 'bytes' in item && item.bytes[3] === GroupMessage.MARKER && compareAddresses(item.from, member) === 0,
    )
    // rule: view-waits-for-snapshot
    const snapshotTicks = this.#core.snapshotTicksOf(member, isMarked)
    return Math.max(this.#roster.timeoutsOf(member), snapshotTicks)
  }

  /** Opens a new view without the members that do not confirm. */
  #leaveOut(): void {
    const view = this.#view
    if (!view?.isOwn) return
    const late = view.takeLate(member => this.#allowedTimeoutsOf(member))
    const isWorking = !this.#isConfirming
    // If this replica's own confirmation has not come back, the ring is stalled and no member can confirm.
    this.#isConfirming = false
    if (!view.isSettled) this.#confirmed = -1
    if (late.length === 0 || !isWorking) return
    const others = view.participants.filter(participant => !late.includes(participant))
    if (sameReplica(others[0]!, this.#self)) this.#open([...others, ...this.#roster.greeted])
  }
}

function nodesOf(members: readonly ReplicaAddress[]): number[] {
  return [...new Set(members.map(({ nodeId }) => nodeId))]
}
