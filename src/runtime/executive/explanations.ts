// Explains each membership change with one log line and a record that clients read from the statistics map. In: ring
// events, and the transport's data on links and rejected datagrams. Does not affect the ring.

import type { LogSink } from '../../base/log-types.js'
import type { Wording } from '../../base/program-wording.js'
import type { StatsMap } from '../../engine/services/cmap/stats-map.js'
import type { TotemEvent } from '../../engine/totem/events.js'
import type { SingleRing } from '../../engine/totem/single-ring.js'
import { departureOf } from '../observe/departure.js'
import type { AvoidedLink } from '../observe/explain-links.js'
import { membershipSentence } from '../observe/explain-membership.js'
import {
  EXPLAIN_AVOIDED,
  EXPLAIN_FORMING,
  EXPLAIN_MEMBERSHIP,
  EXPLAIN_REFUSALS,
  EXPLAIN_ROTATION,
  EXPLAIN_SICK,
} from '../observe/keys.js'
import { MembershipJournal } from '../observe/membership-journal.js'
import {
  type FormingRing,
  type MembershipRecord,
  type Order,
  type Refusal,
  shortenedRecord,
} from '../observe/membership-record.js'
import { SickNodes } from '../observe/sick-nodes.js'
import type { SickReport } from '../observe/sickness.js'
import type { RingTransport } from './transport/transport.js'

/** The length of a list in the statistics map, whose values are limited in size. */
const LISTED_MAX = 64

export interface ExplanationsOptions {
  readonly nodeId: number
  readonly wording?: Wording
  readonly transport: Pick<RingTransport, 'readings' | 'refusals' | 'addressesOf' | 'foreign'>
  readonly ring: () => Pick<SingleRing, 'members' | 'tokenTimeoutMs' | 'tokenRotationMs' | 'stats' | 'isKeptOut'>
  readonly log: LogSink
  /** The loop's clock and the time of day, both in ms. */
  readonly now: () => number
  readonly timeOfDay: () => number
  /** Asks the main thread to probe whether these hosts respond. The result comes back through `hostsAnswered`. */
  readonly hostsWanted: (record: number, hosts: readonly LostHost[]) => void
  /** Passes each finished record on, for storage outside this thread. */
  readonly recorded: (record: MembershipRecord) => void
}

export interface LostHost {
  readonly nodeId: number
  readonly addresses: readonly string[]
}

export class Explanations {
  readonly #journal: MembershipJournal
  readonly #sick: SickNodes
  readonly #options: ExplanationsOptions
  /** Membership changes not yet reported, oldest first. A change is not ready while its lost hosts are being probed. */
  readonly #untold: { record: MembershipRecord; ready: boolean }[] = []
  #stats: StatsMap | undefined

