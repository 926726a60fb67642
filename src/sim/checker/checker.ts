// Checks a trace of packets and configurations. Each event goes through the checks for every group of properties, and
// the model then records it. Events may come from a running simulation, a hand-written test or a recording. Violations
// accumulate in `violations`.

import type { ConfigurationChange, RingIdentity } from '../../engine/totem/types.js'
import { checkConfigurationsAtEnd, checkEverybodyInstalled, checkRegular, checkTransitional } from './configurations.js'
import { checkDeliveriesAtEnd, checkDeparture, checkNumbering, checkOrder, checkTransitionPlace } from './delivery.js'
import {
  ascending,
  type Move,
  Process,
  ProcessOnRing,
  type RingRecord,
  TraceModel,
  UNSEEN_HASH,
  type Violation,
} from './model.js'

export class Checker {
  readonly model = new TraceModel()

  get violations(): readonly Violation[] {
    return this.model.violations
  }

  /** Sets the virtual time of the following events. */
  at(now: number): void {
    this.model.now = now
  }

  /** Registers a new incarnation of a node and returns the index by which later events refer to it. */
  start(nodeId: number): number {
    const process = new Process(this.model.processes.length, nodeId)
    this.model.processes.push(process)
    return process.index
  }

  /** Records that the incarnation crashed or shut down cleanly. */
  end(index: number): void {
    this.#process(index).alive = false
  }

  /** Records disk damage on a stopped node. `remains` is the highest ring sequence number left on the disk. */
  diskDamaged(nodeId: number, remains: number): void {
    this.model.forget(nodeId, remains)
  }

  configured(index: number, change: ConfigurationChange): void {
    const process = this.#process(index)
    const members = ascending(change.members)
    const ring = this.model.ring(change.ring, process)
    if (change.kind === 'transitional') {
      const previous = change.previous.nodeId === 0 ? null : this.model.ring(change.previous, process)
      if (!checkTransitional(this.model, process, previous, ring, members)) return
      checkTransitionPlace(this.model, process, ring)
      this.#pass(process, ring, members)
      return
    }
    if (!checkRegular(this.model, process, ring, members)) return
    if (process.view !== null) checkDeparture(this.model, process, process.view)
    this.#install(process, ring, members)
  }

  /** Records that a packet got its sequence number. `hash` is the payload hash, computed the same way on delivery. */
  numbered(index: number, ringId: RingIdentity, seq: number, hash: number): void {
    const process = this.#process(index)
    const model = this.model
    const ring = model.ring(ringId, process)
    if (!checkNumbered(model, process, ring, seq)) return
    if (!checkNumbering(model, process, ring, seq)) return
    if (ring.senders.length === 0) {
      checkEverybodyInstalled(model, process, ring)
      ring.firstSeq = seq
    }
    const view = process.view!
    this.#number(ring, process, hash, view.prefix)
    view.ownNumbered++
  }

  delivered(index: number, ringId: RingIdentity, seq: number, originNodeId: number, hash: number): void {
    const process = this.#process(index)
    const model = this.model
    const ring = model.ring(ringId, process)
    if (!checkDelivered(model, process, ring, seq, originNodeId, hash)) return
    const view = process.view!
    const place = ring.indexOf(seq)
    checkOrder(model, process, view, place, originNodeId, hash)
    this.#deliver(process, view, place, originNodeId, hash)
  }

  /** Runs the final checks, after all sent packets have had time to arrive. */
  finish(): void {
    checkConfigurationsAtEnd(this.model)
    checkDeliveriesAtEnd(this.model)
  }

  /**
   * Runs the final checks for a cluster that has not converged. A process that has been in one configuration since
   * `before` is assumed to stay in it.
   */
  unsettled(before: number): void {
    checkConfigurationsAtEnd(this.model, before)
  }

  // ---- gaps in recordings ----

  /** Resumes a process after a gap in the recording. The given ring is installed without checks. */
  resume(index: number, ringId: RingIdentity, members: readonly number[]): void {
    const process = this.#process(index)
    const ring = this.model.ring(ringId)
    if (ring.installers.length === 0) ring.members = ascending(members)
    this.#enter(process, ring, null)
  }

  /** Adds a packet whose sending was not recorded. `index` is a placeholder process for the sender's node. */
  numberedUnseen(index: number, ringId: RingIdentity, seq: number): void {
    const ring = this.model.ring(ringId)
    if (ring.senders.length === 0) ring.firstSeq = seq
    this.#number(ring, this.#process(index), UNSEEN_HASH, 0)
  }

