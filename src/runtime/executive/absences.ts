// Logs why a configured node does not join, and reports senders that are not in the nodelist. Nodes with different
// nodelists stay apart without any membership change that could be explained. In: nodelist, members, rejected packets,
// links. Out: one line per node and reason. Hosts that are simply down are not reported.

import type { LogSink } from '../../base/log-types.js'
import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import { transportInForce } from '../../engine/config/transport-in-force.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import { explainAbsence } from '../observe/explain-joining.js'
import type { MtuReport } from '../observe/explain-mtu.js'
import { unresolvedKey } from '../observe/keys.js'
import type { Refusal } from '../observe/membership-record.js'
import { refusalsOf } from '../observe/refused-packets.js'
import { type SickReport, sickAbsence } from '../observe/sickness.js'
import type { LostHost } from './explanations.js'
import { listedNames } from './listed-names.js'
import type { LoopWorker } from './loop.js'
import type { RingTransport } from './transport/transport.js'

const CHECK_MS = 5000
/** The grace period before a missing node is reported. Nodes that start together find each other within this time. */
export const ABSENCE_REPORT_MS = 15_000
/** The interval between probes of a silent node's host. */
const ASK_MS = 60_000
/** Maximum number of unlisted senders that are logged, so that a flood of forged ones adds no more lines. */
const UNKNOWN_SENDERS_MAX = 16

export interface AbsencesOptions {
  readonly nodeId: number
  readonly wording?: Wording
  readonly transport: Pick<RingTransport, 'readings' | 'refusals' | 'addressesOf'>
  readonly map: Pick<LiveMap, 'get' | 'getString' | 'keys'>
  readonly members: () => readonly number[]
  readonly mtu: () => MtuReport
  readonly sickness?: () => SickReport
  readonly log: LogSink
  /** Asks the main thread to probe whether these hosts respond. The result comes back through `hostsAnswered`. */
  readonly hostsWanted: (hosts: readonly LostHost[]) => void
}

/** The numbers of pings and pongs received from a node. */
interface Received {
  readonly pings: number
  readonly pongs: number
}

const NOTHING: Received = { pings: 0, pongs: 0 }

interface Absence {
  readonly since: number
  askAt: number
  /** Up to the last check. */
  total: Received
  /** Between the last two checks. */
  recent: Received
  readonly told: Set<string>
}

