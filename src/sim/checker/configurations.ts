// Checks C1 - C7: each configuration change is valid and consistent with those delivered to other processes. Events are
// checked before the model records them. C5 and C6 are checked when a later change decides them, and at the end of the
// run.
//
// A configuration is identified by (ring id, kind, previous ring), because the sides of a merge pass through different
// transitional configurations with the same ring id (see Move in the model).

import { type Move, type Process, type ProcessOnRing, type RingRecord, sameMembers, type TraceModel } from './model.js'

/** Checks a transitional configuration before it is delivered. */
export function checkTransitional(
  model: TraceModel,
  process: Process,
  previous: RingRecord | null,
  next: RingRecord,
  members: readonly number[],
): boolean {
  const where = `transitional configuration of ${next.name} {${members.join(' ')}}`
  if (!process.alive) {
    model.fail('B4', process, `${where} after the process ended`)
    return false
  }
  if (process.passing !== null) {
    model.fail('C4', process, `${where} directly after another transitional configuration`)
    return false
  }
  const from = process.view?.ring ?? null
  if (previous !== from) {
    model.fail('C4', process, `${where} names ${previous?.name ?? 'none'} as previous, it was ${from?.name ?? 'none'}`)
    return false
  }
  // An incarnation's first transitional configuration may contain no other node.
  if (from === null) {
    if (members.some(member => member !== process.nodeId))
      model.fail('C4', process, `${where} is the first one, but has other members`)
    return true
  }
  if (!members.includes(process.nodeId)) model.fail('C1', process, `${where} without the process itself`)
  for (const member of members) {
    if (!from.members.includes(member)) {
      model.fail('C4', process, `${where}: ${member} was not a member of ${from.name}`)
    } else if (from.installerOf(member) === undefined && !model.unseen(member, from)) {
      const promised = process.view!.into?.members.includes(member) ?? false
      model.fail(promised ? 'C5' : 'C4', process, `${where}: ${member} never installed ${from.name}`)
    }
  }
  const known = next.moveFrom(from)
  if (known !== undefined && !sameMembers(known.members, members)) {
    model.fail('C2', process, `${where} has members {${known.members.join(' ')}} elsewhere`)
  }
  return true
}

/** Checks a regular configuration before it is installed. */
export function checkRegular(
  model: TraceModel,
  process: Process,
  ring: RingRecord,
  members: readonly number[],
): boolean {
  const where = `regular configuration ${ring.name} {${members.join(' ')}}`
  if (!process.alive) {
    model.fail('B4', process, `${where} after the process ended`)
    return false
  }
  const move = process.passing
  if (move === null || move.to !== ring) {
    model.fail('C4', process, `${where} without its transitional configuration`)
    return false
  }
  if (!members.includes(process.nodeId)) model.fail('C1', process, `${where} without the process itself`)
  if (ring.installers.length > 0 && !sameMembers(ring.members, members)) {
    model.fail('C2', process, `${where} has members {${ring.members.join(' ')}} elsewhere`)
  }
  const highest = model.highestRing.get(process.nodeId)
  if (highest !== undefined && ring.seq <= highest) {
    model.fail('C3', process, `${where} after ring sequence ${highest.toString(16)}`)
  }
  for (const member of move.members) {
    if (!members.includes(member))
      model.fail('C4', process, `${where}: ${member} came from the same ring and is not a member`)
  }
  if (move.from !== null) {
    if (!move.members.includes(process.nodeId)) {
      model.fail('C4', process, `${where}: other nodes came from the same ring and have not counted it`)
    }
    for (const other of move.installers) {
      if (!move.members.includes(other.nodeId)) {
        model.fail(
          'C4',
          process,
          `${where}: ${other.nodeId} came from the same ring and is not in the transitional configuration`,
        )
      }
    }
    checkMovedTogether(model, process, move)
  }
  return true
}

/** Checks C5 in both directions between this process and those that have already installed the ring. */
function checkMovedTogether(model: TraceModel, process: Process, move: Move): void {
  const ring = move.to
  for (const member of move.members) {
    const other = ring.installerOf(member)
    if (other === undefined || move.installers.includes(other)) continue
    // The member crashed, and a new incarnation of it installed the ring.
    if (move.from?.installerOf(member) !== other) continue
    model.fail('C5', process, `installed ${ring.name} together with ${member}, which came to it from another ring`)
  }
  for (const other of ring.moves) {
    if (other === move || other.from === null || other.installers.length === 0) continue
    if (other.members.includes(process.nodeId) && other.from.installerOf(process.nodeId) === process) {
      model.fail(
        'C5',
        process,
        `came to ${ring.name} from ${move.from?.name}, others have it coming from ${other.from.name}`,
      )
    }
  }
}

/** Checks the strong form of C7: every member installs a ring before the ring numbers its first packet. */
export function checkEverybodyInstalled(model: TraceModel, process: Process, ring: RingRecord): void {
  if (ring.installers.length >= ring.members.length) return
  const missing = ring.members.filter(member => ring.installerOf(member) === undefined && !model.unseen(member, ring))
  if (missing.length === 0) return
  model.fail('C7', process, `numbered a packet on ${ring.name} before ${missing.join(' ')} installed it`)
}

/**
 * Final check for processes whose configuration has not changed since `before`: all members of that configuration must
 * have installed it.
 */
export function checkConfigurationsAtEnd(model: TraceModel, before = Number.POSITIVE_INFINITY): void {
  for (const process of model.processes) {
    const view = process.view
    if (!process.alive || view === null || view.since > before) continue
    if (process.passing !== null) {
      model.fail('C4', process, `is still in the transitional configuration of ${process.passing.to.name}`)
      continue
    }
    checkPresent(model, process, view)
  }
}

function checkPresent(model: TraceModel, process: Process, view: ProcessOnRing): void {
  const ring = view.ring
  for (const member of ring.members) {
    if (ring.installerOf(member) !== undefined || model.unseen(member, ring)) continue
    const survivor = view.into?.members.includes(member) ? view.into.from?.installerOf(member) : undefined
    model.fail(
      survivor?.alive ? 'C5' : 'C6',
      process,
      `remains in ${ring.name}, which member ${member} has not installed`,
    )
  }
}
