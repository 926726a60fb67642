// The manual's assumptions, as restrictions on the faults that are generated. In: an event or the outcome of a command,
// at the moment of its injection. Out: whether it happens, waits or is withheld, and a note for each restriction. It
// never sees a start or a verdict. Assumption 5 needs no restriction: no simulated fence agent or administrator lies.

import { hasKey, MONITOR_INTERVAL_MS, MONITOR_TIMEOUT_MS } from './component-types.js'
import type { EventName } from './events.js'
import type { Host } from './host.js'
import { RING_CHANGE_MS } from './ordered-log.js'
import type { Outcome } from './outcomes.js'
import type { Copy, Resource } from './workload.js'
import type { World } from './world.js'

/** The time to commit a finding, and to execute a start that was ordered before it. */
export const REPORT_MS = 150
/** A fixed time, and no wait for the report, so that an agent that omits a probe fails the case. */
const PROBE_MS = MONITOR_INTERVAL_MS + MONITOR_TIMEOUT_MS + REPORT_MS
const AGENT_RESTART_MS = 1000

type Reason = `assumption ${1 | 2 | 3 | 4}`
export type Restriction =
  `${Reason}: ${'event skipped' | 'event delayed' | 'guard restored' | 'stop works' | 'monitor works'}`

/** The time in which a monitor must see what was done by hand. */
interface Discovery {
  readonly reason: Reason
  readonly endsAt: number
  /** These events include a probe, so they need not wait. */
  readonly probing: readonly string[]
}

export class Assumptions {
  /** The events after the current one. */
  upcoming: readonly EventName[] = []
  readonly #world: World
  #discovery: Discovery | undefined
  /** The copies whose failed cleanup has been reported. No lease covers them, so their stops may keep failing. */
  readonly #stuck = new Set<Copy>()
  /** The copies that have survived a successful stop which counts as evidence. */
  readonly #survivors = new Set<Copy>()
  /** The hosts on which a required probe precedes the next start. */
  readonly #probed = new Set<Host>()

  constructor(world: World) {
    this.#world = world
  }

