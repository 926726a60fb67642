// The daemon's main thread, from the start of the executive until exit: signals, readiness, the heartbeat and shutdown.
// In: signals, reports from the executive. Out: log lines, exit status. The exit paths (docs/reference/daemon.md):
//   orderly       on a signal, the executive leaves the ring and confirms it; then the process exits with 0
//   executive     it stops or dies unexpectedly: a log line, a flight record, its own exit status
//   main thread   an exception, or process.exit: the `exit` handler stops the executive, with a time limit
// A node whose address has changed stops in the orderly way too, and the next one starts in the same process.
// Must not know: what runs inside the executive.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { getHeapStatistics } from 'node:v8'
import { residentMemory } from '../base/sys/available-memory.js'
import { PACKAGE_VERSION } from '../base/version.js'
import { FLIGHT_SENTENCES } from '../base/wire/released-sentences.js'
import { ExitCode } from '../engine/config/exit-codes.js'
import { StallWatch, stallThresholdMs } from '../runtime/executive/stall-watch.js'
import type { ExecutiveEnd, ExecutiveHandle, ExecutiveListener } from '../runtime/executive/types.js'
import type { FlightRecorder } from '../runtime/log/flight-recorder.js'
import { logLines, recordedObjects } from '../runtime/log/flight-text.js'
import type { Logger } from '../runtime/log/logger.js'
import type { ServiceReport } from '../runtime/observe/member-report.js'
import { MEMBERSHIP_SCHEMA, shortenedRecord } from '../runtime/observe/membership-record.js'
import type { NodeMonitor } from '../runtime/observe/node-monitor.js'
import { reportListening } from './background.js'
import type { CodeLock } from './code-lock.js'
import { FlightFiles, stampedName } from './flight-files.js'
import type { LiveConfiguration } from './live-configuration.js'
import type { PidFile } from './pid-file.js'
import type { ServiceManager } from './service-manager.js'
import type { DaemonPrograms } from './service-programs.js'
import type { MonitoredDaemon } from './status.js'

/** After this time, the daemon stops waiting for the executive to leave the ring. */
export const LEAVE_TIMEOUT_MS = 5000
/** How long the process blocks until the executive has stopped, if a clean shutdown is impossible. */
export const STOP_TIMEOUT_MS = 500
/** Number of heartbeat checks within the stall threshold. */
const LOOKS_PER_THRESHOLD = 4

/**
 * Signals that shut the daemon down cleanly. SIGHUP and SIGUSR1 kill the C daemon; here they do not reload either.
 * Without a handler, SIGUSR1 would open Node's debugger.
 */
const ENDING_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1'] as const
const SIGNAL_LINE = 'Node was shut down by a signal'

/** The parts that depend on the node's address and id. */
export interface NodeParts {
  /** Reloads the configuration file and changes the log settings at run time. */
  readonly live: Pick<LiveConfiguration, 'read' | 'inspectHost' | 'changeLogging' | 'reopenLogFiles'>
  readonly tokenTimeoutMs: number
  /** Programs that start and stop with the node. */
  readonly programs: DaemonPrograms
  /** The availability agent's part of the inspection of the host. Never rejects. */
  readonly inspectFailover?: () => Promise<ServiceReport>
  /** `restart` stops the node, and starts `nextNode`. If it is urgent, the node stops before its programs do. */
  readonly startExecutive: (listener: ExecutiveListener, restart: (isUrgent: boolean) => void) => ExecutiveHandle
}

export interface DaemonParts extends NodeParts {
  readonly logger: Logger
  readonly configFile: string
  /** Directory of the flight data and the flight record. */
  readonly stateDirectory: string
  /** The pid file, or undefined if there is none. */
  readonly pidFile: PidFile | undefined
  /** Starts the status server, if it is configured. */
  readonly serveStatus?: ((daemon: MonitoredDaemon) => NodeMonitor) | undefined
  /** Prepares the node after a restart. It may wait for an address. */
  readonly nextNode?: () => Promise<NodeParts>
  readonly codeLock?: CodeLock
  readonly serviceManager: Pick<ServiceManager, 'ready' | 'alive' | 'aliveIntervalMs'>
}

