// The availability manager as a state machine: which components run where, and who does which work (spec: ais 9). All
// nodes follow it, and each does what is ordered of its own components. In: commands in their order, programs that have
// left. Out: orders, timers. Must not know: processes, clocks.

import { isDeepStrictEqual } from 'node:util'
import { checkAmfModel } from '../../../engine/config/amf/check-model.js'
import type { AmfModel, Component, ComponentServiceInstance, ErrorRecovery } from '../../../engine/config/amf/model.js'
import { Administration, type AmfOperation, type AmfRefusal, OPERATION_OBSTACLES } from './administration.js'
import { Catalog, nodeDnOf } from './catalog.js'
import { Handover } from './handover.js'
import { causeOf, recordHistory } from './history.js'
import { Lifecycle } from './lifecycle.js'
import { readPlainText, writePlainText } from './plain-text.js'
import { ErrorHandling } from './recovery.js'
import { underNextModel } from './replace-model.js'
import { Scene } from './scene.js'
import {
  type AmfOwner,
  type AmfState,
  type ComponentOrderKind,
  createAmfState,
  type HaState,
  readAmfState,
  type TimerState,
  writeAmfState,
} from './state.js'

export type AmfCommand =
  /** The first one counts. */
  | { readonly do: 'load'; readonly model: AmfModel }
  /** Another one for the present one. What is the same in both goes on. */
  | { readonly do: 'replace'; readonly model: AmfModel }
  /** A program takes orders for that node, and no component runs there. */
  | {
      readonly do: 'join'
      readonly node: string
      /**
       * Whatever happens to the program, its components have ended so long after it has last submitted `alive`. Without
       * this, it need not do that.
       */
      readonly endsWithinMs?: number
      /** What an earlier program has started there may still run. */
      readonly isUnsure?: boolean
      /** Ends the components if the program cannot: later ones of the same host can ask whether it has. */
      readonly guard?: string
    }
  /** The program and its node take part in decisions. */
  | { readonly do: 'alive'; readonly endsWithinMs?: number }
  /** The program will end: others take over what its nodes do, and then their components end. */
  | { readonly do: 'withdraw' }
  /** The program takes no orders any more, and nothing runs on its nodes. */
  | { readonly do: 'leave' }
  /** An order was carried out, or cannot be. */
  | { readonly do: 'answer'; readonly number: number; readonly isDone: boolean; readonly reason?: string }
  /** `reason`: in words, for people. */
  | {
      readonly do: 'error'
      readonly component: string
      readonly recovery: ErrorRecovery
      readonly reason?: string
    }
  | { readonly do: 'administer'; readonly operation: AmfOperation; readonly name: string }
  /** The time of a timer has passed. */
  | { readonly do: 'time'; readonly number: number }

type DatedCommand = AmfCommand & { readonly at?: number | undefined }

export interface AmfAnswer {
  readonly isDone: boolean
  readonly reason?: string
  /** Of an administrator's operation. */
  readonly refusal?: AmfRefusal
}

/** What a node has to do with one of its components. */
export type AmfOrder =
  | {
      readonly number: number
      readonly component: string
      readonly kind: ComponentOrderKind
      /** What a component is started for that runs only while it is active. */
      readonly work: readonly AmfWork[]
    }
  | {
      readonly number: number
      readonly component: string
      readonly kind: 'assign'
      readonly instance: string
      readonly part: string
      /** `none`: the work is taken away. */
      readonly to: HaState
      /** It may finish what it has begun. */
      readonly isGraceful: boolean
    }

export interface AmfWork {
  readonly instance: string
  readonly part: string
}

const DONE: AmfAnswer = { isDone: true }
const STARTUP = 'startup'
/** Asks for the time. */
const CLOCK = 'clock'
/** Far more than any event needs. */
const ROUNDS_MAX = 10_000

export class AmfManager {
  #scene: Scene | undefined
  readonly #decided: () => void

  /** `decided`: called after each event. */
  constructor(decided: () => void = () => {}) {
    this.#decided = decided
  }

  get state(): AmfState | undefined {
    return this.#scene?.state
  }

  /** Everything that the model names. */
  get catalog(): Catalog | undefined {
    return this.#scene?.catalog
  }

