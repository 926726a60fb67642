// Starts the daemon in the order of the C engine (spec: config 14.1): configuration, log, banner and warnings,
// unsupported settings, background, lock file, a late address, executive. In: options, environment, files of the host.
// Out: a running Daemon, or an exit with its status and a line that says why.

import { accessSync, closeSync, constants, existsSync, openSync } from 'node:fs'
import { hostname } from 'node:os'
import { isAbsolute, join, resolve } from 'node:path'
import type { LogSink } from '../base/log-types.js'
import { isBusGuardAllowed } from '../base/sys/bus-guard.js'
import { diskThreads } from '../base/sys/disk-threads.js'
import { isPortableEngine } from '../base/sys/engine-choice.js'
import { isJitless } from '../base/sys/jit.js'
import { nameProcess } from '../base/sys/process-name.js'
import { setThreadName } from '../base/sys/thread.js'
import { PACKAGE_VERSION } from '../base/version.js'
import { ExitCode } from '../engine/config/exit-codes.js'
import {
  amfProblemLines,
  type Configuration,
  errorText,
  findStateDirectory,
  followingNotice,
  type LoadResult,
  loadConfiguration,
  mainFilePath,
  problemLines,
  sharedStateSetup,
} from '../engine/config/index.js'
import { readPriority } from '../engine/config/refusals.js'
import type { LoggingConfiguration, SchedulingConfiguration } from '../engine/config/types.js'
import { startExecutive } from '../runtime/executive/handle.js'
import { HOST_FILES, resolveHost } from '../runtime/executive/host.js'
import { withHostCrypto } from '../runtime/executive/host-crypto.js'
import { loadWithOwnAddress } from '../runtime/executive/own-address.js'
import { Logger } from '../runtime/log/logger.js'
import { openSystemLog } from '../runtime/log/system-log.js'
import { EngineRecording } from '../runtime/recorder/engine-recording.js'
import { TraceFile } from '../runtime/recorder/trace-file.js'
import { awaitedRing, withAddresses } from './address-wait.js'
import { LISTEN_TIMEOUT_MS, startDaemonInBackground } from './background.js'
import { CodeLock } from './code-lock.js'
import { type ConfigurationSource, configurationSource } from './configuration-source.js'
import { Daemon, type DaemonParts, exitOnSignals, exitWithStatus } from './daemon.js'
import { DaemonNodes } from './daemon-nodes.js'
import { withEngineLimits } from './engine-limits.js'
import { absoluteLogFiles, mapRules } from './live-configuration.js'
import type { DaemonOptions } from './options.js'
import type { PidFile } from './pid-file.js'
import { lockPidFile } from './pid-lock.js'
import { RingAddresses } from './ring-addresses.js'
import { ServiceManager } from './service-manager.js'
import { programPath } from './service-programs.js'
import { BUILT_IN_FEATURES, COROSYNC_VERSION } from './version.js'
import { withWaitNotice } from './wait-notice.js'

const DEFAULT_LOCK_FILE = '/var/run/corosync.pid'
/** The process name that ps, pgrep and top show. */
const PROCESS_NAME = 'corosync'
/** If loading the configuration takes longer, the daemon is waiting for a name. */
const SLOW_LOAD_MS = 250
const JITLESS = 'Node.js runs with --jitless: the daemon needs several times more CPU time for each message.'
const NO_BUS_GUARD =
  'This process may not make memory executable (MemoryDenyWriteExecute), so it has no SIGBUS handler: a client that truncates its shared memory files can kill the daemon.'

export interface DaemonStartOptions {
  readonly options: DaemonOptions
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Command line of the same program in the foreground, without the Node executable. */
  readonly foregroundArguments: readonly string[]
  /** Also run the coordination server, as a child process. */
  readonly withServer?: boolean
  /** Starts the executive. Defaults to the thread that runs the ring; tests override it. */
  readonly startExecutive?: typeof startExecutive
}

