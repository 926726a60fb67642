// Holds components in maintenance mode, and adopts them afterwards. The agent and the guard forget a held component, so
// that only its run record remains, and any later agent on this host can adopt it. In: units. Out: what runs.

import type { Component } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../../manager/context.js'
import type { CatalogUnit } from '../../manager/model/catalog.js'
import { takenSentence } from '../addresses/address-messages.js'
import { guardOf } from '../guard/process-guard.js'
import { removeRecordFile } from '../guard/record-files.js'
import { copyOfRunRecord, isProcessRunning, type Leftover, restoreRunRecord } from '../guard/run-records.js'
import type { Host } from '../host/host.js'
import { cleanupSettingsOf } from './cleanup-settings.js'
import type { CleanupFailure, ComponentCleanups } from './component-cleanups.js'
import { guardKeyOf, monitorOf, runMonitor, statusMonitorOf } from './component-commands.js'
import type { ComponentProgram } from './component-program.js'

export interface ComponentHost {
  readonly cleanups: ComponentCleanups
  /** The components that have started and are not being stopped, in the order of their starts. */
  readonly running: Set<string>
  open(dn: string): { readonly program: ComponentProgram; readonly component: Component }
  /** The component as this agent would run it. Undefined if the model has none of that name. */
  definitionOf(dn: string): Component | undefined
  /** Drops the program and its pending failure reports, and has the next probe include the component. */
  forget(dn: string): void
  probe(units: readonly CatalogUnit[]): Promise<readonly string[]>
  endAll(names: readonly string[]): Promise<readonly CleanupFailure[]>
}

export class HeldComponents {
  readonly #host: Host
  readonly #node: ComponentHost

  constructor(host: Host, node: ComponentHost) {
    this.#host = host
    this.#node = node
  }

  /** Throws if the run records cannot be read. */
  get names(): readonly string[] {
    return this.#node.cleanups.heldRecords().map(({ cleanup }) => cleanup.component)
  }

  get recordPath(): string {
    return this.#node.cleanups.recordPath
  }

