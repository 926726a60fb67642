// Watches components that the manager has not started here, whose stop has failed, and whose monitor succeeds but may
// reach the active node. In: their cleanups. Out: monitor runs, stop retries, and reports for the manager.

import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { nodeDnOf, unitDnOf } from '../manager/catalog.js'
import { backoffMs } from '../manager/fencing.js'
import { AmfManager } from '../manager/manager.js'
import { runMonitor, runToEnd } from './component-commands.js'
import type { Cleanup } from './guard-messages.js'
import { hostClock } from './host-clock.js'
import type { ManagerAccess } from './node-components.js'

/** Shorter than the usual monitor interval, because a failover waits for the result. */
const MONITOR_MS = 1000
const REPORT_AGAIN_MS = 100

export class PossibleCopies {
  readonly #nodeDn: string
  readonly #access: ManagerAccess
  readonly #isJoined: () => boolean
  /** By component. */
  readonly #watched = new Map<string, Cleanup>()
  readonly #stops = new Map<string, Promise<unknown>>()
  #isReporting = false

  constructor(node: string, access: ManagerAccess, isJoined: () => boolean) {
    this.#nodeDn = nodeDnOf(node)
    this.#access = access
    this.#isJoined = isJoined
  }

  get names(): readonly string[] {
    return [...this.#watched.keys()]
  }

  /** Resolves when the component no longer counts as a possible copy. */
  async watch(cleanup: Cleanup, reason: string): Promise<void> {
    const { component: dn, untrustedMonitor, command } = cleanup
    const isCurrent = (): boolean => this.#watched.get(dn) === cleanup
    this.#watched.set(dn, cleanup)
    this.#access.warn(`it may have a copy of ${dn}, whose monitor succeeds and whose stop has failed: ${reason}`)
    this.report()
    let failures = 0
    let retryAt = hostClock() + backoffMs(failures)
    while (isCurrent() && (await runMonitor(untrustedMonitor!)).verdict === 'running') {
      const context = AmfManager.contextOf(this.#access.manager)
      const unit = context?.catalog.units.get(unitDnOf(dn))
      if (context !== undefined && (unit?.nodeDn !== this.#nodeDn || !context.catalog.components.has(dn))) break
      if (isCurrent() && this.#isJoined() && !context!.isMaintained(unit!.groupDn) && hostClock() >= retryAt) {
        const stop = runToEnd({ ...command!, isQuiet: true })
        this.#stops.set(dn, stop)
        if ((await stop).outcome === 0) break
        retryAt = hostClock() + backoffMs(++failures)
      }
      await pause(MONITOR_MS, undefined, { ref: false })
    }
    if (isCurrent()) await this.forget(dn)
  }

  /** Resolves when no retry of the stop command runs, so that the component can start. */
  async forget(dn: string): Promise<void> {
    if (this.#watched.delete(dn)) this.report()
    await this.#stops.get(dn)
  }

  /** Call this after each change of the manager's state. */
  async report(): Promise<void> {
    const reported = this.#access.manager.state?.nodes.get(this.#nodeDn)?.copies ?? []
    if (this.#isReporting || isDeepStrictEqual(reported, this.names) || !this.#isJoined()) return
    this.#isReporting = true
    await this.#access.submit({ do: 'copies', copies: this.names }).catch(() => {})
    await pause(REPORT_AGAIN_MS, undefined, { ref: false })
    this.#isReporting = false
    this.report()
  }

  close(): void {
    this.#watched.clear()
  }
}
