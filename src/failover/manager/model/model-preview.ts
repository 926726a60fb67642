// What loading a model would do now. In: the context, the model. Out: plain data.

import { isDeepStrictEqual } from 'node:util'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../context.js'
import { Maintenance } from '../maintenance.js'
import { type Catalog, unitDnOf } from './catalog.js'
import { changeBlocker, hasStopped, repairedBy, stoppingComponents } from './model-change.js'
import { diffModels, type ModelDiff } from './model-diff.js'
import { catalogOf } from './name-lookups.js'
import { endingGroups } from './replace-model.js'

/** The effects that `replaceModel` would have. The lists have distinguished names of components. */
export interface ModelPreview {
  readonly isChanged: boolean
  /** Running components that stop, and are in the new model too. */
  readonly restarted: readonly string[]
  /** Running components that the new model does not have. */
  readonly stopped: readonly string[]
  /** Components that lose their work if an instance that they depend on is missing for longer than they tolerate. */
  readonly suspended: readonly string[]
  /** Components of failed units that the load enables again. A service that is down may start on any of them. */
  readonly retried: readonly string[]
  /** Components that get new settings without a restart. */
  readonly updated: readonly string[]
  readonly added: readonly string[]
  /** Components that the new model does not have, and that are not running. */
  readonly removed: readonly string[]
  /** The reason why the model cannot be applied now. */
  readonly blockedBy?: string
}

/** `isInPlace`: false for a pending model that was stored below feature level 5, whose groups restart as a whole. */
export function previewModel(context: ManagerContext, model: AmfModel, isInPlace = true): ModelPreview {
  const { catalog, state } = context
  const next = catalogOf(state, model)
  const diff = isInPlace ? diffModels(catalog, next) : wholeGroups(context, model)
  const running = stoppingComponents(catalog, diff)
    .filter(each => !hasStopped(context, each))
    .map(({ dn }) => dn)
  const isKept = (dn: string): boolean => next.components.has(dn)
  const retried = repairedBy(context, next).filter(dn => isKept(dn) && (isInPlace || diff.units.has(unitDnOf(dn))))
  const others = [...catalog.components.keys()].filter(dn => !running.includes(dn) && !retried.includes(dn))
  const blockedBy = new Maintenance(context).modelRefusal(model) ?? changeBlocker(context, diff)
  return {
    isChanged: !isDeepStrictEqual(state.model, model) || state.next !== undefined,
    restarted: running.filter(isKept),
    stopped: running.filter(dn => !isKept(dn)),
    suspended: dependentWork(context, next, running).filter(dn => !running.includes(dn)),
    retried,
    updated: others.filter(dn => isKept(dn) && !isDeepStrictEqual(catalog.components.get(dn), next.components.get(dn))),
    added: [...next.components.keys()].filter(dn => !catalog.components.has(dn)),
    removed: others.filter(dn => !isKept(dn)),
    ...(blockedBy !== undefined && { blockedBy }),
  }
}

/** The reason why a loaded model is not in force yet. */
export function pendingReason(context: ManagerContext): string | undefined {
  const { next, isNextInPlace } = context.state
  if (next === undefined) return undefined
  return previewModel(context, next, isNextInPlace === true).blockedBy ?? 'the changed components are stopping'
}

function wholeGroups({ catalog, state }: ManagerContext, model: AmfModel): ModelDiff {
  const units = [...endingGroups(state.model, model)].flatMap(dn => catalog.groups.get(dn)!.units)
  return {
    units: new Set(units.map(({ dn }) => dn)),
    components: new Set(),
    removed: new Set(),
    changesPlacement: false,
  }
}

/** The active components of the instances that depend on one that is incomplete during the change. */
function dependentWork(context: ManagerContext, next: Catalog, stopping: readonly string[]): readonly string[] {
  const instances = [...context.catalog.instances.values()]
  const activeFor = (instance: string): readonly string[] =>
    context.partsOf({ instance }).flatMap(({ mayBeActive, component }) => (mayBeActive ? component : []))
  const missing = new Set(
    instances.filter(
      ({ dn, instance }) =>
        activeFor(dn).some(each => stopping.includes(each)) ||
        next.instances.get(dn)?.instance.parts.length !== instance.parts.length,
    ),
  )
  const found = new Set<string>()
  for (const { dn } of missing) {
    for (const dependent of instances.filter(({ needed }) => needed.some(each => each.dn === dn))) {
      missing.add(dependent)
      for (const component of activeFor(dependent.dn)) found.add(component)
    }
  }
  return [...found]
}