export async function start({
  options,
  environment,
  foregroundArguments,
  withServer = false,
  startExecutive: startThread = startExecutive,
}: DaemonStartOptions): Promise<void> {
  const logger = new Logger({
    speaker: { pid: process.pid, host: hostname() },
    now: Date.now,
    openSyslog: () => openSystemLog(programPath(environment.PATH)),
  })
  process.on('exit', () => logger.close())
  // Paths on the command line and log file paths are relative to the startup directory, so record it before the daemon
  // changes to the state directory.
  const path = mainFilePath(options.configFile, environment, HOST_FILES.read)
  const here = currentDirectory()
  const lost = [path, options.lockFile, options.recordFile].find(name => name !== undefined && !isAbsolute(name))
  if (here.error !== undefined && lost !== undefined) {
    logger.plain('error', `Can't find ${lost}: the current directory is not readable: ${errorText(here.error)}`)
    process.exit(ExitCode.CONFIGURATION)
  }
  const directory = here.path
  const log: LogSink = (...line) => logger.log(...line)
  // Addresses are chosen only after the daemon has changed to the state directory.
  const addresses = new RingAddresses(log, address => existsSync(`ringid_${address}`))
  const loadFile = async (warn: (message: string) => void): Promise<[Configuration, ConfigurationSource]> => {
    returnTo(here)
    const source = await configurationSource(path, environment)
    const details = new Set<string>()
    const note = (message: string): void => {
      details.add(message)
      warn(message)
    }
    const loaded = await withWaitNotice(
      resolve(directory, findStateDirectory(source)),
      () => ({ awaited: 'the host names in its configuration to resolve', details: [...details] }),
      loadWithOwnAddress(() => load(source, here, addresses, note), note),
      SLOW_LOAD_MS,
    )
    if (!loaded.ok) return refuseFile(loaded, directory, logger)
    addresses.loaded(loaded.configuration)
    const logging = absoluteLogFiles(loaded.configuration.logging, directory)
    const wanted = { ...loaded.configuration, logging, scheduling: scheduling(loaded.configuration, options) }
    return [withHostCrypto(withEngineLimits(wanted, environment)), source]
  }
  const [first, source] = await loadFile(message => logger.plain('warning', message))
  const recordFile = options.recordFile === undefined ? undefined : resolve(directory, options.recordFile)
  const blocker = findBlocker(first, options, recordFile)

  // With a start in the background, this process logs to the terminal only: the background process logs the same lines
  // to syslog and files.
  const leavesTerminal = !options.foreground && blocker === undefined
  logger.configure(leavesTerminal ? terminalOnly(first.logging) : first.logging)
  banner(logger)
  announce(first, addresses, logger)
  refuseBlocker(blocker, logger)
  const isNative = !isPortableEngine()
  if (isNative && isJitless() && !isBusGuardAllowed()) logger.log('warning', 'MAIN', NO_BUS_GUARD)
  if (leavesTerminal) {
    // Says on the terminal which address the daemon will wait for.
    addresses.poll()
    return goOnInBackground(foregroundArguments, directory, logger)
  }

  if (isNative) setThreadName(PROCESS_NAME)
  else if (!nameProcess(PROCESS_NAME)) process.title = [PROCESS_NAME, ...process.argv.slice(2)].join(' ')
  // The daemon only reads the marker, and shares its thread pool with no application.
  diskThreads.isEnabled = false
  const pidFile = await takePidFile(options.lockFile && resolve(directory, options.lockFile), first.stateDir, logger)
  const releaseSignals = exitOnSignals(pidFile, logger)
  const serviceManager = new ServiceManager(environment, process.pid)
  const loadAgain = async (): Promise<Configuration> => {
    const [loaded] = await loadFile(message => log('warning', 'MAIN', message))
    logger.configure(loaded.logging)
    announce(loaded, addresses, logger)
    refuseBlocker(findBlocker(loaded, options, undefined), logger)
    return loaded
  }
  const waiting = { addresses, serviceManager, stateDirectory: resolve(directory, first.stateDir), load: loadAgain }
  const configuration = await withAddresses(first, waiting)
  const configFile = resolve(directory, path)
  const nodes = new DaemonNodes({ configFile, directory, environment, logger, addresses, withServer, startThread })
  const recording = recordFile === undefined ? undefined : record(recordFile, configuration.nodeId, logger)
  new Daemon({
    ...(await nodes.prepare(configuration, recording)),
    logger,
    configFile: resolve(directory, source.path),
    stateDirectory: configuration.stateDir,
    pidFile,
    serveStatus: await statusServer(configuration, logger, nodes),
    nextNode: async () => {
      if (recording !== undefined)
        log('notice', 'MAIN', `The recording in ${recordFile} is closed: it covers one address.`)
      addresses.poll()
      return nodes.prepare(await withAddresses(await loadAgain(), waiting))
    },
    ...(isNative && { codeLock: new CodeLock(log) }),
    serviceManager,
  }).run()
  releaseSignals()
}

