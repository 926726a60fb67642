// Turns a record into the line that a destination gets, in the engine's formats (spec: config 16.1):
//   terminal  Nov 20 11:37:15.541 notice  [MAIN  ] text
//   file      Nov 20 11:37:15.541 [12035] node2 corosync notice  [MAIN  ] text
//   syslog    <29>Nov 20 11:37:15 corosync[12035]:   [MAIN  ] text
// Times are local. Lines come without their newline. Knows no destinations.

import type { LogLevel, Subsystem } from '../../base/log-types.js'
import { escapeControls } from '../../base/printable.js'
import type { LoggingConfiguration } from '../../engine/config/types.js'
import { originOf } from './call-site.js'
import type { LogRecord } from './record.js'
import { facilityNumber, levelRank } from './settings.js'

/** The engine formats into a buffer of 512 bytes, the last of which is a NUL. */
export const LOG_LINE_BYTES_MAX = 511
const LEVEL_WIDTH = 7
const SUBSYSTEM_WIDTH = 6
/** The name that the program has in log files and for syslog. */
export const PROGRAM_NAME = 'corosync'

/** How lines look; `fileLine` and `functionName` say where they come from. */
export type LineStyle = Pick<LoggingConfiguration, 'timestamp' | 'fileLine' | 'functionName'>

/** The process that writes the log. */
export interface Speaker {
  readonly pid: number
  readonly host: string
}

/** The folder of src/ that a subsystem's lines come from. The flight recorder stores it in place of a function. */
const SOURCES: Readonly<Record<Subsystem, string>> = {
  MAIN: 'daemon',
  TOTEM: 'totem',
  KNET: 'knet',
  QB: 'ipc',
  SERV: 'services',
  CFG: 'services/cfg',
  CMAP: 'services/cmap',
  CONFDB: 'services/confdb',
  CPG: 'services/cpg',
  QUORUM: 'services/quorum',
  VOTEQ: 'services/votequorum',
  YKD: 'services/ykd',
  SYNC: 'sync',
  STATS: 'services/stats',
  PLOAD: 'services/pload',
  MON: 'services/mon',
  WD: 'services/wd',
  AMF: 'availability',
  CKPT: 'saforum/ckpt',
  CLM: 'saforum/clm',
  EVS: 'saforum/evs',
  EVT: 'saforum/evt',
  LCK: 'saforum/lck',
  MSG: 'saforum/msg',
  TMR: 'saforum/tmr',
}

export function sourceFolder(subsystem: Subsystem): string {
  return SOURCES[subsystem]
}

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']

function clock(date: Date): string {
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map(n => String(n).padStart(2, '0')).join(':')
}

export function timestamp(timeMs: number, mode: LineStyle['timestamp']): string {
  if (mode === 'off') return ''
  const date = new Date(timeMs)
  const day = `${MONTHS[date.getMonth()]} ${String(date.getDate()).padStart(2, '0')} ${clock(date)}`
  return mode === 'on' ? day : `${day}.${String(date.getMilliseconds()).padStart(3, '0')}`
}

/**
 * Escapes control characters. Some lines contain names or reasons from clients and other nodes, which must not start a
 * new line or control a terminal.
 */
export function printable(message: string): string {
  return escapeControls(message.endsWith('\n') ? message.slice(0, -1) : message)
}

/** `file.js:123 `, `function ` or `file.js:function:123 `, as the settings ask (spec: config 16.1). */
function originText({ callers }: LogRecord, { fileLine, functionName }: LineStyle): string {
  const origin = callers !== undefined && (fileLine || functionName) ? originOf(callers) : undefined
  if (origin === undefined) return ''
  // Replace spaces, as in the accessor name `get x`, so that the origin stays one word.
  const name = origin.name.replaceAll(' ', '_')
  if (!fileLine) return `${name} `
  return functionName ? `${origin.file}:${name}:${origin.line} ` : `${origin.file}:${origin.line} `
}

/** `[MAIN  ] text`, with the origin between the two when it is asked for. */
function tagged(record: LogRecord, style: LineStyle): string {
  const source = originText(record, style)
  return `[${record.subsystem.slice(0, SUBSYSTEM_WIDTH).padEnd(SUBSYSTEM_WIDTH)}] ${source}${printable(record.message)}`
}

function leveled(record: LogRecord, style: LineStyle): string {
  return `${record.level.padEnd(LEVEL_WIDTH)} ${tagged(record, style)}`
}

/** Cuts to LOG_LINE_BYTES_MAX bytes of UTF-8, never in the middle of a character. */
export function cutLine(line: string): string {
  // A character is three bytes at most per UTF-16 unit: short lines need no measuring.
  if (line.length * 3 <= LOG_LINE_BYTES_MAX) return line
  const bytes = Buffer.from(line)
  if (bytes.length <= LOG_LINE_BYTES_MAX) return line
  let end = LOG_LINE_BYTES_MAX
  while (end > 0 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  return bytes.toString('utf8', 0, end)
}

export function terminalLine(record: LogRecord, style: LineStyle): string {
  const time = timestamp(record.timeMs, style.timestamp)
  return cutLine(`${time}${time === '' ? '' : ' '}${leveled(record, style)}`)
}

export function fileLine(record: LogRecord, style: LineStyle, speaker: Speaker): string {
  const time = timestamp(record.timeMs, style.timestamp)
  const who = `[${speaker.pid}] ${speaker.host} ${PROGRAM_NAME}`
  // Without a timestamp the engine leaves out the blank before the level, too.
  return cutLine(time === '' ? `${who}${leveled(record, style)}` : `${time} ${who} ${leveled(record, style)}`)
}

/** Maps a log level to a syslog severity. Syslog has no trace level, so debug is sent as info, and trace as debug. */
function syslogSeverity(level: LogLevel): number {
  return level === 'debug' ? levelRank('info') : level === 'trace' ? levelRank('debug') : levelRank(level)
}

/** Wraps any text in a datagram for /dev/log. In that format, the day is padded with a space. */
export function syslogEnvelope(
  timeMs: number,
  level: LogLevel,
  facility: string,
  pid: number,
  text: string,
  program = PROGRAM_NAME,
): string {
  const date = new Date(timeMs)
  const priority = facilityNumber(facility) * 8 + syslogSeverity(level)
  const time = `${MONTHS[date.getMonth()]} ${String(date.getDate()).padStart(2)} ${clock(date)}`
  return `<${priority}>${time} ${program}[${pid}]: ${text}`
}

export function syslogLine(record: LogRecord, style: LineStyle, facility: string, pid: number): string {
  // Syslog gets the terminal format without the time and the level, but with the spaces that surround them.
  const text = `${style.timestamp === 'off' ? ' ' : '  '}${tagged(record, style)}`
  return syslogEnvelope(record.timeMs, record.level, facility, pid, cutLine(text))
}
