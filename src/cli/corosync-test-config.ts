// `corosync -t`: validates a configuration without touching the network or a watchdog, and reports errors with
// suggested fixes. With -v it prints every effective value and its origin (spec: config 12.3). Like the C daemon, it
// opens the log files and changes into the state directory.

import { closeSync, openSync } from 'node:fs'
import { allowedLevel, HOLD_KEY } from '../coordination/upgrade/level-hold.js'
import { type ConfigurationSource, configurationSource } from '../daemon/configuration-source.js'
import { withEngineLimits } from '../daemon/engine-limits.js'
import { namedMonitorWarnings } from '../engine/config/amf/named-monitors.js'
import { ExitCode } from '../engine/config/exit-codes.js'
import {
  amfFilePath,
  type Configuration,
  effectiveTable,
  failureLines,
  type HostInfo,
  type LoggingConfiguration,
  loadConfiguration,
  mainFilePath,
  type ReportLine,
  successLines,
  unusedKeyWarnings,
} from '../engine/config/index.js'
import { SYSTEM_HOST } from '../failover/agent/host/system-host.js'
import { loadAmfModel } from '../failover/agent/model-source.js'
import { lookUpMonitorNames } from '../failover/agent/monitor-names.js'
import { whyCredentialsInvalid } from '../node/status-page/credentials.js'
import { hasRule } from '../replication/consensus/feature-rules.js'
import { HOST_FILES, resolveHost } from '../runtime/executive/host.js'
import { compressionWarnings } from '../runtime/executive/host-compression.js'
import { withHostCrypto } from '../runtime/executive/host-crypto.js'
import { terminalLine } from '../runtime/log/format.js'
import { DEFAULT_LOGGING } from '../runtime/log/settings.js'
import { effectiveVotes, votesAtStart } from './effective-votes.js'
import { agentRunner } from './run-agent.js'

export interface TestOptions {
  /** The file named by -c. */
  readonly path?: string
  /** Takes the place of `path`. */
  readonly source?: ConfigurationSource
  /** Print the effective values as well. */
  readonly verbose: boolean
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Host information, with the host names in the file already resolved. */
  readonly host: HostInfo
  /** The warnings about amf.conf that need name lookups. */
  readonly monitorWarnings?: readonly string[]
  readonly stdout: (text: string) => void
  readonly stderr: (text: string) => void
  /** Wall clock, milliseconds since 1970. */
  readonly now?: number
}

/** Validates the configuration, prints the findings, and returns the exit status. */
export function testConfiguration(options: TestOptions): number {
  const now = options.now ?? Date.now()
  const result = loadConfiguration({
    path: mainFilePath(options.path, options.environment, HOST_FILES.read),
    ...HOST_FILES,
    ...options.source,
    runAgent: agentRunner(),
    host: options.host,
    environment: options.environment,
    openLogFile: path => closeSync(openSync(path, 'a')),
    enterDirectory: path => process.chdir(path),
  })
  if (!result.ok) {
    options.stderr(printed(failureLines(result), result.logging ?? DEFAULT_LOGGING, now))
    return result.exitCode
  }
  const votes = votesAtStart(result.configuration)
  const unusedKey = unusedKeyWarnings(result.configuration, { ...HOST_FILES, environment: options.environment })
  const { statusListen } = result.configuration
  const invalid = statusListen && whyCredentialsInvalid(statusListen)
  const credentials = invalid === undefined ? [] : [{ message: `The status server cannot start: ${invalid}` }]
  const compression = compressionWarnings(result.configuration.knet?.compression?.model)
  const monitors = (result.configuration.availability && options.monitorWarnings?.map(message => ({ message }))) ?? []
  const limited = withEngineLimits(result.configuration, options.environment)
  const configuration = withHostCrypto({
    ...limited,
    warnings: [...limited.warnings, ...votes.warnings, ...unusedKey, ...credentials, ...compression, ...monitors],
    refusals: [...limited.refusals, ...votes.refusals],
  })
  if (options.verbose) {
    const { effective } = configuration
    const behind = effective.findIndex(({ key }) => key === 'quorum.provider') + 1
    const whole = [...effective.slice(0, behind), ...effectiveVotes(configuration), ...effective.slice(behind)]
    options.stdout(effectiveTable({ ...configuration, effective: whole }))
  }
  const fencing = fencingLines(configuration, options.environment)
  const isRefused = fencing.some(({ level }) => level === 'error')
  const lines = successLines(configuration)
  const all = isRefused ? [...lines.filter(({ level }) => level !== 'notice'), ...fencing] : [...fencing, ...lines]
  options.stderr(printed(all, configuration.logging, now))
  const isComplete = (configuration.availability?.problems.length ?? 0) === 0 && !isRefused
  return configuration.refusals[0]?.exitCode ?? (isComplete ? 0 : ExitCode.CONFIGURATION)
}

const UNDER_HOLD =
  'In a new cluster, a takeover needs confirm-down until then. During an upgrade from 0.5.0, load that line after it is finished.'

/** Under a hold, `fencing = none` may not be loadable yet, so its absence is only a warning. */
function fencingLines({ availability, map }: Configuration, environment: TestOptions['environment']): ReportLine[] {
  const missing = availability?.missingFencing
  if (missing === undefined) return []
  const text = `${availability!.file}: ${missing}.`
  if (hasRule(allowedLevel(map.get(HOLD_KEY)?.value, environment), 'declaredFencing')) return [{ level: 'error', text }]
  return [{ level: 'warning', text: `${text} ${UNDER_HOLD}` }]
}

function printed(lines: readonly ReportLine[], style: LoggingConfiguration, timeMs: number): string {
  const line = ({ level, text }: ReportLine) =>
    level === undefined ? text : terminalLine({ timeMs, level, subsystem: 'MAIN', message: text }, style)
  return lines.map(each => `${line(each)}\n`).join('')
}

/** Resolves host names, then runs testConfiguration against the real host. */
export async function testConfigurationHere(
  options: Pick<TestOptions, 'path' | 'verbose' | 'environment'>,
): Promise<number> {
  const source = await configurationSource(options.path, options.environment)
  const host = await resolveHost(source.path, console.error, source.read)
  return testConfiguration({
    ...options,
    source,
    host,
    monitorWarnings: await monitorWarnings(amfFilePath({ ...HOST_FILES, environment: options.environment })),
    stdout: text => process.stdout.write(text),
    stderr: text => process.stderr.write(text),
  })
}

async function monitorWarnings(file: string): Promise<readonly string[]> {
  try {
    const model = loadAmfModel(file)
    return namedMonitorWarnings(model, await lookUpMonitorNames(SYSTEM_HOST, model)).map(line => `${file}: ${line}.`)
  } catch {
    // `testConfiguration` reports a file that is missing or invalid.
    return []
  }
}
