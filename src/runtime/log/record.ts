// One log record, as it is sent from the executive to the main thread and formatted by the targets.

import type { LogLevel, Subsystem } from '../../base/log-types.js'

/** One frame of a stack. Lines and columns count from 1. */
export interface CallSite {
  readonly file: string
  readonly line: number
  readonly column: number
  /** The name of the function; '' if it has none. */
  readonly name: string
}

/** One log line, as the `log` option receives it. */
export interface LogRecord {
  /** Wall clock, milliseconds since 1970. */
  readonly timeMs: number
  readonly level: LogLevel
  readonly subsystem: Subsystem
  readonly message: string
  /**
   * Identifies a line that a program of this package treats specially.
   * @internal
   */
  readonly code?: 'node_stops'
  /** The top stack frames of the logging call. Present only with `logging.fileline` or `logging.function_name`. */
  readonly callers?: readonly CallSite[]
}
