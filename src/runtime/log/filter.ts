// Decides which records are needed: per subsystem, the most verbose level that any destination accepts, and whether the
// flight recorder keeps the rest. The executive has a copy, so that it does not send unneeded lines to the main thread.
// In: the logging settings. Out: yes or no. Knows no destinations' details.

import type { LogLevel, TraceTag } from '../../base/log-types.js'
import type { LoggingConfiguration, SubsystemLogging } from '../../engine/config/types.js'
import { levelRank } from './settings.js'

/**
 * The filter as a plain value that can be sent to a worker thread. Ranks are indexes into LOG_LEVELS; -1 passes
 * nothing.
 */
export interface LogFilterState {
  readonly otherwise: number
  readonly ranks: Readonly<Record<string, number>>
  /** True if the flight recorder also needs the records that no log destination accepts. */
  readonly recorded?: boolean
  /** True if log lines include the file or the function that wrote them. */
  readonly showsOrigin?: boolean
  /** The selected trace tags, like the ranks. Absent if there are none. */
  readonly tags?: {
    readonly otherwise: readonly TraceTag[]
    readonly of: Readonly<Record<string, readonly TraceTag[]>>
  }
}

export class LogFilter {
  readonly state: LogFilterState

  constructor(state: LogFilterState) {
    this.state = state
  }

  static of(settings: LoggingConfiguration): LogFilter {
    const ranks: Record<string, number> = {}
    for (const [name, rule] of settings.subsystems) ranks[name] = mostVerbose(settings, rule)
    const of = Object.fromEntries([...settings.subsystems].map(([name, rule]) => [name, rule.tags ?? []]))
    const hasTags = [settings.global, ...settings.subsystems.values()].some(rule => rule.tags !== undefined)
    return new LogFilter({
      ...(hasTags ? { tags: { otherwise: settings.global.tags ?? [], of } } : {}),
      otherwise: mostVerbose(settings, settings.global),
      ranks,
      recorded: settings.blackbox,
      ...(settings.fileLine || settings.functionName ? { showsOrigin: true } : {}),
    })
  }

  get recorded(): boolean {
    return this.state.recorded === true
  }

  /** Whether the line needs its callers, which are expensive to find. */
  needsCallers(level: LogLevel, subsystem: string): boolean {
    return this.state.showsOrigin === true && this.enabled(level, subsystem)
  }

  traces(tag: TraceTag, subsystem: string): boolean {
    const { tags } = this.state
    return tags !== undefined && (tags.of[subsystem] ?? tags.otherwise).includes(tag)
  }

  /** Whether at least one subsystem has this tag. */
  tracesAny(tag: TraceTag): boolean {
    const { tags } = this.state
    return tags !== undefined && [tags.otherwise, ...Object.values(tags.of)].some(each => each.includes(tag))
  }

  /** Whether any destination accepts a line of this level and subsystem. */
  enabled(level: LogLevel, subsystem: string): boolean {
    return levelRank(level) <= (this.state.ranks[subsystem] ?? this.state.otherwise)
  }
}

function mostVerbose(settings: LoggingConfiguration, rule: SubsystemLogging): number {
  const toFile = rule.toFile && rule.logFile !== undefined
  return Math.max(
    settings.toStderr || toFile ? levelRank(rule.fileLevel) : -1,
    settings.toSyslog ? levelRank(rule.syslogLevel) : -1,
  )
}
