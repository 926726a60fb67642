// The levels and subsystem tags of log lines, shared by all code that logs. What they mean to syslog, files and
// terminals is decided in runtime/log/ (spec: config 16).

/** The log levels, most severe first, named as in corosync.conf and in log lines. */
export const LOG_LEVELS = ['emerg', 'alert', 'crit', 'error', 'warning', 'notice', 'info', 'debug', 'trace'] as const
/** The severity of a log record, from `emerg` (highest) to `trace`. */
export type LogLevel = (typeof LOG_LEVELS)[number]

/** The values of `logging.tags`. Those from trace5 select nothing. */
export const TRACE_TAGS = [
  'enter',
  'leave',
  'trace1',
  'trace2',
  'trace3',
  'trace4',
  'trace5',
  'trace6',
  'trace7',
  'trace8',
] as const
export type TraceTag = (typeof TRACE_TAGS)[number]

/** The tags of the SA Forum services and EVS, which run outside the daemon. */
export const SA_SUBSYSTEMS = ['AMF', 'CKPT', 'CLM', 'EVS', 'EVT', 'LCK', 'MSG', 'TMR'] as const

/** The part of the node that wrote a log record, as printed between brackets in a log line. */
export type Subsystem =
  | 'MAIN'
  | 'TOTEM'
  | 'KNET'
  | 'QB'
  | 'SERV'
  | 'CFG'
  | 'CMAP'
  | 'CONFDB'
  | 'CPG'
  | 'QUORUM'
  | 'VOTEQ'
  | 'YKD'
  | 'SYNC'
  | 'STATS'
  | 'PLOAD'
  | 'MON'
  | 'WD'
  | (typeof SA_SUBSYSTEMS)[number]

/** Receives the log lines of a protocol core. Lines are formatted only when they are logged, never per packet. */
export type LogSink = (level: LogLevel, subsystem: Subsystem, message: string) => void
