// What an agent does about a model that its node has not accepted (accepted-models.ts). In: the manager after each
// change. Out: a log line, refused starts, the previous model, and the repair of a unit whose model has arrived.

import type { AmfModel } from '../../../engine/config/amf/model.js'
import { unitDnOf } from '../../manager/model/catalog.js'
import { digestOf } from '../../manager/model/model-copies.js'
import { missingCopiesText } from '../../manager/model/required-copies.js'
import type { AmfService } from '../manager-service.js'
import { loadedModels } from './accepted-record.js'

/** How often an agent restores the same model. Two nodes that each lack the other's model would never stop. */
export const UNDOS_MAX = 3

export interface ForeignModelEnvironment {
  warn(words: string): void
  /** Called when starts no longer wait. */
  review(): void
}

export class ForeignModels {
  readonly #service: AmfService
  readonly #node: string
  readonly #environment: ForeignModelEnvironment
  /** The components whose start was refused. */
  readonly #refused = new Set<string>()
  /** The model under which this agent has last worked, unless it has been partitioned since. */
  #previous: AmfModel | undefined
  #foreign: AmfModel | undefined
  /** The digest of the model that was last restored, and how often. */
  #undos = { digest: '', count: 0 }
  #checks = 0

  constructor(service: AmfService, node: string, environment: ForeignModelEnvironment) {
    this.#service = service
    this.#node = node
    this.#environment = environment
  }

  /** True while the file is read again, or the load is undone. Starts wait for that. */
  get isChecking(): boolean {
    return this.#checks > 0
  }

  review(isJoined: boolean): void {
    const { accepted, manager, isActive } = this.#service
    if (isJoined) accepted.keepLoaded()
    if (!accepted.isRingOpen && this.#refused.size === 0) return
    if (!isActive) this.#previous = undefined
    if (!isActive || manager.state === undefined) return
    const latest = loadedModels(manager.state).at(-1)!
    if (accepted.accepts(latest)) {
      this.#previous = isJoined ? latest : undefined
      this.#foreign = undefined
    } else if (latest !== this.#foreign) this.#check(latest)
    for (const dn of this.#refused) {
      if (!accepted.mayStart(dn) || manager.state.components.get(dn)?.presence !== 'instantiation_failed') continue
      const others = manager.catalog!.units.get(unitDnOf(dn))!.components
      // A repair would also confirm that a component with a failed cleanup has stopped.
      if (others.some(each => manager.state!.components.get(each.dn)!.presence === 'termination_failed')) continue
      this.#refused.delete(dn)
      this.#service
        .submit({ do: 'administer', operation: 'repaired', name: unitDnOf(dn) })
        .catch(() => this.#refused.add(dn))
    }
  }

  /** Throws if the component may not start. */
  checkStart(dn: string): void {
    if (this.#service.accepted.mayStart(dn)) return void this.#refused.delete(dn)
    this.#refused.add(dn)
    throw new Error(missingCopiesText([this.#node]))
  }

  async #check(model: AmfModel): Promise<void> {
    const { accepted } = this.#service
    this.#foreign = model
    this.#checks++
    // The replica may be replaying earlier models.
    await Promise.allSettled([accepted.rereadFile(), this.#service.sync()])
    if (this.#foreign === model && !accepted.accepts(model)) {
      // Below feature level 9, the manager has let the load stop what it changes.
      const previous = this.#takePrevious()
      const effect = previous === undefined ? 'starting no application that differs' : 'undoing a load'
      this.#environment.warn(`${effect}, because ${missingCopiesText([this.#node])}`)
      if (previous !== undefined) await this.#undo(previous)
    }
    this.#checks--
    this.#environment.review()
  }

  #takePrevious(): AmfModel | undefined {
    const previous = this.#previous
    this.#previous = undefined
    if (previous === undefined) return undefined
    const digest = digestOf(previous)
    this.#undos = { digest, count: digest === this.#undos.digest ? this.#undos.count + 1 : 1 }
    return this.#undos.count <= UNDOS_MAX ? previous : undefined
  }

  async #undo(model: AmfModel): Promise<void> {
    const { isDone, reason } = await this.#service
      .submit({ do: 'replace', model })
      .catch(({ message }: Error) => ({ isDone: false, reason: message }))
    if (!isDone) this.#environment.warn(`cannot undo the load: ${reason}`)
  }
}
