// Checks engine recordings. They share no clock, so their events are merged into an order that is consistent with all
// of them:
//
// 1. Each node's events keep their recorded order, one process lifetime after another.
// 2. A packet is numbered before it is delivered, and after all lower sequence numbers of its ring.
// 3. Where 1 and 2 allow, all installations of a ring precede its first packet and any node's departure.
//
// If rules 1 and 2 conflict, no order exists, which violates D4. A correct run never has to relax rule 3, because ring
// sequence numbers increase on every node. The true timing across nodes is unknown, so C7 is checked on each node
// separately.
//
// Nodes without a recording are known only by their effects. Their packets count as numbered when they are first
// delivered, and a missing installation, delivery or numbering on such a node is no violation.

import { type RingIdentity, ringText } from '../../engine/totem/types.js'
import type { EngineEvent } from '../../runtime/recorder/format.js'
import type { EngineLife } from '../../runtime/recorder/reader.js'
import { Checker } from '../checker/checker.js'
import { NOBODY, type Process } from '../checker/model.js'
import { historiesOf, type NodeHistory } from './history.js'
import { RingOrder } from './ring-order.js'
import { type TraceViolation, type Verdict, verdictOn } from './verdict.js'

const NO_RING: RingIdentity = { nodeId: 0, seq: 0 }

/**
 * Why an event must wait in the merge: it need not ('none'), for rule 3 ('usual'), or for rule 1 or 2 ('necessary').
 */
type Blocker = 'none' | 'usual' | 'necessary'

/** The merge's position in one node's recordings. */
interface Reader {
  readonly history: NodeHistory
  stretch: number
  event: number
  /** The checker's process index for the current gap-free part of the recording. */
  process: number
}

/** Checks the engine recordings of one or more nodes. Throws TraceError if they cannot be checked together. */
export function checkEngines(lives: readonly EngineLife[]): Verdict {
  return new EngineChecker(lives).verify()
}

