// Decides which notifications this node sends. The first node of the model that has an agent sends those of the
// cluster. In: the manager's state and the time, periodically. Out: notices. Must not know how they are delivered.

import type { ManagerContext } from '../../manager/context.js'
import { amfEventLines } from '../../manager/explanations/event-lines.js'
import { nameInDn } from '../../manager/explanations/overview.js'
import { explainProblem, type Problem, problemsOf } from '../../manager/explanations/problems.js'
import { nodeDnOf, unitDnOf } from '../../manager/model/catalog.js'
import type { AmfEventKind } from '../../manager/state.js'

/** A shorter problem, as in a switchover, is not reported. */
const LASTING_MS = 3000

const EVENTS: Readonly<Partial<Record<AmfEventKind, string>>> = {
  active: 'service_active',
  failed: 'component_failed',
  instantiation_failed: 'component_failed',
  lost: 'node_lost',
  fenced: 'node_fenced',
  fence_failed: 'fence_failed',
}

export interface Notice {
  readonly event: string
  readonly status: 'firing' | 'resolved' | 'info'
  readonly name: string
  /** The node that the notice concerns; empty for a service as a whole. */
  readonly node: string
  readonly message: string
}

type Condition = Problem | { readonly kind: 'quorum_lost'; readonly dn: string }

interface OpenCondition {
  readonly condition: Condition
  readonly since: number
  /** `lasting`: another node reports it. This node repeats it if it becomes the sender. */
  stage: 'new' | 'lasting' | 'sent'
}

export class Notices {
  readonly #nodeDn: string
  readonly #open = new Map<string, OpenCondition>()
  #lastEvent: number | undefined

  constructor(node: string) {
    this.#nodeDn = nodeDnOf(node)
  }

  /** `isCurrent` is false while this node has no quorum, and so does not know the state of the services. */
  poll(context: ManagerContext, isCurrent: boolean, now: number): readonly Notice[] {
    const present = [...context.state.nodes].filter(([, { owner }]) => owner !== undefined)
    const [senderDn] = present.find(([, { isLeaving }]) => !isLeaving) ?? present[0] ?? [this.#nodeDn]
    const isSender = isCurrent && senderDn === this.#nodeDn
    const events = isCurrent ? this.#events(context, isSender) : []
    // Events that a node learns after a partition were reported by the other side.
    if (!isCurrent && this.#open.get(`quorum_lost ${this.#nodeDn}`)?.stage === 'sent') this.#lastEvent = undefined
    if (isCurrent && !context.state.isStarted) return events
    return [...events, ...this.#conditions(context, isCurrent, isSender, now)]
  }

  #events(context: ManagerContext, isSender: boolean): readonly Notice[] {
    const newest = context.state.events.at(-1)?.number ?? 0
    const last = this.#lastEvent ?? newest
    this.#lastEvent = newest
    if (!isSender || newest <= last) return []
    return amfEventLines(context.state).flatMap(({ event: { number, what, name, instance }, text }) => {
      const event = EVENTS[what]
      if (number <= last || event === undefined) return []
      return {
        event,
        status: 'info',
        name: nameInDn(instance ?? name),
        node: nodeOf(context, name),
        message: `${text}.`,
      }
    })
  }

  *#conditions(context: ManagerContext, isCurrent: boolean, isSender: boolean, now: number): Generator<Notice> {
    const conditions: readonly Condition[] = isCurrent
      ? problemsOf(context)
      : [{ kind: 'quorum_lost', dn: this.#nodeDn }]
    const current = new Map(conditions.map(each => [`${each.kind} ${each.dn}`, each]))
    for (const [key, condition] of current) {
      if (!this.#open.has(key)) this.#open.set(key, { condition, since: now, stage: 'new' })
    }
    for (const [key, open] of this.#open) {
      const { condition, since, stage } = open
      const { kind, dn } = condition
      const subject = { event: kind, name: nameInDn(dn), node: nodeOf(context, dn) }
      const isOwn = isSender || kind === 'quorum_lost'
      if (!current.has(key)) {
        if (!isCurrent) continue
        this.#open.delete(key)
        if (stage === 'sent' || (stage === 'lasting' && isOwn))
          yield { ...subject, status: 'resolved', message: `${kind} of ${subject.name} is resolved.` }
      } else if (stage !== 'sent' && now - since >= LASTING_MS) {
        open.stage = isOwn ? 'sent' : 'lasting'
        if (isOwn) yield { ...subject, status: 'firing', message: messageOf(context, condition) }
      }
    }
  }
}

function messageOf(context: ManagerContext, condition: Condition): string {
  if (condition.kind !== 'quorum_lost') return explainProblem(context, condition).join('\n')
  return `Node ${nameInDn(condition.dn)} has no quorum, so the services may be down. To see why: corosync-explain`
}

function nodeOf({ catalog }: ManagerContext, dn: string): string {
  const unit = catalog.units.get(catalog.components.has(dn) ? unitDnOf(dn) : dn)
  return unit?.unit.node ?? catalog.nodes.get(dn)?.name ?? ''
}
