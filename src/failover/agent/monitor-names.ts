// Looks up the host names in monitors (engine/config/amf/named-monitors.ts). In: a model, and a resolver. Out: the
// lookups that have succeeded, for a load or as reports to the manager. No join, order or lease waits for a report.

import { isDeepStrictEqual } from 'node:util'
import type { AmfModel } from '../../engine/config/amf/model.js'
import { monitorNamesOf, type NameLookup, namedMonitorWarnings } from '../../engine/config/amf/named-monitors.js'
import { type AmfAnswer, type AmfCommand, AmfManager } from '../manager/manager.js'
import type { Host, HostTimer } from './host/host.js'

/** An administrator's command outwaits a dead first name server, which costs 5 s. */
export const LOOKUP_WAIT_MS = 6000
/** An agent that starts must join within the startup timeout. */
export const START_LOOKUP_WAIT_MS = 2000
/** The delay before a failed lookup is repeated doubles between these bounds. */
const RETRY_MS = 1000
const RETRY_MAX_MS = 60_000

export type LookupHost = Pick<Host, 'lookUp' | 'setTimeout' | 'clearTimer'>

/** Omits the names that have no address within `waitMs`. */
export async function lookUpMonitorNames(
  host: LookupHost,
  model: AmfModel,
  waitMs = LOOKUP_WAIT_MS,
): Promise<readonly NameLookup[]> {
  let timer: HostTimer | undefined
  const late = new Promise<readonly string[]>(resolve => {
    timer = host.setTimeout(() => resolve([]), waitMs)
  })
  const lookups = await Promise.all(
    monitorNamesOf(model).map(async name => ({ name, addresses: await Promise.race([host.lookUp(name), late]) })),
  )
  host.clearTimer(timer)
  return lookups.filter(({ addresses }) => addresses.length > 0)
}

interface ManagerAccess {
  readonly manager: AmfManager
  submit(command: AmfCommand): Promise<AmfAnswer>
  warn(words: string): void
}

/** Reports this node's lookups for each model that comes into force, even one that an earlier release has stored. */
export class NameReporter {
  readonly #host: LookupHost
  readonly #node: string
  readonly #access: ManagerAccess
  #model: AmfModel | undefined
  #isClosed = false

  constructor(host: LookupHost, node: string, access: ManagerAccess) {
    this.#host = host
    this.#node = node
    this.#access = access
  }

  review(): void {
    const context = AmfManager.contextOf(this.#access.manager)
    if (context === undefined || context.state.model === this.#model) return
    this.#model = context.state.model
    for (const name of monitorNamesOf(this.#model)) this.#report(this.#model, name, RETRY_MS)
  }

  close(): void {
    this.#isClosed = true
  }

  async #report(model: AmfModel, name: string, retryMs: number): Promise<void> {
    const isObsolete = (): boolean => this.#isClosed || model !== this.#model
    if (isObsolete()) return
    const lookup = { name, addresses: (await this.#host.lookUp(name)).toSorted(), node: this.#node }
    const isStored = (): boolean =>
      this.#access.manager.state?.lookups?.some(each => isDeepStrictEqual(each, lookup)) === true
    if (isObsolete() || isStored()) return
    if (lookup.addresses.length > 0) {
      await this.#access.submit({ do: 'resolved', lookups: [lookup] }).catch(() => {})
      if (isStored()) {
        for (const line of namedMonitorWarnings(model, [lookup])) this.#access.warn(line)
        return
      }
    }
    this.#host.setTimeout(() => this.#report(model, name, Math.min(2 * retryMs, RETRY_MAX_MS)), retryMs).unref()
  }
}
