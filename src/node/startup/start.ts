// Starts an embedded node in this process. In: a configuration file or a description of the cluster. Out: a cluster
// handle once the node is on a ring. Chooses the engine: the native loop if available, otherwise node:dgram, and either
// in a worker thread if one can start.

import { CsError } from '../../base/cs-errors.js'
import { LOG_LEVELS, type LogLevel } from '../../base/log-types.js'
import { type Audience, wordingFor } from '../../base/program-wording.js'
import { availableMemory } from '../../base/sys/available-memory.js'
import { native } from '../../base/sys/native.js'
import { isNodeJs } from '../../base/sys/runtime.js'
import { checkHandOver, HAND_OVER_MS } from '../../connection/core/departure.js'
import type { EngineConnection, EngineListener } from '../../connection/core/engine-connection.js'
import { ClusterError, EngineError } from '../../connection/core/errors.js'
import { MEMORY_BYTES_MIN, memoryOf } from '../../connection/core/node-memory.js'
import {
  checkAmount,
  checkBoolean,
  checkFunction,
  checkText,
  checkWhole,
  checkWord,
  wrongArgument,
} from '../../connection/core/validation/arguments.js'
import { strictnessOf } from '../../connection/core/validation/ignored-input.js'
import { checkKnownOptions, type OptionChecks, unchecked } from '../../connection/core/validation/options.js'
import { applicationRecord } from '../../connection/embedded/application-log.js'
import { ConfigurationError } from '../../connection/embedded/configuration-error.js'
import {
  checkEncryption,
  checkLoopback,
  clearTextWarning,
  type EncryptionOptions,
  encryptedDescription,
  GIVEN_KEY_PATH,
  lacksEncryption,
  ringKeyOf,
  weakKeyWarning,
} from '../../connection/embedded/encryption.js'
import { handOverAtSignal } from '../../connection/embedded/exit-signals.js'
import { findMisplacedEncryption, type MisplacedEncryption } from '../../connection/embedded/misplaced-encryption.js'
import {
  checkDescription,
  configurationText,
  type NodeDescription,
} from '../../connection/embedded/node-description.js'
import { checkKeyFiles, withNextKey } from '../../connection/embedded/ring-keys.js'
import { reportUnknownFields } from '../../connection/embedded/unknown-fields.js'
import { WorkerConnection } from '../../connection/embedded/worker-connection.js'
import { RingPauses } from '../../coordination/leases/ring-pauses.js'
import { spaceOf } from '../../coordination/quota/service-space.js'
import { QUOTA_BYTES_MIN } from '../../coordination/quota/size-limit.js'
import { unusedGroups } from '../../coordination/service/service-replica.js'
import { folderProblem } from '../../coordination/storage/folder-check.js'
import { type HostMarker, hostReportOf, readMarker } from '../../coordination/storage/host-marker.js'
import { HostStorage } from '../../coordination/storage/host-storage.js'
import { formerFolderProblem } from '../../coordination/storage/other-folders.js'
import { configuredFolderIn } from '../../coordination/storage/service-directories.js'
import { storageOf } from '../../coordination/storage/service-storage.js'
import { awaitFolderAtStart } from '../../coordination/storage/storage-wait.js'
import { allowedLevel, HOLD_KEY } from '../../coordination/upgrade/level-hold.js'
import { whyClearText } from '../../engine/config/clear-text.js'
import {
  type ConfigProblem,
  type Configuration,
  type LoadResult,
  loadConfiguration,
} from '../../engine/config/index.js'
import type { HostInfo } from '../../engine/config/localnode.js'
import { unknownKeyWarning } from '../../engine/config/unknown-keys.js'
import { applicationDiskOf } from '../../replication/storage/default-folder.js'
import { StoredApplications } from '../../replication/storage/stored-applications.js'
import { threadProblem } from '../../runtime/executive/handle.js'
import { HOST_FILES, readHost, resolveHost } from '../../runtime/executive/host.js'
import { isOnHost, loadWithOwnAddress } from '../../runtime/executive/own-address.js'
import { portableTransport, portableWarnings } from '../../runtime/executive/portable-limits.js'
import { ringIdFailureOf } from '../../runtime/executive/ring-id-file.js'
import { type ExecutiveSetup, executiveSetup } from '../../runtime/executive/setup.js'
import { printable } from '../../runtime/log/format.js'
import type { LogRecord } from '../../runtime/log/record.js'
import { levelRank } from '../../runtime/log/settings.js'
import { EngineRecording } from '../../runtime/recorder/engine-recording.js'
import { checkListen, type ListenOptions } from '../access/options.js'
import { Cluster } from '../cluster/cluster.js'
import { startHealth } from '../cluster/cluster-health.js'
import { engineControlOf } from '../cluster/cluster-membership.js'
import { healthSourceOf } from '../health/cluster-source.js'
import { serviceReport } from '../health/replicas.js'
import { setStartCheck } from '../health/start-checks.js'
import { checkStatusOptions, type StatusOptions, statusSection } from '../health/status-options.js'
import { holdServicesOnVoter, preloadServices } from '../operations/services.js'
import { hostLocations } from './host-locations.js'
import { resolveNodes } from './own-name.js'
import { hasChangingList, type JoinedList, nameSetupOf, withMembership } from './start-membership.js'

