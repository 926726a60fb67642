// What an agent knows of the components that the manager has not started on its node. In: the results of probes and
// stops. Out: a report whenever the manager's records differ.

import { encodeObservation } from '../../manager/copies/evidence-codec.js'
import { isReportable, probeIdOf } from '../../manager/copies/probe-rounds.js'
import type { CopyReport } from '../../manager/copies/records.js'
import { reliesOnTracking } from '../../manager/copies/run-state.js'
import { AmfManager } from '../../manager/manager.js'
import type { Observation } from '../../manager/state.js'
import type { Host } from '../host/host.js'
import { observationOf, strayCopyOf, trackingOf } from '../state/views.js'
import type { ComponentStates } from './component-states.js'
import type { ManagerAccess } from './node-components.js'
import type { UnstoppableCopies } from './unstoppable-copies.js'

const REPORT_AGAIN_MS = 100

export interface ProbeRound {
  /** The result of `probeIdOf` before the probe. */
  readonly id: string
  /** The components whose probe this node has not accepted. */
  readonly unprobed: readonly string[]
}

export class Findings {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #access: ManagerAccess
  readonly #states: ComponentStates
  readonly #unstoppable: UnstoppableCopies
  #isReporting = false
  /** Identifies the last probe, once the stop commands of the components that it has found have run. */
  round: ProbeRound | undefined

  constructor(
    host: Host,
    nodeDn: string,
    access: ManagerAccess,
    states: ComponentStates,
    unstoppable: UnstoppableCopies,
  ) {
    this.#host = host
    this.#nodeDn = nodeDn
    this.#access = access
    this.#states = states
    this.#unstoppable = unstoppable
    unstoppable.onChange = () => this.report()
    // Other changes can wait for the next command, such as the answer to a stop, for which a takeover waits.
    states.onChange = state => {
      if (strayCopyOf(state) !== undefined || trackingOf(state) !== undefined) this.report()
    }
  }

  of(dn: string): Observation | undefined {
    return observationOf(this.#states.of(dn))
  }

  /** The findings as a command reports them. */
  get observed(): CopyReport['observed'] {
    const { manager } = this.#access
    const known = [...this.#states.all.keys()].flatMap(dn => {
      const [component, observation] = [manager.catalog?.components.get(dn), this.of(dn)]
      const reported = observation && encodeObservation(observation)
      return component && reported && isReportable(manager.catalog!, component, reported)
        ? [[dn, reported] as const]
        : []
    })
    return Object.fromEntries(known)
  }

  /** A foreground program is always tracked, and only a plain monitor relies on that. */
  get #tracking(): Pick<CopyReport, 'tracking'> {
    const entries = [...this.#states.all].flatMap(([dn, state]) => {
      const [component, tracking] = [this.#access.manager.componentOf(dn), trackingOf(state)]
      const isScript = component?.commands.terminate !== undefined && component.monitor !== undefined
      return tracking !== undefined && isScript && reliesOnTracking(component) ? [[dn, tracking] as const] : []
    })
    return entries.length > 0 ? { tracking: Object.fromEntries(entries) } : {}
  }

  /** Call this after each change of the manager's state. */
  async report(): Promise<void> {
    const context = AmfManager.contextOf(this.#access.manager)
    if (context === undefined || this.#isReporting || !this.#access.mayReport) return
    const { id, unprobed = [] } = this.round ?? {}
    // At feature level 8, the manager knows only complete probes.
    const isProbed = id === probeIdOf(context.state) && (unprobed.length === 0 || context.has('requiredCopies'))
    const report = {
      observed: this.observed,
      ...this.#tracking,
      unstoppable: this.#unstoppable.found,
      ...(isProbed && { probed: id, ...(unprobed.length > 0 && { unprobed }) }),
    }
    if (!context.copies.isNews(this.#nodeDn, report)) return
    this.#isReporting = true
    await this.#access.submit({ do: 'copies', ...report }).catch(() => {})
    await this.#host.pause(REPORT_AGAIN_MS, { ref: false })
    this.#isReporting = false
    this.report()
  }
}