export class Daemon {
  readonly #parts: DaemonParts
  readonly #flight: FlightFiles
  #node: NodeParts
  /** Undefined after the executive has exited. */
  #executive: ExecutiveHandle | undefined
  #heartbeat: Int32Array | undefined
  /** `restarting` lasts until the next node starts. A signal turns it into `leaving`. */
  #state: 'running' | 'restarting' | 'leaving' = 'running'
  #programsStopped: Promise<void> | undefined
  #leaveTimer: NodeJS.Timeout | undefined
  #monitor: NodeMonitor | undefined
  #watch: StallWatch | undefined
  #watchTimer: NodeJS.Timeout | undefined

  constructor(parts: DaemonParts) {
    this.#parts = parts
    this.#node = parts
    this.#flight = new FlightFiles(parts.stateDirectory, parts.logger)
  }

  /** Starts the executive and returns at once. The process then exits through one of the paths in the file header. */
  run(): void {
    onEndingSignals(() => this.#signalled())
    process.on('uncaughtException', error => this.#failed(error))
    process.on('exit', () => this.#executive?.stopNow(STOP_TIMEOUT_MS))
    this.#startNode()
    this.#parts.codeLock?.start()
    // Start the ring first, because reading an earlier daemon's flight data takes time. The recorder buffers new
    // records meanwhile.
    this.#flight.begin()
    this.#monitor = this.#parts.serveStatus?.({
      snapshot: () => this.#executive?.snapshot() ?? Promise.reject(new Error('the node is restarting')),
      stalls: () => this.#watch,
      ringIdProblem: () => this.#executive?.ringId?.problem,
      isLeaving: () => this.#state !== 'running',
    })
    this.#reportLife()
  }

  #startNode(): void {
    const { logger } = this.#parts
    const { live, programs, tokenTimeoutMs, startExecutive, inspectFailover } = this.#node
    const listener: ExecutiveListener = {
      tasks: {
        leaveWanted: () => this.#leave(),
        readConfiguration: () => live.read(),
        inspectHost: async () => {
          const [found, failover] = await Promise.all([live.inspectHost(), inspectFailover?.()])
          return { ...failover, ...found, faults: [...(failover?.faults ?? []), ...(found.faults ?? [])] }
        },
        reopenLogFiles: () => live.reopenLogFiles(),
        loggingChanged: entries => {
          const filter = live.changeLogging(entries)
          this.#flight.follow()
          return filter
        },
      },
      log: record => logger.record(record),
      flightDataWanted: () => this.#saveFlightData(),
      membershipExplained: record => {
        logger.recorder.recordObject(Date.now(), 'TOTEM', record.schema, shortenedRecord(record))
        this.#monitor?.membershipChanged(record)
      },
      listening: reportListening,
      synchronized: () => {
        this.#parts.codeLock?.update()
        this.#parts.serviceManager.ready()
        if (this.#state === 'running') programs.start()
      },
      ended: end => this.#ended(end),
    }
    const executive = startExecutive(listener, isUrgent => this.#restart(isUrgent))
    this.#executive = executive
    this.#heartbeat = executive.heartbeat
    const thresholdMs = stallThresholdMs(tokenTimeoutMs)
    this.#watch = new StallWatch(thresholdMs, performance.now(), Atomics.load(executive.heartbeat, 0))
    this.#watchTimer = setInterval(() => this.#look(), thresholdMs / LOOKS_PER_THRESHOLD)
  }

  /**
   * Notifies the service manager only while the executive is running: without it, this process does not serve the ring.
   * Between two nodes there is no executive that could hang.
   */
  #reportLife(): void {
    const { serviceManager } = this.#parts
    if (serviceManager.aliveIntervalMs === undefined) return
    let last = 0
    setInterval(() => {
      const beat = Atomics.load(this.#heartbeat!, 0)
      if (beat !== last || this.#executive === undefined) serviceManager.alive()
      last = beat
    }, serviceManager.aliveIntervalMs)
  }

  #signalled(): void {
    if (this.#state !== 'leaving') this.#parts.logger.log('notice', 'MAIN', SIGNAL_LINE)
    this.#leave()
  }

  /** Begins the shutdown. Further calls have no effect. */
  #leave(): void {
    if (this.#state === 'leaving') return
    const wasRunning = this.#state === 'running'
    this.#state = 'leaving'
    if (wasRunning) this.#stopNode()
    else if (this.#executive === undefined) this.#afterNode()
  }

  #restart(isUrgent: boolean): void {
    if (isUrgent) this.#executive?.stopNow(STOP_TIMEOUT_MS)
    if (this.#state !== 'running') return
    this.#state = 'restarting'
    this.#stopNode()
  }

  /** Stops the child programs, then makes the executive leave the ring. */
  #stopNode(): void {
    this.#programsStopped = this.#node.programs.stop().then(() => this.#leaveRing())
  }

  #leaveRing(): void {
    const { logger } = this.#parts
    if (this.#executive === undefined) return
    logger.log('notice', 'SERV', 'Unloading all Corosync service engines.')
    this.#executive.leave()
    this.#leaveTimer = setTimeout(() => {
      logger.log('error', 'MAIN', `The executive did not leave the ring within ${LEAVE_TIMEOUT_MS} ms.`)
      this.#recordFlight('the executive did not leave the ring', undefined, ExitCode.FATAL)
      exitWithStatus(ExitCode.FATAL, logger)
    }, LEAVE_TIMEOUT_MS)
  }

  /** Exits, or starts the next node, once the programs of the last one have stopped too. */
  async #afterNode(): Promise<void> {
    const { logger, pidFile, nextNode } = this.#parts
    await this.#programsStopped
    if (this.#state !== 'restarting' || nextNode === undefined) exitCleanly(pidFile, logger)
    this.#node = await nextNode()
    this.#state = 'running'
    this.#flight.follow()
    this.#startNode()
  }

  #ended(end: ExecutiveEnd): void {
    const { logger } = this.#parts
    this.#executive = undefined
    clearInterval(this.#watchTimer)
    clearTimeout(this.#leaveTimer)
    switch (end.kind) {
      case 'left':
        this.#afterNode()
        break
      case 'killed':
        // No leave message and no clean-up: like the C daemon, which leaves its pid file behind.
        exitWithStatus(ExitCode.KILLED_BY_NODE, logger)
        break
      case 'fatal':
        logger.log('error', 'MAIN', end.message)
        if (end.code === ExitCode.FATAL) this.#recordFlight(end.message, undefined, end.code)
        exitWithStatus(end.code, logger)
        break
      case 'died': {
        const reason = `The executive died: ${end.error?.message ?? `thread exit code ${end.exitCode}`}`
        logger.log('crit', 'MAIN', reason)
        this.#recordFlight(reason, end.error, ExitCode.FATAL)
        exitWithStatus(ExitCode.FATAL, logger)
      }
    }
  }

  /** An uncaught exception on the main thread. The `exit` handler stops the executive. */
  #failed(error: Error): void {
    const { logger } = this.#parts
    logger.log('crit', 'MAIN', `The main thread failed: ${error.message}`)
    this.#recordFlight(`The main thread failed: ${error.message}`, error, ExitCode.FATAL)
    exitWithStatus(ExitCode.FATAL, logger)
  }

  #look(): void {
    const watch = this.#watch
    const executive = this.#executive
    if (watch === undefined || executive === undefined) return
    const report = watch.observe(performance.now(), Atomics.load(executive.heartbeat, 0))
    if (report === undefined) return
    const { logger } = this.#parts
    if (report.kind === 'stalled') {
      logger.log(
        'warning',
        'MAIN',
        `Corosync main process was not scheduled (@${Date.now()}) for ${report.forMs.toFixed(4)} ms ` +
          `(threshold is ${watch.thresholdMs.toFixed(4)} ms). Consider token timeout increase. stalls=${watch.count}`,
      )
    } else {
      logger.log('notice', 'MAIN', `The executive is running again. stalled_ms=${report.afterMs.toFixed(0)}`)
    }
  }