/** The options of `startNode`. Only `config` is required. */
export interface StartOptions {
  /** The path of a corosync.conf, or a description of the cluster. */
  readonly config: string | NodeDescription
  /**
   * Encrypts and authenticates all traffic with a key, which must be the same on every node. Requires a description
   * as `config`, except for `nextKeyFile`. A description with an address beyond loopback needs this option;
   * `false` sends everything in clear text.
   *
   * It is short for `transport: 'knet'`, `secauth: 'on'` and a key in `config.totem`, which also takes another cipher.
   * With a corosync.conf, `false` turns off the default encryption of knet, but not one that the file asks for.
   */
  readonly encryption?: EncryptionOptions | false
  /**
   * `native`: a separate thread with the native loop (Linux, with the binding to the C library). `dgram`: this thread
   * with node:dgram, knet and udpu only; a blocked event loop then costs the node its locks. `auto` (default) is
   * `native` where that works, otherwise node:dgram in a separate thread. If no thread can start, `auto` uses this
   * one, and refuses locks and leaderships.
   */
  readonly engine?: 'auto' | 'native' | 'dgram'
  /**
   * A directory for the ring id and for the state of the built-in services and of `replicate`. It must exist, and
   * several nodes may share it. If `config` is a file, the default is the state directory of that configuration. If it
   * is a description, there is no default. Maps, queues and retained events store data only if every voter has a
   * directory, or with `memoryOnly`. Groups, locks and elections need none.
   *
   * An empty string has the effect of `memoryOnly`. The start rejects if the directory cannot be used, unless it is the
   * default and has no state; the node then logs a warning, and runs without it.
   */
  readonly stateDir?: string
  /** Stores nothing on this node, and accepts its writes although they are lost when all nodes stop. */
  readonly memoryOnly?: boolean
  /**
   * The most data that the built-in services may store together. Writes that would add more are refused. The lowest
   * setting of the running nodes applies to all. Default: what fits `memoryBytes`.
   */
  readonly quotaBytes?: number
  /**
   * The memory for this node, from which the limits on requests, locks, watches and sessions follow. Default: the limit
   * of the container, or the memory of the host.
   */
  readonly memoryBytes?: number
  // Figures: HAND_OVER_MS
  /**
   * How long `close` and SIGTERM may take to hand replicated state over to other nodes (default: 8000 ms).
   *
   * With 0 there is no handover, and a stop does not count as clean, so locks pause after a stop of all nodes.
   */
  readonly handOverMs?: number
  /** The status page and the metrics. */
  readonly status?: StatusOptions
  /** Serves clients and tools on a Unix socket, over TLS, or both. Default: neither. */
  readonly listen?: ListenOptions
  /**
   * Receives the engine's log lines. Without it nothing is logged. Warnings about a description then become process
   * warnings. The `logging` section of a file does not apply.
   */
  readonly log?: (record: LogRecord) => void
  /** The least severe level that is passed to `log` (default: info). */
  readonly logLevel?: LogLevel
  /**
   * A file to which every packet and configuration of the ring is written, for `corosync-sim check`. Each start of the
   * node appends to it. If writing fails, the recording stops with a log line and the ring continues.
   */
  readonly record?: string
  // Figures: DEFAULT_MAX_QUEUED_BYTES
  /** Maximum size of a group's unread events (default: 64 MiB). Beyond it, the process is removed from the group. */
  readonly maxQueuedBytes?: number
  /**
   * With false, unknown options and values that JSON would change cause a process warning, instead of a TypeError. The
   * warning has the code `COROSYNC_UNKNOWN_OPTION`, `COROSYNC_SURPLUS_ARGUMENT` or `COROSYNC_LOSSY_VALUE`, and
   * `node --trace-warnings` shows the call.
   */
  readonly strict?: boolean
  /** @internal Sets `totem.fast_path: no` on this node only, even if it gets its configuration from the cluster. */
  readonly withoutFastPath?: boolean
  /** @internal Whose options and commands the advice in messages names. */
  readonly audience?: Audience
}

