// Loads a configuration: reads the files, validates logging, then validates everything else (spec: config 12.1). It
// performs no I/O itself; the caller provides access to files, directories and the host.

import { FileTooLargeError } from '../../base/file-limit.js'
import type { Wording } from '../../base/program-wording.js'
import { EncodingError } from '../../base/wire/decode-text.js'
import { textBytes } from '../../base/wire/text.js'
import { textFileText, withPlainBlanks } from '../../base/wire/text-file.js'
import type { RunAgent } from './amf/check-resource-agents.js'
import { besideMainFile, distantIdDirectory } from './default-files.js'
import { errorText } from './errors.js'
import { ExitCode } from './exit-codes.js'
import type { HostInfo } from './localnode.js'
import { readLogging } from './logging.js'
import type { ConfigMap } from './map.js'
import { oldSettingsFinding, SET_WIRE, wireAdvice } from './old-settings.js'
import { createReadState, type ReadState, readIdFile, readMainFile, readServiceFile } from './read.js'
import { Settings } from './settings.js'
import { type ConfigProblem, InvalidConfiguration, type LoadResult, type LoggingConfiguration } from './types.js'
import { unusedConfigurationWarnings } from './unused-files.js'
import { stateDirectoryOf, validate } from './validate.js'
import { generationOf } from './wire-choice.js'

const READABLE_HELP = 'check that the file exists and is readable, or choose another one with -c'
const MODULE_HELP =
  "the module in COROSYNC_DEFAULT_CONFIG_IFACE must have a default export that is the text of a corosync.conf, or a function that returns it; only root or the daemon's user may be able to write the module and the folders above it"

export interface LoadOptions {
  /**
   * The path of the main file. The `uidgid.d` directory next to it is also read, as is `service.d` for legacy files.
   * With /etc/ais/corosync.conf, so is /etc/corosync/uidgid.d.
   */
  readonly path: string
  /** Set if `path` is a configuration module, whose text `read` returns. The directories are next to this file. */
  readonly replacedFile?: string
  /** Equal for all names of a file, and undefined if it is missing. Without it, unused files cause no warning. */
  readonly identityOf?: (file: string) => string | undefined
  /** Content of a file; throws a system error with a `code`, as `readFileSync` does. */
  readonly read: (file: string) => Uint8Array
  /** Names of the regular files in a directory; empty when there is none. */
  readonly list: (directory: string) => readonly string[]
  /** Permission bits of a file that was read, for warnings. Without this function they are not checked. */
  readonly modeOf?: (file: string) => number
  /** Without this function, resource agents do not validate their parameters in amf.conf. */
  readonly runAgent?: RunAgent
  readonly host: HostInfo
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Opens (creates) a log file; throws a system error. Without this function log files are not checked. */
  readonly openLogFile?: (path: string) => void
  /** Changes to the state directory; throws a system error. Without this function it is not checked. */
  readonly enterDirectory?: (path: string) => void
  /** A hook that may change the values read from the files, before other values are derived from them. */
  readonly afterReading?: (map: ConfigMap) => void
  /**
   * Stops errors from suggesting totem.wire, when the file cannot be from corosync 2 or the protocol is already fixed.
   */
  readonly withoutWireAdvice?: boolean
  readonly wording?: Wording
  /** Accepts the values that only embedded nodes support. */
  readonly isEmbedded?: boolean
  /** Makes `live` the default of totem.name_lookup, as it is for embedded nodes. */
  readonly prefersLiveNames?: boolean
  /** Knet encrypts only if the file asks for it. For embedded nodes, whose `encryption` option decides instead. */
  readonly withoutDefaultEncryption?: boolean
}

/**
 * Loads and validates the configuration. If the C daemon would accept the files, values are read byte for byte as it
 * reads them. It rejects most files with no-break spaces and similar characters from editors or web pages; such files
 * are read as if they had plain spaces.
 */
export function loadConfiguration(options: LoadOptions): LoadResult {
  if (!configurationFiles(options).some(file => hasOddBlanks(options.read, file))) return loadText(options, asWritten)
  const { openLogFile, enterDirectory, afterReading, ...trial } = options
  return loadText(options, loadText(trial, asWritten).ok ? asWritten : withPlainBlanks)
}

const asWritten = (text: string): string => text

function configurationFiles(options: LoadOptions): string[] {
  return [options.path, ...filesIn(options, besideMainFile(options, 'uidgid.d'))]
}

function filesIn({ list }: LoadOptions, directory: string): string[] {
  return list(directory).map(name => `${directory}/${name}`)
}

function distantIdFiles(options: LoadOptions): string[] {
  const directory = distantIdDirectory(options)
  if (directory === undefined) return []
  const identity = options.identityOf?.(directory)
  const isLinked = identity !== undefined && identity === options.identityOf?.(besideMainFile(options, 'uidgid.d'))
  return isLinked ? [] : filesIn(options, directory)
}

