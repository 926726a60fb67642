// Whether a component's monitor says anything about its own host. In: a component and its unit. Out: the key `probe`,
// or its default. The default is derived from the model, because stored models of earlier releases lack the key.

import { basename } from 'node:path'
import { builtInMonitor } from './component-types.js'
import type { Component, ComponentCommand, ServiceUnit } from './model.js'
import { addressesUsedBy } from './model-advice.js'

const SHELLS = ['sh', 'bash', 'dash']
const SUCCEEDS = /^\s*(?:(?:\/[\w/]+\/)?true|:|exit(?:\s+0)?)?[\s;]*$/

/** False without a monitor, except for an address. A monitor with `monitor_stopped_codes` is about this host. */
export function isProbed(component: Component, unit: ServiceUnit): boolean {
  const { address, monitor, probe, monitorStoppedCodes } = component
  if (address !== undefined || builtInMonitor(component) !== undefined) return true
  if (monitor === undefined) return false
  if (monitorStoppedCodes !== undefined) return true
  return probe ?? (!cannotFail(monitor) && addressesUsedBy(monitor, unit).length === 0)
}

export function cannotFail({ path, arguments: [option, script] }: ComponentCommand): boolean {
  const name = basename(path)
  return name === 'true' || (SHELLS.includes(name) && option === '-c' && script !== undefined && SUCCEEDS.test(script))
}