export { ConfigurationError }

/** The placeholder file name in error positions when the configuration is a description instead of a file. */
const DESCRIPTION_FILE = '(description)'
const FAST_PATH_KEY = 'totem.fast_path'

/** Documented in lazy-start.ts. */
export function startNode(options: StartOptions): Promise<Cluster> {
  return launchNode(options, undefined)
}

/** `joined` is the node list from which `joinCluster` has built the description. */
export async function launchNode(options: StartOptions, joined: JoinedList | undefined): Promise<Cluster> {
  checkStart(options)
  const listen = await prepareListener(options)
  const log = logOf(options)
  // The caller of joinCluster cannot correct an unknown key in the settings that the cluster passes on.
  const configuration = await startConfiguration(joined === undefined ? options : { ...options, strict: false }, log)
  configuredLevel(configuration)
  checkClearText(configuration, options, log)
  const folder = servicesFolder(configuration, options)
  const warn = (message: string): void => log({ timeMs: Date.now(), level: 'warning', subsystem: 'MAIN', message })
  const marker = folder === undefined ? undefined : await awaitFolderAtStart(folder, readMarker(folder), warn)
  if (folder !== undefined && options.memoryOnly !== true) {
    const problem = await awaitFolderAtStart(folder, formerFolderProblem(folder, configuration.nodeId), warn)
    if (problem !== undefined) throw problem
  }
  const needsFolder = typeof options.stateDir === 'string' && options.memoryOnly !== true
  const applications = new StoredApplications(hostLocations(folder, configuration.nodeId), {
    needsFolder,
    warn: message => alert(options, log, message),
  })
  if (folder !== undefined) await awaitFolderAtStart(folder, applications.loaded, warn)
  const startsIsolated = typeof options.config !== 'string' && hasChangingList(configuration)
  const setup = {
    ...setupOf(configuration, options),
    hostReport: hostReportOf(marker, applications),
    servicesFolder: folder,
    audience: options.audience,
    startsIsolated,
    names: startsIsolated ? nameSetupOf(configuration) : undefined,
  }
  const start: Start = { setup, log, record: options.record }
  const starting = startEngine(start, options)
  preloadServices()
  const cluster = await starting.catch(error => {
    throw withStateDirAdvice(error, configuration, options)
  })
  const { context } = cluster
  if (typeof options.log !== 'function') context.logger = undefined
  context.isStrict = options.strict !== false
  context.isMemoryOnly = options.memoryOnly === true || stateDirOf(configuration, options) === ''
  context.mayHaveOpenRing = typeof options.config === 'string' && options.encryption !== false
  context.unlistedGroups = () => unusedGroups(cluster)
  context.departure.handOverMs = options.handOverMs ?? HAND_OVER_MS
  cluster.once(
    'end',
    handOverAtSignal(() => context.departure.handOverAtSignal(context.timers)),
  )
  applicationDiskOf(cluster).stored = applications
  applications.onChange = () => engineControlOf(cluster).reportHost?.(hostReportOf(marker, applications))
  memoryOf(cluster).set(options.memoryBytes ?? availableMemory())
  spaceOf(cluster).quotaBytes = options.quotaBytes ?? undefined
  const [{ crypto }, { encryption }] = [configuration, options]
  if (crypto && encryption) setStartCheck(cluster, "the ring's key", () => checkKeyFiles(crypto, encryption))
  const storage = storageOf(cluster)
  const startServices = async (): Promise<void> => {
    if (listen !== undefined) await listen(cluster)
    await holdServicesOnVoter(cluster)
    if (storage.openError !== undefined) throw storage.openError
    await startHealth(cluster, configuration, options.status)
  }
  const { config } = options
  try {
    const choosing = chooseStorage(cluster, options, folder, marker)
    await (folder === undefined ? choosing : awaitFolderAtStart(folder, choosing, warn))
    if (typeof config === 'string') await startServices()
    else {
      const stored = { folder: storage.path, hasStoredState: storage.path !== undefined && marker !== undefined }
      const isLoopbackOnly = lacksEncryption(configuration, encryption)
      const membership = { description: config, configuration, joined, isLoopbackOnly, ...stored }
      await withMembership(cluster, membership, startServices)
    }
  } catch (error) {
    context.departure.handOverMs = 0
    await cluster.close()
    throw error
  }
  return cluster
}

