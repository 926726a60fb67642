// Checks E1: an explanation blames only a node or network that had a fault, and words a guess as a guess. It runs the
// daemon's explanations beside each node, and compares their findings with the injected faults. In: the events of the
// simulation. Out: violations, and how many faults were named. It does not affect the run.

import { Explanations } from '../../runtime/executive/explanations.js'
import type { CutWay, MembershipRecord } from '../../runtime/observe/membership-record.js'
import type { Counts } from '../counts.js'
import type { SimHost } from '../host.js'
import type { Network } from '../network.js'
import type { SimEvent } from '../observe.js'
import type { Scenario } from '../scenario.js'
import { type CauseClaim, claimOfKeptOut, claimOfSickness, claimsOfLink, claimsOfRecord } from './claims.js'
import { GatherTimes } from './gather-times.js'
import { InjectedFaults } from './injected-faults.js'
import type { TraceModel, Violation } from './model.js'

/** The names under which a run counts its faults, and those that a correct finding has named. */
export const FAULTS_INJECTED = 'faults injected'
export const FAULTS_NAMED = 'faults named'

/** The words that mark a guess. */
const GUESS = /\b(or|probably|perhaps|may)\b/
/** The interval at which the links are read. */
const READING_MS = 100

export class ExplanationChecker {
  /** The first violation of each kind of finding. */
  readonly #violations = new Map<string, Violation>()
  readonly #scenario: Scenario
  readonly #hosts: readonly SimHost[]
  readonly #network: Network
  readonly #injected: InjectedFaults
  readonly #gatherTimes = new GatherTimes()
  readonly #explanations = new Map<number, Explanations>()
  readonly #named = new Set<number>()
  #now = 0
  #nextReading = 0
  readonly #linksSeenUp = new Set<string>()
  /** Whether the last event caused a log line. */
  #hasLogged = false

  constructor(scenario: Scenario, hosts: readonly SimHost[], network: Network) {
    this.#scenario = scenario
    this.#hosts = hosts
    this.#network = network
    this.#injected = new InjectedFaults(scenario)
  }

  observe(event: SimEvent): void {
    this.#now = event.time
    this.#injected.observe(event)
    this.#gatherTimes.observe(event)
    if (event.kind === 'started') this.#attach(this.#hostOf(event.nodeId))
    if (event.kind === 'ended') this.#explanations.delete(event.nodeId)
    if (event.kind === 'totem') {
      this.#hasLogged = false
      this.#explanations.get(event.nodeId)?.take(this.#hostOf(event.nodeId).clock.local(event.time), event.event)
      if (this.#hasLogged) this.#checkSickness(event.nodeId)
    }
    if (event.time < this.#nextReading) return
    this.#nextReading = event.time + READING_MS
    for (const { nodeId, node } of this.#hosts) {
      this.#checkSickness(nodeId)
      // A link that is down is reported only for a member.
      const readings = node?.readings?.().filter(link => node.ring?.members.includes(link.nodeId) || link.connected)
      for (const reading of readings ?? []) {
        const link = `${nodeId} ${reading.nodeId} ${reading.link}`
        if (reading.connected) this.#linksSeenUp.add(link)
        this.#check(nodeId, claimsOfLink(reading, nodeId, this.#linksSeenUp.has(link)))
      }
    }
  }

  /** Reports the violations, unless the run has failed otherwise or its nodes were misconfigured. */
  finish({ violations, excused }: TraceModel, counts: Counts): void {
    if (violations.length + excused.length > 0 || this.#scenario.misconfigured !== undefined) return
    violations.push(...this.#violations.values())
    counts.add(FAULTS_INJECTED, this.#injected.count)
    counts.add(FAULTS_NAMED, this.#named.size)
  }

  #attach(host: SimHost): void {
    const { nodeId, node, clock } = host
    const ring = node?.ring
    if (node === undefined || ring === undefined) return
    const now = (): number => clock.local(this.#now)
    const explanations: Explanations = new Explanations({
      nodeId,
      transport: {
        readings: () => node.readings?.() ?? [],
        refusals: () => node.refusals?.() ?? [],
        addressesOf: () => [],
        foreign() {},
      },
      ring: () => ring,
      log: () => {
        this.#hasLogged = true
      },
      now,
      timeOfDay: now,
      hostsWanted: (record, lost) =>
        explanations.hostsAnswered(
          record,
          lost.flatMap(other => (this.#answers(this.#hostOf(other.nodeId), host) ? other.nodeId : [])),
        ),
      recorded: record => this.#checkRecord(record),
    })
    this.#explanations.set(nodeId, explanations)
  }

  #answers(host: SimHost, asker: SimHost): boolean {
    const network = this.#network
    return host.hasPower && network.isOpen(asker.index, host.index) && network.isOpen(host.index, asker.index)
  }

  /** A fault counts if it lasted into the round before the change, because that round can cause the next one. */
  #checkRecord(record: MembershipRecord): void {
    const { tokenTimeoutMs, consensusMs } = this.#scenario.totem
    const since = this.#now - record.tookMs - record.standstillMs - tokenTimeoutMs - consensusMs
    this.#check(record.localNodeId, claimsOfRecord(record), since)
  }

  #checkSickness(nodeId: number): void {
    const { sick = [], keptOut = [] } = this.#explanations.get(nodeId)?.sickness() ?? {}
    this.#check(nodeId, [
      ...sick.map(one => claimOfSickness(one, nodeId)),
      ...keptOut.map(one => claimOfKeptOut(one, nodeId)),
    ])
  }

  /** Only faults that lasted until `from` count. */
  #check(nodeId: number, claims: readonly CauseClaim[], from = 0): void {
    for (const { finding, text, causes, unnamed = [], missedJoins, isGuess, isSummary } of claims) {
      const since = isSummary ? 0 : from
      const fitting = [...causes, ...unnamed].flatMap(cause => this.#injected.fitting(cause, since))
      const isTrue = fitting.length > 0 || (missedJoins !== undefined && this.#wasInAnotherRing(missedJoins, since))
      if (!isTrue) this.#fail(nodeId, finding, `no such fault was injected: "${text}"`)
      else {
        if (isGuess && !GUESS.test(text)) this.#fail(nodeId, `${finding} as a fact`, `this is only a guess: "${text}"`)
        // A cause without a node, such as "the network", names no fault.
        for (const cause of causes.filter(({ nodeId, to }) => (nodeId ?? to) !== undefined))
          for (const { fault } of this.#injected.fitting(cause, since)) if (fault !== undefined) this.#named.add(fault)
      }
    }
  }

  /** Nodes that form one ring together are apart for much less than a join interval. */
  #wasInAnotherRing({ from, to }: CutWay, since: number): boolean {
    return this.#gatherTimes.longestApartMs(from, to, since, this.#now) >= this.#scenario.totem.joinMs
  }

  #fail(nodeId: number, finding: string, text: string): void {
    if (this.#violations.has(finding)) return
    this.#violations.set(finding, { property: 'E1', time: this.#now, nodeId, text: `${finding}: ${text}` })
  }

  #hostOf(nodeId: number): SimHost {
    return this.#hosts[this.#scenario.nodeIds.indexOf(nodeId)]!
  }
}