export class Absences implements LoopWorker {
  readonly #options: AbsencesOptions
  readonly #absent = new Map<number, Absence>()
  /** Nodes that have been members. Their absence was already explained when they left. */
  readonly #formerMembers = new Set<number>()
  /** When each unlisted sender was first seen; undefined once it has been logged. */
  readonly #unknownSenders = new Map<string, number | undefined>()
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
    this.joined(members)
    const silent = [...names.keys()].filter(nodeId => !members.includes(nodeId) && this.#look(now, nodeId, refusals))
    const { addressesOf } = this.#options.transport
    if (silent.length > 0) {
      this.#options.hostsWanted(
        silent.map(nodeId => ({ nodeId, addresses: addressesOf.call(this.#options.transport, nodeId) })),
      )
    }
    this.#lookForUnknownSenders(now, names, refusals)
    return true
  }

  /** Ends the absence of these nodes. Call it for each new ring: a node may join and fail between two checks. */
  joined(nodeIds: readonly number[]): void {
    for (const nodeId of nodeIds) {
      this.#absent.delete(nodeId)
      this.#formerMembers.add(nodeId)
    }
  }

  /** Receives the result of a probe: the hosts of these nodes are up, although the nodes send nothing. */
  hostsAnswered(nodeIds: readonly number[]): void {
    for (const nodeId of nodeIds) if (this.#absent.has(nodeId)) this.#tell(nodeId, [], NOTHING)
  }

  /** Checks one absent node. Returns true if its host must be probed before anything can be reported. */
  #look(now: number, nodeId: number, refusals: readonly Refusal[]): boolean {
    const readings = this.#options.transport.readings().filter(link => link.nodeId === nodeId)
    const pings = readings.reduce((sum, link) => sum + link.pings, 0)
    const pongs = readings.reduce((sum, link) => sum + link.pongs, 0)
    const total = { pings, pongs }
    const absence = this.#absent.get(nodeId) ?? {
      since: now,
      askAt: now + ABSENCE_REPORT_MS,
      total,
      recent: NOTHING,
      told: new Set(),
    }
    this.#absent.set(nodeId, absence)
    const earlier = absence.recent
    const recent = { pings: pings - absence.total.pings, pongs: pongs - absence.total.pongs }
    absence.total = total
    absence.recent = recent
    if (now - absence.since < ABSENCE_REPORT_MS) return false
    // For one interval, a daemon that starts or stops can look like a one-way cut.
    const isSteady = recent.pings > 0 && earlier.pings > 0 && Math.sign(recent.pongs) === Math.sign(earlier.pongs)
    if (isSteady || refusalsOf(nodeId, refusals).length > 0) {
      this.#tell(nodeId, refusals, recent)
      return false
    }
    if (recent.pings > 0) return false
    // An unreachable port means that no daemon runs on the node's host, so no probe is needed.
    const stopped = readings.some(link => link.down === 'unreachable')
    if (stopped || this.#formerMembers.has(nodeId) || now < absence.askAt) return false
    absence.askAt = now + ASK_MS
    return true
  }

  #tell(nodeId: number, refusals: readonly Refusal[], { pings, pongs }: Received): void {
    const { transport, map, log } = this.#options
    const sickness = this.#options.sickness?.()
    // SickNodes has logged the reason.
    if (sickness && sickAbsence(sickness, nodeId) && refusalsOf(nodeId, refusals).length === 0) return
    const mtu = this.#options.mtu()
    // While the ring is stalled, the node may belong to the ring being formed, so do not report it. MtuWatch reports
    // lasting stalls.
    if (mtu.stall !== undefined && refusals.length === 0 && !mtu.paths.some(path => path.nodeId === nodeId)) return
    const links = transport.readings().filter(link => link.nodeId === nodeId)
    const { summary } = explainAbsence({
      nodeId,
      name: this.#listed().get(nodeId) ?? '',
      addresses: transport.addressesOf(nodeId),
      unresolved: map.getString(unresolvedKey(nodeId)),
      links: links.map(link => ({ ...link, pingsSent: 0, pongs, pingsHeard: pings })),
      refusals,
      transport: transportInForce(map.getString('totem.transport'), map.getString('runtime.totem.wire')),
      hostAnswers: true,
      wording: this.#options.wording,
      mtu,
    })
    const told = this.#absent.get(nodeId)?.told
    if (told === undefined || told.has(summary)) return
    told.add(summary)
    log('warning', 'TOTEM', `Absence explained: ${summary}`)
  }

  #lookForUnknownSenders(now: number, names: ReadonlyMap<number, string>, refusals: readonly Refusal[]): void {
    const heard = refusals.filter(
      ({ cause, listedAs, nodeId = 0 }) => cause === 'unknown node' && listedAs === undefined && !names.has(nodeId),
    )
    for (const [from, since] of this.#unknownSenders) {
      if (since !== undefined && !heard.some(refusal => refusal.from === from)) this.#unknownSenders.delete(from)
    }
    for (const { from, nodeId } of heard) {
      if (!this.#unknownSenders.has(from) && this.#unknownSenders.size < UNKNOWN_SENDERS_MAX)
        this.#unknownSenders.set(from, now)
      const since = this.#unknownSenders.get(from)
      if (since === undefined || now - since < ABSENCE_REPORT_MS) continue
      this.#unknownSenders.set(from, undefined)
      const who = nodeId === undefined ? 'A node' : `Node ${nodeId}`
      const { log, wording = LIBRARY_WORDING } = this.#options
      const fact = `${who} at ${from} sends packets, but is missing from the node list of this node`
      log('warning', 'TOTEM', `${fact}: compare ${wording.nodeLists} on both nodes.`)
    }
  }

  /** The packets rejected since the last check, in the format that explanations use. */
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