/** Passes the records of the chosen levels to the `log` option, if there is one. */
export function logOf(options: Pick<StartOptions, 'log' | 'logLevel' | 'audience'>): (record: LogRecord) => void {
  const rank = levelRank(options.logLevel ?? 'info')
  return record => {
    const adapted = applicationRecord(record, wordingFor(options))
    if (levelRank(adapted.level) <= rank) options.log?.(adapted)
  }
}

/** Checks the files of `listen`, and returns the function that starts the listener. Its code is loaded only if used. */
export async function prepareListener({
  listen,
}: Pick<StartOptions, 'listen'>): Promise<((cluster: Cluster) => Promise<unknown>) | undefined> {
  if (!listen) return undefined
  const { checkSecretFiles, ClientListener } = await import('../access/listener.js')
  await checkSecretFiles(listen)
  return cluster => ClientListener.start(cluster, listen)
}

/** Rejects if the folder cannot be used, unless it is a default in which this node has stored nothing. */
async function chooseStorage(
  cluster: Cluster,
  { memoryOnly, stateDir }: StartOptions,
  folder: string | undefined,
  marker: HostMarker | undefined,
): Promise<void> {
  const { context } = cluster
  const storage = storageOf(cluster)
  applicationDiskOf(cluster).nodeFolder = folder
  if (folder !== undefined) storage.host = new HostStorage(cluster, folder, marker)
  if (memoryOnly === true) {
    const advice =
      'The services will not start with an empty state while it exists. To discard it, move that folder away ' +
      'and restart.'
    if (marker !== undefined) context.alert('warning', `memoryOnly ignores the stored state in ${folder}. ${advice}`)
  } else if (folder !== undefined) {
    const isOptional = typeof stateDir !== 'string' && marker === undefined
    const problem = isOptional ? undefined : await folderProblem(folder)
    if (problem !== undefined) throw problem
    await storage.useFolder(folder, { isOptional })
  }
}

/** The folder of the node's services, even with `memoryOnly`. Undefined if the node has no state directory. */
export function servicesFolder(configuration: Configuration, options: StartOptions): string | undefined {
  const stateDir = stateDirOf(configuration, options)
  return stateDir ? configuredFolderIn(stateDir, configuration) : undefined
}

