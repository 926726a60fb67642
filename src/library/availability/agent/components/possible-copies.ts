// Watches components that the manager has not started here, whose stop has failed, and whose monitor succeeds but may
// reach the active node. In: their cleanups. Out: monitor runs, stop retries, and reports for the manager.

import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { backoffMs } from '../../manager/fencing.js'
import { AmfManager } from '../../manager/manager.js'
import { nodeDnOf, unitDnOf } from '../../manager/model/catalog.js'
import { awaitedOf, awaitsProbeReport, probeIdOf, runsNowhere } from '../../manager/model/model-probes.js'
import { COPY_REMEDY } from '../../manager/possible-copies.js'
import type { Cleanup, MonitorCommand } from '../guard/guard-messages.js'
import { hostClock } from '../processes/host-clock.js'
import { runMonitor, runToEnd } from './component-commands.js'
import type { ManagerAccess } from './node-components.js'

/** Shorter than the usual monitor interval, because a failover waits for the result. */
const MONITOR_MS = 1000
/** A copy that is busy fails its monitor too, so only this many failures in a row count as stopped. */
const STOPPED_RESULTS = 3
const REPORT_AGAIN_MS = 100

export class PossibleCopies {
  readonly #nodeDn: string
  readonly #access: ManagerAccess
  readonly #isJoined: () => boolean
  /** By component. */
  readonly #watched = new Map<string, Cleanup>()
  readonly #stops = new Map<string, Promise<unknown>>()
  readonly #monitorMs: number
  #isReporting = false
  /** Identifies the last probe, once the stop commands of the components that it has found have run. */
  probeId: string | undefined
  /** By component: the plain monitors that have succeeded in their last probe. */
  readonly found = new Map<string, MonitorCommand>()

  constructor(node: string, access: ManagerAccess, isJoined: () => boolean, monitorMs = MONITOR_MS) {
    this.#monitorMs = monitorMs
    this.#nodeDn = nodeDnOf(node)
    this.#access = access
    this.#isJoined = isJoined
  }

  get names(): readonly string[] {
    return [...this.#watched.keys()]
  }

  /** Resolves when the component no longer counts as a possible copy. */
  watch(cleanup: Cleanup, reason: string): Promise<void> {
    this.#access.warn(
      `it may have a copy of ${cleanup.component}, whose monitor has succeeded and whose stop has failed: ${reason}. ${COPY_REMEDY}`,
    )
    return this.#follow(cleanup)
  }

  /** Continues to watch a possible copy with the commands of the current model. */
  update(dn: string, commands: Pick<Cleanup, 'command' | 'untrustedMonitor'>): void {
    const cleanup = this.#watched.get(dn)
    if (cleanup !== undefined) this.#follow({ ...cleanup, ...commands })
  }

  async #follow(cleanup: Cleanup): Promise<void> {
    const { component: dn, untrustedMonitor, command } = cleanup
    const isCurrent = (): boolean => this.#watched.get(dn) === cleanup
    this.#watched.set(dn, cleanup)
    this.report()
    let failures = 0
    let retryAt = hostClock() + backoffMs(failures)
    let stoppedResults = 0
    let mayBeRemote = this.#runsElsewhere(dn)
    await this.#stops.get(dn)
    while (isCurrent()) {
      const ranElsewhere = this.#runsElsewhere(dn)
      const { verdict } = await runMonitor(untrustedMonitor!)
      if (verdict === 'running') mayBeRemote = ranElsewhere || this.#runsElsewhere(dn)
      // The monitor succeeded only while the active component ran. A request to its address may now hang for ever.
      else if (mayBeRemote && !this.#runsElsewhere(dn)) break
      stoppedResults = verdict === 'stopped' ? stoppedResults + 1 : 0
      if (stoppedResults === STOPPED_RESULTS) break
      const context = AmfManager.contextOf(this.#access.manager)
      const unit = context?.catalog.units.get(unitDnOf(dn))
      if (context !== undefined && (unit?.nodeDn !== this.#nodeDn || !context.catalog.components.has(dn))) break
      if (isCurrent() && this.#isJoined() && !context!.isMaintained(unit!.groupDn) && hostClock() >= retryAt) {
        const stop = runToEnd({ ...command!, isQuiet: true })
        this.#stops.set(dn, stop)
        if ((await stop).outcome === 0) break
        retryAt = hostClock() + backoffMs(++failures)
      }
      await pause(this.#monitorMs, undefined, { ref: false })
    }
    if (isCurrent()) await this.forget(dn)
  }

  #runsElsewhere(dn: string): boolean {
    const context = AmfManager.contextOf(this.#access.manager)
    return context !== undefined && !runsNowhere(context, dn)
  }

  /** Resolves when no retry of the stop command runs, so that the component can start. */
  async forget(dn: string): Promise<void> {
    if (this.#watched.delete(dn)) this.report()
    await this.#stops.get(dn)
  }

  /** Call this after each change of the manager's state. */
  async report(): Promise<void> {
    const { state } = this.#access.manager
    const node = state?.nodes.get(this.#nodeDn)
    if (state === undefined || node === undefined || this.#isReporting || !this.#isJoined()) return
    const probed = probeIdOf(state)
    const isProbeDue = probed === this.probeId && awaitsProbeReport(state, node)
    if (!isProbeDue && isDeepStrictEqual(node.copies ?? [], this.names)) return
    this.#isReporting = true
    const lingering = isProbeDue ? await this.#stillRunning(awaitedOf(node)) : []
    await this.#access
      .submit({ do: 'copies', copies: this.names, ...(isProbeDue && { probed, lingering }) })
      .catch(() => {})
    await pause(lingering.length > 0 ? this.#monitorMs : REPORT_AGAIN_MS, undefined, { ref: false })
    this.#isReporting = false
    this.report()
  }

  /** A stop command may only send a signal, and the guard does not know the processes of a copy. */
  async #stillRunning(names: readonly string[]): Promise<readonly string[]> {
    const results = names.map(async dn => {
      const monitor = this.found.get(dn)
      return monitor === undefined || (await runMonitor(monitor)).verdict === 'stopped' ? [] : dn
    })
    return (await Promise.all(results)).flat()
  }

  close(): void {
    this.#watched.clear()
    this.probeId = undefined
  }
}
