// Says in the log why a configured node does not join, and that a node sends which the nodelist does not have. Nodes
// whose nodelists differ stay apart without any change of membership to explain. In: nodelist, members, rejected
// packets, links. Out: one line per node and reason. Hosts that are merely down are no news.

import type { LogSink } from '../../base/log-types.js'
import { transportInForce } from '../../engine/config/transport-in-force.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import { explainAbsence } from '../observe/explain-joining.js'
import type { MtuReport } from '../observe/explain-mtu.js'
import type { Refusal } from '../observe/membership-record.js'
import { refusalsOf } from '../observe/refused-packets.js'
import type { LostHost } from './explanations.js'
import { listedNames } from './listed-names.js'
import type { LoopWorker } from './loop.js'
import type { RingTransport } from './transport/transport.js'

const CHECK_MS = 5000
/** Nodes that start together find each other within this time. */
export const PATIENCE_MS = 15_000
/** Silent hosts are asked this often whether they are alive. */
const ASK_MS = 60_000
/** Senders outside the nodelist that are named; a flood of forged ones costs no more lines. */
const STRANGERS_MAX = 16

export interface AbsencesOptions {
  readonly nodeId: number
  readonly transport: Pick<RingTransport, 'readings' | 'refusals' | 'addressesOf'>
  readonly map: Pick<LiveMap, 'get' | 'getString' | 'keys'>
  readonly members: () => readonly number[]
  readonly mtu: () => MtuReport
  readonly log: LogSink
  /** Whether these hosts answer is for the main thread to find out, which says it to `hostsAnswered`. */
  readonly hostsWanted: (hosts: readonly LostHost[]) => void
}

interface Absence {
  readonly since: number
  askAt: number
  /** Pings heard up to the last look. */
  pings: number
  readonly told: Set<string>
}

export class Absences implements LoopWorker {
  readonly #options: AbsencesOptions
  readonly #absent = new Map<number, Absence>()
  /** Why a former member is gone is explained when it goes. */
  readonly #formerMembers = new Set<number>()
  /** Since when a sender outside the nodelist is heard; undefined once it has been named. */
  readonly #strangers = new Map<string, number | undefined>()
  #nextCheck = 0

  constructor(options: AbsencesOptions) {
    this.#options = options
  }

  nextDeadline(): number {
    return this.#nextCheck
  }

  work(now: number): boolean {
    if (now < this.#nextCheck) return false
    this.#nextCheck = now + CHECK_MS
    const names = this.#listed()
    const refusals = this.#refusals(now)
    const members = this.#options.members()
    for (const nodeId of members) {
      this.#absent.delete(nodeId)
      this.#formerMembers.add(nodeId)
    }
    const silent = [...names.keys()].filter(nodeId => !members.includes(nodeId) && this.#look(now, nodeId, refusals))
    const { addressesOf } = this.#options.transport
    if (silent.length > 0) {
      this.#options.hostsWanted(
        silent.map(nodeId => ({ nodeId, addresses: addressesOf.call(this.#options.transport, nodeId) })),
      )
    }
    this.#lookForStrangers(now, names, refusals)
    return true
  }

  /** These hosts are alive, but nothing is heard of their nodes. */
  hostsAnswered(nodeIds: readonly number[]): void {
    for (const nodeId of nodeIds) if (this.#absent.has(nodeId)) this.#tell(nodeId, [], 0)
  }

  /** True when it depends on the host whether there is something to say. */
  #look(now: number, nodeId: number, refusals: readonly Refusal[]): boolean {
    const readings = this.#options.transport.readings().filter(link => link.nodeId === nodeId)
    const pings = readings.reduce((sum, link) => sum + link.pings, 0)
    const absence = this.#absent.get(nodeId) ?? { since: now, askAt: now + PATIENCE_MS, pings, told: new Set() }
    this.#absent.set(nodeId, absence)
    const heard = pings - absence.pings
    absence.pings = pings
    if (now - absence.since < PATIENCE_MS) return false
    if (heard > 0 || refusalsOf(nodeId, refusals).length > 0) {
      this.#tell(nodeId, refusals, heard)
      return false
    }
    // The kernel of its host says that no daemon is running.
    const stopped = readings.some(link => link.down === 'unreachable')
    if (stopped || this.#formerMembers.has(nodeId) || now < absence.askAt) return false
    absence.askAt = now + ASK_MS
    return true
  }

  #tell(nodeId: number, refusals: readonly Refusal[], heard: number): void {
    const { transport, map, log } = this.#options
    const mtu = this.#options.mtu()
    // It may be part of the ring that is forming. The MTU watch reports a stall that lasts.
    if (mtu.stall !== undefined && refusals.length === 0 && !mtu.paths.some(path => path.nodeId === nodeId)) return
    const links = transport.readings().filter(link => link.nodeId === nodeId)
    const { summary } = explainAbsence({
      nodeId,
      name: this.#listed().get(nodeId) ?? '',
      addresses: transport.addressesOf(nodeId),
      links: links.map(link => ({ ...link, pingsSent: 0, pingsHeard: heard })),
      refusals,
      transport: transportInForce(map.getString('totem.transport'), map.getString('runtime.totem.wire')),
      hostAnswers: true,
      mtu,
    })
    const told = this.#absent.get(nodeId)?.told
    if (told === undefined || told.has(summary)) return
    told.add(summary)
    log('warning', 'TOTEM', `Absence explained: ${summary}`)
  }

  #lookForStrangers(now: number, names: ReadonlyMap<number, string>, refusals: readonly Refusal[]): void {
    const heard = refusals.filter(
      ({ cause, listedAs, nodeId = 0 }) => cause === 'unknown node' && listedAs === undefined && !names.has(nodeId),
    )
    for (const [from, since] of this.#strangers) {
      if (since !== undefined && !heard.some(refusal => refusal.from === from)) this.#strangers.delete(from)
    }
    for (const { from, nodeId } of heard) {
      if (!this.#strangers.has(from) && this.#strangers.size < STRANGERS_MAX) this.#strangers.set(from, now)
      const since = this.#strangers.get(from)
      if (since === undefined || now - since < PATIENCE_MS) continue
      this.#strangers.set(from, undefined)
      const who = nodeId === undefined ? 'A node' : `Node ${nodeId}`
      this.#options.log(
        'warning',
        'TOTEM',
        `${who} at ${from} sends packets, but is missing from the nodelist of this node: compare the nodelist on both nodes.`,
      )
    }
  }

  /** What came since the last look, as explanations have it. */
  #refusals(now: number): Refusal[] {
    return this.#options.transport
      .refusals()
      .flatMap(({ nodeId, listedAs, ...refusal }) =>
        refusal.last < now - CHECK_MS
          ? []
          : [{ ...refusal, ...(nodeId === 0 ? {} : { nodeId }), ...(listedAs === undefined ? {} : { listedAs }) }],
      )
  }

  /** The names of the other nodes of the nodelist, '' for none. */
  #listed(): ReadonlyMap<number, string> {
    const names = listedNames(this.#options.map)
    names.delete(this.#options.nodeId)
    return names
  }
}