/** The highest feature level that the hold allows. Throws if the hold is invalid. */
export function configuredLevel({ map }: Configuration): number {
  return allowedLevel(map.getNumber(HOLD_KEY, 'u32'))
}

function stateDirOf(configuration: Configuration, { config, stateDir }: StartOptions): string | undefined {
  return stateDir ?? (typeof config === 'string' ? configuration.stateDir : undefined)
}

/** Adds advice to an error about the state directory. */
function withStateDirAdvice(error: unknown, configuration: Configuration, options: StartOptions): unknown {
  const failure = ringIdFailureOf(error)
  if (!(error instanceof EngineError) || failure === undefined) return error
  const option = wordingFor(options).nameOf('stateDir')
  const setting = typeof options.stateDir === 'string' ? option : 'the default of stateDir (system.state_dir)'
  const [fault, remedy] =
    failure.systemCode === 'ENOENT'
      ? ['does not exist', 'create the directory or mount its volume']
      : ['is not a writable directory', 'check its type, permissions and free space']
  const advice = `${setting} '${stateDirOf(configuration, options)}' ${fault}: ${remedy}, or pass another ${option}`
  // Why the native engine did not run is irrelevant here.
  const { message } = error.cause instanceof EngineError ? error.cause : error
  return new EngineError(`${advice}. ${message}`, { cause: error })
}

async function startEngine(start: Start, options: StartOptions): Promise<Cluster> {
  const warn = (message: string): void => alert(options, start.log, message)
  const warnOfLimits = (): void => portableWarnings(start.setup).forEach(warn)
  if (options.engine === 'dgram') {
    warnOfLimits()
    return startInline(start)
  }
  const started = await startInThread(start, 'native')
  if (started instanceof Cluster) {
    // The node runs, so a failed look at the interfaces must not fail its start.
    await warnOfMissingAddress(start, warn).catch(() => {})
    return started
  }
  const problem = `the native engine does not run here: ${started.problem}`
  if (options.engine === 'native') throw new EngineError(problem, { cause: started.cause })
  const message = `This node runs over node:dgram, because ${problem}`
  start.log({ timeMs: Date.now(), level: 'warning', subsystem: 'MAIN', message })
  warnOfLimits()
  try {
    return await startPortable(start)
  } catch (error) {
    throw new EngineError(`${(error as Error).message}; ${problem}`, { cause: error })
  }
}

/** Without a thread, synchronous code stalls the ring, and the node's locks pass on while that code still runs. */
async function startPortable(start: Start): Promise<Cluster> {
  portableTransport(start.setup.transport)
  const started = await startInThread(start, 'dgram')
  if (started instanceof Cluster) return started
  const cluster = await startInline(start)
  cluster.context.lockRefusal =
    `this node has no thread of its own, so a blocked event loop would give a lock or leadership two holders: ` +
    `${started.problem}. If your code never blocks for a token timeout, pass engine: 'dgram' to startNode`
  return cluster
}

interface Start {
  readonly setup: ExecutiveSetup
  readonly log: (record: LogRecord) => void
  readonly record: string | undefined
}

/** Why the engine or its thread failed, as opposed to the ring or its configuration. */
interface ThreadFailure {
  readonly problem: string
  readonly cause?: unknown
}

async function startInThread(start: Start, engine: 'native' | 'dgram'): Promise<Cluster | ThreadFailure> {
  const problem = (engine === 'native' ? nativeProblem() : portableProblem()) ?? threadProblem()
  if (problem !== undefined) return { problem }
  const recording = recordingOf(start)
  let connection: WorkerConnection | undefined
  try {
    return await onRing(start, recording, listener => {
      connection = new WorkerConnection(
        { ...start.setup, isPortable: engine === 'dgram' },
        listener,
        start.log,
        recording,
      )
      return connection
    })
  } catch (error) {
    if (connection !== undefined && !connection.died) throw error
    return { problem: (error as Error).message, cause: error }
  }
}

