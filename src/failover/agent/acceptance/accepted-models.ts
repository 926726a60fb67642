// The models whose commands this node runs. On a ring without authentication, any host can load a model or transfer a
// state, so a node accepts only its own amf.conf, what this process has passed, and what it already runs or has stored.
// In: those sources, and the manager after each change. Out: the manager as the parts of the agent may see it.

import { isDeepStrictEqual } from 'node:util'
import { OPEN_RING_KEY } from '../../../base/wire/host-report.js'
import type { ClusterHandle } from '../../../connection/core/handle.js'
import { readNodeKeys } from '../../../connection/core/nodelist/node-keys.js'
import type { AmfModel, Component } from '../../../engine/config/amf/model.js'
import { isLoopbackAddress } from '../../../engine/config/ip.js'
import { readExtension } from '../../../replication/stored-hosts.js'
import { hasProbe } from '../../manager/copies/probe-rounds.js'
import { AmfManager } from '../../manager/manager.js'
import { Catalog, type CatalogUnit, unitDnOf } from '../../manager/model/catalog.js'
import { catalogOf } from '../../manager/model/name-lookups.js'
import { asReplicated } from '../../manager/plain-text.js'
import type { Host } from '../host/host.js'
import { hasAcceptedApplication, withAcceptedParts } from './accepted-parts.js'
import { loadedModels, readRecord, recordPathOf, removeRecord, storedModels, writeRecord } from './accepted-record.js'

/** `old file`: the earlier content of amf.conf, until the manager knows of the new one. */
export type ModelOffer = 'file' | 'old file' | 'program' | 'replacement'

/** The pause before a record that could not be written is tried again. */
const WRITE_AGAIN_MS = 10_000

export interface ManagerSource {
  manager(): AmfManager
  /** Called when other models are accepted. */
  changed(): void
}

export class AcceptedModels {
  readonly #host: Host
  readonly #cluster: ClusterHandle
  readonly #source: ManagerSource
  readonly #offers = new Map<ModelOffer, AmfModel>()
  /** The last model in force that was accepted, and the next one. */
  #running: readonly AmfModel[] = []
  #recorded: readonly AmfModel[] | undefined
  #directory: string | undefined
  #isOpen: boolean
  #isWriting = false
  #writeError: string | undefined
  #verdicts = new WeakMap<AmfModel, boolean>()
  #parts: { readonly of: Catalog; readonly model: AmfModel; readonly catalog: Catalog } | undefined
  #view: AmfManager | undefined
  /** Reads amf.conf now. Set in the agent of a daemon. */
  rereadFile: () => Promise<void> = async () => {}

  constructor(host: Host, cluster: ClusterHandle, source: ManagerSource) {
    this.#host = host
    this.#cluster = cluster
    this.#source = source
    this.#isOpen = cluster.context.mayHaveOpenRing === true
  }

  /** True if the ring has no authentication, or while that is unknown. */
  get isRingOpen(): boolean {
    return this.#isOpen
  }

