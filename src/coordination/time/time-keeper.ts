// Stamps a replica's commands with the service time (./service-time.ts), and synchronizes its clock with the
// other replicas. A newly started replica requests a clock reading from them before it sends a command. The wall clocks
// are used only if no replica has a clock (downtime.ts). In: stamps in the log, commands. Out: stamped commands, and
// those of ../state-machine/control-commands.ts.
//
// A downtime is measured from the service's last write. Where it does not count, neither does the idle time before it.

import { durationText } from '../../base/duration.js'
import { ResultUnknownError } from '../../connection/core/errors.js'
import { includesMember } from '../../connection/core/members.js'
import type { Timer, Timers } from '../../connection/core/timers.js'
import { relayCommand, submitCommand, syncReplica } from '../../replication/commands.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { Owner } from '../claims/tickets.js'
import type { ConnectedMachine, MachineObserver } from '../state-machine/connections.js'
import type { ControlCommand } from '../state-machine/control-commands.js'
import { controlCommand, stampedCommand } from '../state-machine/envelope.js'
import { clock, JUMP_LIMIT_MICROS } from './clock.js'
import { agreedDowntime, clockOffsetOf } from './downtime.js'
import { ServiceClock } from './service-clock.js'
import type { TimeStamp } from './service-time.js'
import {
  LAG_MS,
  QUESTIONS_MAX,
  REPLY_MS,
  silentClocksError,
  WallClocks,
  type WallClocksOptions,
} from './wall-clocks.js'

/** How often an idle replica checks whether its wall clock has moved against the service time. */
const OFFSET_CHECK_MS = 1000
/** Measured downtimes that differ by more than this are logged. */
const WARNING_MICROS = 2_000_000
/** A reply takes as long to commit as its request, and may wait for its sender's previous one. One more is a margin. */
const REPLY_COMMITS = 3

export interface TimeKeeperOptions extends WallClocksOptions {
  readonly machine: ConnectedMachine<unknown>
  readonly warn: (message: string) => void
}

export class TimeKeeper implements MachineObserver {
  readonly clock: ServiceClock
  readonly wallClocks: WallClocks
  readonly #warn: (message: string) => void
  readonly #machine: ConnectedMachine<unknown>
  readonly #driver: ReplicaDriver<unknown>
  readonly #self: Owner
  readonly #timers: Timers
  /** True once the replica has applied the log up to a point after its own start. */
  #isLive = false
  /**
   * True once the replica has had a recent clock reading. Its clock may have paused since, but is still preferred to
   * the wall clock.
   */
  #hasClock = false
  #wasKnown = false
  /** True if this replica's own stamp has started the current epoch, so that another estimate would be no better. */
  #hasStartedEpoch = false
  /** The state, and the epoch of its time, to which the clock belongs. */
  #epoch = 0
  #stateId: string | undefined
  /** When this replica first sent a stamp without a reading, and whether the state had a service time then. */
  #firstBlankAt: number | undefined
  #hadTime = false
  #lastBlankAt = 0
  #isReporting = false
  #offsetTimer: Timer | undefined
  /**
   * A clock that includes the delay of this replica's own stamp, if that stamp started the service time but was
   * committed late. It is dropped if another replica uses the time first, because catching up would then shorten the
   * deadlines that the other replica has set.
   */
  #corrected: ServiceClock | undefined
  #settling: Promise<void> | undefined
  /** The id of this replica's last request for a clock reading, and the number of readings received so far. */
  #question = 0
  #readings = 0
  /** The ids of other replicas' clock requests that the next `tell` command answers. */
  readonly #asked: number[] = []
  #telling: 'no' | 'yes' | 'again' = 'no'

  constructor(options: TimeKeeperOptions) {
    const { machine, driver, self } = options
    this.wallClocks = new WallClocks(options)
    this.#warn = options.warn
    this.#epoch = machine.timeEpoch
    this.clock = new ServiceClock(driver.timers)
    this.#machine = machine
    this.#driver = driver
    this.#self = self
    this.#timers = driver.timers
    machine.observers.add(this).add(this.wallClocks)
  }

  /** True if `stamp` may be called now. Otherwise the caller must await `settle` first. */
  get isReady(): boolean {
    // rule: ask-before-stamping
    return this.clock.isKnown && (this.#settling === undefined || !this.#lacksReport)
  }

  /** True if the state outlasts a stop of all nodes. */
  get #needsWallClocks(): boolean {
    return this.#driver.status.isDurable
  }

  /** True if a downtime could not be measured yet, and another node is about to report its offset. */
  get #lacksReport(): boolean {
    if (this.#machine.offsets.median !== undefined) return false
    // rule: commands-wait-for-second-report
    return (
      this.wallClocks.needed > 1 &&
      this.#driver.algorithm.established.some(({ nodeId }) => nodeId !== this.#self.nodeId)
    )
  }