/** A native knet socket binds to any address, so a node with a wrong or a late one starts, and stays alone. */
async function warnOfMissingAddress({ setup: { transport } }: Start, warn: (message: string) => void): Promise<void> {
  if (transport.transport !== 'knet') return
  const own = transport.members.find(({ nodeId }) => nodeId === transport.nodeId)?.addresses ?? []
  const addresses = own.filter(address => address !== '')
  if ((await Promise.all(addresses.map(isOnHost))).includes(true)) return
  warn(`No network interface has the address ${addresses.join(' or ')}. This node stays alone until one has it.`)
}

async function startInline(start: Start): Promise<Cluster> {
  // Otherwise only the ring's thread needs the engine.
  const { createDgramConnection } = await import('../../connection/embedded/dgram-connection.js')
  const recording = recordingOf(start)
  return onRing(start, recording, listener => createDgramConnection(start.setup, listener, start.log, recording))
}

async function onRing(
  { log, setup }: Start,
  recording: EngineRecording | undefined,
  attach: (listener: EngineListener) => EngineConnection,
): Promise<Cluster> {
  let connection: EngineConnection | undefined
  const cluster = new Cluster(listener => {
    try {
      connection = attach({
        ...listener,
        reportServices: () => serviceReport(cluster),
        held: ms => RingPauses.of(cluster).held(ms),
        ended: error => listener.ended(error ?? engineControlOf(cluster).endReason),
      })
      return connection
    } catch (error) {
      const { message } = error as Error
      recording?.end('failed', message)
      throw new EngineError(message, { cause: error })
    }
  })
  cluster.context.logger = log
  cluster.context.wording = wordingFor(setup)
  cluster.context.hasRingThread = connection instanceof WorkerConnection
  cluster.context.nodePauses = connection?.pauses
  healthSourceOf(cluster).monitor = connection?.monitor
  engineControlOf(cluster).peers = connection?.peers
  engineControlOf(cluster).reportHost = text => connection?.reportHost?.(text)
  await new Promise<void>((resolve, reject) => {
    cluster.once('ring', () => resolve())
    cluster.once('end', error => reject(error ?? new EngineError('the node has left the ring')))
  })
  return cluster
}

export const NODE_CHECKS: OptionChecks<Omit<StartOptions, 'config'>> = {
  encryption: unchecked,
  engine: (name, value) => checkWord(name, value, ['auto', 'native', 'dgram']),
  stateDir: checkText,
  memoryOnly: checkBoolean,
  quotaBytes: (name, value) => checkWhole(name, value, QUOTA_BYTES_MIN, Number.MAX_SAFE_INTEGER),
  memoryBytes: (name, value) => checkWhole(name, value, MEMORY_BYTES_MIN, Number.MAX_SAFE_INTEGER),
  handOverMs: checkHandOver,
  status: checkStatusOptions,
  listen: checkListen,
  log: checkFunction,
  logLevel: (name, value) => checkWord(name, value, LOG_LEVELS),
  record: checkText,
  maxQueuedBytes: checkAmount,
  strict: checkBoolean,
  withoutFastPath: checkBoolean,
  audience: unchecked,
}
const START_CHECKS: OptionChecks<StartOptions> = { config: unchecked, ...NODE_CHECKS }

/** Checks types. `startConfiguration` reports unknown fields, after the errors about misplaced encryption settings. */
export function checkStart(options: StartOptions): void {
  checkKnownOptions(options, START_CHECKS)
  const { config } = options
  if (typeof config === 'string') return
  if (typeof config !== 'object' || config === null) {
    throw wrongArgument('config', 'the path of a corosync.conf or a description of the cluster', config)
  }
  checkDescription(config)
}

