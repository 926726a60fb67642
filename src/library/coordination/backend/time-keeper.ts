// Stamps a replica's commands with the service time (../state/service-time.ts), and synchronizes its clock with the
// other replicas. A newly started replica requests a clock reading from them before it sends a command. The wall clock
// is used only if no replica has a clock. In: stamps in the log, commands. Out: stamped commands, `ask` and `tell`.

import { includesMember } from '../../core/members.js'
import type { Timer, Timers } from '../../core/timers.js'
import { submitCommand, syncReplica } from '../../replication/commands.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import {
  type ConnectedMachine,
  controlCommand,
  type MachineObserver,
  stampedCommand,
  TIMED_LEVEL,
} from '../state/connections.js'
import type { ControlCommand } from '../state/control-commands.js'
import type { TimeStamp } from '../state/service-time.js'
import type { Owner } from '../state/tickets.js'
import { clock } from './clock.js'
import { ServiceClock } from './service-clock.js'

/** The maximum age of a usable clock reading. A replica whose stamp lags by more than this is sent a new reading. */
const LAG_MS = 250
const QUESTIONS_MAX = 3
/** How long to wait for a clock reading before falling back to the wall clock. */
const REPLY_MS = 2000

export class TimeKeeper implements MachineObserver {
  readonly clock: ServiceClock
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
  /** The id of the state to which the clock belongs. */
  #stateId: string | undefined
  /** When this replica first sent a stamp without a reading, and whether the state had a service time then. */
  #firstBlankAt: number | undefined
  #hadTime = false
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
  #onReading: (() => void) | undefined
  #telling: 'no' | 'yes' | 'again' = 'no'

  constructor(machine: ConnectedMachine<unknown>, driver: ReplicaDriver<unknown>, self: Owner) {
    this.clock = new ServiceClock(driver.timers)
    this.#machine = machine
    this.#driver = driver
    this.#self = self
    this.#timers = driver.timers
    machine.observers.add(this)
  }

  /** True if `stamp` may be called now. Otherwise the caller must await `settle` first. */
  get isReady(): boolean {
    // A replica is active before it has applied the entry that sets the level.
    // rule: first-call-waits-for-level
    if (this.#machine.level < TIMED_LEVEL) return this.#driver.algorithm.state === 'active' && this.#isLive
    // rule: ask-before-stamping
    return this.clock.isKnown || (this.#isLive && this.#isUnused)
  }

  /** True if the state has had no command. It must not get an `ask`, which would mark it as used. */
  get #isUnused(): boolean {
    return this.#machine.time.micros === 0 && this.#driver.algorithm.index === 0
  }

  stamp(command: Uint8Array, reading = this.clock.now() ?? 0): Uint8Array {
    if (this.#machine.level < TIMED_LEVEL) return command
    if (reading === 0 && this.#firstBlankAt === undefined) {
      this.#firstBlankAt = this.#timers.now()
      this.#hadTime = this.#machine.time.micros > 0
    }
    return stampedCommand({ reading, timeOfDay: clock(this.#timers) }, command)
  }

  /** Obtains a clock reading from the other replicas if the state is in use. Rejects with the same errors as `sync`. */
  settle(): Promise<void> {
    this.#settling ??= this.#settle().finally(() => {
      this.#settling = undefined
    })
    return this.#settling
  }

  /** Fetches the time if needed. Even an idle replica needs it to expire what other clients have written. */
  review(): void {
    // The host may have been suspended: it then loses its ring, and its monotonic clock pauses.
    if (this.#driver.algorithm.state !== 'active') this.#doubt()
    const isDue = this.#machine.level >= TIMED_LEVEL && !this.clock.isKnown && !this.#isUnused
    if (isDue && this.#driver.algorithm.state === 'active') this.settle().catch(() => {})
  }

  #doubt(): void {
    this.clock.isKnown = false
    this.#isLive = false
    this.#onReading?.()
  }

  async #settle(): Promise<void> {
    await syncReplica(this.#driver)
    this.#isLive = true
    if (this.#machine.level < TIMED_LEVEL || this.#isUnused) return
    for (let questions = 1; !this.clock.isKnown; questions++) {
      const askedAt = this.#timers.now()
      const before = this.#readings
      const corrected = this.#corrected
      this.#question = Math.max(this.#question + 1, clock(this.#timers))
      await this.#submit({ kind: 'ask', id: this.#question })
      if (corrected !== undefined && corrected === this.#corrected && this.#isLive) {
        this.clock.observe(corrected.lowerBound())
        this.#know()
        return void this.#tell()
      }
      const { micros } = this.#machine.time
      const mayGetReply = this.#isLive && this.#driver.algorithm.established.length > 1
      if (this.#readings === before && mayGetReply) await this.#nextReading()
      // The replica was interrupted, so its clock request may be stale or lost. Start again.
      if (!this.#isLive) return this.#settle()
      if (this.#readings === before && this.#hasClock) {
        this.#know()
        this.#tell()
      } else if (this.#readings === before) await this.#submit({ kind: 'estimate', micros })
      // rule: late-reading-is-repeated
      if (this.#timers.now() - askedAt <= LAG_MS || questions === QUESTIONS_MAX) this.#know()
    }
  }

  #nextReading(): Promise<void> {
    let timer: Timer | undefined
    return new Promise<void>(resolve => {
      this.#onReading = resolve
      timer = this.#timers.after(REPLY_MS, resolve).unref()
    }).then(() => timer?.cancel())
  }

  #know(): void {
    this.clock.observe(this.#machine.time.micros)
    this.clock.isKnown = true
    this.#wasKnown = true
    this.#firstBlankAt = undefined
    this.#corrected = undefined
    this.#hasClock = true
  }

  stamped(
    { reading, timeOfDay }: TimeStamp,
    from: Owner,
    control: ControlCommand | undefined,
    hasStarted: boolean,
  ): void {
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
      this.#onReading?.()
    }
    // rule: used-time-is-not-corrected
    if (reading > 0 || hasStarted) this.#corrected = undefined
    if (hasStarted && isOwn && this.#isLive) this.#started(reading === 0 ? this.#microsSince(timeOfDay) : 0)
    if (!this.clock.isKnown) this.review()
    if (this.#corrected !== undefined && control?.kind === 'ask' && !isOwn) this.#asked.push(control.id)
    if (isOwn || control?.kind === 'tell' || reading >= now - LAG_MS * 1000) return
    if (control?.kind === 'ask') this.#asked.push(control.id)
    this.#tell()
  }

  /** Returns the age of this replica's own stamp, capped by the monotonic clock in case the wall clock has jumped. */
  #microsSince(timeOfDay: number): number {
    const limitMicros = (this.#timers.now() - (this.#firstBlankAt ?? this.#timers.now())) * 1000
    return Math.min(clock(this.#timers) - timeOfDay, limitMicros)
  }

  /** Sets the clock after this replica's stamp has started the service time. The stamp may have been delayed. */
  #started(delayMicros: number): void {
    const { micros } = this.#machine.time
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
    // Discard clock readings from log entries before this replica first joined: they may come from disk, and predate a
    // stop of all nodes.
    // rule: stored-stamps-are-no-clock
    if (!this.#wasKnown && joined !== undefined && includesMember(joined, this.#self)) this.#forget()
    if (joined === undefined || includesMember(joined, this.#self)) this.#doubt()
    this.review()
  }

  #forget(): void {
    this.clock.reset()
    this.#corrected = undefined
    this.#hasClock = false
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
