// What the faults and workloads of a history share: its time, its hosts, its story and its counts. It also paces the
// clients. They are busy for a moment around each fault and each repair, and slow in between, so that a history of
// minutes takes milliseconds.

import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { CommandOutdatedError } from '../../../../src/connection/core/errors.js'
import { Prng } from '../../../../src/sim/prng.js'
import { replaceGlobals } from '../../simulation/globals.js'
import { Scheduler, type SimulatedProcess } from '../../simulation/scheduler.js'
import { type Client, Deployment, type Host } from './deployment.js'
import { Exclusion } from './exclusion.js'
import { chooseSetup, type Focus, type Setup } from './setup.js'

const BURST_MS = 20
const BUSY_PAUSE_MS = 30
const IDLE_PAUSE_MS = 20_000
/** When all is repaired, everything must finish within this time. */
const REPAIR_MS = 300_000
const POLL_MS = 100
/** The documented time limit of a call, unless the lease is longer. */
const CALL_LIMIT_MS = 10_000
/** For timers that check once a second. */
const CALL_SLACK_MS = 2500
/** After `waitMs`, a client waits this long for its coordination server to name the holder. */
const HOLDER_MS = 500

/** A fault waits this long for its protocol event. */
const TRIGGER_MS = 25_000
/** An event after such a gap starts a new series. */
const RARE_MS = 2000

/** Gets the story of a history, line by line. `isKey` marks settings, faults and rings. */
export type Tell = (line: string, isKey?: boolean) => void

/** An action that a client repeats. A ClusterError aborts only one iteration. */
export type Act = (client: Client) => Promise<void>

export interface Workload {
  readonly acts: readonly Act[]
  /** Called in the process of each new client. */
  started?(client: Client): void
  /** All replicas have stopped, or all but one. */
  stoppedAll?(): void
  /** Runs in a client when all is repaired and all acts have finished. */
  finish(client: Client): Promise<void>
}

export class Stage {
  readonly counts: Record<string, number> = {}
  readonly scheduler = new Scheduler()
  readonly prng: Prng
  readonly setup: Setup
  readonly deployment: Deployment
  /** Only histories of whole nodes have it. */
  readonly exclusion: Exclusion | undefined
  /** False once every replica that knew the service time may have been suspended or lost. */
  isTimeExact = true
  readonly #tell: Tell | undefined
  readonly #triggers = new Map<(host?: Host) => void, string>()
  /** When each kind of event has last occurred on each node. */
  readonly #occurredAt = new Map<string, number>()
  readonly #idle = new Map<() => void, SimulatedProcess>()
  #busyUntil = 0

  constructor(seed: number, started: (client: Client) => void, tell?: Tell, focus?: Focus) {
    this.#tell = tell
    this.prng = new Prng(seed, 'sharing')
    this.setup = chooseSetup(this.prng, focus)
    const { scheduler, prng, setup } = this
    this.deployment = new Deployment({
      ...{ scheduler, prng, setup, started },
      tell: line => this.tell(line, line.startsWith('ring')),
      occurred: (event, nodeId) => this.occurred(event, nodeId),
    })
    this.exclusion = setup.engine && new Exclusion(scheduler)
  }

  get now(): number {
    return this.scheduler.now
  }

  /** Runs the script in virtual time. Rejects with the first error of the script, a check or a process. */
  async run(script: () => Promise<void>): Promise<void> {
    const { scheduler, prng, deployment } = this
    const unhandled: unknown[] = []
    const collect = (error: unknown): unknown => unhandled.push(error)
    process.on('unhandledRejection', collect)
    const restore = replaceGlobals(scheduler, prng, deployment.sockets)
    // Clients get many errors here, and only a story shows their stacks.
    const { stackTraceLimit } = Error
    if (this.#tell === undefined) Error.stackTraceLimit = 0
    try {
      await scheduler.run(script)
    } finally {
      restore()
      Error.stackTraceLimit = stackTraceLimit
      await nextTurn()
      process.off('unhandledRejection', collect)
    }
    if (unhandled.length > 0) throw unhandled[0]
  }

  tell(line: string, isKey = false): void {
    this.#tell?.(`${Number(this.now.toFixed(2))} ms: ${line}`, isKey)
  }

  count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1
  }

  report(name: string, line: string): void {
    this.count(name)
    this.tell(line)
  }

