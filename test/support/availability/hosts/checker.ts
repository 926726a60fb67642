// Checks each start, each signal and each reset against what really runs. Every start beside a copy on another node
// fails the case. Must not know the manual's assumptions, which restrict the faults instead (assumptions.ts).

import type { Restriction } from './assumptions.js'
import { LONG_TIMEOUT_MS } from './component-types.js'
import type { Exception } from './exceptions.js'
import type { Host } from './host.js'
import type { Copy, Resource } from './workload.js'
import type { World } from './world.js'

/** A wait for an exit may end this much before its deadline. */
const POLL_MS = 20
const REJOIN_MS = 1000

export type Note =
  | Restriction
  | Exception
  /** The service was active before the faults ended. */
  | 'up during the faults'
  | `advised ${string}`
  | 'fenced'
  | 'stop notice'
  | 'start over a local copy'
  | 'reported copy'
  | 'stop on a standby'
  | 'deleted address refreshed'

export class Checker {
  /** What has happened in this case and how often, for the campaign's totals. */
  readonly notes = new Map<Note, number>()
  readonly #world: World

  constructor(world: World) {
    this.#world = world
  }

  note(note: Note): void {
    this.notes.set(note, (this.notes.get(note) ?? 0) + 1)
  }

  starting(host: Host, resource: Resource): void {
    for (const other of this.#world.hosts) {
      const copy = other.workload.copies.get(resource)
      if (other === host || copy === undefined) continue
      this.#world.fail(
        `two actives: ${host.name} starts the ${resource} beside the copy (${copy.origin}) on ${other.name}`,
      )
    }
  }

  stopping(host: Host): void {
    if ((this.#world.active ?? host) !== host) this.note('stop on a standby')
  }

  /** Many servers take a second SIGTERM as the order to exit without saving their data. */
  terminating(host: Host, copy: Copy): void {
    if (copy.hasSigterm) this.#world.fail(`abrupt stop: a second SIGTERM on ${host.name}`)
    copy.hasSigterm = true
    copy.sigtermAt = this.#world.scheduler.now
  }

  /** A copy that would obey must be asked to exit first. Only a possible takeover may cut its time short. */
  killed(host: Host, copy: Copy): void {
    const isLate = !this.isAnswering(host) && (copy.hasSigterm || this.#world.site.fencing === 'watchdog')
    if (copy.health !== 'ok' || copy.hasSurvivedStop || copy.hasUnknownLease || isLate) return
    if (this.#world.type.ignoresSigterm && copy.hasSigterm && this.#hasHadItsTime(copy)) return
    this.#world.fail(`abrupt stop: SIGKILL on ${host.name} ${copy.hasSigterm ? 'right after' : 'without'} SIGTERM`)
  }

  /** A node that has just returned may still be past its lease. */
  #hasHadItsTime({ sigtermAt }: Copy): boolean {
    const { scheduler, log } = this.#world
    return scheduler.now >= sigtermAt + LONG_TIMEOUT_MS - POLL_MS || scheduler.now < log.regroupedAt + REJOIN_MS
  }

  isAnswering(host: Host): boolean {
    return !this.#world.isSplit && host.isConnected && this.#world.hasJoined(host)
  }

  /** `wasAnswering`: when the fence agent started. A node that returns later cannot stop it. */
  fencing(host: Host, wasAnswering = true): void {
    const { type } = this.#world
    this.note('fenced')
    const isAnswering = wasAnswering && this.isAnswering(host)
    if (isAnswering && type.monitor !== 'built-in' && !host.workload.wasStarted)
      this.#world.fail(`needless fence: the standby ${host.name} answers, and has only a plain monitor`)
  }

  /** A fence agent starts, or a watchdog fires. Where both sides can be quorate, any lost node may be active. */
  resetting(host: Host): void {
    const { type, site, state, active, isLocked, maintenance } = this.#world
    if (site.quorum === 'split' || maintenance !== undefined) return
    const isStandby = [...state.components].every(
      ([dn, { presence }]) =>
        !dn.includes(`-${host.name},`) || /^(uninstantiated|instantiation_failed)$/.test(presence),
    )
    const isSuspicion = type.monitor !== 'built-in' && !host.workload.hadCertainCopy
    if (isStandby && isSuspicion && (active !== undefined || isLocked))
      this.#world.fail(`needless fence: the standby ${host.name} is only suspected, and no start waits`)
  }
}
