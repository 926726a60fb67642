// The key `hot_standby` of the short form. In: one component. Out: the settings that make it `sa_aware`. The long form
// of every release can express them, so the model needs no feature level.

import { COMPONENT_TYPES, type Timeouts } from './component-types.js'
import type { Component } from './model.js'
import { MONITOR_KEYS } from './monitor-keys.js'
import type { ObjectReader } from './object-reader.js'

const KEY = 'hot_standby'
/** A C program passes this key to `saAmfHealthcheckStart`. */
const HEALTHCHECK_KEY = 'default'

const MONITOR_HELP = 'remove it; the program answers health checks, with monitor_interval and monitor_timeout'
/** The keys that a hot standby cannot have, each with its advice. */
const CONFLICTS: readonly (readonly [key: string, help: string])[] = [
  ...['monitor', ...Object.values(MONITOR_KEYS)].map(key => [key, MONITOR_HELP] as const),
  ['user', 'remove it; the program connects to the agent, and so starts as its user'],
]

export function readHotStandby(reader: ObjectReader, { start, stop, monitor, interval }: Timeouts): Partial<Component> {
  if (reader.yesOrNo(KEY) !== true) return {}
  const other = COMPONENT_TYPES.find(type => type !== 'run' && reader.has(type))
  if (other !== undefined) {
    const help =
      'set it only on the program that uses managedComponent() or saAmf; the other components follow its role'
    reader.report(`${KEY} needs run, not ${other}`, help, reader.lineOf(KEY))
    return {}
  }
  for (const [key, help] of CONFLICTS) {
    if (reader.has(key)) reader.report(`a hot standby cannot have ${key}`, help, reader.lineOf(key))
  }
  return {
    category: 'sa_aware',
    callbacks: { set: start, quiesce: stop, remove: stop, terminate: stop },
    healthchecks: [{ key: HEALTHCHECK_KEY, periodMs: interval, maxDurationMs: monitor }],
  }
}

export function refuseHotStandbyOfService(reader: ObjectReader): void {
  if (!reader.has(KEY)) return
  reader.text(KEY)
  reader.report(`${KEY} is a key of a component`, 'move it into the component that has run', reader.lineOf(KEY))
}
