// The main thread's part in changing a running daemon: reloads the file, reopens log files, changes the log settings.
// In: the configuration at the start, requests of the executive. Out: the values of the file, the log settings. Must
// not know: how the values are applied.

import { closeSync, openSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { resolve } from 'node:path'
import { loadConfiguration } from '../engine/config/load.js'
import { rereadConfiguration } from '../engine/config/reload.js'
import { tuneLogging } from '../engine/config/tuning.js'
import type { Configuration, LoggingConfiguration, SubsystemLogging } from '../engine/config/types.js'
import type { ConfigurationRead, MapEntry } from '../engine/services/cfg/types.js'
import { LiveMap } from '../engine/services/cmap/live-map.js'
import { readFeatures, readSettings } from '../engine/services/votequorum/settings.js'
import { resolveHost } from '../runtime/executive/host.js'
import { withHostCrypto } from '../runtime/executive/host-crypto.js'
import type { HostInspection } from '../runtime/executive/node-reporter.js'
import type { LogFilterState } from '../runtime/log/filter.js'
import type { Logger } from '../runtime/log/logger.js'
import { LogFileError } from '../runtime/log/targets.js'
import { configurationSource } from './configuration-source.js'
import { engineRefusals, withEngineLimits } from './engine-limits.js'
import { HostInspector } from './host-inspection.js'
import type { RingAddresses } from './ring-addresses.js'

export interface LiveConfigurationOptions {
  /** The configuration that was loaded when the daemon started. */
  readonly start: Configuration
  /** The absolute path of the main configuration file. */
  readonly path: string
  /** The directory where the daemon was started: names of log files are relative to it. */
  readonly directory: string
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly logger: Logger
  readonly addresses?: Pick<RingAddresses, 'forReload'>
}

export class LiveConfiguration {
  readonly #options: LiveConfigurationOptions
  readonly #inspector: HostInspector
  #warned: readonly string[]

  constructor(options: LiveConfigurationOptions) {
    this.#options = options
    this.#inspector = new HostInspector(() => this.#readAsAtStart(), options.start)
    this.#warned = options.start.warnings.map(({ message }) => message)
  }

  /**
   * Rereads the configuration. A module and name lookups run asynchronously, so only this call waits for them.
   */
  async read(): Promise<ConfigurationRead> {
    const { path, start, directory, environment, logger, addresses } = this.#options
    const source = await configurationSource(path, environment)
    const host = await resolveHost(source.path, message => logger.log('warning', 'CFG', message), source.read)
    const reread = rereadConfiguration(
      {
        ...source,
        host: addresses?.forReload(host) ?? host,
        openLogFile: file => tryLogFile(resolve(directory, file)),
      },
      start,
    )
    if (!reread.ok) {
      const { readable, problem, code } = reread
      if (!readable) return { kind: 'unreadable', problem }
      return { kind: 'invalid', problem, unlisted: code === 'no_local_node' }
    }
    const votes = votesProblem(reread.configuration)
    if (votes !== undefined) return { kind: 'invalid', problem: `Configuration is not valid: ${votes}` }
    const [refusal] = engineRefusals(reread.configuration, environment)
    if (refusal !== undefined) return { kind: 'invalid', problem: refusal.message }
    // Omit the warnings about knet keys, because the knet transport logs them when it applies the values.
    const { warnings } = withHostCrypto(
      withEngineLimits({ ...reread.configuration, scheduling: start.scheduling }, environment),
    )
    this.#warn(warnings.flatMap(({ key, message }) => (key?.startsWith('totem.knet_') ? [] : [message])))
    this.#inspector.reloaded(reread.file, reread.configuration)
    return {
      kind: 'valid',
      file: reread.file.map(([key, value]) => ({ key, value })),
      derived: reread.derived.map(([key, value]) => ({ key, value })),
      repeatedItems: reread.configuration.repeatedItems,
      nodes: reread.configuration.members.map(({ nodeId, addresses }) => ({ nodeId, addresses })),
      ...(reread.configuration.crypto === undefined ? {} : { crypto: reread.configuration.crypto }),
    }
  }

  inspectHost(): Promise<HostInspection> {
    return this.#inspector.inspect()
  }

  /** Unlike a reload, it logs nothing, creates no log file, and accepts changes that need a restart. */
  async #readAsAtStart(): Promise<Configuration | 'invalid'> {
    const { path, environment, addresses } = this.#options
    // The loader reads synchronously. If the disk hangs, this read does so first, and blocks no thread of the daemon.
    await open(path)
      .then(file => file.read().finally(() => file.close()))
      .catch(() => {})
    const source = await configurationSource(path, environment)
    const host = await resolveHost(source.path, () => {}, source.read)
    const loaded = loadConfiguration({ ...source, host: addresses?.forReload(host) ?? host, withoutWireAdvice: true })
    if (!loaded.ok) return 'invalid'
    const { configuration } = loaded
    const refusals = [...configuration.refusals, ...engineRefusals(configuration, environment)]
    if (refusals.length > 0 || votesProblem(configuration) !== undefined) return 'invalid'
    return configuration
  }

  /** Logs only warnings that are new since the last load. */
  #warn(messages: readonly string[]): void {
    for (const message of messages) {
      if (!this.#warned.includes(message)) this.#options.logger.log('warning', 'MAIN', message)
    }
    this.#warned = messages
  }

  /** Applies log settings and returns the new filter. Invalid settings change nothing. */
  changeLogging(entries: readonly MapEntry[]): LogFilterState | undefined {
    const { start, directory, logger } = this.#options
    const given = entries.map(({ key, value }) => [key, value] as const)
    const tuned = tuneLogging(given, start.defaults, file => tryLogFile(resolve(directory, file)))
    if (!tuned.ok) {
      logger.log('error', 'MAIN', `${tuned.problem} The logging settings are unchanged.`)
      return undefined
    }
    try {
      logger.configure(absoluteLogFiles(tuned.logging, directory))
    } catch (error) {
      if (!(error instanceof LogFileError)) throw error
      logger.log('error', 'MAIN', `${error.message}. The logging settings are unchanged.`)
      return undefined
    }
    return logger.filter.state
  }

  /** Reopens the log files and returns true on success. On failure, the old file remains in use. */
  reopenLogFiles(): boolean {
    const { logger } = this.#options
    try {
      logger.reopen()
      return true
    } catch (error) {
      if (!(error instanceof LogFileError)) throw error
      logger.log('error', 'MAIN', error.message)
      return false
    }
  }
}

/** Returns the error for which the running votequorum service would reject the new settings, if any. */
function votesProblem({ quorumProvider, map }: Configuration): string | undefined {
  if (quorumProvider !== 'corosync_votequorum') return undefined
  const live = new LiveMap(map)
  const log = (): void => {}
  const features = readFeatures(live, log)
  const result = readSettings(live, { features, running: true, trackingBarrier: 0, deviceRegistered: false, log })
  return result.ok ? undefined : result.error
}

/** Makes the names of log files absolute: they are relative to the directory where the daemon was started. */
export function absoluteLogFiles(logging: LoggingConfiguration, directory: string): LoggingConfiguration {
  return mapRules(logging, rule =>
    rule.logFile === undefined ? rule : { ...rule, logFile: resolve(directory, rule.logFile) },
  )
}

export function mapRules(
  logging: LoggingConfiguration,
  change: (rule: SubsystemLogging) => SubsystemLogging,
): LoggingConfiguration {
  const subsystems = new Map([...logging.subsystems].map(([name, rule]) => [name, change(rule)]))
  return { ...logging, global: change(logging.global), subsystems }
}

function tryLogFile(path: string): void {
  closeSync(openSync(path, 'a'))
}
