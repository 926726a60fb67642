// The settings of a running corosync-node that a new host can take over. In: its options and its environment. Out:
// variables for /etc/corosync-node/environment. They name files, and never have their content.

import { resolve } from 'node:path'
import { HOLD_VARIABLE } from '../../coordination/upgrade/level-hold.js'
import type { OptionValues } from '../services/options.js'
import { type OptionEnvironment, variableOf } from './environment.js'
import { UNIT_OPTIONS } from './unit.js'

/** These describe one host or one start. */
const OWN_OPTIONS = ['node-id', 'nodes', 'join', 'address', 'restore']
const OTHER_VARIABLES = [HOLD_VARIABLE, 'COROSYNC_SERVICES_QUOTA', 'COROSYNC_SERVICES_MEMORY']

export function sharedSettings(
  options: OptionValues,
  variables: OptionEnvironment['variables'],
): Readonly<Record<string, string>> {
  const shared = [...options]
    .filter(([name, value]) => !OWN_OPTIONS.includes(name) && UNIT_OPTIONS[name] !== value)
    .map(([name, value]) => [variableOf(name), /-(dir|file)$|^socket$/.test(name) ? resolve(value) : value || 'true'])
  const others = OTHER_VARIABLES.map(name => [name, variables[name]?.trim()]).filter(([, value]) => value)
  return Object.fromEntries([...shared, ...others].sort())
}
