// The settings that earlier releases would ignore. A model that has one is not loaded below its feature level. In: a
// model. Out: the keys of amf.conf that need a higher level.

import { checkAmfModel } from '../../../../engine/config/amf/check-model.js'
import {
  type AmfModel,
  type AmfNode,
  allComponents,
  type Component,
  type FenceAgent,
  type ServiceGroup,
} from '../../../../engine/config/amf/model.js'
import { isOrdinaryExitCode, MONITOR_KEYS } from '../../../../engine/config/amf/monitor-keys.js'
import type { AmfProblem } from '../../../../engine/config/amf/object-reader.js'
import { BASE_LEVEL, hasRule } from '../../../replication/consensus/feature-rules.js'

/** For each field of the model, the key that sets it. */
type Keys<Entity> = { readonly [Field in keyof Entity]?: string }

const CLUSTER_KEYS: Keys<AmfModel> = { notify: 'notify' }

const NODE_KEYS: Keys<AmfNode> = {}

const FENCE_KEYS: Keys<FenceAgent> = { testIntervalMs: 'fence_test_interval' }

const GROUP_KEYS: Keys<ServiceGroup> = { standbyCheck: 'standby_check' }

const COMPONENT_KEYS: Keys<Component> = { address: 'address', user: 'user' }

/** The highest stopped code that version 0.3.0 accepts. */
const LOW_CODE_MAX = 123

function isLowCode(code: number): boolean {
  return isOrdinaryExitCode(code) && code <= LOW_CODE_MAX
}

/** The problems for which the replicas of all releases refuse the model at this level. */
export function problemsAtLevel(model: AmfModel, level: number): readonly AmfProblem[] {
  return checkAmfModel(model, hasRule(level, 'highStoppedCodes') ? isOrdinaryExitCode : isLowCode)
}

export function newerKeysOf(model: AmfModel, level: number = BASE_LEVEL): readonly string[] {
  return [
    ...(hasRule(level, 'extendedModel') ? [] : extendedKeysOf(model)),
    ...(hasRule(level, 'monitorSettings') ? [] : usedKeys<Component>(MONITOR_KEYS, allComponents(model))),
    ...(hasRule(level, 'highStoppedCodes') ? [] : highCodesOf(model)),
  ]
}

function highCodesOf(model: AmfModel): readonly string[] {
  const codes = allComponents(model).flatMap(({ monitorStoppedCodes = [] }) => monitorStoppedCodes)
  return codes.every(isLowCode) ? [] : [`${MONITOR_KEYS.monitorStoppedCodes} above ${LOW_CODE_MAX}`]
}

function extendedKeysOf(model: AmfModel): readonly string[] {
  const fences = model.nodes.flatMap(({ fence }) => fence ?? [])
  const groups = model.applications.flatMap(application => application.groups)
  const components = allComponents(model)
  return [
    ...usedKeys(CLUSTER_KEYS, [model]),
    ...usedKeys(NODE_KEYS, model.nodes),
    ...usedKeys(FENCE_KEYS, fences),
    ...usedKeys(GROUP_KEYS, groups),
    ...usedKeys(COMPONENT_KEYS, components),
  ]
}

function usedKeys<Entity>(keys: Keys<Entity>, entities: readonly Entity[]): readonly string[] {
  const rows = Object.entries(keys) as [keyof Entity, string][]
  return rows.filter(([field]) => entities.some(entity => entity[field] !== undefined)).map(([, key]) => key)
}
