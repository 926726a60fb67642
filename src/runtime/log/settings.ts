// The logging section of the configuration, as the log uses it. engine/config/ resolves the inheritance between the top
// level and the logger_subsys sections.

import { LOG_LEVELS, type LogLevel } from '../../base/log-types.js'
import type { LoggingConfiguration, SubsystemLogging } from '../../engine/config/types.js'

/** Facilities in the order of their numbers; local0 to local7 are 16 to 23. */
export const SYSLOG_FACILITIES = [
  'kern',
  'user',
  'mail',
  'daemon',
  'auth',
  'syslog',
  'lpr',
  'news',
  'uucp',
  'cron',
  'authpriv',
  'ftp',
] as const

const LOCAL0 = 16

/** Returns the number of a syslog facility. An unknown name is treated as `daemon`. */
export function facilityNumber(facility: string): number {
  const local = /^local([0-7])$/.exec(facility)
  if (local !== null) return LOCAL0 + Number(local[1])
  const place = (SYSLOG_FACILITIES as readonly string[]).indexOf(facility)
  return place < 0 ? SYSLOG_FACILITIES.indexOf('daemon') : place
}

/** The priority of a syslog datagram as logger(1) takes it, such as `daemon.err`. */
export function syslogPriorityName(priority: number): string {
  const [facility, level] = [priority >> 3, LOG_LEVELS[priority & 7]]
  return `${SYSLOG_FACILITIES[facility] ?? `local${facility - LOCAL0}`}.${level === 'error' ? 'err' : level}`
}

/** The logging settings used until a configuration file has been read. */
export const DEFAULT_LOGGING: LoggingConfiguration = {
  timestamp: 'hires',
  fileLine: false,
  functionName: false,
  blackbox: true,
  toStderr: true,
  toSyslog: true,
  syslogFacility: 'daemon',
  global: { syslogLevel: 'info', fileLevel: 'info', toFile: false, debug: 'off' },
  subsystems: new Map(),
}

/** The index of a level in LOG_LEVELS; higher is more verbose. */
export function levelRank(level: LogLevel): number {
  return LOG_LEVELS.indexOf(level)
}

/** The logging settings of one subsystem. Names are matched exactly. */
export function ruleOf(settings: LoggingConfiguration, subsystem: string): SubsystemLogging {
  return settings.subsystems.get(subsystem) ?? settings.global
}