  constructor(options: ExplanationsOptions) {
    this.#options = options
    this.#sick = new SickNodes({
      nodeId: options.nodeId,
      rotations: () => options.ring().stats.orf_token_tx,
      log: options.log,
    })
    this.#journal = new MembershipJournal({
      nodeId: options.nodeId,
      timeOfDay: options.timeOfDay,
      ring: () => {
        const { members, tokenTimeoutMs, stats } = options.ring()
        return { members, tokenTimeoutMs, lastTokenAt: stats.token_last_received }
      },
      links: () => options.transport.readings(),
      refusals: () => this.#refusals(),
      countFailures: (now, record) => this.#sick.changed(now, record),
      recorded: record => this.#recorded(record),
    })
  }

  take(now: number, event: TotemEvent): void {
    if (event.kind === 'headerRejected' && event.reject !== 'short') this.#options.transport.foreign(now, event.from)
    this.#journal.take(now, event)
    this.#sick.take(now, event)
  }

  ordered(order: Order): void {
    this.#journal.ordered(this.#options.now(), order)
    if (order.kind === 'removed') this.#sick.forget(this.#options.now(), order.nodeId)
  }

  /** Records whether this host is in the nodelist of the configuration file as last read. */
  listed(listed: boolean): void {
    this.#journal.listed(this.#options.now(), listed)
  }

  forming(): FormingRing | undefined {
    return this.#journal.forming(this.#options.now())
  }

  sickness(): SickReport {
    const { now, ring, nodeId } = this.#options
    const report = this.#sick.report(now())
    // The nodes that kept this node out may have stopped since.
    return ring().isKeptOut ? report : { ...report, keptOut: report.keptOut.filter(node => node.nodeId !== nodeId) }
  }

  stallMsOf(nodeId: number): number {
    return Math.round(this.#sick.stallMsOf(this.#options.now(), nodeId))
  }

  defineStats(stats: StatsMap): void {
    this.#stats = stats
    stats.define(EXPLAIN_REFUSALS, () => text(JSON.stringify(this.#refusals())))
    stats.define(EXPLAIN_ROTATION, () => ({
      type: 'u32',
      value: Math.round(this.#options.ring().tokenRotationMs * 1000),
    }))
    stats.define(EXPLAIN_FORMING, () => text(JSON.stringify(this.forming() ?? null)))
    stats.defineUnlisted(EXPLAIN_SICK, () => {
      const { sick, keptOut, ...rest } = this.sickness()
      return text(JSON.stringify({ ...rest, sick: sick.slice(-LISTED_MAX), keptOut: keptOut.slice(-LISTED_MAX) }))
    })
    stats.defineUnlisted(EXPLAIN_AVOIDED, () => text(JSON.stringify(this.#avoidedLinks().slice(0, LISTED_MAX))))
  }

  #avoidedLinks(): AvoidedLink[] {
    return this.#options.transport
      .readings()
      .flatMap(({ nodeId, link, avoided, avoidedLoss }) =>
        avoided === undefined ? [] : { nodeId, link, loss: avoidedLoss },
      )
  }

  #refusals(): Refusal[] {
    const { transport, now, timeOfDay } = this.#options
    const offset = timeOfDay() - now()
    return transport.refusals().map(({ nodeId, listedAs, last, ...refusal }) => ({
      ...refusal,
      ...(nodeId === 0 ? {} : { nodeId }),
      ...(listedAs === undefined ? {} : { listedAs }),
      last: Math.round(last + offset),
    }))
  }

  /** Receives the result of a probe: the nodes lost in a membership change whose hosts still respond. */
  hostsAnswered(number: number, answering: readonly number[]): void {
    const change = this.#untold.find(({ record }) => record.number === number)
    if (change === undefined) return
    change.record = this.#journal.hostsAnswered(number, answering) ?? change.record
    change.ready = true
    this.#tell()
  }

  /** Reports a membership change at once, or after the hosts of silent nodes have been probed. */
  #recorded(record: MembershipRecord): void {
    const { transport, hostsWanted } = this.#options
    const place = this.#journal.records.length - 1
    this.#stats?.define(`${EXPLAIN_MEMBERSHIP}${place}`, () =>
      text(JSON.stringify(shortenedRecord(this.#journal.records[place]!))),
    )
    const silent = record.unannounced.filter(nodeId => departureOf(record, nodeId) === 'silent')
    this.#untold.push({ record, ready: silent.length === 0 })
    if (silent.length === 0) this.#tell()
    else {
      const hosts = silent.map(nodeId => ({ nodeId, addresses: transport.addressesOf(nodeId) }))
      hostsWanted(record.number, hosts)
    }
  }

  /** Reports the changes that are ready, in the order in which they happened. */
  #tell(): void {
    while (this.#untold[0]?.ready) {
      const { record } = this.#untold.shift()!
      const sentence = membershipSentence(record, this.#options.wording)
      this.#options.log('notice', 'TOTEM', `Membership explained: ${sentence}. took_ms=${record.tookMs}`)
      this.#options.recorded(record)
    }
  }
}

function text(value: string): { type: 'str'; value: string } {
  return { type: 'str', value }
}
