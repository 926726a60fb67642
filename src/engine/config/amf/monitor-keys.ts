// The keys that say how a monitor's results count: `monitor_stopped_codes`, `monitor_failures` and `probe`. In: one
// component of amf.conf, in either form. Out: the settings that it has. check-monitors.ts checks their combinations.

import type { Component } from './model.js'
import type { ObjectReader } from './object-reader.js'

/** For each field of the model, the key that sets it. */
export const MONITOR_KEYS = {
  monitorStoppedCodes: 'monitor_stopped_codes',
  monitorFailures: 'monitor_failures',
  probe: 'probe',
} as const

export type MonitorSettings = Pick<Component, keyof typeof MONITOR_KEYS>

export const DEFAULT_MONITOR_FAILURES = 1
const STOPPED_CODE_MAX = 123
export const STOPPED_CODES_HELP = `list exit codes from 1 to ${STOPPED_CODE_MAX}, such as 3 7; 0 means running, and higher codes mean a timeout, a missing command or a signal`
const PROBE_VALUES = new Map(Object.entries({ yes: true, no: false, true: true, false: false, 1: true, 0: false }))

export function isStoppedCode(code: number): boolean {
  return Number.isInteger(code) && code >= 1 && code <= STOPPED_CODE_MAX
}

/** A setting is absent unless it is written, so that the model of a file is the same in all releases. */
export function readMonitorSettings(reader: ObjectReader): MonitorSettings {
  const monitorStoppedCodes = readStoppedCodes(reader)
  const monitorFailures = reader.whole(MONITOR_KEYS.monitorFailures, 0, 1)
  const probe = readProbe(reader)
  return {
    ...(monitorStoppedCodes && { monitorStoppedCodes }),
    ...(monitorFailures > 0 && { monitorFailures }),
    ...(probe !== undefined && { probe }),
  }
}

function readStoppedCodes(reader: ObjectReader): readonly number[] | undefined {
  const key = MONITOR_KEYS.monitorStoppedCodes
  const words = reader
    .words(key)
    ?.join(' ')
    .split(/[\s,]+/)
  if (words === undefined) return undefined
  const wrong = words.find(word => !/^\d+$/.test(word) || !isStoppedCode(Number(word)))
  if (wrong !== undefined)
    reader.report(`${key} has an invalid code: '${wrong}'`, STOPPED_CODES_HELP, reader.lineOf(key))
  return [...new Set(words.map(Number))].sort((a, b) => a - b)
}

function readProbe(reader: ObjectReader): boolean | undefined {
  const key = MONITOR_KEYS.probe
  const word = reader.words(key)?.join(' ')
  if (word === undefined) return undefined
  const probe = PROBE_VALUES.get(word.toLowerCase())
  if (probe === undefined)
    reader.report(`${key} is neither yes nor no: '${word}'`, 'write yes or no', reader.lineOf(key))
  return probe
}
