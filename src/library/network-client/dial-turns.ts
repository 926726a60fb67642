// Spreads the connection attempts of all clients in this process over turns of the event loop. A TLS handshake takes
// milliseconds of CPU time. If a thousand start together, all time out before any completes, and then start again.

import type { Timer } from '../core/timers.js'

export const DIALS_PER_TURN = 2

const waiting = new Set<() => void>()
let nextTurn: NodeJS.Immediate | undefined

/** Calls `dial` after those that already wait. */
export function dialInTurn(dial: () => void): Pick<Timer, 'cancel'> {
  waiting.add(dial)
  if (nextTurn === undefined) nextTurn = setImmediate(takeTurn)
  return { cancel: () => waiting.delete(dial) }
}

function takeTurn(): void {
  nextTurn = waiting.size > DIALS_PER_TURN ? setImmediate(takeTurn) : undefined
  let count = 0
  for (const dial of waiting) {
    if (count++ === DIALS_PER_TURN) return
    waiting.delete(dial)
    dial()
  }
}
