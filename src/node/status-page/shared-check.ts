// One check of the cluster for all requests. It is work for every node, and its restart part writes to every log, so a
// page that stays open repeats that part ever less often. In: the node's checks, and its snapshots. Out: the latest
// results, while they are valid. Nothing runs without a request.

import { settledWithin } from '../../connection/core/validation/wait-options.js'
import type { NodeSnapshot } from '../../runtime/observe/snapshot.js'
import type { Health } from '../health/api.js'
import { type HealthResult, healthResult } from '../health/check/findings.js'
import type { CheckResults } from '../health/check/summary.js'

/** How long a result is reused. */
const CHECK_REUSE_MS = 3000
/** An older result is not shown, even if the next check has not answered. */
export const CHECK_VALID_MS = 15_000
/** The interval between two writes doubles up to this while they are confirmed. */
const SUMMARY_WRITE_MAX_MS = 60_000
/** The stops are judged only as often as the restart check writes. */
const STOPS_VALID_MS = SUMMARY_WRITE_MAX_MS + 2 * CHECK_VALID_MS
/** How long a request waits for the reasons against a restart. */
const RESTART_WAIT_MS = 1500
const UNFINISHED = ['the voters have not confirmed a write yet']

type Checks = Pick<Health, 'restartFindings' | 'checkCluster'>

/** When a result arrived, and the node's facts when its check began. */
interface Stamp {
  readonly at: number
  readonly facts: string
}

/** Runs the checks of the status page, and keeps their results. */
export class SharedCheck {
  readonly #checks: Checks
  #latest: (CheckResults & Stamp) | undefined
  #stops: (Pick<CheckResults, 'stops'> & Stamp) | undefined
  #isJudgingStops = false
  #running: Promise<void> | undefined
  #restart: ({ readonly reasons: readonly string[] } & Stamp) | undefined
  #restartWait: Promise<void> | undefined
  #writeAt = 0
  #writeIntervalMs = 0

  constructor(checks: Checks) {
    this.#checks = checks
  }

  /** Starts a check if one is due, and settles when it ends. Never rejects. */
  async refresh(node: NodeSnapshot): Promise<void> {
    const facts = factsOf(node)
    if (this.#running === undefined && ageMs(this.#latest, facts) > CHECK_REUSE_MS) {
      this.#running = this.#run(node.members, facts).finally(() => {
        this.#running = undefined
      })
    }
    return this.#running
  }

  /** Undefined if the latest check is old, or the node has seen a change since it began. */
  results(node: NodeSnapshot): CheckResults | undefined {
    const facts = factsOf(node)
    if (this.#latest === undefined || ageMs(this.#latest, facts) > CHECK_VALID_MS) return undefined
    return { ...this.#latest, stops: ageMs(this.#stops, facts) > STOPS_VALID_MS ? undefined : this.#stops?.stops }
  }

  /** The reasons against a restart, within a bounded time. An unfinished check never counts as passed. */
  async restartProblems(node: NodeSnapshot): Promise<readonly string[]> {
    void this.refresh(node)
    await this.#restartWait
    const { reasons = [] } = this.#restart ?? {}
    const isCurrent = this.#restartWait === undefined && ageMs(this.#restart, factsOf(node)) <= CHECK_VALID_MS
    return isCurrent || reasons.length > 0 ? reasons : UNFINISHED
  }

  async #run(members: readonly number[], facts: string): Promise<void> {
    // A write that was confirmed before a change proves nothing about the cluster after it.
    if (this.#latest?.facts !== facts) [this.#writeAt, this.#writeIntervalMs] = [0, 0]
    const mayWrite = performance.now() >= this.#writeAt
    const restart = this.#checkRestart(mayWrite).then(reasons => {
      this.#restart = { reasons, facts, at: performance.now() }
      this.#restartWait = undefined
      return reasons
    })
    this.#restartWait = settledWithin(RESTART_WAIT_MS, restart)
    const checked = this.#checks.checkCluster(undefined, () => restart).catch(failedCheck)
    const [health, restartProblems] = await Promise.all([checked, restart])
    this.#latest = { health, restartProblems, facts, at: performance.now() }
    if (health.status !== 'ok' || restartProblems.length > 0) this.#stops = undefined
    else if (mayWrite || ageMs(this.#stops, facts) > STOPS_VALID_MS) void this.#judgeStops(members, facts)
  }

  /** These checks write too. With a quorum device they take seconds, so the next check does not wait for them. */
  async #judgeStops(members: readonly number[], facts: string): Promise<void> {
    if (this.#isJudgingStops) return
    this.#isJudgingStops = true
    const stops = await Promise.all(
      members.map(async nodeId => [nodeId, await this.#checks.checkCluster(nodeId).catch(failedCheck)] as const),
    )
    this.#stops = { stops: new Map(stops), facts, at: performance.now() }
    this.#isJudgingStops = false
  }

  async #checkRestart(mayWrite: boolean): Promise<readonly string[]> {
    const withoutWrite = await this.#checks.restartFindings(false)
    if (!withoutWrite.isOk || !mayWrite) return withoutWrite.reasons
    const { isOk, reasons } = await this.#checks.restartFindings(true)
    const doubledMs = Math.max(CHECK_REUSE_MS, 2 * this.#writeIntervalMs)
    this.#writeIntervalMs = isOk ? Math.min(doubledMs, SUMMARY_WRITE_MAX_MS) : 0
    this.#writeAt = performance.now() + this.#writeIntervalMs
    return reasons
  }
}

function ageMs(result: Stamp | undefined, facts: string): number {
  return result?.facts === facts ? performance.now() - result.at : Number.POSITIVE_INFINITY
}

/** A change of any of these invalidates a check at once. */
function factsOf({ ring, synchronised, nodes, quorum, links, rings, sickness }: NodeSnapshot): string {
  return JSON.stringify([
    ring,
    synchronised,
    quorum,
    nodes.map(({ nodeId }) => nodeId),
    links.map(({ connected }) => connected),
    rings?.map(({ faulty }) => faulty),
    sickness?.sick.map(({ nodeId, reason }) => [nodeId, reason]),
  ])
}

function failedCheck({ message }: Error): HealthResult {
  const summary = `the check has failed: ${message}`
  return healthResult([
    { status: 'unknown', kind: 'daemon', nodeIds: [], summary, remedy: 'read the log of this node' },
  ])
}