/** Loads the HTTP server only if it is configured. */
async function statusServer(
  { statusListen, ipcPrefix, availability: manager }: Configuration,
  logger: Logger,
  nodes: DaemonNodes,
): Promise<DaemonParts['serveStatus']> {
  if (statusListen === undefined) return undefined
  const { serveDaemonStatus } = await import('./status.js')
  const availability = manager && (() => nodes.availabilityReport())
  return daemon =>
    serveDaemonStatus(daemon, {
      listen: statusListen,
      ipcPrefix,
      availability,
      agentStopVerdicts: nodeId => nodes.agentStopVerdicts(nodeId),
      log: (...line) => logger.log(...line),
    })
}

interface CurrentDirectory {
  readonly path: string
  /** Why the current directory is unknown. `path` is then the root, which works for absolute names only. */
  readonly error?: unknown
}

/** The current directory may be unreadable (after `su` in /root) or deleted. */
function currentDirectory(): CurrentDirectory {
  try {
    return { path: process.cwd() }
  } catch (error) {
    return { path: '/', error }
  }
}

/** Loading the file changes to the state directory. */
function returnTo(here: CurrentDirectory): void {
  if (here.error === undefined && process.cwd() !== here.path && existsSync(here.path)) process.chdir(here.path)
}

async function load(
  source: ConfigurationSource,
  here: CurrentDirectory,
  addresses: RingAddresses,
  warn: (message: string) => void,
): Promise<LoadResult> {
  returnTo(here)
  return loadConfiguration({
    ...source,
    host: addresses.forStart(await resolveHost(source.path, warn, source.read)),
    openLogFile: file => {
      if (here.error !== undefined && !isAbsolute(file)) throw here.error
      closeSync(openSync(file, 'a'))
    },
    enterDirectory: directory => process.chdir(directory),
  })
}

/**
 * Reports errors in the file with their corrections: as plain text before the log settings are known, then as log
 * lines.
 */
function refuseFile(failed: LoadResult & { ok: false }, directory: string, logger: Logger): never {
  const plain = failed.logging === undefined
  if (failed.logging !== undefined) {
    logger.configure(absoluteLogFiles(failed.logging, directory))
    banner(logger)
    for (const warning of failed.warnings) logger.log('warning', 'MAIN', warning.message)
  }
  for (const problem of failed.problems) {
    const lines = problemLines(problem)
    if (plain) for (const line of lines) logger.plain('error', line)
    else for (const line of lines) logger.log('error', 'MAIN', line)
  }
  if (plain) process.exit(failed.exitCode)
  exitWithStatus(failed.exitCode, logger)
}

/** Scheduling options on the command line override the file. */
function scheduling(configuration: Configuration, options: DaemonOptions): SchedulingConfiguration {
  const { roundRobin, moveToRootCgroup, priority } = configuration.scheduling
  return {
    roundRobin: options.schedRr === undefined ? roundRobin : options.schedRr === 'yes',
    moveToRootCgroup: options.moveToRootCgroup ?? moveToRootCgroup,
    priority: options.priority === undefined ? priority : (readPriority(options.priority) ?? priority),
  }
}

interface Blocker {
  readonly exitCode: number
  readonly lines: readonly string[]
}

/** Returns the reason why the daemon cannot start despite a valid file, if any. */
function findBlocker(
  configuration: Configuration,
  options: DaemonOptions,
  recordFile: string | undefined,
): Blocker | undefined {
  const { refusals, stateDir } = configuration
  const [first] = refusals
  if (first !== undefined) return { exitCode: first.exitCode, lines: refusals.flatMap(problemLines) }
  if (options.priority !== undefined && readPriority(options.priority) === undefined) {
    return { exitCode: ExitCode.CONFIGURATION, lines: [`Priority value ${options.priority} is invalid`] }
  }
  try {
    accessSync(stateDir, constants.W_OK)
  } catch (error) {
    const line = `Cannot write to state directory ${stateDir}. ${errorText(error)}. Set system.state_dir to choose another one.`
    return { exitCode: ExitCode.STATE_DIRECTORY, lines: [line] }
  }
  if (recordFile !== undefined) {
    try {
      new TraceFile(recordFile, () => {}).close()
    } catch (error) {
      return { exitCode: ExitCode.RECORDING, lines: [`Cannot record to ${recordFile}. ${errorText(error)}.`] }
    }
  }
  return undefined
}

