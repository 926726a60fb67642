// Whether a component's monitor says anything about its own host. In: a component and its unit. Out: the key `probe`,
// or its default. The default is derived from the model, because stored models of earlier releases lack the key.

import { builtInMonitor, OCF_PARAMETER } from './component-types.js'
import type { Component, ComponentCommand, ServiceUnit } from './model.js'

const SHELLS = ['sh', 'bash', 'dash']
const SUCCEEDS = /^\s*(?:(?:\/[\w/]+\/)?true|:|exit(?:\s+0)?)?[\s;]*$/

/** False without a monitor, except for an address. */
export function isProbed(component: Component, unit: ServiceUnit): boolean {
  const { address, monitor, probe } = component
  if (address !== undefined || builtInMonitor(component) !== undefined) return true
  if (monitor === undefined) return false
  return probe ?? reasonNotToProbe(monitor, unit) === undefined
}

/** Why the default for this plain monitor is `probe = no`, as the rest of a sentence about the monitor. */
export function reasonNotToProbe(monitor: ComponentCommand, unit: ServiceUnit): string | undefined {
  if (cannotFail(monitor)) return 'cannot fail'
  const [address] = addressesUsedBy(monitor, unit)
  return address === undefined ? undefined : `uses the floating address ${address}`
}

/** The built-in addresses of a unit, and those of resource agents such as IPaddr2. */
export function floatingAddressesOf({ components }: ServiceUnit): readonly string[] {
  return components.flatMap(({ address, environment }) => address?.ip ?? environment[`${OCF_PARAMETER}ip`] ?? [])
}

/** The floating addresses of a unit that are among the arguments of a command. */
function addressesUsedBy(command: ComponentCommand, unit: ServiceUnit): readonly string[] {
  const text = command.arguments.join(' ')
  return floatingAddressesOf(unit).filter(ip => text.split(ip.includes(':') ? /[^\w.:]+/ : /[^\w.]+/).includes(ip))
}

export function cannotFail({ path, arguments: [option, script] }: ComponentCommand): boolean {
  const name = path.slice(path.lastIndexOf('/') + 1)
  return name === 'true' || (SHELLS.includes(name) && option === '-c' && script !== undefined && SUCCEEDS.test(script))
}