  /** Throws for what is no command. All nodes do, so nothing changes. */
  apply(bytes: Uint8Array, owner: AmfOwner): AmfAnswer {
    const command = readPlainText(new TextDecoder().decode(bytes)) as DatedCommand
    const cause = this.#scene && causeOf(this.#scene, command)
    const answer = this.#perform(command, owner)
    // Nothing follows from it, and it comes often.
    if (command.do !== 'alive') {
      this.#decide()
      if (this.#scene !== undefined) recordHistory(this.#scene, command.at, answer.isDone ? cause : undefined)
    }
    this.#decided()
    return answer
  }

  /** These programs have gone. */
  left(owners: readonly AmfOwner[]): void {
    const scene = this.#scene
    for (const [nodeDn, node] of scene?.state.nodes ?? []) {
      if (!owners.some(owner => isSame(owner, node.owner))) continue
      node.owner = undefined
      // It may have begun with its last sign of life.
      // rule: wait-for-lost-node
      scene!.startTimer(lostTimer(nodeDn), node.endsWithinMs)
    }
    this.#decide()
    if (scene !== undefined && recordHistory(scene, undefined)) scene.startTimer(CLOCK, 0)
    this.#decided()
  }

  prepareRestore(): void {
    this.left([...(this.state?.nodes.values() ?? [])].flatMap(({ owner }) => owner ?? []))
  }

  /**
   * After a stop of all nodes, units have the startup timeout again before work is assigned, so that it does not all go
   * to the first node. The administrative states and the plans stay.
   */
  restarted(): boolean {
    const scene = this.#scene
    if (scene === undefined) return false
    scene.state.isStarted = false
    scene.state.awaitsModel = true
    scene.stopTimer(STARTUP)
    scene.startTimer(STARTUP, scene.state.model.startupTimeoutMs)
    return true
  }

  #perform(command: AmfCommand, owner: AmfOwner): AmfAnswer {
    if (command.do === 'load') return this.#load(command.model)
    const scene = this.#scene
    if (scene === undefined) return refused('there is no model')
    switch (command.do) {
      case 'replace':
        return this.#replace(scene, command.model)
      case 'join':
        return this.#join(scene, command, owner)
      case 'alive':
        return this.#alive(scene, command, owner)
      case 'withdraw':
        for (const node of scene.state.nodes.values()) if (isSame(owner, node.owner)) node.isLeaving = true
        return DONE
      case 'leave':
        return this.#leave(scene, owner)
      case 'answer':
        return this.#answered(scene, command.number, command.isDone)
      case 'error': {
        const component = scene.catalog.components.get(command.component)
        if (component === undefined) return refused(`there is no component '${command.component}'`)
        new ErrorHandling(scene).failed(component, command.recovery)
        return DONE
      }
      case 'administer': {
        const refusal = new Administration(scene).perform(command.operation, command.name)
        return refusal === undefined ? DONE : { ...refused(wordsOf(refusal, command.operation)), refusal }
      }
      case 'time':
        return this.#timePassed(scene, command.number)
      default:
        throw new RangeError(`unknown command: ${(command as { readonly do?: unknown }).do}`)
    }
  }

  #load(model: AmfModel): AmfAnswer {
    if (this.#scene !== undefined) return this.#reload(this.#scene, model)
    const [problem] = checkAmfModel(model)
    if (problem !== undefined) return refused(problem.message)
    const catalog = new Catalog(model)
    this.#scene = new Scene(catalog, createAmfState(model, catalog))
    this.#scene.startTimer(STARTUP, model.startupTimeoutMs)
    return DONE
  }