/** Starts recording the ring to a file. If a later write fails, the recording stops and the ring continues. */
function record(path: string, nodeId: number, logger: Logger): EngineRecording {
  const onError = (error: Error): void =>
    logger.log('error', 'MAIN', `Recording to ${path} stopped. ${errorText(error)}.`)
  logger.log('notice', 'MAIN', `Recording the ring to ${path}`)
  try {
    return new EngineRecording({ path, nodeId, onError })
  } catch (error) {
    logger.log('error', 'MAIN', `Cannot record to ${path}. ${errorText(error)}.`)
    return exitWithStatus(ExitCode.RECORDING, logger)
  }
}

function banner(logger: Logger): void {
  const implementation = `implementation=corosync-ts version=${PACKAGE_VERSION} node=${process.versions.node}`
  logger.log('notice', 'MAIN', `Corosync Cluster Engine ${COROSYNC_VERSION} starting up ${implementation}`)
  logger.log('info', 'MAIN', `Corosync built-in features: ${BUILT_IN_FEATURES}`)
}

function refuseBlocker(blocker: Blocker | undefined, logger: Logger): void {
  if (blocker === undefined) return
  for (const line of blocker.lines) logger.log('error', 'MAIN', line)
  exitWithStatus(blocker.exitCode, logger)
}

function announce(configuration: Configuration, addresses: RingAddresses, logger: Logger): void {
  // The node id and some warnings depend on the address.
  if (awaitedRing(configuration, addresses) !== undefined) return
  for (const warning of configuration.warnings) logger.log('warning', 'MAIN', warning.message)
  const following = followingNotice(sharedStateSetup(configuration))
  if (following !== undefined) logger.log('notice', 'MAIN', following)
  if (isJitless()) logger.log('warning', 'MAIN', JITLESS)
  for (const { text } of amfProblemLines(configuration.availability)) logger.log('error', 'MAIN', text)
  const { wire, transport, nodeId } = configuration
  logger.log(
    'notice',
    'TOTEM',
    `Using the wire protocol of corosync ${wire}. wire=${wire} transport=${transport} nodeid=${nodeId}`,
  )
}

function terminalOnly(logging: LoggingConfiguration): LoggingConfiguration {
  return { ...mapRules(logging, rule => ({ ...rule, toFile: false })), toSyslog: false }
}

/** Starts the background process, and exits once that listens, so that the next command of a script finds it. */
async function goOnInBackground(args: readonly string[], directory: string, logger: Logger): Promise<never> {
  const result = await startDaemonInBackground(args, directory)
  if (result === 'slow') logger.log('warning', 'MAIN', `The daemon is still starting after ${LISTEN_TIMEOUT_MS} ms.`)
  else if (typeof result === 'object') {
    logger.log('error', 'MAIN', `The daemon exited with status ${result.exitCode}. See its log, or start it with -f.`)
    // Scripts for the C daemon and for earlier releases expect 0, for example if a daemon is already running.
    if (isPortableEngine()) process.exit(result.exitCode)
  } else if (result === 'failed') {
    logger.log('error', 'MAIN', 'Cannot start a process in the background.')
    exitWithStatus(ExitCode.FORK, logger)
  }
  process.exit(ExitCode.NORMAL)
}

/** Acquires the lock file. A non-root user who cannot write to the default location gets one in the state directory. */
async function takePidFile(chosen: string | undefined, stateDirectory: string, logger: Logger): Promise<PidFile> {
  const path = chosen ?? DEFAULT_LOCK_FILE
  let result = await lockPidFile(path)
  if (result.kind === 'denied' && chosen === undefined && process.geteuid?.() !== 0) {
    const own = join(stateDirectory, 'corosync.pid')
    logger.log('notice', 'MAIN', `Cannot create lock file ${path}: ${result.reason}. Using ${own} instead.`)
    result = await lockPidFile(own)
  }
  switch (result.kind) {
    case 'held':
      return result.file
    case 'taken':
      logger.log('error', 'MAIN', 'Another Corosync instance is already running.')
      return exitWithStatus(ExitCode.ALREADY_RUNNING, logger)
    default:
      logger.log('error', 'MAIN', `Corosync Executive couldn't create lock file. path=${path} reason=${result.reason}`)
      return exitWithStatus(ExitCode.LOCK_FILE, logger)
  }
}