  #number(ring: RingRecord, process: Process, hash: number, seen: number): void {
    ring.senders.push(process)
    ring.hashes.push(hash)
    ring.counters.push(process.numbered++)
    ring.seen.push(seen)
    ring.firstHash.push(-1)
    ring.firstOrigin.push(-1)
  }

  #process(index: number): Process {
    const process = this.model.processes[index]
    if (process === undefined) throw new RangeError(`no process ${index} in the trace`)
    return process
  }

  #pass(process: Process, ring: RingRecord, members: readonly number[]): void {
    const view = process.view
    const from = view?.ring ?? null
    let move: Move | undefined = from === null ? undefined : ring.moveFrom(from)
    if (move === undefined) {
      move = {
        from,
        to: ring,
        members,
        prefix: view?.prefix ?? 0,
        installers: [],
        deliveredCount: 0,
        deliveredHash: 0,
      }
      // A process's first installation has no previous ring, so it is not recorded for comparison with other processes.
      if (from !== null) ring.moves.push(move)
    }
    process.passing = move
  }

  #install(process: Process, ring: RingRecord, members: readonly number[]): void {
    const move = process.passing!
    const left = process.view
    if (left !== null) {
      left.next = ring
      if (move.installers.length === 0) {
        move.deliveredCount = left.deliveredCount
        move.deliveredHash = left.deliveredHash
      }
    }
    move.installers.push(process)
    if (ring.installers.length === 0) ring.members = members
    this.#enter(process, ring, left === null ? null : move)
  }

  #enter(process: Process, ring: RingRecord, into: Move | null): void {
    ring.installers.push(process)
    process.view = new ProcessOnRing(ring, into, this.model.now)
    process.views.set(ring, process.view)
    process.passing = null
    process.installs++
    this.model.entangle(ring)
    const highest = this.model.highestRing.get(process.nodeId) ?? -1
    if (ring.seq > highest) this.model.highestRing.set(process.nodeId, ring.seq)
  }

  #deliver(process: Process, view: ProcessOnRing, index: number, originNodeId: number, hash: number): void {
    const ring = view.ring
    const sender = ring.senders[index]!
    if (ring.firstHash[index] === -1) {
      ring.firstHash[index] = hash
      ring.firstOrigin[index] = originNodeId
    }
    if (index === view.prefix) view.prefix++
    else view.beyond.push(index)
    if (index > view.last) view.last = index
    view.deliveredCount++
    // A sum makes the hash independent of the delivery order, which is checked separately.
    view.deliveredHash = (view.deliveredHash + Math.imul(index + 1, 0x9e3779b1)) | 0
    if (sender === process) {
      view.ownDelivered++
      process.ownDeliveries++
    }
    process.lastFrom[sender.index] = ring.counters[index]!
  }
}

// Checks B1 - B6 on packets: none is invented, duplicated, delivered on the wrong ring, altered or reordered against
// its sender's order. Each function checks one event before the model records it, and returns whether further checks
// apply to the event.

/**
 * Returns the process's record for `ring`. Reports a violation and returns undefined if the process is not on that
 * ring.
 */
function viewOf(
  model: TraceModel,
  process: Process,
  ring: RingRecord,
  seq: number,
  act: 'numbered' | 'delivered',
): ProcessOnRing | undefined {
  const view = process.view
  if (!process.alive || view === null) {
    const when = process.alive ? 'before its first' : 'after its last'
    model.fail('B4', process, `${act} ${ring.name}/${seq} ${when} moment`)
    return undefined
  }
  if (view.ring !== ring) {
    const been = process.views.has(ring)
    model.fail(been ? 'B3' : 'C7', process, `${act} ${ring.name}/${seq} while in ${view.ring.name}`)
    return undefined
  }
  return view
}

/** Checks that `process` may assign a sequence number on `ring`. */
function checkNumbered(model: TraceModel, process: Process, ring: RingRecord, seq: number): boolean {
  if (viewOf(model, process, ring, seq, 'numbered') === undefined) return false
  if (process.passing !== null) {
    model.fail('B3', process, `numbered ${ring.name}/${seq} in a transitional configuration`)
    return false
  }
  return true
}

/** Checks a packet before it is delivered to `process`. */
function checkDelivered(
  model: TraceModel,
  process: Process,
  ring: RingRecord,
  seq: number,
  originNodeId: number,
  hash: number,
): boolean {
  const view = viewOf(model, process, ring, seq, 'delivered')
  if (view === undefined) return false
  if (!ring.members.includes(originNodeId)) {
    model.fail('B4', process, `delivered ${ring.name}/${seq} of ${originNodeId}, which is not a member`)
    return false
  }
  const index = ring.indexOf(seq)
  const sender = index < 0 ? undefined : ring.senders[index]
  if (sender === undefined || sender.nodeId !== originNodeId) {
    model.fail('B1', process, `delivered ${ring.name}/${seq} of ${originNodeId}, which that node never numbered`)
    return false
  }
  const numbered = ring.hashes[index]
  if (numbered !== UNSEEN_HASH && numbered !== hash) {
    model.fail(
      'B5',
      process,
      `delivered ${ring.name}/${seq} of ${originNodeId} with other bytes than it was numbered with`,
    )
  }
  if (view.has(index)) {
    model.fail('B2', process, `delivered ${ring.name}/${seq} twice`)
    return false
  }
  const counter = ring.counters[index]!
  const last = process.lastFrom[sender.index]
  if (last !== undefined && counter < last) {
    model.fail(
      'B6',
      process,
      `delivered ${ring.name}/${seq}, packet ${counter} of ${originNodeId}, after packet ${last}`,
    )
  }
  return true
}
