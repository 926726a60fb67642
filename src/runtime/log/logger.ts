// The log of the daemon, on its main thread: takes records from the main thread and, over the message port, from the
// executive, and gives each destination the lines that its settings let through (spec: config 16).
// In: settings, records. Out: terminal, files, syslog, and the flight recorder, which takes them all.

import type { LogLevel, LogSink } from '../../base/log-types.js'
import type { LoggingConfiguration } from '../../engine/config/types.js'
import { captureCallers } from './call-site.js'
import { LogFilter } from './filter.js'
import { FlightRecorder } from './flight-recorder.js'
import { fileLine, type Speaker, syslogEnvelope, syslogLine, terminalLine } from './format.js'
import type { LogRecord } from './record.js'
import { DEFAULT_LOGGING, levelRank, ruleOf } from './settings.js'
import { LogFile, Syslog, type SyslogPort, writeTerminal } from './targets.js'

export interface LoggerEnvironment {
  readonly speaker: Speaker
  /** Wall clock in milliseconds. */
  readonly now: () => number
  readonly writeTerminal?: (line: string) => void
  /** Connects to syslog; returns undefined if there is none. Called when the first line is sent there. */
  readonly openSyslog?: () => SyslogPort | undefined
}

export class Logger {
  readonly recorder = new FlightRecorder()
  readonly #env: LoggerEnvironment
  readonly #terminal: (line: string) => void
  #settings: LoggingConfiguration = DEFAULT_LOGGING
  #filter = LogFilter.of(DEFAULT_LOGGING)
  #files = new Map<string, LogFile>()
  #syslog: Syslog | undefined

  constructor(env: LoggerEnvironment) {
    this.#env = env
    this.#terminal = env.writeTerminal ?? writeTerminal
  }

  get filter(): LogFilter {
    return this.#filter
  }

  /**
   * Puts settings into force. Every file that they name is opened, even one that nothing is written to.
   * Throws LogFileError and changes nothing when one cannot be.
   */
  configure(settings: LoggingConfiguration): void {
    const paths = new Set(
      [settings.global, ...settings.subsystems.values()].map(rule => rule.logFile).filter(path => path !== undefined),
    )
    const files = new Map<string, LogFile>()
    try {
      for (const path of paths) files.set(path, this.#files.get(path) ?? new LogFile(path))
    } catch (error) {
      for (const [path, file] of files) if (!this.#files.has(path)) file.close()
      throw error
    }
    for (const [path, file] of this.#files) if (!files.has(path)) file.close()
    this.#files = files
    this.#settings = settings
    this.#filter = LogFilter.of(settings)
  }

  /** Logs a message with the current time. */
  readonly log: LogSink = (level, subsystem, message) => {
    if (!this.#filter.recorded && !this.#filter.enabled(level, subsystem)) return
    const record = { timeMs: this.#env.now(), level, subsystem, message }
    this.record(this.#filter.needsCallers(level, subsystem) ? { ...record, callers: captureCallers(this.log) } : record)
  }

  /** Writes a record, from this or another thread, to its destinations. */
  record(record: LogRecord): void {
    this.recorder.record(record)
    const settings = this.#settings
    const rank = levelRank(record.level)
    const rule = ruleOf(settings, record.subsystem)
    if (rank <= levelRank(rule.fileLevel)) {
      if (settings.toStderr) this.#terminal(terminalLine(record, settings))
      if (rule.toFile && rule.logFile !== undefined) {
        this.#files.get(rule.logFile)?.write(fileLine(record, settings, this.#env.speaker))
      }
    }
    if (settings.toSyslog && rank <= levelRank(rule.syslogLevel)) {
      this.#send(syslogLine(record, settings, settings.syslogFacility, this.#env.speaker.pid))
    }
  }

  /** Writes bare text to the terminal and syslog. Used before the settings are known, and when they cannot be read. */
  plain(level: LogLevel, text: string): void {
    this.#terminal(text)
    this.#send(syslogEnvelope(this.#env.now(), level, 'daemon', this.#env.speaker.pid, text))
  }

  /**
   * Opens every file again by name, after a rotation. Throws LogFileError; the other files are still reopened.
   */
  reopen(): void {
    let failure: unknown
    for (const file of this.#files.values()) {
      try {
        file.reopen()
      } catch (error) {
        failure ??= error
      }
    }
    if (failure !== undefined) throw failure
  }

  /** Closes all destinations, after waiting briefly for syslog to accept queued lines. */
  close(): void {
    for (const file of this.#files.values()) file.close()
    this.#files.clear()
    this.#syslog?.close()
    this.#syslog = undefined
  }

  #send(datagram: string): void {
    if (this.#syslog === undefined) {
      const port = this.#env.openSyslog?.()
      if (port === undefined) return
      this.#syslog = new Syslog(port)
    }
    this.#syslog.write(datagram)
  }
}