/** Throws for an unencrypted description beyond loopback. A file only gets a warning, because a daemon accepts it. */
function checkClearText(configuration: Configuration, options: StartOptions, log: (record: LogRecord) => void): void {
  const { config, encryption } = options
  const isClear = lacksEncryption(configuration, encryption)
  if (typeof config !== 'string') {
    for (const { nodeId, address } of isClear ? config.nodes : []) {
      const member = configuration.members.find(each => each.nodeId === nodeId)
      checkLoopback(address, member?.addresses.filter(host => host !== '') ?? [])
    }
    return
  }
  // Loading the file has already logged this warning.
  const mistake = whyClearText(key => configuration.map.getString(key))
  if (mistake !== undefined && typeof options.log !== 'function') process.emitWarning(mistake)
  const message = isClear && mistake === undefined ? clearTextWarning(configuration, config) : undefined
  if (message !== undefined) alert(options, log, message)
}

/** Logs a warning, or emits it as a process warning if the `log` option is not set. */
function alert(options: StartOptions, log: (record: LogRecord) => void, message: string): void {
  if (typeof options.log === 'function') log({ timeMs: Date.now(), level: 'warning', subsystem: 'MAIN', message })
  else process.emitWarning(printable(message))
}

function recordingOf({ setup, log, record: path }: Start): EngineRecording | undefined {
  if (typeof path !== 'string') return undefined
  const onError = (error: Error): void =>
    log({
      timeMs: Date.now(),
      level: 'error',
      subsystem: 'MAIN',
      message: `Recording to ${path} stopped. ${error.message}`,
    })
  try {
    return new EngineRecording({ path, nodeId: setup.nodeId, onError })
  } catch (error) {
    throw new EngineError(`cannot write the recording ${path}: ${(error as Error).message}`, { cause: error })
  }
}

function setupOf(configuration: Configuration, options: StartOptions): ExecutiveSetup {
  const { log, logLevel, maxQueuedBytes } = options
  return executiveSetup(
    configuration,
    { otherwise: typeof log === 'function' ? levelRank(logLevel ?? 'info') : -1, ranks: {} },
    {
      stateDir: stateDirOf(configuration, options) || undefined,
      ...(typeof maxQueuedBytes === 'number' ? { maxQueuedBytes } : {}),
    },
  )
}

export async function startConfiguration(
  options: StartOptions,
  log: (record: LogRecord) => void,
): Promise<Configuration> {
  const strictness = strictnessOf(options)
  const wording = wordingFor(options)
  const encryption = checkEncryption(options.encryption, strictness, typeof options.config === 'string')
  const config = encryption === undefined ? options.config : encryptedDescription(options.config, encryption)
  const described = typeof config !== 'string'
  const path = described ? DESCRIPTION_FILE : config
  const given = new Map<string, Uint8Array>()
  const status = statusSection(options.status, described)
  if (described) given.set(path, new TextEncoder().encode(describedText(config) + status))
  if (encryption?.key !== undefined) given.set(GIVEN_KEY_PATH, ringKeyOf(encryption.key))
  const warn = (message: string): void => alert(options, log, message)
  const load = async (): Promise<LoadResult> =>
    loadConfiguration({
      path,
      ...HOST_FILES,
      ...(described ? { read: file => given.get(file) ?? HOST_FILES.read(file), list: () => [] } : {}),
      host: described ? await hostOf(config, warn) : await resolveHost(path, warn),
      environment: process.env,
      withoutWireAdvice: described,
      wording,
      isEmbedded: true,
      prefersLiveNames: true,
      // A description never takes the key of this host's daemon by default.
      withoutDefaultEncryption:
        options.encryption === false || (described && (config.totem?.key ?? config.totem?.keyfile) === undefined),
      afterReading: map => {
        if (options.withoutFastPath) map.set(FAST_PATH_KEY, { type: 'str', value: 'no' })
        else if (!map.has(FAST_PATH_KEY)) map.set(FAST_PATH_KEY, { type: 'str', value: 'yes' })
      },
    })
  const result = await loadWithOwnAddress(load, warn)
  const warnings = (result.ok ? result.configuration : result).warnings
    // No resource manager can connect to an embedded node.
    .filter(({ isForResourceManagers }) => !isForResourceManagers)
    .map(({ message }) => message)
  for (const message of warnings) log({ timeMs: Date.now(), level: 'warning', subsystem: 'MAIN', message })
  const misplaced = findMisplacedEncryption(options, result.ok ? result.configuration : undefined)
  const problems = [
    ...inFile(path, misplaced.problems),
    ...(result.ok ? result.configuration.refusals : result.problems),
  ]
  if (!result.ok || problems.length > 0)
    throw new ConfigurationError(wording.hasConfigKeys ? problems : problems.map(withoutPlace))
  const hasLog = typeof options.log === 'function'
  const encryptionFields = { paths: misplaced.paths, areReported: !hasLog && !strictness.isStrict }
  reportUnknownFields(options, Object.keys(START_CHECKS), strictness, encryptionFields)
  const weakKey = encryption?.key === undefined ? undefined : weakKeyWarning(encryption.key)
  const unlogged = described && !hasLog ? withoutUnknownKeys(warnings, config) : []
  for (const message of [...misplaced.warnings, ...unlogged, ...(weakKey === undefined ? [] : [weakKey])]) {
    alert(options, log, message)
  }
  return encryption === undefined ? result.configuration : withNextKey(result.configuration, encryption, warn, wording)
}

