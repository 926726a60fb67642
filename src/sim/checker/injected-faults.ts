// What really happened in a run: which node or path had which kind of trouble, and when. In: the events of the
// simulation. Out: the injected faults that fit a cause which an explanation names. Must not depend on explanations.

import type { Fault } from '../faults.js'
import type { SimEvent } from '../observe.js'
import type { Scenario } from '../scenario.js'

export type TroubleKind =
  /** The node is down, until it starts again. A host without power has crashed too. */
  | 'crashed'
  | 'left'
  /** The node's process is paused, or reads slowly. */
  | 'stalled'
  /** A firewall or a forger refuses packets in the node's name. */
  | 'refusing'
  /** The node's key, its interface or a setting changes. */
  | 'reconfigured'
  /** The path from `nodeId` to `to` drops a random share of the packets, drops all of some kind, or delays them. */
  | 'lossy'
  | 'dropping'
  | 'delaying'
  /** The path's link is not in the configuration. */
  | 'unlinked'

/** A possible cause. A field that is absent matches any node or link. */
export interface Cause {
  readonly kinds: readonly TroubleKind[]
  readonly nodeId?: number | undefined
  readonly to?: number | undefined
  readonly link?: number | undefined
}

export interface Trouble extends Omit<Cause, 'kinds'> {
  readonly kind: TroubleKind
  /** The number of the fault; undefined for a condition of the whole run. */
  readonly fault: number | undefined
  readonly since: number
  until: number
}

type Place = Omit<Trouble, 'fault' | 'since' | 'until'>

export class InjectedFaults {
  /** The number of faults that have caused any trouble. */
  count = 0
  readonly #scenario: Scenario
  readonly #troubles: Trouble[] = []
  /** The stop or pause that each node is in. */
  readonly #interruptions = new Map<number, Trouble>()

  constructor(scenario: Scenario) {
    this.#scenario = scenario
    const { conditions, uplinks, faultEndMs } = scenario
    const lasting = { fault: undefined, since: 0, until: faultEndMs }
    if (conditions.loss > 0) this.#troubles.push({ kind: 'lossy', ...lasting })
    if (conditions.reorder > 0) this.#troubles.push({ kind: 'delaying', ...lasting })
    if (uplinks !== undefined) this.#troubles.push({ kind: 'lossy', ...lasting, until: Number.POSITIVE_INFINITY })
  }

  observe(event: SimEvent): void {
    const { time, nodeId } = event
    switch (event.kind) {
      case 'fault': {
        const places = this.#placesOf(event.fault)
        if (places.length === 0) break
        const until = Math.min(time + durationOf(event.fault), this.#scenario.faultEndMs)
        const fault = this.count++
        for (const place of places) this.#troubles.push({ ...place, fault, since: time, until })
        break
      }
      case 'ended':
      case 'paused': {
        this.#endInterruption(time, nodeId)
        const kind = event.kind === 'ended' ? event.how : 'stalled'
        const trouble: Trouble = { kind, nodeId, fault: this.count++, since: time, until: Number.POSITIVE_INFINITY }
        this.#troubles.push(trouble)
        this.#interruptions.set(nodeId, trouble)
        break
      }
      case 'started':
      case 'resumed':
        this.#endInterruption(time, nodeId)
        break
    }
  }

  /** Returns the troubles that fit a cause, and that lasted until `since` or later. */
  fitting({ kinds, nodeId, to, link }: Cause, since: number): Trouble[] {
    const fits = (a: number | undefined, b: number | undefined): boolean =>
      a === undefined || b === undefined || a === b
    return this.#troubles.filter(
      one =>
        one.until >= since &&
        kinds.includes(one.kind) &&
        fits(one.nodeId, nodeId) &&
        fits(one.to, to) &&
        fits(one.link, link),
    )
  }

  #endInterruption(now: number, nodeId: number): void {
    const trouble = this.#interruptions.get(nodeId)
    if (trouble !== undefined) trouble.until = now
    this.#interruptions.delete(nodeId)
  }

  #placesOf(fault: Fault): Place[] {
    const { nodeIds } = this.#scenario
    const all = nodeIds.map((_, host) => host)
    const of = (kind: TroubleKind, hosts: readonly number[]): Place[] =>
      hosts.map(host => ({ kind, nodeId: nodeIds[host] }))
    const paths = (kind: TroubleKind, from: readonly number[], to: readonly number[], link?: number): Place[] =>
      from.flatMap(a => to.flatMap(b => (a === b ? [] : { kind, nodeId: nodeIds[a], to: nodeIds[b], link })))
    switch (fault.kind) {
      case 'partition':
        return fault.sides.flatMap(side => paths('dropping', side, fault.sides.filter(other => other !== side).flat()))
      case 'cut':
        return paths('dropping', [fault.from], [fault.to])
      case 'freeze':
      case 'clog':
      case 'latency':
        return paths('delaying', [fault.from], [fault.to])
      case 'swizzle':
        return [...paths('delaying', fault.hosts, all), ...paths('delaying', all, fault.hosts)]
      case 'stray':
        return paths('delaying', [fault.host], all)
      case 'bandwidth':
        return paths('lossy', fault.hosts, all)
      case 'mtu':
        return paths('dropping', fault.hosts, fault.hosts)
      case 'linkmtu':
        return paths('dropping', fault.hosts, fault.hosts, fault.link)
      case 'overflow':
        return [...of('stalled', [fault.host]), ...paths('lossy', all, [fault.host])]
      case 'reject':
        return [...of('refusing', [fault.host]), ...paths('dropping', fault.senders, [fault.host], fault.link)]
      case 'firewall':
        return [
          ...of('refusing', fault.outgoing ? all : fault.hosts),
          ...(fault.incoming ? paths('dropping', all, fault.hosts) : []),
          ...(fault.outgoing ? paths('dropping', fault.hosts, all) : []),
        ]
      case 'forge':
        // A refusal takes a knet link down, which cuts the path.
        return [...of('refusing', [fault.from]), ...paths('dropping', [fault.to], [fault.from])]
      case 'link':
        return paths(kindOfLoss(fault.loss), fault.senders, fault.receivers, fault.link)
      case 'packets':
        return paths('dropping', fault.senders, fault.receivers)
      case 'interface':
        return of('reconfigured', [fault.host])
      case 'relink':
        return paths('unlinked', all, all, fault.link)
      case 'rekey':
        return of('reconfigured', all)
      case 'fastpath':
        return of('reconfigured', fault.hosts)
      // These take effect only on a running node, whose host then reports them.
      case 'pause':
      case 'crash':
      case 'poweroff':
      case 'leave':
        return []
    }
  }
}

function kindOfLoss(loss: number): TroubleKind {
  if (loss === 0) return 'delaying'
  return loss < 1 ? 'lossy' : 'dropping'
}

function durationOf(fault: Fault): number {
  if (fault.kind === 'swizzle') return fault.forMs + 2 * fault.hosts.length * fault.everyMs
  if (fault.kind === 'stray') return fault.forMs + fault.lateMs
  if (fault.kind === 'rekey') return 3 * fault.everyMs
  return 'forMs' in fault ? fault.forMs : 0
}
