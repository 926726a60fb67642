// The words for rings, as administrators know them: the status of a ring in corosync-cfgtool -s, and the lines of the
// log, which are the same texts (spec: legacy 13.4 to 13.8). Programs search them for FAULTY.

import type { RingStatus, RrpEvent } from './types.js'

/** What the texts name besides the event. */
export interface RingText {
  /** Own address on the ring. */
  readonly address: string
  /** rrp_problem_count_threshold */
  readonly threshold: number
}

export interface RingLogLine {
  readonly level: 'error' | 'warning' | 'notice'
  readonly text: string
}

/** The status of a ring, as RINGSTATUSGET of 1.x and 2.x has it. */
export function ringStatusText(ring: number, { last }: RingStatus, names: RingText): string {
  return last === undefined ? noFaults(ring) : statusAfter(last, names)
}

/** Undefined for what an administrator did: the tool says so itself. */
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
