// Classifies how a monitor has exited. In: its configuration, and its exit code or the reason why it has none.
// Out: the class of that result, and its text. Must not know: what was done to the component.

import { isOrdinaryExitCode } from '../../../engine/config/amf/monitor-keys.js'
import type { MonitorOutcome, Policy } from './component-state.js'

type Monitor = NonNullable<Policy['monitor']>

const NOT_EXECUTABLE = 126
const NOT_FOUND = 127

export function isPlainMonitor({ kind }: Monitor): boolean {
  return kind === 'plain' || kind === 'unprobed'
}

export function isSuccess({ degradedCodes = [] }: Monitor, outcome: MonitorOutcome): boolean {
  return outcome === 0 || degradedCodes.some(code => code === outcome)
}

/** A timeout, a signal or an error text converts to NaN, which is no exit code. */
export function isOrdinaryFailure(outcome: MonitorOutcome): boolean {
  return isOrdinaryExitCode(Number(outcome))
}

export function isMissing(outcome: MonitorOutcome): boolean {
  if (typeof outcome === 'string') return /^spawn .*E(NOENT|ACCES)/.test(outcome)
  return outcome === NOT_FOUND || outcome === NOT_EXECUTABLE
}

/** The result as a clause. */
export function resultText(monitor: Monitor, outcome: MonitorOutcome): string {
  const isAddress = monitor.kind === 'address'
  if (isSuccess(monitor, outcome)) return isAddress ? 'the host has the address' : 'its monitor succeeds'
  if (monitor.stoppedCodes?.some(code => code === outcome))
    return isAddress ? 'the host does not have the address' : `its monitor exits with ${outcome}, which means stopped`
  if (outcome === undefined) return 'its monitor has timed out'
  if (isMissing(outcome)) return 'its monitor is missing'
  return `its monitor ${typeof outcome === 'number' ? `exits with ${outcome}` : `has no exit code (${outcome})`}`
}