  #note(restriction: Restriction): void {
    this.#world.tell?.(`== ${restriction}`)
    this.#world.checker.note(restriction)
  }

  #skip(reason: Reason): false {
    this.#note(`${reason}: event skipped`)
    return false
  }

  #discover(reason: Reason, withinMs: number, probing: readonly string[] = []): true {
    this.#discovery = { reason, endsAt: this.#world.scheduler.now + withinMs, probing }
    return true
  }

  get #pending(): Discovery | undefined {
    return this.#world.scheduler.now < (this.#discovery?.endsAt ?? 0) ? this.#discovery : undefined
  }

  get #reliesOnLease(): boolean {
    const { fencing, quorum } = this.#world.site
    return (fencing === 'none' || fencing === 'undeclared') && !this.#world.needsConfirmation && quorum !== 'split'
  }

  /** True if no start is due without a further fault. */
  get #isSteady(): boolean {
    const { active, state, maintenance } = this.#world
    if (active === undefined || state.next !== undefined || maintenance !== undefined) return false
    return this.#world.canReport(active) && !active.isLeaving && !active.workload.isEngineDead
  }

  /** `needsRest`: the assumption that the event would break during the reaction to an earlier one. */
  async beforeEvent(event: EventName, needsRest?: 2 | 4): Promise<void> {
    const { scheduler } = this.#world
    const pending = this.#pending
    if (pending !== undefined && !pending.probing.includes(event)) {
      this.#note(`${pending.reason}: event delayed`)
      await scheduler.sleep(pending.endsAt - scheduler.now)
    }
    if (needsRest === undefined) return
    const dueAt = scheduler.now
    await this.#world.settle()
    if (scheduler.now > dueAt) this.#note(`assumption ${needsRest}: event delayed`)
  }

  /** Without fencing, a host loses its agent and its guard together only briefly. */
  async afterEvent(): Promise<void> {
    const { hosts, scheduler } = this.#world
    for (const host of this.#reliesOnLease ? hosts : []) {
      const isWatched = host.daemon?.isBlocked === false || host.guards.some(guard => !guard.isBlocked)
      const needsGuard = [...host.workload.copies].some(([name, copy]) => name !== 'address' && copy.origin !== 'hand')
      if (isWatched || !needsGuard) continue
      this.#note('assumption 1: guard restored')
      await scheduler.sleep(AGENT_RESTART_MS)
      const { isPartitioned, guards } = host
      for (const guard of guards) scheduler.unblock(guard, true)
      if (guards.length === 0) host.restore()
      if (isPartitioned) host.partition()
      await scheduler.sleep(AGENT_RESTART_MS)
    }
  }

  /** A copy is started by hand only where a probe is due before the next start. */
  allowsCopy(host: Host, resource: Resource = host.workload.main): boolean {
    const world = this.#world
    this.#probed.delete(host)
    if (world.type.isUnprobed || world.isSplit) return this.#skip('assumption 2')
    if (world.presenceOn(host, resource) === undefined) {
      const isAdded = `${this.upcoming}` === 'all-nodes' && world.canReport(host) && this.#isSteady
      return isAdded && resource === 'address' ? true : this.#skip('assumption 2')
    }
    if (world.maintenance === 'on') {
      this.#probed.add(host)
      return true
    }
    const isWatched = world.canReport(host) && world.hasJoined(host) && !host.isLeaving
    const isStartPaused = world.hosts.some(
      each => world.presenceOn(each) === 'instantiating' && each.resumesAt > world.scheduler.now + PROBE_MS,
    )
    if (!isWatched || !(this.#isSteady || world.isLocked || isStartPaused)) return this.#skip('assumption 2')
    // Addresses are watched all the time, so `unlock` does not probe them.
    const isUnlockProbed = world.isLocked && resource === 'server'
    if (isUnlockProbed && this.upcoming.every(event => event === 'resume')) this.#probed.add(host)
    return this.#discover('assumption 2', PROBE_MS, [`leave-${host.name}`, ...(isUnlockProbed ? ['resume'] : [])])
  }

  /** The new agent probes before it joins, but its report must wait for the ring. */
  allowsCopyAtBoot(host: Host): boolean {
    const world = this.#world
    const hasPeer = world.hosts.some(each => each !== host && world.canReport(each))
    const isCalm = this.#isSteady || world.isLocked || world.maintenance === 'on'
    if (world.type.isUnprobed || !hasPeer || !isCalm || world.presenceOn(host) === undefined)
      return this.#skip('assumption 2')
    this.#probed.add(host)
    return this.#discover('assumption 2', RING_CHANGE_MS + PROBE_MS)
  }

  /** The load of a new address waits for the checks of the nodes that have joined. */
  allowsTakenAddress(host: Host): boolean {
    const world = this.#world
    const isWatched = world.canReport(host) && world.hasJoined(host) && world.presenceOn(host) !== undefined
    return isWatched && this.#isSteady ? this.#discover('assumption 2', PROBE_MS) : this.#skip('assumption 2')
  }

  /** In maintenance mode. Nothing could find or stop the replacement of a foreground program. */
  allowsReplacement(): boolean {
    const { type } = this.#world
    return type.isUnprobed && hasKey(type, 'run') ? this.#skip('assumption 2') : true
  }

  /** A workload outlives its tracked processes only if one run of the monitor then sees it. */
  allowsEscape(host: Host): boolean {
    if (this.#world.maintenance === 'on') return true
    const isWatched = this.#isSteady && this.#world.active === host
    return isWatched ? this.#discover('assumption 4', PROBE_MS) : this.#skip('assumption 4')
  }

  committed(sender: Host, isInconclusive: boolean): void {
    for (const host of this.#world.hosts) {
      const { copy } = host.workload
      if (copy === undefined) continue
      const presence = this.#world.presenceOn(host)
      if (presence === 'termination_failed' || (host === sender && isInconclusive)) this.#stuck.add(copy)
      else if (presence === 'instantiated') this.#stuck.delete(copy)
    }
  }

  /** A node that can commit until its agent exits is not lost, so it must report what it leaves running. */
  shutDown(host: Host): void {
    const { copy } = host.workload
    if (copy !== undefined && this.#world.canReport(host)) this.#stuck.add(copy)
  }

  /** The outcome that the stop command has, instead of `wanted`. */
  stop(host: Host, wanted: Outcome | 'ignored'): Outcome | 'ignored' {
    const { copy } = host.workload
    // Signals end a tracked workload, whatever its commands do.
    if (wanted === 'ok' || copy === undefined || copy.isTracked) return wanted
    const isLie = wanted === 'early' || wanted === 'ignored'
    // The stop of an escaped workload counts only after a healthy monitor, so assumption 3 is not needed otherwise.
    const isMisleading = isLie && !(copy.isEscaped && !copy.wasHealthy)
    const reason = this.#againstFailedStop(host, copy, isMisleading)
    if (reason !== undefined) this.#note(`${reason}: stop works`)
    else if (isMisleading) this.#survivors.add(copy)
    return reason === undefined ? wanted : 'ok'
  }

  #againstFailedStop(host: Host, copy: Copy, isMisleading: boolean): Reason | undefined {
    const world = this.#world
    const isLost = !host.isConnected || !world.canReport(host) || !world.hasJoined(host)
    if (this.#reliesOnLease && isLost && copy.origin !== 'hand' && !this.#stuck.has(copy)) return 'assumption 1'
    return isMisleading && world.type.isUnprobed ? 'assumption 3' : undefined
  }

  /** The outcome that the monitor has, instead of `wanted`. */
  monitor(host: Host, wanted: Outcome): Outcome {
    const { copy } = host.workload
    const reason = wanted === 'ok' || copy === undefined ? undefined : this.#againstFailedMonitor(host, copy, wanted)
    if (reason === undefined) return wanted
    this.#note(`${reason}: monitor works`)
    // The fault is only postponed, so the history must not end yet.
    if (this.#pending !== undefined) this.#world.progress()
    return 'ok'
  }

  #againstFailedMonitor(host: Host, copy: Copy, wanted: Outcome): Reason | undefined {
    const { type } = this.#world
    const isAmbiguous = wanted === 'fail' && type.stoppedCode === undefined
    if (this.#survivors.has(copy) && (isAmbiguous || type.monitor === 'built-in')) return 'assumption 3'
    if (copy.origin === 'hand') return this.#wouldHide(host, copy, wanted) ? 'assumption 2' : undefined
    if (isAmbiguous && copy.companion?.isAlive === false && !copy.isEscaped && !copy.isAnnounced) return 'assumption 4'
    // A failure on the active node would lead to a start.
    return this.#pending?.reason
  }

  #wouldHide(host: Host, copy: Copy, wanted: Outcome): boolean {
    const { type } = this.#world
    if (copy.finding === 'confirmed') return false
    if (copy.finding === 'reported') return wanted === 'fail'
    const needsCode = type.monitor === 'built-in' || (type.stoppedCode !== undefined && copy.isPermitted)
    return !(this.#probed.has(host) && (wanted === 'hang' || (wanted === 'fail' && needsCode)))
  }
}