  /** Call this before the replica receives anything. `directory`: its own, if it has one. */
  async open(directory: string | undefined): Promise<void> {
    this.#directory = directory
    await this.followRing()
    if (directory === undefined) return
    // The record would be out of date if the ring lost its key again.
    if (!this.#isOpen) return removeRecord(directory).catch(this.#unreadable)
    await this.#readRecord().catch(this.#unreadable)
    // Without a record, the next start would accept whatever the replica receives from now on.
    if (this.#recorded === undefined) await this.#write()
  }

  /** Call this before an agent starts in this process, which may have no replica or no directory. */
  async openForAgent(): Promise<void> {
    await this.followRing()
    if (this.#isOpen && this.#directory === undefined) await this.#readRecord().catch(this.#unreadable)
  }

  readonly #unreadable = ({ message }: Error): void =>
    this.#warn(`Cannot use the record of the availability models that this node has accepted: ${message}.`)

  async #readRecord(): Promise<void> {
    const directory = this.#directory
    this.#recorded = await readRecord(this.#host, await recordPathOf(this.#host, this.#cluster, directory))
    if (this.#running.length > 0) return
    this.#running = this.#recorded ?? (directory === undefined ? [] : await storedModels(directory))
    this.#update()
  }

  /** A reload may add or remove the key of the ring. */
  async followRing(): Promise<void> {
    if (!this.#cluster.context.mayHaveOpenRing) return
    const isOpen = await isRingOpen(this.#cluster)
    if (isOpen === this.#isOpen) return
    this.#isOpen = isOpen
    this.#recorded = undefined
    this.#update()
    if (!isOpen && this.#directory !== undefined) await removeRecord(this.#directory).catch(this.#unreadable)
  }

  /** Replaces the earlier offer of that kind. Returns that one. */
  offer(kind: ModelOffer, model: AmfModel | undefined): AmfModel | undefined {
    const earlier = this.#offers.get(kind)
    if (model === undefined) this.#offers.delete(kind)
    else this.#offers.set(kind, asReplicated(model))
    if (this.#isOpen && !isDeepStrictEqual(earlier, this.#offers.get(kind))) this.#update()
    return earlier
  }

  #update(): void {
    this.#verdicts = new WeakMap()
    this.#parts = undefined
    this.#view = undefined
    this.#source.changed()
  }

  /** Call this after each change of the manager's state, before anything reads `manager`. */
  review(): void {
    this.#view = undefined
  }

  /** Call this while the agent has joined. Until then, the replica may be replaying earlier models. */
  keepLoaded(): void {
    const { state } = this.#source.manager()
    if (state === undefined) return
    const [model, ...next] = loadedModels(state)
    const first = this.accepts(model!) ? model : this.#running[0]
    this.#running = [first ?? [], ...next.filter(each => this.accepts(each))].flat()
    if (this.#isOpen && !this.#isWriting && !this.#isRecorded) this.#write()
  }

  get #isRecorded(): boolean {
    const recorded = this.#recorded
    return recorded?.length === this.#running.length && this.#running.every((model, i) => model === recorded[i])
  }

  async #write(): Promise<void> {
    this.#isWriting = true
    const models = this.#running
    try {
      if (!isDeepStrictEqual(models, this.#recorded))
        await writeRecord(await recordPathOf(this.#host, this.#cluster, this.#directory), models)
      this.#recorded = models
      this.#writeError = undefined
      this.#isWriting = false
      if (!this.#isRecorded) await this.#write()
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException
      if (this.#writeError !== (code ?? message))
        this.#warn(`Cannot record the availability model that this node accepts: ${message}.`)
      this.#writeError = code ?? message
      this.#host.setTimeout(() => this.#cluster.context.departure.isClosed || this.#write(), WRITE_AGAIN_MS).unref()
    }
  }

  #warn(line: string): void {
    this.#cluster.context.log('warning', line)
  }

  get #models(): readonly AmfModel[] {
    return [...this.#running, ...this.#offers.values()]
  }

  accepts(model: AmfModel): boolean {
    if (!this.#isOpen) return true
    const verdict = this.#verdicts.get(model) ?? this.#models.some(each => isDeepStrictEqual(each, model))
    this.#verdicts.set(model, verdict)
    return verdict
  }

  /** True if the component passes the test in an accepted model. For commands that arrive outside a model. */
  async acceptsComponent(dn: string, test: (component: Component) => boolean): Promise<boolean> {
    if (!this.#isOpen) return true
    await this.rereadFile()
    return this.#models.flatMap(model => new Catalog(model).components.get(dn) ?? []).some(each => test(each.component))
  }

  /** False if the application of the component differs from the accepted ones. */
  mayStart(dn: string): boolean {
    return this.#acceptsUnit(unitDnOf(dn))
  }

  /** The unit as it is in force, if its application differs from the accepted ones. Run none of its commands. */
  refusedUnit(dn: string): CatalogUnit | undefined {
    return this.#acceptsUnit(dn) ? undefined : this.#source.manager().catalog!.units.get(dn)
  }

  /** The components of that node whose probe in force it cannot run. Its own monitor may look for another program. */
  unprobedOn(nodeDn: string): readonly string[] {
    const [{ catalog }, { catalog: own }] = [this.#source.manager(), this.manager]
    if (catalog === undefined || own === undefined || catalog === own) return []
    const probeOf = (from: Catalog, dn: string): unknown => {
      const each = from.components.get(dn)!
      const { monitor, environment } = each.component
      return hasProbe(from, each) && [monitor?.path, monitor?.arguments, environment]
    }
    return [...catalog.units.values()]
      .flatMap(unit => (unit.nodeDn === nodeDn ? unit.components : []))
      .filter(each => each.component.address === undefined && hasProbe(catalog, each))
      .map(({ dn }) => dn)
      .filter(dn => !isDeepStrictEqual(probeOf(catalog, dn), probeOf(own, dn)))
  }

  #acceptsUnit(dn: string): boolean {
    const { state, catalog } = this.#source.manager()
    if (state === undefined || catalog === undefined || this.accepts(state.model)) return true
    const unit = catalog.units.get(dn)
    const application = state.model.applications.find(({ name }) => unit?.groupDn.endsWith(`,safApp=${name}`))
    return (
      application !== undefined && hasAcceptedApplication(application, catalog.nodes.get(unit!.nodeDn)!, this.#models)
    )
  }

  /** The manager with only accepted commands in its catalog. It is valid until the next change. */
  get manager(): AmfManager {
    const manager = this.#source.manager()
    if (manager.state === undefined || this.accepts(manager.state.model)) return manager
    if (this.#view === undefined || this.#view.state !== manager.state)
      this.#view = AmfManager.withCatalog(manager, this.#partsOf(manager).catalog)
    return this.#view
  }

  /** The model in force, with only accepted commands. */
  get model(): AmfModel | undefined {
    const manager = this.#source.manager()
    const model = manager.state?.model
    return model === undefined || this.accepts(model) ? model : this.#partsOf(manager).model
  }

  #partsOf({ state, catalog }: AmfManager): { readonly model: AmfModel; readonly catalog: Catalog } {
    if (this.#parts?.of === catalog) return this.#parts!
    const model = withAcceptedParts(state!.model, this.#models)
    this.#parts = { of: catalog!, model, catalog: catalogOf(state!, model) }
    return this.#parts
  }
}

// Finds out whether any host on the network can send to the ring. In: the node of a cluster handle.

/** True if the node has no key, and an address beyond loopback. */
export async function isRingOpen(cluster: ClusterHandle): Promise<boolean> {
  const reported = await readExtension(cluster, OPEN_RING_KEY)
  return reported === undefined ? mayBeOpen(cluster) : reported === '1'
}

/** C corosync shows only its file. Its releases differ in their defaults, so a silent file counts as having no key. */
async function mayBeOpen({ cmap }: ClusterHandle): Promise<boolean> {
  const textOf = async (key: string): Promise<string | undefined> => (await cmap.get(`totem.${key}`))?.value.toString()
  const hash = await textOf('crypto_hash')
  if (hash === undefined ? (await textOf('secauth')) === 'on' : hash !== 'none') return false
  const addresses = (await readNodeKeys(cmap)).flatMap(keys =>
    [...keys].flatMap(([key, value]) => (/^ring\d+_addr$/.test(key) ? `${value}` : [])),
  )
  return addresses.length === 0 || !addresses.every(isLoopbackAddress)
}
