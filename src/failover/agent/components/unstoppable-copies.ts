// Looks for copies of the foreground programs that have no cleanup command (manager/copies/unstoppable.ts). In: the
// manager's state. Out: the components whose monitor succeeds although they are idle here. No result reaches the state
// machine, and nothing waits for one.

import { mayHaveUnstoppableCopy } from '../../manager/copies/unstoppable.js'
import { AmfManager } from '../../manager/manager.js'
import type { CatalogComponent } from '../../manager/model/catalog.js'
import type { Host } from '../host/host.js'
import { startLongTimer } from '../processes/long-timer.js'
import { monitorOf, runMonitor } from './component-commands.js'
import { isMonitorShared, type ProbeHost } from './component-probes.js'

/** One period in which a component is idle. */
interface Watch {
  isFound: boolean
  timer?: ReturnType<typeof startLongTimer>
}

export class UnstoppableCopies {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #node: Pick<ProbeHost, 'access' | 'runnable'>
  /** By component. */
  readonly #watches = new Map<string, Watch>()
  onChange: (() => void) | undefined

  constructor(host: Host, nodeDn: string, node: Pick<ProbeHost, 'access' | 'runnable'>) {
    this.#host = host
    this.#nodeDn = nodeDn
    this.#node = node
  }

  get found(): readonly string[] {
    return [...this.#watches].flatMap(([dn, { isFound }]) => (isFound ? dn : []))
  }

  /** Call this after each change of the manager's state. */
  review(): void {
    const watched = this.#watched
    for (const dn of this.#watches.keys()) if (!watched.some(each => each.dn === dn)) this.#end(dn)
    for (const each of watched) if (!this.#watches.has(each.dn)) this.#schedule(each, { isFound: false })
  }

  close(): void {
    for (const dn of this.#watches.keys()) this.#end(dn)
  }

  get #watched(): readonly CatalogComponent[] {
    const { manager, mayReport } = this.#node.access
    const context = AmfManager.contextOf(manager)
    if (context === undefined || !mayReport) return []
    return context
      .componentsOn(this.#nodeDn)
      .filter(each => mayHaveUnstoppableCopy(context, each) && !isMonitorShared(context, this.#nodeDn, each))
  }

  #end(dn: string): void {
    this.#watches.get(dn)?.timer?.cancel()
    this.#watches.delete(dn)
  }

  #schedule({ dn, component }: CatalogComponent, watch: Watch): void {
    this.#watches.set(dn, watch)
    watch.timer = startLongTimer(this.#host, component.monitor!.intervalMs, () => this.#probe(dn, watch))
  }

  async #probe(dn: string, watch: Watch): Promise<void> {
    // A load may have changed the monitor.
    const each = this.#watched.find(one => one.dn === dn)
    if (each === undefined) return this.#end(dn)
    const { verdict } = await runMonitor(this.#host, monitorOf(this.#host, dn, this.#node.runnable(each))!)
    if (this.#watches.get(dn) !== watch) return
    this.#schedule(each, watch)
    if (watch.isFound === (verdict === 'running')) return
    watch.isFound = !watch.isFound
    if (watch.isFound)
      this.#node.access.warn(
        `the monitor of ${dn} succeeds, although the manager has not started it here. Stop that copy by hand`,
      )
    this.onChange?.()
  }
}
