// Writes the events that concern a node to its log: its takeovers, the failures of its components, and lost nodes.
// In: the manager's state after each change. Out: log lines.

import type { LogLevel } from '../../../base/log-types.js'
import { amfEventLines } from '../../manager/explanations/event-lines.js'
import { withMaskedReasons } from '../../manager/explanations/masked-reasons.js'
import { type Catalog, nodeDnOf, unitDnOf } from '../../manager/model/catalog.js'
import type { AmfEvent, AmfState } from '../../manager/state.js'

const OF_ANY_NODE: readonly AmfEvent['what'][] = ['lost', 'unconfirmed', 'fenced', 'fence_failed']

export class EventLog {
  readonly #nodeDn: string
  readonly #log: (level: LogLevel, message: string) => void
  /** The number of the last event seen. Events from before this agent started are not logged. */
  #last: number | undefined

  constructor(node: string, log: (level: LogLevel, message: string) => void) {
    this.#nodeDn = nodeDnOf(node)
    this.#log = log
  }

  /** Logs new events. `isKnown`: the failures on this node have already been logged. */
  review(state: AmfState, catalog: Catalog, isKnown: boolean): void {
    const newest = state.events.at(-1)?.number ?? 0
    const last = this.#last ?? newest
    this.#last = newest
    if (newest <= last) return
    for (const { event, text, isBad } of amfEventLines(withMaskedReasons(state))) {
      const { number, what, name, instance } = event
      if (number <= last) continue
      const unit = catalog.units.get(catalog.components.has(name) ? unitDnOf(name) : name)
      const isOwn = (unit?.nodeDn ?? name) === this.#nodeDn
      if (isOwn && what === 'active') {
        const before = state.events.findLast(
          each => each.number < number && each.what === what && each.instance === instance,
        )
        const from = catalog.units.get(before?.name ?? '')?.unit.node ?? unit!.unit.node
        this.#log('notice', from === unit!.unit.node ? `${text}.` : `This node takes over from ${from}. ${text}.`)
      } else if (isBad && (isOwn ? !isKnown : OF_ANY_NODE.includes(what))) this.#log('warning', `${text}.`)
    }
  }
}
