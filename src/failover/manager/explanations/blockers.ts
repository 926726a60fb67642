// Finds the reason why a service unit is blocked: its node, a lock, a failure, or a component that does not start. In:
// the context. Out: the cause as text, and the suggested action.

import { durationText } from '../../../base/duration.js'
import type { ManagerContext } from '../context.js'
import { isAmbiguous } from '../copies/run-state.js'
import { mayReleaseEarly } from '../early-release.js'
import {
  configuredDelayMs,
  isLost,
  lostTimer,
  mayBeSplit,
  mayRunIndependently,
  needsConfirmation,
  needsFence,
  straysTimer,
  unnamedVotersText,
  withholdsExpiry,
} from '../fencing.js'
import { awaitsFitness, fitnessProblemOf } from '../fitness.js'
import { Lifecycle } from '../lifecycle.js'
import type { CatalogComponent, CatalogUnit } from '../model/catalog.js'
import { hasStopped, stoppingComponents } from '../model/model-change.js'
import type { AmfNames } from '../model/names.js'
import { triedUnitOf } from '../model/program-trials.js'
import { isRetried, mayRestart } from '../retries.js'
import type { AdminState, AmfEvent } from '../state.js'
import { readinessOf, unitsWith } from './overview.js'
import { counted } from './words.js'

export interface UnitBlocker {
  /** A clause that begins with its subject: `unit a is locked`. */
  readonly cause: string
  /** The suggested action, as a sentence. Undefined if the condition clears by itself. */
  readonly step?: string | undefined
}

const EARLIER_ESCAPE =
  'The absence of processes is no evidence, because it has last run outside its tracked processes, as after a restart by hand'

export class Blockers {
  readonly #context: ManagerContext
  readonly #names: AmfNames
  readonly #timeText: (ms: number) => string

  constructor(context: ManagerContext, names: AmfNames, timeText: (ms: number) => string) {
    this.#context = context
    this.#names = names
    this.#timeText = timeText
  }

  /** Returns ` (since ...)`, or an empty string if the time is unknown. */
  since(key: string): string {
    const since = this.#context.state.facts.get(key)?.since
    return since === undefined ? '' : ` (since ${this.#timeText(since)})`
  }

  /** Names the entity for use in a sentence, such as `unit u1`. */
  words(dn: string): string {
    return this.#names.wordsOf(dn)
  }

  /** Formats a corosync-amf command line for the entity. */
  command(operation: string, dn: string): string {
    const name = this.#serviceName(operation, dn) ?? this.#names.shortOf(dn)
    return `corosync-amf ${operation} ${/^[\w.,=@:+-]+$/.test(name) ? name : `'${name}'`}`
  }