  #saveFlightData(): void {
    const mb = (bytes: number | undefined): unknown => (bytes === undefined ? 'unknown' : Math.round(bytes / 2 ** 20))
    const memory = `rss_mb=${mb(residentMemory())} heap_mb=${mb(getHeapStatistics().used_heap_size)}`
    const state = `uptime_s=${Math.round(process.uptime())} stalls=${this.#watch?.count ?? 0} ${memory}`
    this.#parts.logger.log('notice', 'MAIN', `State of the process. ${state}`)
    this.#flight.save()
  }

  #recordFlight(reason: string, error: Error | undefined, exitCode: number): void {
    const { logger, stateDirectory, configFile } = this.#parts
    const circumstances = {
      reason,
      error,
      exitCode,
      version: PACKAGE_VERSION,
      configFile,
      heartbeat: this.#heartbeat === undefined ? undefined : Atomics.load(this.#heartbeat, 0),
      stalls: this.#watch?.stalls ?? [],
    }
    const written = writeFlightRecord(stateDirectory, Date.now(), process.pid, circumstances, logger.recorder)
    if (typeof written === 'string') logger.log('error', 'MAIN', `Flight record written to ${written}`)
    else logger.log('error', 'MAIN', `Flight record could not be written: ${written.message}`)
  }
}

