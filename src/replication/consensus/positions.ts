// Positions in a log, as text that clients keep. A client is the only witness of a lost write while the nodes that had
// it are absent, as after an old copy of a directory was put back. In: a log. Out: positions, and whether it has one.

import type { ReadonlyLog } from './log.js'

export const POSITION_PATTERN = /^[\d.]{1,32}\/[\d.]{0,64}\/\d{1,15}$/

function termTextAt(log: ReadonlyLog, index: number): string {
  const term = log.terms.termAt(index)
  return term === undefined ? '' : `${term.era}.${BigInt(term.seq)}.${term.nodeId}.${term.round}`
}

/** The position of the last committed command. */
export function positionOf(log: ReadonlyLog): string {
  const { stateId, writtenAt } = log
  return `${stateId[0]}.${stateId[1]}/${termTextAt(log, writtenAt)}/${writtenAt}`
}

/**
 * True if an up-to-date log is known to lack a position of its own state. Another state id reports its losses itself,
 * and a term that is no longer remembered proves nothing.
 */
export function lacksPosition(log: ReadonlyLog, position: string): boolean {
  const [stateId, term, digits] = position.split('/')
  if (stateId !== log.stateId.join('.')) return false
  const index = Number(digits)
  const ownTerm = termTextAt(log, index)
  return index > log.point.length || (term !== '' && ownTerm !== '' && term !== ownTerm)
}
