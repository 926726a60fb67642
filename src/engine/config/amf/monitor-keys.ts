// The keys that say how a monitor's results count: `monitor_stopped_codes`, `monitor_failures` and `probe`. In: one
// component of amf.conf, in either form. Out: the settings that it has. check-model.ts checks their combinations.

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
const STOPPED_CODE_MAX = 255
/** timeout(1) exits with 124, and a shell with 126 or 127 if it cannot run the command. */
const WRAPPER_CODES = [124, 126, 127]
/** A shell reports a signal as 128 plus its number. */
const SIGNAL_CODES = { min: 129, max: 192 }
export const STOPPED_CODES_HELP = `list exit codes from 1 to ${STOPPED_CODE_MAX}; 0 means running, and ${WRAPPER_CODES.join(', ')} and ${SIGNAL_CODES.min} to ${SIGNAL_CODES.max} mean a timeout, a missing command or a signal`

/** True if the code means neither success nor a failure of the monitor itself. Only these can be stopped codes. */
export function isOrdinaryExitCode(code: number): boolean {
  if (WRAPPER_CODES.includes(code) || (code >= SIGNAL_CODES.min && code <= SIGNAL_CODES.max)) return false
  return Number.isInteger(code) && code >= 1 && code <= STOPPED_CODE_MAX
}

/** A setting is absent unless it is written, so that the model of a file is the same in all releases. */
export function readMonitorSettings(reader: ObjectReader): MonitorSettings {
  const monitorStoppedCodes = readStoppedCodes(reader)
  const monitorFailures = reader.whole(MONITOR_KEYS.monitorFailures, 0, 1)
  const probe = reader.yesOrNo(MONITOR_KEYS.probe)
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
  const wrong = words.find(word => !/^\d+$/.test(word) || !isOrdinaryExitCode(Number(word)))
  if (wrong !== undefined)
    reader.report(`${key} has an invalid code: '${wrong}'`, STOPPED_CODES_HELP, reader.lineOf(key))
  return [...new Set(words.map(Number))].sort((a, b) => a - b)
}
