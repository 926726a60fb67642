// Checks D1 - D7: processes agree on which packets were delivered and in which order. Each event is checked before the
// model records it, and some properties again at the end of the run.

import type { Process, ProcessOnRing, RingRecord, TraceModel } from './model.js'

/** Checks the sender's side of D4: each sequence number of a ring is assigned once, and in order. */
export function checkNumbering(model: TraceModel, process: Process, ring: RingRecord, seq: number): boolean {
  const index = ring.firstSeq < 0 ? 0 : ring.indexOf(seq)
  if (index === ring.senders.length) return true
  const what = index < ring.senders.length ? 'a second time' : `after ${ring.senders.length} packets`
  model.fail('D4', process, `numbered ${ring.name}/${seq} (index ${index}) ${what}`)
  return false
}

/**
 * Checks the order of a delivery that passed the basic checks: the packet exists, belongs to this ring and is not a
 * duplicate.
 */
export function checkOrder(
  model: TraceModel,
  process: Process,
  view: ProcessOnRing,
  index: number,
  originNodeId: number,
  hash: number,
): void {
  const ring = view.ring
  const known = ring.firstHash[index]
  if (known !== undefined && known >= 0 && (known !== hash || ring.firstOrigin[index] !== originNodeId)) {
    model.fail('D4', process, `delivered another packet under ${ring.name} index ${index} than an earlier receiver`)
  }
  if (index < view.last) {
    model.fail('D7', process, `delivered index ${index} of ${ring.name} after index ${view.last}`)
    return
  }
  if (index === view.prefix) return
  if (process.passing === null) {
    model.fail('D5', process, `delivered index ${index} of ${ring.name}, ${view.prefix} is missing`)
    return
  }
  checkHoles(model, process, view, index)
}

/** Checks D3 and D6 for a packet delivered after a gap, in the transitional configuration. */
function checkHoles(model: TraceModel, process: Process, view: ProcessOnRing, index: number): void {
  const ring = view.ring
  const members = process.passing!.members
  const hole = view.prefix
  const sender = ring.senders[index]!
  if (ring.seen[index]! > hole) {
    model.fail(
      'D3',
      process,
      `delivered index ${index} of ${ring.name}, whose sender had seen ${hole}, without ${hole}`,
    )
  }
  if (!members.includes(sender.nodeId)) {
    model.fail(
      'D6',
      process,
      `delivered index ${index} of ${ring.name} after a gap; ${sender.nodeId} is not in the transitional configuration`,
    )
  }
  for (let skipped = Math.max(view.last + 1, hole); skipped < index; skipped++) {
    const origin = ring.senders[skipped]!.nodeId
    if (members.includes(origin)) {
      model.fail(
        'D6',
        process,
        `skipped index ${skipped} of ${ring.name}, whose sender ${origin} is in the transitional configuration`,
      )
    }
  }
  if (view.last >= hole) return
  // No member of the transitional configuration may have the packet at the first gap. Members may have later skipped
  // packets, because after the first gap only packets sent by those members are delivered.
  for (const member of members) {
    if (ring.installerOf(member)?.views.get(ring)?.has(hole)) {
      model.fail('D6', process, `skipped index ${hole} of ${ring.name}, which ${member} has`)
    }
  }
}

/** Checks that all processes deliver a transitional configuration at the same position in the total order. */
export function checkTransitionPlace(model: TraceModel, process: Process, next: RingRecord): void {
  const view = process.view
  if (view === null) return
  const known = next.moveFrom(view.ring)
  if (known !== undefined && known.prefix !== view.prefix) {
    model.fail(
      'D4',
      process,
      `moved from ${view.ring.name} to ${next.name} after ${view.prefix} packets, others after ${known.prefix}`,
    )
  }
}

/**
 * Checks a process that leaves `view`: D1 for its own packets, and D2 and D4 against processes that made the same
 * transition.
 */
export function checkDeparture(model: TraceModel, process: Process, view: ProcessOnRing): void {
  checkOwn(model, process, view)
  const move = process.passing!
  if (move.installers.length > 0) {
    if (move.deliveredCount !== view.deliveredCount || move.deliveredHash !== view.deliveredHash) {
      const other = move.installers[0]!
      model.fail(
        'D2',
        process,
        `moved from ${view.ring.name} to ${move.to.name} with ${view.deliveredCount} packets delivered, ` +
          `${other.nodeId} with ${move.deliveredCount}${firstDifference(view, other.views.get(view.ring))}`,
      )
    }
  }
  for (const back of view.ring.moves) {
    if (back.from === move.to && back.installers.length > 0) {
      model.fail('D4', process, `went from ${view.ring.name} to ${move.to.name}, another process the other way`)
    }
  }
}

function checkOwn(model: TraceModel, process: Process, view: ProcessOnRing): void {
  if (view.ownDelivered === view.ownNumbered) return
  model.fail(
    'D1',
    process,
    `numbered ${view.ownNumbered} packets on ${view.ring.name}, only ${view.ownDelivered} came back`,
  )
}

function firstDifference(a: ProcessOnRing, b: ProcessOnRing | undefined): string {
  if (b === undefined) return ''
  const count = a.ring.senders.length
  for (let index = 0; index < count; index++) {
    if (a.has(index) !== b.has(index)) {
      return `; the first difference is index ${index} of ${a.ring.senders[index]!.nodeId}`
    }
  }
  return ''
}

/** Checks D1 and D2 in the last configuration, once the network has been idle for long enough. */
export function checkDeliveriesAtEnd(model: TraceModel): void {
  for (const process of model.processes) {
    const view = process.view
    if (!process.alive || view === null) continue
    checkOwn(model, process, view)
    if (view.prefix !== view.ring.senders.length) {
      model.fail(
        'D2',
        process,
        `has ${view.prefix} of the ${view.ring.senders.length} packets of ${view.ring.name} at the end`,
      )
    }
  }
}