/** Returns a function that removes the handlers. */
function onEndingSignals(handler: () => void): () => void {
  for (const signal of ENDING_SIGNALS) process.on(signal, handler)
  // In the C daemon, this signal dumps the state of the services. No service has such a dump.
  process.on('SIGUSR2', () => {})
  return () => {
    for (const signal of ENDING_SIGNALS) process.off(signal, handler)
  }
}

/** For the time before a Daemon runs. Returns a function that removes the handlers. */
export function exitOnSignals(pidFile: PidFile, logger: Logger): () => void {
  return onEndingSignals(() => {
    logger.log('notice', 'MAIN', SIGNAL_LINE)
    exitCleanly(pidFile, logger)
  })
}

function exitCleanly(pidFile: PidFile | undefined, logger: Logger): never {
  pidFile?.remove()
  logger.log('notice', 'MAIN', FLIGHT_SENTENCES.clean_exit)
  process.exit(ExitCode.NORMAL)
}

/** Logs the same final line as the C daemon, with the caller's source position, and exits. */
export function exitWithStatus(code: number, logger: Logger): never {
  // As in the C daemon, the exit status of a killed node is -1.
  const status = (code << 24) >> 24
  logger.log('error', 'MAIN', `Corosync Cluster Engine exiting with status ${status} at ${callerOfCaller()}.`)
  process.exit(code)
}

/** `daemon.ts:123`: the position from which the calling function was called. */
function callerOfCaller(): string {
  const frame = new Error().stack?.split('\n')[3] ?? ''
  return /([^/(\s]+:\d+):\d+\)?$/.exec(frame)?.[1] ?? 'daemon'
}

// The flight record describes why the daemon failed. It is written to the state directory. In: the circumstances, and
// the records of the flight recorder. Out: a JSON file that only its owner can read. It must work even after serious
// faults, so it is synchronous, and returns errors instead of throwing them.

const RECORD_MODE = 0o600

interface FlightCircumstances {
  readonly reason: string
  readonly error: Error | undefined
  readonly exitCode: number
  readonly version: string
  readonly configFile: string
  readonly heartbeat: number | undefined
  readonly stalls: readonly { readonly at: number; readonly forMs: number }[]
}

/** Maximum number of log lines, and of membership changes, in the record. */
const LINES_MAX = 512
const CHANGES_MAX = 16

/** Writes the flight record. Returns its path, or the error if writing failed. */
function writeFlightRecord(
  directory: string,
  timeMs: number,
  pid: number,
  circumstances: FlightCircumstances,
  recorder: Pick<FlightRecorder, 'read'>,
): string | Error {
  const { error } = circumstances
  const path = join(directory, `${stampedName('flight', timeMs, pid)}.json`)
  try {
    const { records } = recorder.read()
    const record = {
      ...circumstances,
      error: error === undefined ? undefined : { name: error.name, message: error.message, stack: error.stack },
      time: new Date(timeMs).toISOString(),
      pid,
      node: process.version,
      uptimeSeconds: process.uptime(),
      memory: process.memoryUsage(),
      lines: logLines(records, LINES_MAX),
      changes: recordedObjects(records, MEMBERSHIP_SCHEMA).slice(-CHANGES_MAX),
    }
    writeFileSync(path, `${JSON.stringify(record, undefined, 2)}\n`, { mode: RECORD_MODE })
    return path
  } catch (failure) {
    return failure instanceof Error ? failure : new Error(String(failure))
  }
}
