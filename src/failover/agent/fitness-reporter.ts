// Reports whether the units of a node are fit to be active (manager/fitness.ts). In: the state of the interfaces, and
// the results of the standby checks, which it runs. Out: a command whenever the manager's state differs.

import { isDeepStrictEqual } from 'node:util'
import type { PeriodicMonitor } from '../../engine/config/amf/model.js'
import type { ManagerContext } from '../manager/context.js'
import { addressesOfUnit, hasActiveRole, reportsFitness } from '../manager/fitness.js'
import { AmfManager } from '../manager/manager.js'
import { type CatalogUnit, nodeDnOf } from '../manager/model/catalog.js'
import { missingCopiesText } from '../manager/model/required-copies.js'
import type { NodeAddresses } from './addresses/node-addresses.js'
import { runToEnd } from './components/component-commands.js'
import type { ManagerAccess } from './components/node-components.js'
import type { Host, HostTimer } from './host/host.js'
import { startLongTimer } from './processes/long-timer.js'

/** The pause before a report is repeated. */
const AGAIN_MS = 100

interface StandbyCheck {
  readonly command: PeriodicMonitor
  /** How it has failed: null if it has not, and undefined until its first result. */
  problem?: string | null
  dueAt: number
}

interface LinkCheck {
  /** Null if there is none, and undefined until that is known. */
  readonly problem: string | null | undefined
  readonly isTaken: boolean
}

export class FitnessReporter {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #access: ManagerAccess
  readonly #addresses: NodeAddresses
  readonly #isJoined: () => boolean
  /** By unit. */
  readonly #checks = new Map<string, StandbyCheck>()
  readonly #submitting = new Set<string>()
  #nextCheck: ReturnType<typeof startLongTimer> | undefined
  #nextReport: HostTimer | undefined

  constructor(host: Host, node: string, access: ManagerAccess, addresses: NodeAddresses, isJoined: () => boolean) {
    this.#host = host
    this.#nodeDn = nodeDnOf(node)
    this.#access = access
    this.#addresses = addresses
    this.#isJoined = isJoined
    addresses.linkChanged = () => this.review()
  }

  /** Call this after each change of the manager's state. */
  review(): void {
    this.#nextCheck?.cancel()
    const context = AmfManager.contextOf(this.#access.manager)
    if (context === undefined || !this.#isJoined()) {
      this.#checks.clear()
      return
    }
    // Other nodes wait for the check of the addresses in force, which only reads the interfaces.
    const units = context.unitsOn(this.#nodeDn).flatMap(own => {
      const refused = this.#access.refusedUnit?.(own.dn)
      return refused ?? (reportsFitness(context, own) ? own : [])
    })
    for (const dn of this.#checks.keys()) if (units.every(unit => unit.dn !== dn)) this.#checks.delete(dn)
    this.#addresses.watch(units.flatMap(addressesOfUnit))
    for (const unit of units) this.#report(context, unit)
    const dueAt = Math.min(...[...this.#checks.values()].map(check => check.dueAt))
    if (Number.isFinite(dueAt))
      this.#nextCheck = startLongTimer(this.#host, Math.max(1, dueAt - this.#host.uptimeMs()), () => this.review())
  }

  async #report(context: ManagerContext, unit: CatalogUnit): Promise<void> {
    const addresses = addressesOfUnit(unit)
    const links = this.#linksOf(context, unit)
    const taken = links.find(({ isTaken }) => isTaken)
    const link = (taken ?? links.find(each => each.problem))?.problem ?? undefined
    const lacksModel = this.#access.refusedUnit?.(unit.dn) !== undefined && !hasActiveRole(context, unit)
    const check = lacksModel ? missingCopiesText([unit.unit.node]) : this.#checkProblemOf(context, unit)
    if (lacksModel) this.#checks.delete(unit.dn)
    const problem = link ?? check ?? undefined
    const isChecking = problem === undefined && check === undefined
    const { fitness } = context.unit(unit)
    const isUnmarked = lacksModel && context.has('requiredCopies') && !fitness?.lacksModel
    // Other nodes wait for the result for the addresses, so it does not wait for the standby check.
    const isNews = isChecking
      ? addresses.length > 0 && (fitness === undefined || context.copies.hasForeignAddress(unit))
      : fitness === undefined || fitness.isChecking || fitness.problem !== problem || isUnmarked
    if (links.some(each => each.problem === undefined) || !isNews || this.#submitting.has(unit.dn)) return
    this.#submitting.add(unit.dn)
    const answer = await this.#access
      .submit({
        do: 'fitness',
        unit: unit.dn,
        link,
        addresses,
        isTaken: taken !== undefined,
        check: check ?? undefined,
        isChecking,
        ...(lacksModel && { lacksModel }),
      })
      .catch(() => undefined)
    this.#submitting.delete(unit.dn)
    // The report may have failed, or the fitness may have changed meanwhile.
    this.#host.clearTimer(this.#nextReport)
    this.#nextReport = this.#host.setTimeout(() => this.review(), AGAIN_MS).unref()
    if (!answer?.isDone || isChecking || (problem === undefined) === (fitness?.problem === undefined)) return
    this.#access.warn(`unit ${unit.unit.name} ${problem ? `cannot be active: ${problem}` : 'can be active again'}`)
  }

  #linksOf(context: ManagerContext, unit: CatalogUnit): readonly LinkCheck[] {
    return unit.components.flatMap(each => {
      const { address } = each.component
      if (address === undefined) return []
      const isTaken = this.#addresses.isTaken(address)
      // The keeper does not know the addresses that are held in maintenance mode.
      const isOwn = context.component(each).presence === 'instantiated'
      if (isOwn && isTaken) return [{ problem: null, isTaken: false }]
      return [{ problem: this.#addresses.linkProblemOf(address), isTaken }]
    })
  }

  #checkProblemOf(context: ManagerContext, unit: CatalogUnit): string | null | undefined {
    const command = context.catalog.groups.get(unit.groupDn)!.group.standbyCheck
    if (command === undefined || hasActiveRole(context, unit)) {
      this.#checks.delete(unit.dn)
      return null
    }
    if (!isDeepStrictEqual(command, this.#checks.get(unit.dn)?.command))
      this.#checks.set(unit.dn, { command, dueAt: 0 })
    const check = this.#checks.get(unit.dn)!
    if (this.#host.uptimeMs() >= check.dueAt) runCheck(this.#host, check).then(() => this.review())
    return check.problem
  }
}

async function runCheck(host: Host, check: StandbyCheck): Promise<void> {
  const { command } = check
  check.dueAt = Number.POSITIVE_INFINITY
  const environment = { PATH: host.env.PATH ?? '', ...command.environment }
  const { outcome, text } = await runToEnd(host, { ...command, environment, isQuiet: true })
  check.problem = outcome === 0 ? null : `standby_check ${text}`
  check.dueAt = host.uptimeMs() + command.intervalMs
}
