// The ring status texts that corosync-cfgtool -s prints and the log repeats (spec: legacy 13.4 to 13.8). Other programs
// search them for the word FAULTY.

import type { RingStatus, RrpEvent } from './types.js'

/** The values that the status texts include besides the event. */
export interface RingText {
  /** This node's address on the ring. */
  readonly address: string
  /** The value of rrp_problem_count_threshold. */
  readonly threshold: number
}

export interface RingLogLine {
  readonly level: 'error' | 'warning' | 'notice'
  readonly text: string
}

/** Returns a ring's status text, as RINGSTATUSGET returns it in 1.x and 2.x. */
export function ringStatusText(ring: number, { last }: RingStatus, names: RingText): string {
  return last === undefined ? noFaults(ring) : statusAfter(last, names)
}

/** Returns the log line for an event, or undefined for `enabled`, which corosync-cfgtool reports itself. */
export function ringLogLine(event: RrpEvent, names: RingText): RingLogLine | undefined {
  switch (event.kind) {
    case 'faulty':
      return { level: 'error', text: statusAfter(event, names) }
    case 'problem':
      return { level: 'warning', text: statusAfter(event, names) }
    case 'forgiven':
      return { level: event.problems === 0 ? 'notice' : 'warning', text: statusAfter(event, names) }
    case 'recovered':
      return { level: 'notice', text: `Automatically recovered ring ${event.ring}` }
    case 'enabled':
      return undefined
  }
}

function statusAfter(event: RrpEvent, { address, threshold }: RingText): string {
  switch (event.kind) {
    case 'faulty':
      return event.tokenSeq === undefined
        ? `Marking ringid ${event.ring} interface ${address} FAULTY`
        : `Marking seqid ${event.tokenSeq} ringid ${event.ring} interface ${address} FAULTY`
    case 'problem':
      return `Incrementing problem counter for seqid ${event.tokenSeq} iface ${address} to [${event.problems} of ${threshold}]`
    case 'forgiven':
      if (event.problems === 0) return noFaults(event.ring)
      return `Decrementing problem counter for iface ${address} to [${event.problems} of ${threshold}]`
    case 'recovered':
    case 'enabled':
      return noFaults(event.ring)
  }
}

function noFaults(ring: number): string {
  return `ring ${ring} active with no faults`
}
