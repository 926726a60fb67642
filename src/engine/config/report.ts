// Reports about a configuration: the output of `corosync -t`, error messages, the table of effective values (spec:
// config 12). Texts and levels only; the caller formats and writes the log lines.

import { LOG_LEVELS, type LogLevel } from '../../base/log-types.js'
import { tableLines } from '../../base/table.js'
import { findStoredKey } from './keys.js'
import type { MapValue } from './map.js'
import { problemLines } from './problem-lines.js'
import {
  followingNotice,
  ignoredFilterNotice,
  protectionNotice,
  sharedStateAdvice,
  sharedStateSetup,
} from './shared-state.js'
import type {
  AvailabilityConfiguration,
  Configuration,
  ConfigWarning,
  EffectiveValue,
  LoadResult,
  LoggingConfiguration,
  Place,
  StartRefusal,
} from './types.js'

/** One long path or list must not push the origins of all other values off the screen. */
const COLUMN_WIDTH_MAX = 44

/** A line of output. With a level, it is formatted as a log line of subsystem MAIN; otherwise it is printed as is. */
export interface ReportLine {
  readonly level?: LogLevel
  readonly text: string
}

/**
 * Returns the output of `-t` for a valid file. Warnings, advice and startup blockers are always shown; the last line
 * depends on the logging settings, as in the C daemon.
 */
export function successLines(configuration: Configuration): ReportLine[] {
  const { logging, warnings, refusals, availability } = configuration
  const [first] = refusals
  if (first !== undefined) return [...warningLines(warnings), ...refusals.flatMap(refusalLines), ending(first)]
  const problems = amfProblemLines(availability)
  if (problems.length > 0) return [...warningLines(warnings), ...problems]
  const end = { level: 'notice' as const, text: 'Corosync Cluster Engine exiting normally' }
  const setup = sharedStateSetup(configuration)
  const notices = [
    ignoredFilterNotice(setup),
    followingNotice(setup),
    protectionNotice(setup),
    sharedStateAdvice(setup),
  ].flatMap(text => (text === undefined ? [] : [{ level: 'notice' as const, text }]))
  return [...warningLines(warnings), ...notices, ...(reachesStderr(logging, end.level) ? [end] : [])]
}

/** Formats the problems found in amf.conf. */
export function amfProblemLines(availability: AvailabilityConfiguration | undefined): ReportLine[] {
  return (availability?.problems ?? []).flatMap(problem => {
    const [message = '', ...details] = problemLines(problem)
    const text = `No applications can be started from this file: ${message}`
    return [{ level: 'error' as const, text }, ...details.map(detail => ({ text: detail }))]
  })
}

function refusalLines(refusal: StartRefusal): ReportLine[] {
  const [message = '', ...details] = problemLines(refusal)
  const text = `The daemon cannot start with this file: ${message}`
  return [{ level: 'error', text }, ...details.map(detail => ({ text: detail }))]
}

function ending({ file, line, exitCode }: Place & { readonly exitCode: number }): ReportLine {
  const at = line > 0 ? `${file}:${line}` : file
  return { level: 'error', text: `Corosync Cluster Engine exiting with status ${exitCode} at ${at}.` }
}

/** The output of `-t` for an invalid file. It is complete, regardless of the logging settings. */
export function failureLines(result: LoadResult & { ok: false }): ReportLine[] {
  const lines = result.logging === undefined ? [] : warningLines(result.warnings)
  for (const problem of result.problems) {
    const [message = '', ...details] = problemLines(problem)
    lines.push(problem.stage === 'validation' ? { level: 'error', text: message } : { text: message })
    lines.push(...details.map(text => ({ text })))
  }
  const [first] = result.problems
  if (first !== undefined && first.stage === 'validation') lines.push(ending({ ...first, exitCode: result.exitCode }))
  return lines
}

function warning(text: string): ReportLine {
  return { level: 'warning', text }
}

function warningLines(warnings: readonly ConfigWarning[]): ReportLine[] {
  return warnings.map(({ message }) => warning(message))
}

/** Whether a message reaches standard error, which depends on to_stderr and logfile_priority. */
function reachesStderr(logging: LoggingConfiguration, level: LogLevel): boolean {
  const limit = (logging.subsystems.get('MAIN') ?? logging.global).fileLevel
  return logging.toStderr && LOG_LEVELS.indexOf(level) <= LOG_LEVELS.indexOf(limit)
}

/** The table of `-t -v`: every effective value and its origin. */
export function effectiveTable(configuration: Configuration): string {
  const rows = configuration.effective.map(({ key, value, origin, noEffect }) => {
    const suffix = noEffect === undefined ? '' : `, no effect: ${noEffect}`
    return [key, value, originText(origin) + suffix] as const
  })
  const head = [
    `Configuration ${configuration.file}`,
    configuration.legacy
      ? 'Old style (interface sections, no nodelist): the defaults are those of corosync 1.x'
      : `Defaults of corosync ${configuration.defaults === '3' ? '3.x' : configuration.defaults}`,
    '',
  ]
  const unknown = unknownKeys(configuration)
  const tail = unknown.length === 0 ? [] : ['', 'Unknown keys (stored in cmap, without effect):', ...unknown]
  const table = tableLines(rows, COLUMN_WIDTH_MAX).map(line => `  ${line}`)
  return [...head, ...table, ...tail].map(line => `${line}\n`).join('')
}

function originText(origin: EffectiveValue['origin']): string {
  switch (origin.kind) {
    case 'file':
      return `${baseName(origin.place.file)}:${origin.place.line}`
    case 'default':
      return 'default'
    case 'derived':
      return `derived: ${origin.from}`
  }
}

function unknownKeys(configuration: Configuration): string[] {
  const lines: string[] = []
  for (const key of configuration.map.keys()) {
    const place = configuration.origins.get(key)
    if (place === undefined || findStoredKey(key) !== undefined) continue
    lines.push(`  ${key} = ${valueText(configuration.map.get(key)!)}  ${baseName(place.file)}:${place.line}`)
  }
  return lines
}

function valueText(value: MapValue): string {
  return value.type === 'bin' ? `(${value.value.length} bytes)` : String(value.value)
}

function baseName(file: string): string {
  return file.slice(file.lastIndexOf('/') + 1)
}