  /** Like `report`, for a fault. */
  fault(name: string, line: string): void {
    this.count(name)
    this.tell(line, true)
  }

  /** Counts a protocol event, and starts the faults that wait for it. */
  occurred(event: string, nodeId?: number): void {
    const key = `${event} ${nodeId}`
    const isRare = this.now > (this.#occurredAt.get(key) ?? 0) + RARE_MS
    this.#occurredAt.set(key, this.now)
    this.count(event)
    // The first event of a series finds other states than the rest, and would seldom be the next one.
    if (this.setup.engine?.skipsSeries && !isRare) return
    for (const [start, awaited] of this.#triggers) if (awaited === event) start(this.deployment.hosts[nodeId! - 1])
  }

  /** Waits for the next protocol event of one kind. Resolves with its host, if it has occurred on one. */
  async nextEvent(event: string = this.prng.pick(this.setup.engine!.triggers)): Promise<Host | undefined> {
    const { prng, scheduler, setup } = this
    const host = await new Promise<Host | undefined>(resolve => {
      const start = (host?: Host): void => {
        if (!this.#triggers.delete(start)) return
        // Some faults start while the packets of the event are in flight.
        scheduler.after(prng.chance(0.5) ? 0 : prng.exponential(4 * setup.engine!.delayMs), undefined, () =>
          resolve(host),
        )
      }
      this.#triggers.set(start, event)
      scheduler.after(TRIGGER_MS, undefined, start)
    })
    if (host !== undefined)
      this.fault(`faults at ${event}`, `the next fault starts at one of the ${event} of node ${host.nodeId}`)
    return host
  }

  burst(): void {
    this.#busyUntil = this.now + BURST_MS
    for (const [wake, process] of this.#idle) this.scheduler.after(1 + this.prng.int(BURST_MS), process, wake)
    this.#idle.clear()
  }

  /** The time between two steps of a client. */
  pause(): Promise<void> {
    const { prng, scheduler } = this
    if (this.now < this.#busyUntil) return scheduler.sleep(prng.int(BUSY_PAUSE_MS))
    return new Promise(resolve => {
      const wake = (): void => {
        this.#idle.delete(wake)
        resolve()
      }
      this.#idle.set(wake, scheduler.current!)
      scheduler.after(1 + prng.int(IDLE_PAUSE_MS), scheduler.current, wake)
    })
  }

  async until(isDone: () => boolean, failure: string): Promise<void> {
    const limit = this.now + REPAIR_MS
    while (!isDone()) {
      assert.ok(this.now < limit, failure)
      await this.scheduler.sleep(POLL_MS)
    }
  }

  /**
   * Checks that a call ends within its documented time, counted from the last time that its client was blocked. The
   * time without a quorum starts when the ring has changed, and again when a daemon or server freezes or resumes.
   */
  async call<Result>(client: Client, name: string, call: Promise<Result>, waitMs?: number): Promise<Result> {
    const { leaseMs, tokenMs, consensusMs } = this.setup
    const limitMs = waitMs || Math.max(CALL_LIMIT_MS, leaseMs) + tokenMs + consensusMs + CALL_SLACK_MS
    const calledAt = this.now
    try {
      return await call
    } catch (error) {
      const isVoid = error instanceof CommandOutdatedError && client.cutOff.last < calledAt
      assert.ok(!isVoid, `${name} of ${client.name} is refused because its replica was left out`)
      throw error
    } finally {
      const start = Math.max(calledAt, client.blocked.last)
      const changes = waitMs ? [] : [client.unserved, client.serverBlocked].flatMap(each => each.changesSince(start))
      const ends = [...changes.sort((a, b) => a - b), this.now]
      const steadyMs = Math.max(...ends.map((end, i) => end - (ends[i - 1] ?? start)))
      // Beside a majority, a call of a whole node may wait for a long transfer. liveness.ts limits that time.
      const ms = Math.floor(this.setup.engine && !waitMs ? client.inMinority.longestSince(start) : steadyMs)
      const extraMs = waitMs && this.setup.kind === 'server' ? HOLDER_MS : 0
      assert.ok(
        ms <= limitMs + extraMs,
        `${name} of ${client.name} at ${calledAt} ms takes ${ms} ms, not at most ${limitMs}`,
      )
    }
  }
}