  /** Copies of the run records of these held components, for the manager's state. */
  copiesOf(names: readonly string[]): Readonly<Record<string, string>> {
    const records = this.#node.cleanups.heldRecords().filter(({ cleanup }) => names.includes(cleanup.component))
    return Object.fromEntries(records.map(record => [record.cleanup.component, copyOfRunRecord(this.#host, record)]))
  }

  /** Restores deleted records. Without its record, a running component would count as stopped, and start twice. */
  restore(copies: Readonly<Record<string, string>> = {}): void {
    const { cleanups } = this.#node
    for (const [dn, copy] of Object.entries(copies)) {
      if (cleanups.names.some(name => cleanups.componentOf(name) === dn)) continue
      const definition = this.#node.definitionOf(dn)
      const settings = definition && cleanupSettingsOf(this.#host, dn, definition)
      if (settings && restoreRunRecord(this.#host, copy, this.recordPath, settings))
        cleanups.warn(`restored the deleted run record of ${dn}`)
    }
  }

  /** Resolves with the held components of these units. */
  async hold(units: readonly CatalogUnit[]): Promise<readonly string[]> {
    const { cleanups, running } = this.#node
    const own = componentsOf(units)
    for (const record of cleanups.heldRecords()) {
      const { component: dn, expires } = record.cleanup
      if (expires && own.includes(dn) && !running.has(dn)) await this.#completeHold(record)
    }
    // If the lease expires halfway, the guard stops only components on which no held one depends.
    for (const dn of running) {
      if (!own.includes(dn)) continue
      const { program, component } = this.#node.open(dn)
      await cleanups.hold(dn, program.launched ?? {})
      if (running.has(dn)) await program.hold!()
      guardOf(this.#host).forgetProcesses(guardKeyOf(dn, component))
      this.#node.forget(dn)
    }
    return this.names.filter(dn => own.includes(dn))
  }

  /** The agent that has marked the record of an address may have died before it made the address permanent. */
  async #completeHold(record: Leftover): Promise<void> {
    const { cleanups } = this.#node
    const dn = record.cleanup.component
    const { program, component } = this.#node.open(dn)
    const { verdict, text } = await runMonitor(this.#host, statusMonitorOf(this.#host, dn, component)!)
    if (verdict === 'unclear') throw new Error(text)
    if (verdict === 'running') await program.hold!()
    else {
      // It is not added again, because an administrator may have moved it.
      cleanups.warn(`${dn} has disappeared before maintenance mode was confirmed`)
      removeRecordFile(this.#host, record.cleanup.file)
    }
    this.#node.forget(dn)
  }

  /** Resolves with the components of these units that still work. Starts and stops nothing. */
  async inspect(units: readonly CatalogUnit[]): Promise<readonly string[]> {
    const own = componentsOf(units)
    const working = own.filter(dn => this.#node.running.has(dn))
    for (const { cleanup, groups } of this.#node.cleanups.heldRecords()) {
      const { component: dn, held: { pid, watched } = {} } = cleanup
      const family = groups.find(each => each.pid === pid)
      const hasExited =
        family === undefined ? watched !== undefined : watched === 'first' && !isProcessRunning(this.#host, family)
      if (!own.includes(dn) || hasExited) continue
      const monitor = monitorOf(this.#host, dn, this.#node.open(dn).component)
      if (monitor === undefined || (await runMonitor(this.#host, monitor)).verdict === 'running') working.push(dn)
    }
    return working
  }

  /** Puts the units under the lease again, and stops the components that the manager does not expect on this node. */
  async adopt(
    units: readonly CatalogUnit[],
    isExpected: (dn: string) => boolean,
  ): Promise<Readonly<Record<'running' | 'replaced' | 'stuck', readonly string[]>>> {
    const node = this.#node
    const { cleanups, running } = node
    const own = componentsOf(units)
    const records = cleanups.heldRecords().filter(({ cleanup }) => own.includes(cleanup.component))
    for (const dn of own) if (!cleanups.names.includes(dn)) node.forget(dn)
    const unwanted = own.filter(dn => !isExpected(dn))
    const replaced: string[] = []
    const addresses: Promise<boolean>[] = []
    const adoptions = records.map(async record => {
      const { component: dn, held, expires } = record.cleanup
      const { program, component } = node.open(dn)
      const { isReplaced } = cleanups.resume(record, component)
      if (!isExpected(dn)) return
      running.add(dn)
      try {
        // A monitor may need an earlier address that has to be added again.
        if (!expires) await Promise.allSettled(addresses)
        if (!running.has(dn)) return
        const adoption = program.adopt!(held!, record.groups)
        if (expires) addresses.push(adoption)
        const works = await adoption
        if (works && !isReplaced) return
        if (works) {
          cleanups.warn(`restarting ${dn}, which was started by hand, so that its processes are tracked`)
          replaced.push(dn)
        }
      } catch (error) {
        // An address may still be permanent, so the lease does not cover it.
        cleanups.warn(`stopping ${dn}, which cannot be adopted: ${(error as Error).message}`)
        unwanted.push(dn)
      }
      running.delete(dn)
    })
    await Promise.all(adoptions)
    // A run record of an earlier agent, whose cleanup has failed, is not under this agent's control either.
    const leftovers = own.flatMap(dn => cleanups.namesOf(dn).filter(name => name !== dn))
    const failures = await node.endAll([...new Set([...unwanted, ...leftovers, ...(await node.probe(units))])])
    await guardOf(this.#host).confirmLease()
    return { running: own.filter(dn => running.has(dn)), replaced, stuck: failures.map(({ component }) => component) }
  }

  /** Rejects if the host may have an address of this idle unit that its fitness, which lags, does not show yet. */
  async confirmAddresses(unit: CatalogUnit, context: () => ManagerContext | undefined): Promise<void> {
    for (const {
      dn,
      component: { address },
    } of unit.components) {
      if (address === undefined) continue
      const { verdict, text } = await runMonitor(
        this.#host,
        statusMonitorOf(this.#host, dn, this.#node.open(dn).component)!,
      )
      if (verdict === 'running' && !context()?.copies.hasForeignAddress(unit))
        throw new Error(takenSentence(address.ip))
      if (verdict === 'unclear' && context()?.unit(unit).fitness?.problem === undefined) throw new Error(text)
    }
  }

  /** Adds the components that the manager no longer knows as held to the next cleanup. */
  abandonUnless(isHeld: (dn: string) => boolean): void {
    const { cleanups } = this.#node
    for (const record of cleanups.heldRecords()) if (!isHeld(record.cleanup.component)) cleanups.abandon(record)
  }
}

function componentsOf(units: readonly CatalogUnit[]): readonly string[] {
  return units.flatMap(({ components }) => components.map(({ dn }) => dn))
}
