// The log of the coordination server. Lines about an SA Forum service get its tag, and follow its `logger_subsys`
// section. In: records, results of calls, the daemon's `logging` keys. Out: standard error, and log files.

import { appendFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { SA_SUBSYSTEMS, type Subsystem } from '../../base/log-types.js'
import { escapeControls } from '../../base/printable.js'
import type { MapValue } from '../../engine/config/map.js'
import { tuneLogging } from '../../engine/config/tuning.js'
import { LogFilter } from '../../runtime/log/filter.js'
import { fileLine } from '../../runtime/log/format.js'
import type { LogRecord } from '../../runtime/log/record.js'
import { DEFAULT_LOGGING, levelRank } from '../../runtime/log/settings.js'
import { LOG_FILE_MODE } from '../../runtime/log/targets.js'
import { SERVICES_PROGRAM } from './options.js'

/** The layers below the services know them only by name, which their messages quote. */
const SERVICE_NAMES: readonly (readonly [RegExp, Subsystem])[] = [
  [/\bsa[ -]checkpoints\b/, 'CKPT'],
  [/\bsa[ -]events\b/, 'EVT'],
  [/\bsa[ -]locks\b/, 'LCK'],
  [/\bsa[ -]messages\b/, 'MSG'],
  [/[ ']amf'/, 'AMF'],
]
/** With more characters waiting for a slow file, lines go to standard error only. */
const UNWRITTEN_MAX = 1 << 20

export class ServerLog {
  readonly #print: (line: string) => void
  readonly #writesFiles: boolean
  readonly #speaker = { pid: process.pid, host: hostname() }
  /** The text that waits for each file with a write in flight. */
  readonly #unwritten = new Map<string, string>()
  #settings = DEFAULT_LOGGING
  #filter = LogFilter.of(DEFAULT_LOGGING)
  #lastFailure = ''

  /** `writesFiles` is false if the daemon reads the printed lines, and writes them to its own log. */
  constructor(print: (line: string) => void, writesFiles: boolean) {
    this.#print = print
    this.#writesFiles = writesFiles
  }

  /** Invalid settings change nothing. The daemon reports them. */
  update(keys: ReadonlyMap<string, MapValue>): void {
    const tuned = tuneLogging([...keys], '3', () => {})
    if (!tuned.ok) return
    this.#settings = tuned.logging
    this.#filter = LogFilter.of(tuned.logging)
  }

  get logsCalls(): boolean {
    return SA_SUBSYSTEMS.some(subsystem => this.#filter.enabled('debug', subsystem))
  }

  readonly record = (record: LogRecord): void => {
    const subsystem = SERVICE_NAMES.find(([name]) => name.test(record.message))?.[1]
    if (subsystem === undefined) this.#print(`${SERVICES_PROGRAM}: ${record.level}: ${record.message}`)
    else this.#write({ ...record, subsystem })
  }

  readonly call = (name: string, pid: number, rc?: number): void => {
    const subsystem = SA_SUBSYSTEMS.find(tag => name.replace(/^sa/, '').toUpperCase().startsWith(tag))
    if (subsystem === undefined || !this.#filter.enabled('debug', subsystem)) return
    const write = (text: string): void =>
      this.#write({ timeMs: Date.now(), level: 'debug', subsystem, message: `${text}. pid=${pid}` })
    const traces = this.#filter.traces(rc === undefined ? 'enter' : 'leave', subsystem)
    if (rc !== undefined) write(traces ? `LEAVING request ${name}, which returned ${rc}` : `${name} returned ${rc}`)
    else if (traces) write(`ENTERING request ${name}`)
  }

  #write(record: LogRecord): void {
    const { level, subsystem, message } = record
    const rule = this.#settings.subsystems.get(subsystem)
    if (rule !== undefined && !this.#filter.enabled(level, subsystem)) return
    this.#print(`${SERVICES_PROGRAM}: ${level}: [${subsystem}] ${message}`)
    if (this.#writesFiles && rule?.toFile && rule.logFile && levelRank(level) <= levelRank(rule.fileLevel))
      this.#append(rule.logFile, `${fileLine(record, this.#settings, this.#speaker)}\n`)
  }

  /** Each write opens the file, so a rotation needs no signal. */
  async #append(path: string, line: string): Promise<void> {
    const waiting = this.#unwritten.get(path)
    if (waiting !== undefined) {
      if (waiting.length < UNWRITTEN_MAX) this.#unwritten.set(path, waiting + line)
      else this.#failed(`${path} is too slow`)
      return
    }
    for (let text = line; text !== ''; text = this.#unwritten.get(path)!) {
      this.#unwritten.set(path, '')
      await appendFile(path, text, { mode: LOG_FILE_MODE }).catch(({ message }: Error) => this.#failed(message))
    }
    this.#unwritten.delete(path)
  }

  #failed(reason: string): void {
    if (reason !== this.#lastFailure)
      this.#print(`${SERVICES_PROGRAM}: warning: Lines are missing from a log file: ${escapeControls(reason)}.`)
    this.#lastFailure = reason
  }
}
