// The recorded history of one node across restarts, and its gaps. Input: the node's engine recordings. Output: gap-free
// stretches of events, and the ring sequence numbers for which events may be missing: before the first recorded
// configuration, between two lifetimes, around a gap, and from the last configuration of a truncated recording.

import { ringText } from '../../engine/totem/types.js'
import type { EndKind, EngineEvent } from '../../runtime/recorder/format.js'
import { type EngineLife, isCutOff } from '../../runtime/recorder/reader.js'
import { TraceError } from './verdict.js'

export interface Stretch {
  readonly place: string
  /** True if the stretch follows a gap. It then starts with a ring installation. */
  readonly resumed: boolean
  readonly events: readonly EngineEvent[]
  /** How the process ended. Undefined if a gap follows or the recording is truncated. */
  readonly end: EndKind | undefined
}

/** An inclusive range of ring sequence numbers for which events may be missing. */
interface BlindSpot {
  readonly from: number
  readonly to: number
}

export class NodeHistory {
  readonly nodeId: number
  readonly lives: readonly EngineLife[]
  readonly stretches: readonly Stretch[]
  readonly #blind: BlindSpot[] = []

  constructor(nodeId: number, lives: readonly EngineLife[]) {
    this.nodeId = nodeId
    this.lives = [...lives].sort((a, b) => a.header.started - b.header.started)
    const stretches: Stretch[] = []
    for (const [i, life] of this.lives.entries()) {
      const before = this.lives[i - 1]
      if (before?.header.started === life.header.started && before.header.pid === life.header.pid) {
        throw new TraceError(`${before.place} and ${life.place} are recordings of the same run of node ${nodeId}`)
      }
      stretches.push(...stretchesOf(life))
    }
    this.stretches = stretches
    this.#findBlindSpots()
  }

  /** Whether the node's events on a ring with this sequence number may be missing from its recordings. */
  isBlind(ringSeq: number): boolean {
    return this.#blind.some(({ from, to }) => ringSeq >= from && ringSeq <= to)
  }

  #findBlindSpots(): void {
    let from = Number.NEGATIVE_INFINITY
    for (const { events, end } of this.stretches) {
      const rings = events
        .filter(({ event }) => event === 'regular')
        .map(event => (event as { ring: { seq: number } }).ring.seq)
      const first = rings[0]
      if (first !== undefined) {
        this.#blind.push({ from, to: first - 1 })
        const last = rings.at(-1)!
        // If the end was recorded, no events are missing from the last ring.
        from = end === undefined ? last : last + 1
      }
      if (end === 'settled') from = Number.POSITIVE_INFINITY
    }
    this.#blind.push({ from, to: Number.POSITIVE_INFINITY })
  }
}

function stretchesOf(life: EngineLife): Stretch[] {
  const stretches: Stretch[] = []
  let events: EngineEvent[] = []
  let resumed = false
  const close = (end: EndKind | undefined): void => {
    // After a gap, events cannot be checked until the next configuration.
    const start = resumed ? events.findIndex(({ event }) => event === 'regular') : 0
    stretches.push({ place: life.place, resumed, events: start < 0 ? [] : events.slice(start), end })
  }
  for (const event of life.events) {
    if (event.event === 'gap') {
      close(undefined)
      events = []
      resumed = true
    } else if (event.event === 'end') close(event.how)
    else events.push(event)
  }
  if (isCutOff(life)) close(undefined)
  return stretches
}

/** Builds the history of each recorded node. Gaps and truncations are reported to `remark`. */
export function historiesOf(lives: readonly EngineLife[], remark: (text: string) => void): Map<number, NodeHistory> {
  const byNode = new Map<number, EngineLife[]>()
  for (const life of lives) {
    const known = byNode.get(life.header.node)
    if (known === undefined) byNode.set(life.header.node, [life])
    else known.push(life)
  }
  for (const life of lives) {
    const lost = life.events.reduce((sum, event) => sum + (event.event === 'gap' ? event.lost : 0), 0)
    const gaps = life.events.filter(({ event }) => event === 'gap').length
    if (gaps > 0)
      remark(
        `${life.place}: ${gaps} gap${gaps > 1 ? 's' : ''}, ${lost} events were lost; checked again from the next configuration on`,
      )
    if (isCutOff(life)) {
      const half = life.halfLine ? ' in the middle of a line' : ''
      remark(`${life.place}: truncated${half} after ${life.events.length} events${lastRing(life)}`)
    }
  }
  return new Map([...byNode].map(([nodeId, own]) => [nodeId, new NodeHistory(nodeId, own)]))
}

function lastRing(life: EngineLife): string {
  const last = life.events.findLast(({ event }) => event === 'regular')
  return last?.event === 'regular' ? `, in ring ${ringText(last.ring)}` : ''
}