class EngineChecker {
  readonly #checker = new Checker()
  readonly #histories: Map<number, NodeHistory>
  readonly #readers: Reader[]
  readonly #rings = new Map<string, RingOrder>()
  /** Placeholder processes for nodes that sent packets whose numbering was not recorded. */
  readonly #unseenSenders = new Map<number, number>()
  readonly #remarks: string[] = []
  readonly #more: TraceViolation[] = []
  readonly #counts = {
    configurations: 0,
    numberings: 0,
    deliveries: 0,
    unseenDeliveries: 0,
    transitionalDeliveries: 0,
    survivors: 0,
    unseenSurvivors: 0,
    ownChecked: 0,
    ownUnchecked: 0,
  }

  constructor(lives: readonly EngineLife[]) {
    this.#histories = historiesOf(lives, text => this.#remarks.push(text))
    this.#readers = [...this.#histories.values()].map(history => ({ history, stretch: 0, event: 0, process: -1 }))
    this.#checker.model.unseen = (nodeId, ring) => this.#isBlind(nodeId, ring.seq)
  }

  verify(): Verdict {
    this.#lookThrough()
    for (;;) {
      let moved = false
      for (const reader of this.#readers) while (this.#step(reader, 'none')) moved = true
      if (moved) continue
      if (this.#readers.every(reader => this.#isDone(reader))) break
      if (!this.#force('usual')) this.#force('necessary')
    }
    this.#checker.finish()
    return this.#verdict()
  }

  // ---- the merge -------------------------------------------------------------------------------------------------

  #lookThrough(): void {
    for (const { history } of this.#readers) {
      for (const { events } of history.stretches) {
        for (const event of events) {
          if (event.event === 'regular') this.#order(event.ring).installations++
          else if (event.event === 'numbered') this.#order(event.ring).saw(event.seq, undefined)
          else if (event.event === 'delivered') this.#order(event.ring).saw(event.seq, event.origin)
        }
      }
    }
    for (const order of this.#rings.values()) {
      const strange = order.close()
      if (strange.length === 0) continue
      const text = `ring ${ringText(order.ring)} has packet ${strange[0]!.seq}, far behind ${order.packets.at(-1)?.seq}`
      this.#more.push({ property: 'D4', where: 'all', t: 0, text })
    }
  }

  #order(ring: RingIdentity): RingOrder {
    const name = ringText(ring)
    let order = this.#rings.get(name)
    if (order === undefined) {
      order = new RingOrder(ring)
      this.#rings.set(name, order)
    }
    return order
  }

  #isDone(reader: Reader): boolean {
    return reader.stretch >= reader.history.stretches.length
  }

  /**
   * Consumes a node's next event. Returns false if there is none, or if it must wait for a reason other than
   * `tolerated`.
   */
  #step(reader: Reader, tolerated: Blocker): boolean {
    const stretch = reader.history.stretches[reader.stretch]
    if (stretch === undefined) return false
    if (reader.process < 0) reader.process = this.#checker.start(reader.history.nodeId)
    const event = stretch.events[reader.event]
    if (event === undefined) {
      this.#countOwn(reader.process, stretch.end === 'settled')
      if (stretch.end !== 'settled') this.#checker.end(reader.process)
      reader.process = -1
      reader.stretch++
      reader.event = 0
      return true
    }
    const blocker = this.#blocker(event, tolerated !== 'none')
    if (blocker !== 'none' && blocker !== tolerated) return false
    this.#checker.at(event.t)
    if (stretch.resumed && reader.event === 0 && event.event === 'regular') {
      this.#order(event.ring).installations--
      this.#checker.resume(reader.process, event.ring, event.members)
    } else this.#feed(reader, event)
    reader.event++
    return true
  }

  /**
   * Unblocks the merge of the recordings: among the nodes blocked only by `tolerated`, advances the one on the oldest
   * ring.
   */
  #force(tolerated: 'usual' | 'necessary'): boolean {
    let chosen: Reader | undefined
    let oldest = Number.POSITIVE_INFINITY
    for (const reader of this.#readers) {
      const event = reader.history.stretches[reader.stretch]?.events[reader.event]
      if (event === undefined || !('ring' in event)) continue
      if (this.#blocker(event, true) !== (tolerated === 'usual' ? 'none' : 'necessary')) continue
      if (event.ring.seq >= oldest) continue
      oldest = event.ring.seq
      chosen = reader
    }
    if (chosen === undefined) return false
    if (tolerated === 'necessary') {
      const event = chosen.history.stretches[chosen.stretch]!.events[chosen.event]!
      const text = `no order agrees with all recordings: ${describe(event)} cannot come here`
      this.#more.push({ property: 'D4', where: `node ${chosen.history.nodeId}`, t: event.t, text })
    }
    return this.#step(chosen, tolerated)
  }

  #blocker(event: EngineEvent, onlyNecessary: boolean): Blocker {
    const unusual = (order: RingOrder) => !onlyNecessary && order.installations > 0
    switch (event.event) {
      case 'transitional':
        return event.previous !== null && unusual(this.#order(event.previous)) ? 'usual' : 'none'
      case 'numbered':
      case 'delivered': {
        const order = this.#order(event.ring)
        const place = order.placeOf(event.seq)
        if (place === undefined) return 'none'
        if (order.passed > place) return 'none'
        if (unusual(order)) return 'usual'
        return order.canPass(event.event === 'numbered' ? place : place + 1) ? 'none' : 'necessary'
      }
      default:
        return 'none'
    }
  }

  /** Adds packets whose numbering was not recorded, when a later event depends on them. */
  #passUnseen(order: RingOrder, wanted: number): void {
    while (order.passed < wanted) {
      const packet = order.packets[order.passed]!
      if (packet.numberings > 0) return
      order.passed++
      this.#checker.numberedUnseen(this.#unseenSender(order, packet.origin), order.ring, packet.seq)
    }
  }

  #unseenSender(order: RingOrder, origin: number | undefined): number {
    const { ring } = order
    if (origin === undefined) {
      const { members } = this.#checker.model.ring(ring)
      if (!members.some(member => this.#isBlind(member, ring.seq))) {
        const text = `ring ${ringText(ring)} has no packet ${order.packets[order.passed - 1]!.seq}, but later ones`
        this.#more.push({ property: 'D4', where: 'all', t: 0, text })
      }
    }
    const nodeId = origin !== undefined && this.#isBlind(origin, ring.seq) ? origin : NOBODY
    let process = this.#unseenSenders.get(nodeId)
    if (process === undefined) {
      process = this.#checker.start(nodeId)
      this.#unseenSenders.set(nodeId, process)
    }
    return process
  }

  #isBlind(nodeId: number, ringSeq: number): boolean {
    return this.#histories.get(nodeId)?.isBlind(ringSeq) ?? true
  }

  // ---- the checkers ----------------------------------------------------------------------------------------------

  #feed(reader: Reader, event: EngineEvent): void {
    const { process } = reader
    const counts = this.#counts
    switch (event.event) {
      case 'transitional':
      case 'regular': {
        counts.configurations++
        if (event.event === 'regular') {
          this.#order(event.ring).installations--
          this.#countOwn(process, true)
        } else this.#countSurvivors(reader.history.nodeId, event.ring, event.members)
        this.#checker.configured(process, {
          kind: event.event,
          ring: event.ring,
          previous: event.previous ?? NO_RING,
          members: event.members,
          left: [],
          joined: [],
        })
        break
      }
      case 'numbered': {
        counts.numberings++
        const order = this.#order(event.ring)
        const place = order.placeOf(event.seq)
        if (place === undefined) return
        this.#passUnseen(order, place)
        order.packets[place]!.numberings--
        if (order.passed === place) order.passed++
        this.#checker.numbered(process, event.ring, event.seq, event.hash)
        break
      }
      case 'delivered': {
        const order = this.#order(event.ring)
        counts.deliveries++
        if (this.#process(process).passing !== null) counts.transitionalDeliveries++
        const place = order.placeOf(event.seq)
        if (place === undefined) return
        this.#passUnseen(order, place + 1)
        if (this.#wasUnseen(event.ring, event.seq)) counts.unseenDeliveries++
        this.#checker.delivered(process, event.ring, event.seq, event.origin, event.hash)
        break
      }
    }
  }

  #process(index: number): Process {
    return this.#checker.model.processes[index]!
  }

  #wasUnseen(ring: RingIdentity, seq: number): boolean {
    const record = this.#checker.model.ring(ring)
    const sender = record.senders[record.indexOf(seq)]
    return sender !== undefined && sender.nodeId !== NOBODY && this.#unseenSenders.get(sender.nodeId) === sender.index
  }

  #countSurvivors(nodeId: number, ring: RingIdentity, members: readonly number[]): void {
    for (const member of members) {
      if (member === nodeId) continue
      if (this.#isBlind(member, ring.seq)) this.#counts.unseenSurvivors++
      else this.#counts.survivors++
    }
  }

  /**
   * Counts the process's own packets at the end of a configuration. `complete` means that it must have delivered all of
   * them.
   */
  #countOwn(index: number, complete: boolean): void {
    const own = this.#process(index).view?.ownNumbered ?? 0
    if (complete) this.#counts.ownChecked += own
    else this.#counts.ownUnchecked += own
  }

  // ---- the verdict -----------------------------------------------------------------------------------------------

  #verdict(): Verdict {
    const { model } = this.#checker
    const violations = model.violations.map(({ property, time, nodeId, text }) => ({
      property,
      where: `node ${nodeId}`,
      t: time,
      text,
    }))
    const nodes = [...this.#histories.values()].sort((a, b) => a.nodeId - b.nodeId)
    const all = new Set(nodes.flatMap(({ stretches }) => stretches.flatMap(({ events }) => events.flatMap(membersOf))))
    const without = [...all].filter(nodeId => !this.#histories.has(nodeId)).sort((a, b) => a - b)
    if (without.length > 0) this.#remarks.push(`without a recording of the engine: node ${without.join(', ')}`)
    return {
      subject: `engines of ${nodes.map(({ nodeId, lives }) => `node ${nodeId}${lives.length > 1 ? ` (${lives.length} lives)` : ''}`).join(', ')}`,
      remarks: this.#remarks,
      properties: this.#properties(),
      violations: [...violations, ...this.#more],
    }
  }

  #properties() {
    const counts = this.#counts
    const settled = this.#checker.model.processes.filter(({ alive, view }) => alive && view !== null).length
    const unsettled = this.#readers.length - settled
    const unseenPackets = [
      [counts.unseenDeliveries, 'deliveries: no recording shows the packet being numbered'],
    ] as const
    const unseenSurvivors = [[counts.unseenSurvivors, 'peers without a recording of that time']] as const
    const packetEvents = counts.deliveries + counts.numberings
    const seenDeliveries = counts.deliveries - counts.unseenDeliveries
    return [
      verdictOn('B1', seenDeliveries, 'deliveries', unseenPackets),
      verdictOn('B2', counts.deliveries, 'deliveries'),
      verdictOn('B3', packetEvents, 'packets numbered or delivered'),
      verdictOn('B4', packetEvents, 'packets numbered or delivered'),
      verdictOn('B5', seenDeliveries, 'deliveries', [
        [counts.unseenDeliveries, 'deliveries: only compared with each other, as D4'],
      ]),
      verdictOn('B6', counts.deliveries, 'deliveries'),
      ...['C1', 'C2', 'C3', 'C4'].map(property => verdictOn(property, counts.configurations, 'configurations')),
      verdictOn('C5', counts.survivors, 'companions', unseenSurvivors),
      verdictOn('C6', settled, 'nodes at the end', [[unsettled, 'nodes, whose recording does not end settled']]),
      verdictOn('C7', packetEvents, 'packets, each on its node'),
      verdictOn('D1', counts.ownChecked, 'own packets', [[counts.ownUnchecked, 'own packets of last configurations']]),
      verdictOn('D2', counts.survivors, 'companions', unseenSurvivors),
      verdictOn('D3', counts.transitionalDeliveries, 'deliveries in transitional configurations'),
      verdictOn('D4', counts.deliveries + counts.configurations, 'deliveries and configurations'),
      verdictOn('D5', counts.deliveries - counts.transitionalDeliveries, 'deliveries in regular configurations'),
      verdictOn('D6', counts.transitionalDeliveries, 'deliveries in transitional configurations'),
      verdictOn('D7', counts.deliveries, 'deliveries'),
    ]
  }
}

function membersOf(event: EngineEvent): readonly number[] {
  return event.event === 'regular' ? event.members : []
}

function describe(event: EngineEvent): string {
  switch (event.event) {
    case 'numbered':
    case 'delivered':
      return `${ringText(event.ring)}/${event.seq} ${event.event}`
    case 'transitional':
    case 'regular':
      return `${event.event} configuration ${ringText(event.ring)}`
    default:
      return event.event
  }
}
