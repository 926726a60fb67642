// Collects the report of every member on request, for `corosync-explain health`, and serves this node's report. In: a
// client's request, packets of members, the time. Out: packets, and keys of the statistics map. It does not interpret
// reports. The packets bypass the token, so a frozen member delays only its own report. An idle survey has no timer.

import {
  REPORT_PART_MAX,
  readSurveyPacket,
  reportKey,
  SURVEY_KEY,
  type SurveyPacket,
  type SurveyStatus,
  writeSurveyPacket,
} from '../../base/wire/survey.js'
import type { StatsMap } from '../services/cmap/stats-map.js'
import type { SingleRing } from '../totem/single-ring.js'

/** A member that has not sent its whole report after this time counts as silent. */
export const SURVEY_MS = 4000
/** How long a report waits for the facts of its host. It leaves time for a few repeats within SURVEY_MS. */
export const INSPECTION_MS = 2500
/** How long an inspection pings a member. The ring hides a broken path between two nodes that a third one bridges. */
export const PINGS_MS = 1000
/** A member that was heard this recently needs no ping, so a series of surveys costs few packets. */
export const HEARD_MS = 500
const REPEAT_MS = 200
const NEVER = Number.POSITIVE_INFINITY

export interface Reporter {
  /** Starts to gather the facts that need the host. `done` may be called at once, later or never. */
  inspect(done: () => void): void
  /**
   * The report, with the facts that have arrived, and the members that it has not heard. It must meet the limits of
   * REPORT_LENGTH_MAX.
   */
  report(unheard: readonly number[]): string
}

export interface SurveyOptions {
  readonly nodeId: number
  readonly ring: Pick<SingleRing, 'members' | 'answersQueries' | 'sendQuery' | 'sendFullQuery'>
  readonly stats: StatsMap
  readonly reporter: Reporter
  readonly now: () => number
  readonly random: () => number
}

interface Running {
  readonly id: number
  readonly until: number
  repeatAt: number
  /** The beginning of each incomplete report. */
  readonly pending: Map<number, string>
  readonly reports: Map<number, string>
  readonly unsupported: readonly number[]
}

/** This node's report for one survey of a member; `text` is undefined during the inspection. */
interface Served {
  readonly id: number
  text: string | undefined
}

interface Inspection {
  readonly since: number
  hasHostFacts: boolean
  /** NEVER after the last ping. */
  pingAt: number
}

export class Survey {
  readonly #options: SurveyOptions
  readonly #served = new Map<number, Served>()
  #status: Omit<SurveyStatus, 'localNodeId'> = { started: 0, completed: 0, answered: [], silent: [], unsupported: [] }
  #running: Running | undefined
  #inspection: Inspection | undefined
  /** When the last packet of each member came on the path of the token, and on that of the messages. */
  readonly #heardAt = { unicast: new Map<number, number>(), frame: new Map<number, number>() }
  #frameSentAt = -NEVER

