// Connects the packets and ring events of the hosts to the fast path's checkers, the packet faults and the counts of a
// run. Input: each host's sends and Totem events. Output: calls of these, and the triggers of faults.

import type { OrfToken } from '../base/wire/generation.js'
import { BORROWER_BITS } from '../engine/totem/ordering/fast-path/token-fields.js'
import type { TotemObserver } from '../engine/totem/types.js'
import type { FallbackBound } from './checker/fallback.js'
import { FastPathChecker, isRepresentative } from './checker/fast-path.js'
import type { Process, TraceModel } from './checker/model.js'
import type { SafeChecker } from './checker/safe.js'
import type { Counts } from './counts.js'
import { Occurs } from './fast-path-coverage.js'
import type { SimHost } from './host.js'
import type { Network } from './network.js'
import { PacketFaults } from './packet-faults.js'
import { type PacketKind, PacketReader, type PacketTap } from './packet-tap.js'
import { Prng } from './prng.js'
import type { Scenario } from './scenario.js'

export interface WatchedRun {
  readonly scenario: Scenario
  readonly model: TraceModel
  readonly network: Network
  readonly counts: Counts
  readonly safe: SafeChecker
  readonly fallback: FallbackBound
  /** Called for each packet, before its datagrams are sent. */
  sends(kind: PacketKind): void
}

export class FastPathWatch {
  readonly checker: FastPathChecker
  readonly #run: WatchedRun
  readonly #reader = new PacketReader()
  readonly #faults: PacketFaults
  /** For each host, the time of its last visit. */
  readonly #passedAtMs: number[] = []

  constructor(run: WatchedRun) {
    this.#run = run
    this.checker = new FastPathChecker(run.model)
    this.#faults = new PacketFaults(new Prng(run.scenario.seed, 'packet faults'), run.counts)
    run.network.packetFaults = this.#faults
  }

  tapOf(host: SimHost): PacketTap {
    return {
      begin: (toNodeId, buf, off, len) => {
        const kind = this.#reader.read(buf, off, len)
        this.#faults.sending = kind
        this.#sends(this.#processOf(host), kind, toNodeId)
        if (kind !== undefined) this.#run.sends(kind)
      },
      end: () => {
        this.#faults.sending = undefined
      },
    }
  }

  #sends(process: Process, kind: PacketKind | undefined, toNodeId: number): void {
    const { checker } = this
    const { probe, token } = this.#reader
    checker.checkHold(process)
    if (kind === 'acknowledgement' || kind === 'safeNotice') checker.acknowledges(process, probe)
    else if (kind === 'tokenLoan') checker.lends(process, toNodeId, probe.values![1]!)
    else if (kind === 'token') {
      checker.tokenLeft(process, token.tokenSeq)
      if (isRepresentative(process) && (token.retransFlag & BORROWER_BITS) !== 0) this.#run.counts.add(Occurs.recall)
    }
  }

  /** The observer for the host's current incarnation. */
  observerOf(host: SimHost): TotemObserver {
    const { checker } = this
    const { counts, fallback, network } = this.#run
    const process = (): Process => this.#processOf(host)
    return {
      tokenAccepted: (_, token) => checker.accepted(process(), token),
      tokenSent: token => this.#passed(host, token),
      released: () => checker.released(process()),
      loanUsed: seq => {
        checker.borrows(process(), seq, host.lastInputMs === host.now)
        counts.add(isRepresentative(process()) ? Occurs.ownLoan : Occurs.loan)
      },
      numbered: (_, seq) => this.#numbered(process(), seq),
      safe: () => counts.add(checker.isVisited(process()) ? Occurs.safeByToken : Occurs.safeDirectly),
      roundStarted: id => {
        const starter = process()
        checker.roundStarted(starter, id)
        fallback.expect(starter, `round ${id} is incomplete`, 1, () => !checker.isRoundPending(starter, id))
      },
      roundCompleted: id => {
        checker.roundCompleted(process(), id)
        counts.add(this.#passedAtMs[host.index] === host.now ? Occurs.roundByToken : Occurs.roundByAnswers)
      },
      configured: ({ kind }) => {
        if (kind === 'transitional') counts.add(Occurs.roundAbandoned, checker.pendingRounds(process()))
      },
      entered: state => {
        checker.entered(process(), state)
        network.releaseWithheld(host.now, host.index)
      },
    }
  }

  #passed(host: SimHost, token: OrfToken): void {
    const { holdMs, tokenRetransmitMs, repeatsEarly } = host.configuration.totem
    // As in the C engine, an old copy of the token stops the hold timer, unless early repeats are on.
    const heldMs = repeatsEarly ? holdMs : Math.max(holdMs, tokenRetransmitMs)
    this.#passedAtMs[host.index] = host.now
    this.checker.passed(this.#processOf(host), token, heldMs / host.clock.rate)
  }

  #numbered(process: Process, seq: number): void {
    const { counts, fallback, safe, scenario } = this.#run
    this.checker.numbered(process, seq)
    if (seq === 0 && !this.checker.isVisited(process)) counts.add(Occurs.wrapInLoan)
    const ring = process.view?.ring
    if (ring === undefined || !scenario.workload.safe) return
    const count = ring.indexOf(seq) + 1
    fallback.expect(process, `message ${seq} is not safe on all members`, 2, () =>
      ring.installers.every(member => safe.countOf(member) >= count),
    )
  }

  paused(host: SimHost): void {
    this.checker.paused(this.#processOf(host))
  }

  #processOf(host: SimHost): Process {
    return this.#run.model.processes[host.process]!
  }
}

/** Returns an observer that calls `first`, and then `second`. */
export function bothObservers(first: TotemObserver, second: TotemObserver): TotemObserver {
  type Hooks = Record<string, ((...values: unknown[]) => void) | undefined>
  const both: Hooks = { ...(first as Hooks) }
  for (const [name, hook] of Object.entries(second as Hooks)) {
    const earlier = both[name]
    both[name] = (...values) => {
      earlier?.(...values)
      hook?.(...values)
    }
  }
  return both
}