/** Returns a line for the log. An invalid file admits no user, and does not prevent the start. */
function readDistantIdFile(state: ReadState, { path, read, host }: LoadOptions, file: string): string {
  let bytes: Uint8Array
  try {
    bytes = textBytes(withPlainBlanks(textFileText(read(file))))
  } catch (error) {
    return `${file} is ignored: ${errorText(error)}`
  }
  const trial = createReadState()
  readIdFile(trial, file, bytes, host)
  if (trial.problems[0] !== undefined) return `${file} is ignored: ${trial.problems[0].message}`
  const entries = readIdFile(state, file, bytes, host)
  return `${file} is read in addition to ${path}, and admits ${entries.join(', ') || 'no user'}.`
}

function hasOddBlanks(read: LoadOptions['read'], file: string): boolean {
  try {
    const text = textFileText(read(file))
    return withPlainBlanks(text) !== text
  } catch {
    return false
  }
}

/** A transformation applied to the text of each configuration file before it is parsed. */
type Change = (text: string) => string

function loadText(options: LoadOptions, change: Change, state: ReadState = createReadState()): LoadResult {
  let logging: LoggingConfiguration | undefined
  try {
    state.warnings.push(...unusedConfigurationWarnings(options))
    readFiles(state, options, change)
    options.afterReading?.(state.map)
    const given = state.map.keys().map(key => [key, state.map.get(key)!] as const)
    const settings = new Settings(state, options.path, generationOf(state), options.wording)
    logging = readLogging(settings, options.openLogFile)
    return { ok: true, configuration: { ...validate(settings, state, options, logging), given } }
  } catch (error) {
    if (!(error instanceof InvalidConfiguration)) throw error
    return {
      ok: false,
      problems: withWireAdvice(error.problems, state, options, change),
      exitCode: error.exitCode,
      warnings: state.warnings,
      ...(logging === undefined ? {} : { logging }),
    }
  }
}

/**
 * Attaches the totem.wire advice to the last problem, so that it is printed once. If setting totem.wire would solve
 * that problem, the advice comes first in its help text.
 */
function withWireAdvice(
  problems: readonly ConfigProblem[],
  state: ReadState,
  options: LoadOptions,
  change: Change,
): readonly ConfigProblem[] {
  const last = problems.at(-1)
  const [finding, note] = [oldSettingsFinding(state), wireAdvice(state)]
  if (last === undefined || finding === undefined || note === undefined || options.withoutWireAdvice) return problems
  // The trial load with wire 2.4 does not check log files or the state directory, so assume that those problems remain.
  const remains =
    /^(logging|system)\./.test(last.key ?? '') ||
    problemsOnWire24(options, change).some(({ help }) => help === last.help)
  if (remains || last.code === 'needs_wire_24') return problems.with(-1, { ...last, note })
  return problems.with(-1, { ...last, note: finding, help: `if ${SET_WIRE}; otherwise: ${last.help}` })
}

function problemsOnWire24(options: LoadOptions, change: Change): readonly ConfigProblem[] {
  const { openLogFile, enterDirectory, afterReading, ...trial } = options
  const state = { ...createReadState(), wire: '2.4' }
  state.map.set('totem.wire', { type: 'str', value: state.wire })
  const result = loadText(trial, change, state)
  return result.ok ? [] : result.problems
}

/** The state directory of a daemon with this file, even if the file is invalid or missing. */
export function findStateDirectory({
  path,
  read,
  environment,
}: Pick<LoadOptions, 'path' | 'read' | 'environment'>): string {
  const state = createReadState()
  try {
    readMainFile(state, path, textBytes(withPlainBlanks(textFileText(read(path)))), {
      userId: () => undefined,
      groupId: () => undefined,
    })
  } catch {
    // If the file is unreadable, the defaults apply.
  }
  return stateDirectoryOf(new Settings(state, path, generationOf(state)), environment)
}

function readFiles(state: ReadState, options: LoadOptions, change: Change): void {
  const { path, read, host } = options
  const end = (problems: readonly ConfigProblem[]): never => {
    throw new InvalidConfiguration(problems, ExitCode.CONFIGURATION)
  }
  const readOne = (file: string): Uint8Array => {
    try {
      return textBytes(change(textFileText(read(file))))
    } catch (error) {
      const isModule = file === path && options.replacedFile !== undefined
      const message = isModule
        ? `Can't use the configuration module ${file}: ${(error as Error).message}`
        : `Can't read file ${file}: ${errorText(error)}`
      const advice =
        error instanceof FileTooLargeError || error instanceof EncodingError
          ? 'check that this is the right file'
          : READABLE_HELP
      return end([
        {
          stage: 'parser',
          file,
          line: 0,
          column: 0,
          message,
          help: isModule ? MODULE_HELP : advice,
        },
      ])
    }
  }
  readMainFile(state, path, readOne(path), host)
  if (state.problems.length > 0) end(state.problems)
  for (const file of configurationFiles(options).slice(1)) {
    readIdFile(state, file, readOne(file), host)
    if (state.problems.length > 0) end(state.problems)
  }
  for (const file of distantIdFiles(options)) state.warnings.push({ message: readDistantIdFile(state, options, file) })
  if (!state.legacy) return
  for (const file of filesIn(options, besideMainFile(options, 'service.d'))) {
    readServiceFile(state, file, readOne(file))
  }
}