  /** True if the state has had no command. Only a command may cause an `ask`, which marks it as used. */
  get #isUnused(): boolean {
    return this.#machine.time.micros === 0 && this.#driver.algorithm.index === 0
  }

  /** Without a reading, the stamp may start the service time, and then adds `downtimeMicros` to it. */
  stamp(command: Uint8Array, reading = this.clock.now() ?? 0, downtimeMicros?: number): Uint8Array {
    const { time } = this.#machine
    const own = clock(this.#timers)
    if (reading > 0) {
      // rule: command-follows-clock-report
      this.#reportOffset(reading, own)
      return stampedCommand({ reading, timeOfDay: this.#medianClock(reading, own) }, command, this.#epoch)
    }
    this.#lastBlankAt = this.#timers.now()
    if (this.#firstBlankAt === undefined) {
      this.#firstBlankAt = this.#lastBlankAt
      this.#hadTime = time.micros > 0
    }
    const timeOfDay = time.timeOfDay + (downtimeMicros ?? (time.micros === 0 ? own : 0))
    return stampedCommand({ reading, timeOfDay }, command)
  }

  /** The median of the wall clocks at that service time. In doubt it is too high, which shortens a later downtime. */
  #medianClock(reading: number, own: number): number {
    const { offsets, time } = this.#machine
    // Otherwise, if 3 is behind and writes last before a backup, the restore would add its error.
    // rule: stamps-carry-median-clock
    if (offsets.median !== undefined) return Math.max(0, reading + offsets.median)
    return this.wallClocks.needed === 1 ? own : Math.max(own, reading + time.timeOfDay - time.micros)
  }

  /** Records the offset of this node's wall clock in the log, unless the log has it. */
  #reportOffset(reading: number, own: number): void {
    const offset = this.#machine.offsets.of(this.#self.nodeId)
    if (offset !== undefined && Math.abs(own - reading - offset) <= LAG_MS * 1000) return
    if (this.#isReporting || !this.clock.isKnown) return
    this.#isReporting = true
    const done = (): void => {
      this.#isReporting = false
    }
    relayCommand(this.#driver, this.stamp(controlCommand({ kind: 'ask', id: own }), reading)).then(done, done)
  }

  #watchOffset(): void {
    this.#offsetTimer?.cancel()
    const reading = this.clock.now()
    if (reading === undefined || this.#driver.isClosed) return
    this.#reportOffset(reading, clock(this.#timers))
    // rule: idle-replica-reports-clock
    this.#offsetTimer = this.#timers.after(OFFSET_CHECK_MS, () => this.#watchOffset()).unref()
  }

  /** Obtains a clock reading from the other replicas, or starts the time. Rejects with the same errors as `sync`. */
  settle(): Promise<void> {
    // A state transfer drops the results of pending commands, which a new attempt does not need.
    const attempt = (): Promise<void> =>
      this.#settle().catch(error =>
        error instanceof ResultUnknownError && error.applied === 'yes' ? attempt() : Promise.reject(error),
      )
    this.#settling ??= attempt().finally(() => {
      this.#settling = undefined
    })
    return this.#settling
  }

  /** Fetches the time if needed. Even an idle replica needs it to expire what other clients have written. */
  review(): void {
    // The host may have been suspended: it then loses its ring, and its monotonic clock pauses.
    if (this.#driver.algorithm.state !== 'active') this.#doubt()
    const isDue = !this.clock.isKnown && !this.#isUnused
    if (isDue && this.#driver.algorithm.state === 'active') this.settle().catch(() => {})
  }

  #doubt(): void {
    this.clock.isKnown = false
    this.#isLive = false
    this.wallClocks.review()
  }

  async #settle(): Promise<void> {
    await syncReplica(this.#driver)
    this.#isLive = true
    let unansweredEpoch: number | undefined
    const isTrusted = (): boolean => {
      const { timeEpoch } = this.#machine
      // If the first commit of a new cluster is slow, no replica knows the time. The first call would then wait for a
      // second poll of the wall clocks.
      // rule: own-start-is-trusted
      if (this.#hasStartedEpoch) return true
      // Stamps that this replica has merely observed may be stale. An estimate starts an epoch, so that the time does
      // not jump when a replica with a running clock returns.
      // rule: observed-stamps-are-no-clock
      return this.#wasKnown || (unansweredEpoch ?? timeEpoch) !== timeEpoch
    }
    for (let questions = 1; !this.clock.isKnown; questions++) {
      if (!this.#machine.time.isRunning && (!this.#isUnused || this.#needsWallClocks)) await this.#estimate()
      if (!this.#isLive) return this.#settle()
      if (this.clock.isKnown) break
      const askedAt = this.#timers.now()
      const before = this.#readings
      const corrected = this.#corrected
      this.#question = Math.max(this.#question + 1, clock(this.#timers))
      await this.#submit({ kind: 'ask', id: this.#question })
      if (corrected !== undefined && corrected === this.#corrected && this.#isLive) {
        this.clock.observe(corrected.lowerBound())
        this.#know()
        this.#tell()
        break
      }
      const mayGetReply = this.#isLive && this.#driver.algorithm.established.length > 1
      // A reply to a late request would be repeated anyway. The delay may also have been a block of this process, and
      // must not lengthen the wait below beyond the timeout of the calls.
      if (mayGetReply && questions === 1 && this.#timers.now() - askedAt > REPLY_MS) continue
      const isOver = (): boolean => this.#readings > before || !mayGetReply || !this.#isLive
      // rule: reply-waits-on-slow-ring
      const replyMs = Math.max(REPLY_MS, REPLY_COMMITS * (this.#timers.now() - askedAt))
      await this.wallClocks.until(isOver, replyMs / 2)
      // Other replicas may be about to trust clocks that have started later than this one.
      // rule: unanswered-replicas-share-clocks
      if (!isOver() && isTrusted()) this.#tell()
      await this.wallClocks.until(isOver, replyMs / 2)
      // The replica was interrupted, so its clock request may be stale or lost. Start again.
      if (!this.#isLive) return this.#settle()
      if (this.#readings === before) unansweredEpoch ??= this.#machine.timeEpoch
      if (this.#readings === before && this.#hasClock && isTrusted()) {
        this.#know()
        this.#tell()
      } else if (this.#readings === before) {
        await this.#estimate()
        continue
      }
      // If this process was blocked for 10 s before it read the reply, it would be 10 s behind from then on.
      // rule: late-reading-is-repeated
      if (this.#timers.now() - askedAt <= LAG_MS || questions >= QUESTIONS_MAX) this.#know()
    }
    await this.wallClocks.until(() => !this.#lacksReport || !this.clock.isKnown, REPLY_MS)
    if (!this.clock.isKnown) return this.#settle()
  }

  /** Continues the service time from the wall clocks, unless another replica sets it first. */
  async #estimate(): Promise<void> {
    const machine = this.#machine
    const { time } = machine
    const isObsolete = (): boolean => machine.time !== time || !this.#isLive
    const poll = await this.wallClocks.poll({ offsetOf: nodeId => clockOffsetOf(machine, nodeId), isObsolete })
    if (isObsolete()) return
    const measured = [...poll.readings.values()].map(reading => reading - time.micros)
    const agreed = agreedDowntime(measured, this.wallClocks.needed)
    // Otherwise 3 could restart with a wrong clock while 1 and 2 are busy, and decide the downtime alone.
    // rule: silent-clocks-refuse-calls
    if (agreed === undefined && !poll.hasReply && poll.silent.length > 0) throw silentClocksError(poll)
    const isTooLong = agreed !== undefined && Math.max(time.micros, time.timeOfDay) + agreed > JUMP_LIMIT_MICROS
    const downtime = isTooLong && time.micros > 0 ? 0 : agreed
    const isDoubtful = downtime === undefined || measured.some(each => Math.abs(each - downtime) > WARNING_MICROS)
    if (isDoubtful && time.micros > 0) {
      const list = [...poll.readings].map(
        ([nodeId, reading]) => `node ${nodeId}: ${durationText((reading - time.micros) / 1000)}`,
      )
      const isBack = measured.every(each => each < -WARNING_MICROS)
      const fault = isTooLong ? 'are too far ahead' : isBack ? 'have gone back' : 'disagree'
      const cause = downtime === undefined ? 'no second wall clock confirms a longer time' : `the wall clocks ${fault}`
      this.#warn(
        `The replicas '${this.#driver.name}' count ${durationText((downtime ?? 0) / 1000)} since their last command, and deadlines ` +
          `may be late: ${cause}${list.length > 0 ? ` (${list.join(', ')})` : ''}.`,
      )
    }
    const command = controlCommand({ kind: 'estimate', micros: time.micros })
    await submitCommand(this.#driver, this.stamp(command, 0, downtime))
  }

  /** A running clock is better than the wall clocks, so it answers a poll while the service time is stopped. */
  wallClockRead(_timeOfDay: number, _from: Owner, isPoll: boolean): void {
    if (isPoll && this.#wasKnown && !this.#machine.time.isRunning) this.#tell()
  }

  #know(): void {
    this.clock.observe(this.#machine.time.micros)
    this.clock.isKnown = true
    this.#wasKnown = true
    this.#firstBlankAt = undefined
    this.#corrected = undefined
    this.#hasClock = true
    // Let the state machine finish its current command first.
    queueMicrotask(() => this.#watchOffset())
  }

  stamped(
    { reading, timeOfDay }: TimeStamp,
    from: Owner,
    control: ControlCommand | undefined,
    hasStarted: boolean,
  ): void {
    this.#followEpoch()
    // Answer clock requests only if this replica has known the service time: a stamp that it merely observed may be
    // stale.
    const now = this.#hasClock && this.#wasKnown ? this.clock.lowerBound() : 0
    const isOwn = from.nodeId === this.#self.nodeId && from.pid === this.#self.pid
    if (reading > 0 || hasStarted) {
      this.clock.observe(this.#machine.time.micros)
      this.#hasClock ||= this.#driver.algorithm.state === 'active'
    }
    // Count only a reply to this replica's request, or the stamp that starts the clock. Any other stamp may have been
    // delayed for seconds without a majority.
    if ((control?.kind === 'tell' && !isOwn && control.ids.includes(this.#question)) || hasStarted) {
      this.#readings++
    }
    // rule: used-time-is-not-corrected
    if (reading > 0 || hasStarted) this.#corrected = undefined
    if (hasStarted && isOwn && this.#isLive) this.#started(reading === 0 ? this.#microsSince(timeOfDay) : 0)
    if (!this.clock.isKnown) this.review()
    this.wallClocks.review()
    if (this.#corrected !== undefined && control?.kind === 'ask' && !isOwn) this.#asked.push(control.id)
    if (isOwn || control?.kind === 'tell' || reading >= now - LAG_MS * 1000) return
    if (control?.kind === 'ask') this.#asked.push(control.id)
    this.#tell()
  }

  /** Returns the age of this replica's own stamp, capped by the monotonic clock in case the wall clock has jumped. */
  #microsSince(timeOfDay: number): number {
    if (this.#hadTime) return (this.#timers.now() - this.#lastBlankAt) * 1000
    const limitMicros = (this.#timers.now() - (this.#firstBlankAt ?? this.#timers.now())) * 1000
    return Math.max(0, Math.min(clock(this.#timers) - timeOfDay, limitMicros))
  }

  /** Sets the clock after this replica's stamp has started the service time. The stamp may have been delayed. */
  #started(delayMicros: number): void {
    const { micros } = this.#machine.time
    this.#hasStartedEpoch = true
    if (delayMicros <= LAG_MS * 1000) {
      this.clock.observe(micros + delayMicros)
      this.#know()
      return
    }
    // Do not correct the very first start of the service time: no earlier deadline needs the downtime counted, and
    // commands sent meanwhile may have set new ones.
    // rule: first-start-is-not-corrected
    if (!this.#hadTime) return
    this.#corrected = new ServiceClock(this.#timers)
    this.#corrected.observe(micros + delayMicros)
  }

  membersChanged(joined: readonly Owner[] | undefined): void {
    const { stateId } = this.#driver.status
    // A state that has won a merge has its own service time.
    if (joined === undefined && stateId !== this.#stateId) this.#forget()
    this.#stateId = stateId
    this.#followEpoch()
    // Discard clock readings from log entries before this replica first joined: they may come from disk, and predate a
    // stop of all nodes.
    // rule: stored-stamps-are-no-clock
    if (!this.#wasKnown && joined !== undefined && includesMember(joined, this.#self)) this.#forget()
    if (joined === undefined || includesMember(joined, this.#self)) this.#doubt()
    this.review()
  }

  #followEpoch(): void {
    // Suppose that 1 and 2 count too little downtime, and set a TTL. If 3 has kept running and returns, its clock would
    // make the time jump past that deadline.
    // rule: new-epoch-resets-clock
    if (this.#epoch !== this.#machine.timeEpoch) this.#forget()
    this.#epoch = this.#machine.timeEpoch
  }

  #forget(): void {
    this.clock.reset()
    this.#corrected = undefined
    this.#hasClock = false
    this.#hasStartedEpoch = false
  }

  async #tell(): Promise<void> {
    const isRunning = this.#telling !== 'no'
    this.#telling = 'again'
    if (isRunning) return
    // Let the state machine finish its current command first.
    await Promise.resolve()
    while (this.#telling === 'again' && this.#hasClock) {
      this.#telling = 'yes' as 'yes' | 'again'
      await this.#submit({ kind: 'tell', ids: this.#asked.splice(0) }).catch(() => {})
    }
    this.#telling = 'no'
  }

  #submit(command: ControlCommand): Promise<unknown> {
    const reading = command.kind === 'tell' ? this.clock.lowerBound() : undefined
    return submitCommand(this.#driver, this.stamp(controlCommand(command), reading))
  }
}