  constructor(options: SurveyOptions) {
    this.#options = options
    const status = (): SurveyStatus => ({ localNodeId: options.nodeId, ...this.#status })
    options.stats.defineUnlisted(SURVEY_KEY, () => ({ type: 'str', value: JSON.stringify(status()) }))
    options.stats.onWrite(SURVEY_KEY, () => this.#start())
  }

  /** Takes a packet from a member. */
  receive(nodeId: number, bytes: Uint8Array): void {
    const packet = readSurveyPacket(bytes)
    if (packet === undefined) return
    this.#heardAt[packet.kind === 'frame' ? 'frame' : 'unicast'].set(nodeId, this.#options.now())
    this.#take(nodeId, packet)
    this.#reportIfInspected()
  }

  nextDeadline(): number {
    const { since = NEVER, pingAt = NEVER } = this.#inspection ?? {}
    return Math.min(since + INSPECTION_MS, pingAt, this.#running?.repeatAt ?? NEVER)
  }

  expire(now: number): void {
    if (this.#inspection !== undefined && now >= this.#inspection.pingAt) this.#ping(this.#inspection)
    this.#reportIfInspected()
    const running = this.#running
    if (running === undefined || now < running.repeatAt) return
    if (now >= running.until) this.#complete(running)
    else this.#askAll(running)
  }

  #start(): void {
    if (this.#running !== undefined) return
    const { nodeId, ring, now, random } = this.#options
    const asked = new Set([nodeId, ...ring.members.filter(member => ring.answersQueries(member))])
    this.#status = { ...this.#status, started: this.#status.started + 1 }
    this.#running = {
      id: Math.floor(random() * 2 ** 32),
      until: now() + SURVEY_MS,
      repeatAt: NEVER,
      pending: new Map([...asked].map(member => [member, ''])),
      reports: new Map(),
      unsupported: ring.members.filter(member => !asked.has(member)),
    }
    this.#askAll(this.#running)
  }

  #askAll(running: Running): void {
    running.repeatAt = this.#options.now() + REPEAT_MS
    for (const [nodeId, text] of [...running.pending]) {
      this.#send(nodeId, { kind: 'request', id: running.id, position: text.length })
    }
  }

  #send(nodeId: number, packet: SurveyPacket): void {
    if (nodeId === this.#options.nodeId) this.#take(nodeId, packet)
    else this.#options.ring.sendQuery(nodeId, writeSurveyPacket(packet))
  }

  #take(nodeId: number, packet: SurveyPacket): void {
    if (packet.kind === 'request') {
      if (this.#served.get(nodeId)?.id === packet.id) this.#sendPart(nodeId, packet.position)
      else this.#inspectFor(nodeId, packet.id)
      return
    }
    if (packet.kind === 'ping') this.#answerPing(nodeId)
    if (packet.kind !== 'part') return
    const running = this.#running
    const before = running?.pending.get(nodeId)
    if (running?.id !== packet.id || before?.length !== packet.position) return
    const text = before + packet.text
    if (text.length < packet.total) {
      running.pending.set(nodeId, text)
      this.#send(nodeId, { kind: 'request', id: running.id, position: text.length })
      return
    }
    running.pending.delete(nodeId)
    running.reports.set(nodeId, text)
    if (running.pending.size === 0) this.#complete(running)
  }

  #complete({ pending, reports, unsupported }: Running): void {
    const { stats } = this.#options
    for (const nodeId of this.#status.answered) stats.remove(reportKey(nodeId))
    for (const [nodeId, value] of reports) stats.defineUnlisted(reportKey(nodeId), () => ({ type: 'str', value }))
    const { started } = this.#status
    this.#status = {
      started,
      completed: started,
      answered: [...reports.keys()].sort((a, b) => a - b),
      silent: [...pending.keys()],
      unsupported,
    }
    this.#running = undefined
  }

  /** One inspection serves all members that ask while it runs. */
  #inspectFor(nodeId: number, id: number): void {
    const { ring, reporter, now } = this.#options
    for (const known of [this.#served, ...Object.values(this.#heardAt)]) {
      for (const other of known.keys())
        if (other !== this.#options.nodeId && !ring.members.includes(other)) known.delete(other)
    }
    this.#served.set(nodeId, { id, text: undefined })
    if (this.#inspection !== undefined) return
    const inspection: Inspection = { since: now(), hasHostFacts: false, pingAt: NEVER }
    this.#inspection = inspection
    this.#ping(inspection)
    reporter.inspect(() => {
      inspection.hasHostFacts = true
      this.#reportIfInspected()
    })
  }

  #unheard({ since }: Inspection): readonly number[] {
    const { ring } = this.#options
    const isHeard = (member: number): boolean =>
      Object.values(this.#heardAt).every(times => (times.get(member) ?? -NEVER) >= since - HEARD_MS)
    return ring.members.filter(member => ring.answersQueries(member) && !isHeard(member))
  }

  #ping(inspection: Inspection): void {
    const now = this.#options.now()
    const unheard = now < inspection.since + PINGS_MS ? this.#unheard(inspection) : []
    inspection.pingAt = unheard.length > 0 ? now + REPEAT_MS : NEVER
    for (const member of unheard) this.#send(member, { kind: 'ping', id: 0, position: 0 })
  }

  /** One frame reaches all members that ping at about the same time. */
  #answerPing(nodeId: number): void {
    const { ring, now } = this.#options
    this.#send(nodeId, { kind: 'pong', id: 0, position: 0 })
    if (now() < this.#frameSentAt + REPEAT_MS / 2) return
    this.#frameSentAt = now()
    ring.sendFullQuery(writeSurveyPacket({ kind: 'frame', id: 0, position: 0 }))
  }

  #reportIfInspected(): void {
    const inspection = this.#inspection
    if (inspection === undefined) return
    const unheard = this.#unheard(inspection)
    const isComplete = inspection.hasHostFacts && (unheard.length === 0 || inspection.pingAt === NEVER)
    if (!isComplete && this.#options.now() < inspection.since + INSPECTION_MS) return
    this.#inspection = undefined
    const text = this.#options.reporter.report(unheard)
    for (const [nodeId, served] of [...this.#served]) {
      if (served.text !== undefined) continue
      served.text = text
      this.#sendPart(nodeId, 0)
    }
  }

  #sendPart(nodeId: number, position: number): void {
    const { id, text = '' } = this.#served.get(nodeId)!
    const part = text.slice(position, position + REPORT_PART_MAX)
    if (part !== '') this.#send(nodeId, { kind: 'part', id, position, total: text.length, text: part })
  }
}
