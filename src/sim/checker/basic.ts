// Checks B1 - B6 on packets: none is invented, duplicated, delivered on the wrong ring, altered or reordered against
// its sender's order. Each function checks one event before the model records it, and returns whether further checks
// apply to the event.

import { type Process, type ProcessOnRing, type RingRecord, type TraceModel, UNSEEN_HASH } from './model.js'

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
export function checkNumbered(model: TraceModel, process: Process, ring: RingRecord, seq: number): boolean {
  if (viewOf(model, process, ring, seq, 'numbered') === undefined) return false
  if (process.passing !== null) {
    model.fail('B3', process, `numbered ${ring.name}/${seq} in a transitional configuration`)
    return false
  }
  return true
}

/** Checks a packet before it is delivered to `process`. */
export function checkDelivered(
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
