// The commands and timeouts with which the guard stops a component. In: the component as its agent runs it. Out: the
// settings of its cleanup, and the monitor that supplies the evidence.

import { isDeepStrictEqual } from 'node:util'
import { builtInMonitor, OCF_NOT_RUNNING } from '../../../engine/config/amf/component-types.js'
import type { Component } from '../../../engine/config/amf/model.js'
import { cleanupCommandName, unitDnOf } from '../../manager/model/catalog.js'
import type { CleanupSettings, MonitorCommand } from '../guard/guard-messages.js'
import type { Host } from '../host/host.js'
import { commandOf, graceMsOf, guardKeyOf, statusMonitorOf } from './component-commands.js'

/**
 * OCF resource agents keep their state here. Pacemaker creates the directory; their own package does so only under
 * systemd.
 */
const OCF_STATE_FOLDER = '/run/resource-agents'

export function cleanupSettingsOf(host: Host, dn: string, component: Component): CleanupSettings {
  const name = cleanupCommandName(component)
  return {
    component: dn,
    unit: guardKeyOf(unitDnOf(dn), component),
    ...(component.address && { expires: true }),
    command: name && commandOf(host, dn, component, name),
    isStopCommand: name === 'terminate',
    graceMs: graceMsOf(component, 'instantiate', 'terminate'),
    monitor: monitorAfterStop(host, dn, component),
  }
}

/** A leftover may be of an earlier model, of whose workload the current commands know nothing. */
export function hasSameCommand({ command: a }: CleanupSettings, { command: b }: CleanupSettings): boolean {
  return a?.path === b?.path && isDeepStrictEqual(a?.arguments, b?.arguments)
}

/** The monitor that decides whether the component has stopped. Its `probe` must have its default filled in. */
export function evidenceMonitorOf(host: Host, dn: string, component: Component): MonitorCommand | undefined {
  const monitor = statusMonitorOf(host, dn, component)
  if (monitor === undefined) return undefined
  if (component.address !== undefined) return { ...monitor, kind: 'address' }
  if (builtInMonitor(component) !== undefined) return { ...monitor, kind: 'agent' }
  const { probe, monitorStoppedCodes: stoppedCodes } = component
  return { ...monitor, ...(stoppedCodes && { stoppedCodes }), kind: probe === false ? 'unprobed' : 'plain' }
}

/** "Not installed" counts as stopped only in a probe: a package can be removed while its server runs. */
function monitorAfterStop(host: Host, dn: string, component: Component): MonitorCommand | undefined {
  const monitor = evidenceMonitorOf(host, dn, component)
  return monitor?.kind === 'agent' ? { ...monitor, stoppedCodes: [OCF_NOT_RUNNING] } : monitor
}

export function createOcfFolder(host: Host, { environment }: Component): void {
  try {
    if ('OCF_ROOT' in environment) host.files.mkdirSync(OCF_STATE_FOLDER, { recursive: true, mode: 0o755 })
  } catch {
    // A resource agent that needs the directory reports the error itself.
  }
}
