// Orders the connection attempts of all clients in this process. A TLS handshake takes milliseconds of CPU time. If a
// thousand start together, all time out before any completes, and then start again. Each address has its own queue, so
// that a frozen server delays no attempt at another.

import type { Timer } from '../connection/core/timers.js'

export const PENDING_DIALS_MAX = 6

/** Returns undefined if it opens no connection. */
type Dial = () => Promise<unknown> | undefined

interface Turn {
  readonly deadline: number
  /** Undefined once it is cancelled. */
  dial: Dial | undefined
}

interface DialQueue {
  /** The earliest deadline is last. */
  readonly waiting: Turn[]
  /** In the order of their starts. */
  readonly pending: Turn[]
}

const queues = new Map<string, DialQueue>()

/** Calls `dial` after those with an earlier deadline. It is pending until its promise, or a later one, settles. */
export function dialInTurn(address: string, deadline: number, dial: Dial): Pick<Timer, 'cancel'> {
  const turn: Turn = { deadline, dial }
  if (!queues.has(address)) queues.set(address, { waiting: [], pending: [] })
  const { waiting, pending } = queues.get(address)!
  waiting.splice(waiting.findLastIndex(other => other.deadline > deadline) + 1, 0, turn)
  if (pending.length < PENDING_DIALS_MAX) setImmediate(startWaiting, address)
  return {
    cancel: () => {
      turn.dial = undefined
    },
  }
}

function startWaiting(address: string): void {
  const { waiting = [], pending = [] } = queues.get(address) ?? {}
  while (pending.length < PENDING_DIALS_MAX && waiting.length > 0) {
    const turn = waiting.pop()!
    const reply = turn.dial?.()
    if (reply === undefined) continue
    const release = (): void => {
      // Behind a load balancer, the overtaken attempts may have reached a frozen server.
      pending.splice(0, pending.indexOf(turn) + 1)
      setImmediate(startWaiting, address)
    }
    pending.push(turn)
    reply.then(release, release)
  }
  if (pending.length === 0) queues.delete(address)
}