  /** Maintenance mode is the same for a service's application, group and instance, so their shared name suffices. */
  #serviceName(operation: string, dn: string): string | undefined {
    const known = this.#context.catalog.groups.get(dn)
    if (known === undefined || !operation.startsWith('maintenance')) return undefined
    const { name } = known.group
    const own = [`safApp=${name}`, `safSg=${name},safApp=${name}`, ...known.instances.map(each => each.dn)]
    const isOwn = (each: string): boolean => own.includes(each) || this.#context.catalog.components.has(each)
    return this.#names.match(name).every(isOwn) ? name : undefined
  }

  /** The first reason why the unit is blocked, or undefined if it can take work. */
  ofUnit(unit: CatalogUnit): UnitBlocker | undefined {
    return (
      this.ofNode(unit.nodeDn, unit) ??
      this.#ofModel(unit) ??
      this.ofLocks(unit.around) ??
      this.#ofFailure(unit) ??
      this.#ofFitness(unit) ??
      this.#ofStart(unit)
    )
  }

  /** The reason why a node is blocked: its agent is missing or shutting down, or it was disabled after failures. */
  ofNode(nodeDn: string, unit?: CatalogUnit): UnitBlocker | undefined {
    const awaitedVoters = this.#context.state.nodes.get(nodeDn)!.awaitedVoters?.ids ?? []
    if (awaitedVoters.length > 0) {
      const step =
        "Start that node with amf.mode. If it runs, its log names what it cannot stop. If it is powered off, add an empty block 'node = NAME' for it to amf.conf, load that, and confirm it down."
      return { cause: `${this.words(nodeDn)} does not join, because ${unnamedVotersText(awaitedVoters)}`, step }
    }
    const { owner, isEnabled, isRepairing, isLeaving } = this.#context.state.nodes.get(nodeDn)!
    const node = this.words(nodeDn)
    if (owner === undefined) {
      if (this.#context.copies.awaitsNode(nodeDn)) {
        return {
          cause: `${node} has no agent, and may run components${this.#fencingOf(nodeDn)}`,
          step: `Start corosync on ${node}. If it runs, see its log. ${this.#confirmation(nodeDn)}`,
        }
      }
      if (isLost(this.#context, nodeDn) && this.#awaitsConfirmation(nodeDn)) return this.#ofUnconfirmed(nodeDn)
      const timer = this.#context.state.timers.get(lostTimer(nodeDn))
      const step = `Start corosync on ${node}, or the process that acts as its agent. If it runs, see its log.`
      const last = this.#context.state.events.findLast(
        ({ name, what }) => name === nodeDn && (what === 'fenced' || what === 'joined'),
      )
      const fenced = last?.what === 'fenced' ? `. It was fenced ${last.reason}` : ''
      const isHolding = this.#context.unitsOn(nodeDn).some(each => this.#context.isHeld(each))
      if (timer === undefined || isHolding) return { cause: `${node} has no agent${this.since(nodeDn)}${fenced}`, step }
      return { cause: `${node} is lost${this.since(nodeDn)}, and ${this.#stopOf(nodeDn, timer.ms, unit)}`, step }
    }
    if (isLeaving) {
      const failure = this.#context
        .unitsOn(nodeDn)
        .map(each => this.#ofFailure(each))
        .find(Boolean)
      const cause = `${node} is shutting down, and waits for its components to stop`
      return failure === undefined ? { cause } : { ...failure, cause: `${cause}: ${failure.cause}` }
    }
    if (isEnabled) return undefined
    const cause = `${node} is disabled after failures${this.since(nodeDn)}`
    if (isRepairing) return { cause: `${cause}, until all its components have stopped` }
    return { cause, step: `Once the cause is fixed: ${this.command('repair', nodeDn)}` }
  }

  /** When the components of a lost node stop, or those of one of its units. `nodeMs`: the wait for the node. */
  #stopOf(nodeDn: string, nodeMs: number, unit: CatalogUnit | undefined): string {
    const state = this.#context.state.nodes.get(nodeDn)!
    const isEarly = mayReleaseEarly(this.#context, nodeDn)
    if (isEarly && state.hasStopNotice) return 'its guard has reported that its components have stopped'
    const unitMs = isEarly && unit !== undefined ? state.unitWaits?.[unit.dn] : undefined
    if (unitMs !== undefined && this.#context.hasEnded(unit!)) return 'the components of this unit have stopped'
    const subject = unitMs === undefined ? 'its components' : `the components of ${this.words(unit!.dn)}`
    return `${subject} stop within ${durationText(unitMs ?? nodeMs)} of the loss`
  }

  #awaitsConfirmation(nodeDn: string): boolean {
    const { isUnconfirmed = false } = this.#context.state.nodes.get(nodeDn)!
    return isUnconfirmed || needsConfirmation(this.#context, nodeDn) || withholdsExpiry(this.#context, nodeDn)
  }

  #ofUnconfirmed(nodeDn: string): UnitBlocker {
    const isUnseen = this.#context.state.nodes.get(nodeDn)!.lastNodeId === undefined
    const lost = `${this.words(nodeDn)} ${isUnseen ? 'has not joined yet' : `is lost${this.since(nodeDn)}`}`
    const stuck = this.#context
      .componentsOn(nodeDn)
      .find(each => this.#context.component(each).presence === 'termination_failed')
    const why = stuck === undefined ? '' : `, because the cleanup of ${this.words(stuck.dn)} has failed`
    const risk =
      mayBeSplit(this.#context) || mayRunIndependently(this.#context, nodeDn)
        ? 'be active on the other side of a partition'
        : `still run its components${why}`
    return { cause: `${lost}, and may ${risk}${this.#fencingOf(nodeDn)}`, step: this.#confirmation(nodeDn) }
  }

  #confirmation(nodeDn: string): string {
    // A quorate node that runs nothing now may start something later.
    const idle =
      mayBeSplit(this.#context) || mayRunIndependently(this.#context, nodeDn)
        ? 'runs neither corosync nor a component'
        : 'runs nothing'
    return `If you are sure that it is powered off or ${idle}: ${this.command('confirm-down', nodeDn)}`
  }

  /** The node's fencing status, as a sentence to append, without the final period. */
  #fencingOf(nodeDn: string): string {
    const { fencer, fenceFailure } = this.#context.state.nodes.get(nodeDn)!
    if (fenceFailure !== undefined) {
      return `. Fencing has failed ${counted(fenceFailure.count, 'time')}, and is retried: ${fenceFailure.reason}`
    }
    if (fencer !== undefined) return `. Node id ${fencer.nodeId} is fencing it`
    if (this.#context.catalog.nodes.get(nodeDn)!.fence === undefined) return '. It has no fence agent'
    const wait = this.#context.state.timers.get(straysTimer(nodeDn))
    if (wait !== undefined) return `. With a copy, it is fenced after ${durationText(wait.ms)} without an agent`
    const delay = mayBeSplit(this.#context)
      ? `, by a standby after ${durationText(configuredDelayMs(this.#context.state.model))}`
      : ''
    return needsFence(this.#context, nodeDn) ? `. It will be fenced${delay}` : ''
  }

  /** The strictest administrative lock on any entity in `around`, which lists the outermost first. */
  ofLocks(around: readonly string[]): UnitBlocker | undefined {
    const strictest = this.#context.adminOf(...around)
    const dn = around.find(each => this.#context.adminOf(each) === strictest)!
    const words: Readonly<Record<AdminState, UnitBlocker | undefined>> = {
      unlocked: undefined,
      shutting_down: {
        cause: `${this.words(dn)} is shutting down${this.since(`admin ${dn}`)}: it is finishing its current work`,
        step: `To remove its work immediately: ${this.command('lock', dn)}`,
      },
      locked: {
        cause: `${this.words(dn)} is locked${this.since(`admin ${dn}`)}`,
        step: `To unlock it: ${this.command('unlock', dn)}`,
      },
      locked_instantiation: {
        cause: `${this.words(dn)} is locked for instantiation${this.since(`admin ${dn}`)}, so none of its components run`,
        step: `To start it: ${this.command('unlock-instantiation', dn)}, then ${this.command('unlock', dn)}`,
      },
    }
    return words[strictest]
  }

  #ofModel(unit: CatalogUnit): UnitBlocker | undefined {
    if (triedUnitOf(this.#context, unit.dn) !== undefined)
      return { cause: `a load is trying its changed programs in place of ${this.words(unit.dn)}` }
    const outdated = unit.components.find(({ dn }) => this.#context.isOutdated(dn))
    if (outdated === undefined && !this.#context.isEnding(unit)) return undefined
    const { catalog, stopping } = this.#context
    const awaited = (stopping ? stoppingComponents(catalog, stopping) : []).filter(
      each => !hasStopped(this.#context, each),
    )
    if (awaited.length > 0 && awaited.every(({ unitDn }) => unitDn !== unit.dn))
      return { cause: `the new model applies once ${this.words(awaited[0]!.dn)} has stopped` }
    const dn = this.#context.ending.has(unit.groupDn) ? unit.groupDn : (outdated ?? unit).dn
    return { cause: `${this.words(dn)} is stopping, because the new model changes or removes it` }
  }

  #ofFailure(unit: CatalogUnit): UnitBlocker | undefined {
    const { isEnabled, isRepairing } = this.#context.unit(unit)
    const having = (presence: string) =>
      unit.components.find(component => this.#context.component(component).presence === presence)
    const stuck = having('termination_failed')
    const repair = this.command('repair', unit.dn)
    if (stuck !== undefined) {
      const { instances } = this.#context.catalog.groups.get(unit.groupDn)!
      const elsewhere = instances
        .flatMap(({ dn }) => unitsWith(this.#context, dn, 'active'))
        .find(each => each !== unit)
      const isTwice = this.#context.copies.of(stuck)?.stop === 'stuck' && elsewhere !== undefined
      const twice = isTwice ? `, beside the active unit on ${this.words(elsewhere.nodeDn)}` : ''
      const load =
        this.#context.component(stuck).doubt === 'never_up'
          ? ' If amf.conf is wrong, load the right file with --force before a repair.'
          : ''
      const fencing = needsFence(this.#context, unit.nodeDn) ? this.#fencingOf(unit.nodeDn) : ''
      const restarts = isRetried(this.#context, unit) && mayRestart(this.#context, stuck)
      const retried = restarts
        ? 'The cleanup and the start are retried there, and no unit takes over until the cleanup succeeds'
        : 'The cleanup is retried, and no unit takes over until it succeeds'
      const lock = restarts ? `end the retries (${this.command('lock', unit.dn)}) and ` : ''
      return {
        cause: `${this.words(stuck.dn)} could not be cleaned up${this.#errorOf(stuck)} and may still run${twice}${this.#originsOf(stuck, unit)}${fencing}`,
        step: `${retried}.${load} Or ${lock}stop it on ${this.words(unit.nodeDn)}, then: ${repair}`,
      }
    }
    const { retryAfterMs } = this.#context.catalog.groups.get(unit.groupDn)!.group
    const retry =
      retryAfterMs === undefined
        ? 'Once the cause is fixed'
        : `It is enabled again after ${durationText(retryAfterMs)}, or now with`
    const dead = having('instantiation_failed')
    if (dead !== undefined) {
      const { atOnce, delayed } = dead.component.attempts
      return {
        cause: `${this.words(dead.dn)} did not start in ${counted(atOnce + delayed, 'attempt')}${this.#errorOf(dead)}`,
        step: `${retry}: ${repair}`,
      }
    }
    if (isEnabled) return undefined
    const why = `${this.#errorOf(...unit.components)}${this.since(unit.dn)}`.replace(') (', ', ')
    const cause = `${this.words(unit.dn)} has failed${why}`
    if (isRepairing) return { cause: `${cause}, and restarts when its components have stopped` }
    return { cause, step: `${retry}: ${repair}` }
  }

  /** The last reported error of any of the components, in parentheses. */
  #errorOf(...components: readonly CatalogComponent[]): string {
    const event = this.#eventsOf(components).findLast(isError)
    return event === undefined ? '' : ` (${event.reason})`
  }

  /** What has led to a failed cleanup, and what keeps a restart from ending it, as sentences to append. */
  #originsOf(stuck: CatalogComponent, { components }: CatalogUnit): string {
    const errors = this.#errorsSinceStart(stuck)
    const earlier = errors.findLast(({ reason }) => reason !== errors.at(-1)!.reason)
    const needed = components.slice(0, components.indexOf(stuck)).find(each => this.#errorsSinceStart(each).length > 0)
    const { tracking, doubt } = this.#context.component(stuck)
    return [
      earlier && `. The error before that: ${earlier.reason}`,
      needed && `. It needs ${this.words(needed.dn)}, which has failed${this.#errorOf(needed)}`,
      tracking === 'escaped' && isAmbiguous(doubt) && `. ${EARLIER_ESCAPE}`,
    ]
      .filter(Boolean)
      .join('')
  }

  #errorsSinceStart(component: CatalogComponent): readonly AmfEvent[] {
    const events = this.#eventsOf([component])
    return events.slice(events.findLastIndex(({ what }) => what === 'instantiated') + 1).filter(isError)
  }

  #eventsOf(components: readonly CatalogComponent[]): readonly AmfEvent[] {
    return this.#context.state.events.filter(({ name }) => components.some(({ dn }) => dn === name))
  }

  #ofFitness(unit: CatalogUnit): UnitBlocker | undefined {
    const [words, node] = [this.words(unit.dn), this.words(unit.nodeDn)]
    if (awaitsFitness(this.#context, unit))
      return { cause: `${words} waits for ${node} to check that it can be active` }
    const problem = fitnessProblemOf(this.#context, unit)
    if (problem === undefined) return undefined
    return {
      cause: `${words} cannot be active: ${problem}`,
      step: `It returns to service when that is fixed on ${node}.`,
    }
  }

  #ofStart(unit: CatalogUnit): UnitBlocker | undefined {
    if (readinessOf(this.#context, unit) === 'in_service') return undefined
    const { group } = this.#context.catalog.groups.get(unit.groupDn)!
    const wanted = new Lifecycle(this.#context, () => {}).wantedUnits(unit.groupDn)
    if (!wanted.has(unit)) {
      const most = counted(group.inServiceUnits, 'unit')
      return { cause: `${this.words(unit.groupDn)} runs ${most} at a time, and that limit is reached` }
    }
    const late = unit.components.find(each => this.ofComponent(each) !== undefined)
    return late && this.ofComponent(late)
  }

  /** The reason why a component is not ready while it is starting or stopping. */
  ofComponent(component: CatalogComponent): UnitBlocker | undefined {
    const { presence, order, attempts, isDelayed } = this.#context.component(component)
    if (!component.isPreinstantiable && order === undefined && !isDelayed) return undefined
    const words = this.words(component.dn)
    if (isDelayed) {
      const { delayMs } = component.component.attempts
      return {
        cause: `${words} waits ${durationText(delayMs)} before its next attempt to start${this.#errorOf(component)}`,
      }
    }
    if (order === undefined && presence !== 'instantiated' && !this.#context.hasProxy(component)) {
      const { proxyInstance } = component.component
      return { cause: `${words} waits for its proxy: a component of the same node that is active for ${proxyInstance}` }
    }
    if (presence === 'restarting') return { cause: `${words} is restarting${this.since(component.dn)}` }
    const nth = attempts > 1 ? `, attempt ${attempts}` : ''
    if (order?.kind === 'instantiate') return { cause: `${words} is starting${nth}${this.since(component.dn)}` }
    if (order !== undefined) return { cause: `${words} is stopping${this.since(component.dn)}` }
    return presence === 'uninstantiated' ? { cause: `${words} starts after components of lower levels` } : undefined
  }
}

function isError({ what, reason }: AmfEvent): boolean {
  return reason !== undefined && (what === 'failed' || what === 'refused')
}
