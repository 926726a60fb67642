// Explains each change of membership: one line of the log, a record that programs read from the map of statistics. In:
// events of the ring, what the transport knows of links and of refused datagrams. Changes nothing.

import type { LogSink } from '../../base/log-types.js'
import type { StatsMap } from '../../engine/services/cmap/stats-map.js'
import type { TotemEvent } from '../../engine/totem/events.js'
import type { SingleRing } from '../../engine/totem/single-ring.js'
import { departureOf } from '../observe/departure.js'
import { membershipSentence } from '../observe/explain-membership.js'
import { EXPLAIN_FORMING, EXPLAIN_MEMBERSHIP, EXPLAIN_REFUSALS, EXPLAIN_ROTATION } from '../observe/keys.js'
import { MembershipJournal } from '../observe/membership-journal.js'
import {
  type FormingRing,
  type MembershipRecord,
  type Order,
  type Refusal,
  shortenedRecord,
} from '../observe/membership-record.js'
import type { RingTransport } from './transport/transport.js'

export interface ExplanationsOptions {
  readonly nodeId: number
  readonly transport: Pick<RingTransport, 'readings' | 'refusals' | 'addressesOf' | 'foreign'>
  readonly ring: () => Pick<SingleRing, 'members' | 'tokenTimeoutMs' | 'tokenRotationMs' | 'stats'>
  readonly log: LogSink
  /** The loop's time, ms, and that of the day. */
  readonly now: () => number
  readonly timeOfDay: () => number
  /** Whether these hosts answer is for the main thread to find out, which says it to `hostsAnswered`. */
  readonly hostsWanted: (record: number, hosts: readonly LostHost[]) => void
  /** For whoever keeps records beyond this thread. */
  readonly recorded: (record: MembershipRecord) => void
}

export interface LostHost {
  readonly nodeId: number
  readonly addresses: readonly string[]
}

export class Explanations {
  readonly #journal: MembershipJournal
  readonly #options: ExplanationsOptions
  /** Changes that nobody was told of, oldest first; not ready while it is being asked which hosts answer. */
  readonly #untold: { record: MembershipRecord; ready: boolean }[] = []
  #stats: StatsMap | undefined

  constructor(options: ExplanationsOptions) {
    this.#options = options
    this.#journal = new MembershipJournal({
      nodeId: options.nodeId,
      timeOfDay: options.timeOfDay,
      ring: () => {
        const { members, tokenTimeoutMs, stats } = options.ring()
        return { members, tokenTimeoutMs, lastTokenAt: stats.token_last_received }
      },
      links: () => options.transport.readings(),
      refusals: () => this.#refusals(),
      recorded: record => this.#recorded(record),
    })
  }

  take(now: number, event: TotemEvent): void {
    if (event.kind === 'headerRejected' && event.reject !== 'short') this.#options.transport.foreign(now, event.from)
    this.#journal.take(now, event)
  }

  ordered(order: Order): void {
    this.#journal.ordered(this.#options.now(), order)
  }

  /** Whether this host is in the list of nodes of its file, as last read. */
  listed(listed: boolean): void {
    this.#journal.listed(this.#options.now(), listed)
  }

  forming(): FormingRing | undefined {
    return this.#journal.forming(this.#options.now())
  }

  defineStats(stats: StatsMap): void {
    this.#stats = stats
    stats.define(EXPLAIN_REFUSALS, () => text(JSON.stringify(this.#refusals())))
    stats.define(EXPLAIN_ROTATION, () => ({
      type: 'u32',
      value: Math.round(this.#options.ring().tokenRotationMs * 1000),
    }))
    stats.define(EXPLAIN_FORMING, () => text(JSON.stringify(this.forming() ?? null)))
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

  /** Of the nodes that a change has cost, those whose hosts answer. */
  hostsAnswered(number: number, answering: readonly number[]): void {
    const change = this.#untold.find(({ record }) => record.number === number)
    if (change === undefined) return
    change.record = this.#journal.hostsAnswered(number, answering) ?? change.record
    change.ready = true
    this.#tell()
  }

  /** Told at once, or as soon as it is known whether hosts of which nothing was heard still answer. */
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

  /** In the order of the changes. */
  #tell(): void {
    while (this.#untold[0]?.ready) {
      const { record } = this.#untold.shift()!
      const sentence = membershipSentence(record)
      this.#options.log('notice', 'TOTEM', `Membership explained: ${sentence}. took_ms=${record.tookMs}`)
      this.#options.recorded(record)
    }
  }
}

function text(value: string): { type: 'str'; value: string } {
  return { type: 'str', value }
}