  #reload(scene: Scene, model: AmfModel): AmfAnswer {
    const { state } = scene
    if (!state.awaitsModel) return refused('there is a model')
    delete state.awaitsModel
    return isDeepStrictEqual(state.next ?? state.model, model) ? DONE : this.#replace(scene, model)
  }

  #replace({ catalog, state }: Scene, model: AmfModel): AmfAnswer {
    const [problem] = checkAmfModel(model)
    if (problem !== undefined) return refused(problem.message)
    state.next = model
    this.#scene = new Scene(catalog, state)
    return DONE
  }

  /** True if the next model has taken the place of the present one: nothing runs that it does not have. */
  #switchModel(): boolean {
    const scene = this.#scene
    const next = scene?.state.next
    if (scene === undefined || next === undefined) return false
    const units = [...scene.catalog.units.values()].filter(({ groupDn }) => scene.ending.has(groupDn))
    if (!units.every(unit => scene.hasEnded(unit) && scene.partsOf({ unit: unit.dn }).length === 0)) return false
    const state = underNextModel(scene.state, next)
    this.#scene = new Scene(new Catalog(next), state)
    return true
  }

  #join(scene: Scene, command: AmfCommand & { do: 'join' }, owner: AmfOwner): AmfAnswer {
    const nodeDn = nodeDnOf(command.node)
    const node = scene.state.nodes.get(nodeDn)
    if (node === undefined) return refused(`there is no ${nodeDn}`)
    if (node.owner !== undefined && !isSame(owner, node.owner)) {
      return refused(`process ${node.owner.pid} on node ${node.owner.nodeId} is the agent of ${nodeDn}`)
    }
    const isSure = command.isUnsure !== true && node.lastNodeId === owner.nodeId
    if (scene.state.timers.has(lostTimer(nodeDn)) && !isSure) {
      return refused(`what the last agent of ${nodeDn} has started may still run`)
    }
    this.#nodeHasEnded(scene, nodeDn)
    const last = { lastNodeId: owner.nodeId, lastGuard: command.guard }
    Object.assign(node, { owner, ...last, isEnabled: true, isRepairing: false, unitFailovers: 0 })
    if (command.endsWithinMs !== undefined) {
      node.endsWithinMs = command.endsWithinMs
      scene.startTimer(lostTimer(nodeDn), node.endsWithinMs)
    }
    return DONE
  }

  /** The time after which its components have ended begins again. */
  #alive(scene: Scene, { endsWithinMs }: AmfCommand & { do: 'alive' }, owner: AmfOwner): AmfAnswer {
    const own = [...scene.state.nodes].filter(([, node]) => isSame(owner, node.owner))
    for (const [nodeDn, node] of own) {
      node.endsWithinMs = endsWithinMs ?? node.endsWithinMs
      // rule: heartbeat-stops-timer
      scene.stopTimer(lostTimer(nodeDn))
      // rule: heartbeat-starts-timer
      scene.startTimer(lostTimer(nodeDn), node.endsWithinMs)
    }
    return own.length > 0 ? DONE : refused('this program is the agent of no node')
  }

  #leave(scene: Scene, owner: AmfOwner): AmfAnswer {
    for (const [nodeDn, node] of scene.state.nodes) {
      if (!isSame(owner, node.owner)) continue
      node.owner = undefined
      this.#nodeHasEnded(scene, nodeDn)
    }
    return DONE
  }

  /** Nothing runs on it. */
  #nodeHasEnded(scene: Scene, nodeDn: string): void {
    scene.state.nodes.get(nodeDn)!.isLeaving = false
    scene.stopTimer(lostTimer(nodeDn))
    for (const unit of scene.catalog.units.values()) {
      if (unit.nodeDn !== nodeDn) continue
      for (const component of unit.components) {
        scene.forget(component)
        scene.stopTimer(`attempt ${component.dn}`)
        const ended = { presence: 'uninstantiated', order: undefined, attempts: 0, isDelayed: false } as const
        Object.assign(scene.component(component), ended)
      }
      const fresh = { isEnabled: true, isRepairing: false, componentRestarts: 0, unitRestarts: 0, failovers: 0 }
      Object.assign(scene.unit(unit), fresh, { isRestartedWhole: false })
    }
  }

  #answered(scene: Scene, number: number, isDone: boolean): AmfAnswer {
    for (const component of scene.catalog.components.values()) {
      if (scene.component(component).order?.number !== number) continue
      this.#lifecycle(scene).answered(component, isDone)
      return DONE
    }
    for (const part of scene.state.parts.values()) {
      const { order } = part
      if (order?.number !== number) continue
      part.order = undefined
      if (isDone) {
        part.state = order.to
        part.mayBeActive = order.to === 'active'
      } else new ErrorHandling(scene).failed(scene.catalog.components.get(part.component)!, 'no_recommendation')
      return DONE
    }
    return refused('the order is out of date')
  }

  #timePassed(scene: Scene, number: number): AmfAnswer {
    const [purpose] = [...scene.state.timers].find(([, timer]) => timer.number === number) ?? []
    if (purpose === undefined) return refused('the timer is out of date')
    scene.stopTimer(purpose)
    const space = purpose.indexOf(' saf')
    const [what, dn] = space < 0 ? [purpose, ''] : [purpose.slice(0, space), purpose.slice(space + 1)]
    const { nodes, units, components, instances } = scene.state
    if (what === STARTUP) scene.state.isStarted = true
    else if (what === 'lost') {
      nodes.get(dn)!.owner = undefined
      this.#nodeHasEnded(scene, dn)
    } else if (what === 'attempt') components.get(dn)!.isDelayed = false
    else if (what === 'adjust') scene.state.plans.delete(dn)
    else if (what === 'missing') instances.get(dn)!.isSuspended = true
    else if (what === 'unit failovers') nodes.get(dn)!.unitFailovers = 0
    else if (what === 'component restarts') units.get(dn)!.componentRestarts = 0
    else if (what === 'unit restarts') Object.assign(units.get(dn)!, { unitRestarts: 0, isRestartedWhole: false })
    return DONE
  }

  #lifecycle(scene: Scene): Lifecycle {
    return new Lifecycle(scene, nodeDn => new ErrorHandling(scene).giveUpNode(nodeDn))
  }

  /** Until nothing follows from what is known. */
  #decide(): void {
    do this.#decideOnce()
    while (this.#switchModel())
  }

  #decideOnce(): void {
    const scene = this.#scene
    if (scene === undefined) return
    const lifecycle = this.#lifecycle(scene)
    const handover = new Handover(scene)
    const administration = new Administration(scene)
    for (let round = 0; round < ROUNDS_MAX; round++) {
      scene.isChanged = false
      lifecycle.step()
      if (!scene.state.isStarted && this.#isSettled(scene)) {
        scene.stopTimer(STARTUP)
        scene.state.isStarted = true
      }
      if (scene.state.isStarted) {
        for (const group of scene.catalog.groups.values()) handover.step(group, lifecycle.wantedUnits(group.dn))
      }
      administration.finishShutdowns()
      if (!scene.isChanged) return
    }
    throw new Error('the decisions go round in a circle')
  }

  /** All components that should run do, or cannot. */
  #isSettled({ catalog, state }: Scene): boolean {
    if (![...state.nodes.values()].every(node => node.owner !== undefined)) return false
    return [...catalog.components.values()].every(component => {
      const { presence, order } = state.components.get(component.dn)!
      // Proxies begin with their first work.
      const isLater = !component.isPreinstantiable || component.component.category === 'proxied'
      return order === undefined && (presence !== 'uninstantiated' || isLater)
    })
  }

  /** Of all nodes that this program joined for. */
  ordersOf(owner: AmfOwner): readonly AmfOrder[] {
    const scene = this.#scene
    if (scene === undefined) return []
    const units = [...scene.catalog.units.values()].filter(unit => isSame(owner, scene.node(unit).owner))
    const components = units.flatMap(unit => unit.components)
    const names = new Set(components.map(({ dn }) => dn))
    return [
      ...components.flatMap(component => {
        const { order } = scene.component(component)
        if (order === undefined) return []
        const work = scene.partsOf({ component: component.dn }).filter(part => part.mayBeActive)
        return [{ ...order, component: component.dn, work: work.map(({ instance, part }) => ({ instance, part })) }]
      }),
      ...[...scene.state.parts.values()].flatMap(({ component, instance, part, order }) =>
        order === undefined || !names.has(component)
          ? []
          : [{ ...order, component, kind: 'assign' as const, instance, part }],
      ),
    ]
  }

  /** That program takes orders for a node. */
  hasJoined(owner: AmfOwner): boolean {
    return [...(this.#scene?.state.nodes.values() ?? [])].some(node => isSame(owner, node.owner))
  }

  /** Nothing runs on the nodes that this program joined for. */
  hasEnded(owner: AmfOwner): boolean {
    const units = [...(this.#scene?.catalog.units.values() ?? [])]
    return units.every(unit => !isSame(owner, this.#scene!.node(unit).owner) || this.#scene!.hasEnded(unit))
  }

  componentOf(dn: string): Component | undefined {
    return this.#scene?.catalog.components.get(dn)?.component
  }

  /** Of all these parts together. */
  attributesOf(work: readonly AmfWork[]): ComponentServiceInstance['attributes'] {
    const parts = work.flatMap(({ instance, part }) => {
      const known = this.#scene?.catalog.instances.get(instance)?.instance.parts
      return known?.find(({ name }) => name === part) ?? []
    })
    return Object.assign({}, ...parts.map(({ attributes }) => attributes))
  }

  get timers(): readonly TimerState[] {
    return [...(this.#scene?.state.timers.values() ?? [])]
  }

  snapshot(): Uint8Array {
    return new TextEncoder().encode(this.#scene === undefined ? '' : writeAmfState(this.#scene.state))
  }

  /** Replaces everything. */
  restore(snapshot: Uint8Array): void {
    const state = snapshot.length === 0 ? undefined : readAmfState(new TextDecoder().decode(snapshot))
    this.#scene = state === undefined ? undefined : new Scene(new Catalog(state.model), state)
  }
}

/** `at`: the time of day, in ms since 1970. People read it; nothing follows from it. */
export function amfCommand(command: AmfCommand, at?: number): Uint8Array {
  return new TextEncoder().encode(writePlainText({ ...command, at } satisfies DatedCommand))
}

/** What this node runs has ended when it has passed. */
function lostTimer(nodeDn: string): string {
  return `lost ${nodeDn}`
}

function isSame(owner: AmfOwner, other: AmfOwner | undefined): boolean {
  return owner.nodeId === other?.nodeId && owner.pid === other.pid
}

function wordsOf(refusal: AmfRefusal, operation: AmfOperation): string {
  if (refusal === 'not_exist') return 'there is nothing of that name'
  return refusal === 'no_op' ? 'it is so already' : OPERATION_OBSTACLES[operation]
}

function refused(reason: string): AmfAnswer {
  return { isDone: false, reason }
}