/** Removes the warnings about unknown keys, which have already been emitted as process warnings. */
function withoutUnknownKeys(warnings: readonly string[], config: NodeDescription): readonly string[] {
  const paths = (['totem', 'quorum'] as const).flatMap(name =>
    Object.keys(config[name] ?? {}).map(key => `${name}.${key}`),
  )
  const reported = paths.map(unknownKeyWarning)
  return warnings.filter(message => !reported.includes(message))
}

/**
 * Renders a description as corosync.conf text. If a key such as `keyFile` is invalid there, the error gives its correct
 * name.
 */
function describedText(config: NodeDescription): string {
  try {
    return configurationText(config)
  } catch (error) {
    const { problems } = findMisplacedEncryption({ config: { totem: config.totem } }, undefined)
    throw problems.length === 0 ? error : new ConfigurationError(inFile(DESCRIPTION_FILE, problems))
  }
}

/** A key and a line mean nothing to a user who has never seen the generated configuration. */
function withoutPlace({ key: _, ...problem }: ConfigProblem): ConfigProblem {
  return { ...problem, line: 0, column: 0 }
}

function inFile(file: string, problems: MisplacedEncryption['problems']): ConfigProblem[] {
  return problems.map(problem => ({ stage: 'validation', file, line: 0, column: 0, ...problem }))
}

/**
 * Builds the host information for a description, so that this host matches node `nodeId` regardless of its other
 * addresses.
 */
async function hostOf(description: NodeDescription, warn: (message: string) => void): Promise<HostInfo> {
  const { nodeId, nodes } = description
  if (!nodes.some(node => node.nodeId === nodeId))
    throw new ClusterError(CsError.INVALID_PARAM, `the configuration has no node with the id ${nodeId}`)
  return { ...readHost(await resolveNodes(description, warn)), nodeId, isNodeIdGiven: true }
}

/** Bun binds sockets asynchronously, and Deno's threads lack parts of node:worker_threads. */
function portableProblem(): string | undefined {
  return isNodeJs() ? undefined : 'the portable engine can run in a thread only on Node.js'
}

/** Why the native engine cannot run in this process; undefined if no problem is known. */
function nativeProblem(): string | undefined {
  if (process.platform !== 'linux') return 'it needs Linux'
  // Deno's worker threads cannot receive messages while they are running.
  if (process.versions.deno !== undefined) return 'it needs Node.js, and this is Deno'
  try {
    native()
  } catch (error) {
    return `the binding to the C library does not load: ${(error as Error).message.split('\n', 1)[0]}`
  }
  return undefined
}
