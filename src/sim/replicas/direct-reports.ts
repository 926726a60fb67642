// The direct reports of storage on the idealised ring. They are lost, repeated, reordered and delayed, also into later
// rings. Input: reports, and the turns of nodes. Output: the reports that arrive.

import { GroupMessage } from '../../replication/consensus/messages.js'
import type { ReplicaAddress } from '../../replication/consensus/replica-id.js'
import { Prng } from '../prng.js'

/** The share of the histories in which the replicas use direct reports. */
const DIRECT_RATE = 0.7
/** The probabilities that a copy is lost, and that the engine orders a report instead. The seed selects one of each. */
const LOSS_RATES = [0, 0.1, 0.5] as const
const ORDER_RATES = [0, 0.05, 0.5] as const
const REPEAT_RATE = 0.1
/** The probability that a copy is late, and the most turns of its receiver for which it is. */
const LATE_RATE = 0.1
const LATE_TURNS = 400
const TYPE_AT = 3

export interface DirectReport {
  readonly from: ReplicaAddress
  readonly bytes: Uint8Array
}

export function drawsDirectReports(seed: number): boolean {
  return new Prng(seed, 'reports').chance(DIRECT_RATE)
}

export class DirectReportNetwork {
  readonly #prng: Prng
  readonly #lossRate: number
  readonly #orderRate: number
  /** By the node id of the receiver. */
  readonly #inFlight = new Map<number, { readonly report: DirectReport; turns: number }[]>()

  constructor(prng: Prng) {
    this.#prng = prng
    this.#lossRate = prng.pick(LOSS_RATES)
    this.#orderRate = prng.pick(ORDER_RATES)
  }

  /** Returns false if the fast path is off, so that the report must be ordered. */
  send(report: DirectReport, nodes: readonly number[]): boolean {
    const prng = this.#prng
    if (nodes.length === 0 || prng.chance(this.#orderRate)) return false
    for (const node of nodes) {
      const copies = this.#inFlight.get(node) ?? []
      this.#inFlight.set(node, copies)
      do {
        if (!prng.chance(this.#lossRate))
          copies.push({ report, turns: prng.int(prng.chance(LATE_RATE) ? LATE_TURNS : 3) })
      } while (prng.chance(REPEAT_RATE))
    }
    return true
  }

  /** The reports that arrive at a node in this turn. */
  receive(node: number): readonly DirectReport[] {
    const copies = this.#inFlight.get(node) ?? []
    if (copies.length === 0) return []
    const due = copies.filter(copy => --copy.turns < 0)
    this.#inFlight.set(
      node,
      copies.filter(({ turns }) => turns >= 0),
    )
    return due.map(({ report }) => report)
  }
}

/** The message that the engine orders in place of a direct report. */
export function asOrderedReport(bytes: Uint8Array): Uint8Array {
  const ordered = bytes.slice()
  ordered[TYPE_AT] = GroupMessage.STORED
  return ordered
}
