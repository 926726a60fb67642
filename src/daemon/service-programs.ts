// Programs that the daemon starts for an old-style file: with `service { name: pacemaker ver: 0 }` pacemaker starts and
// stops together with corosync; with `ver: 1` the host starts it (spec: config 9). In: the file's service sections, the
// times at which the node is ready and at which it shuts down. Out: child processes or systemd units, log lines. Must
// not know: the cluster.

import { execFile } from 'node:child_process'
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import { startProcess } from '../base/sys/start-process.js'
import { STARTED_PROGRAMS } from '../engine/config/refusals.js'
import type { ServiceDeclaration } from '../engine/config/types.js'
import type { Logger } from '../runtime/log/logger.js'

/** Directories of system programs, which may be missing from the daemon's PATH. */
const SYSTEM_DIRECTORIES = ['/usr/local/sbin', '/usr/sbin', '/sbin', '/usr/local/bin', '/usr/bin', '/bin']
/** PATH, followed by the directories of system programs. */
export function programPath(path: string | undefined): string {
  return [...(path ?? '').split(delimiter), ...SYSTEM_DIRECTORIES].filter(text => text !== '').join(delimiter)
}

/**
 * The time limit for stopping a program. Pacemaker first migrates all resources, and its own systemd unit allows this
 * long.
 */
export const PROGRAM_STOP_MS = 30 * 60_000
/** systemctl fails for a moment while systemd restarts itself. */
const STOP_RETRY_MS = 5000

/** The unit that pacemaker.service requires. Under any other one, starting it would start a second daemon. */
const REQUIRED_UNIT = 'corosync.service'

interface RunningProgram {
  /** For log lines: `pid=N` or `unit=NAME`. */
  readonly identity: string
  stop(): void
}

export interface ServiceProgramsOptions {
  readonly services: readonly ServiceDeclaration[]
  /** The directories to search for programs, in the format of PATH. */
  readonly path: string
  /** The systemd unit of this daemon. */
  readonly unit?: string | undefined
  readonly logger: Logger
  readonly stopMs?: number
}

/** Child processes that start and stop with the daemon. */
export type DaemonPrograms = Pick<ServicePrograms, 'start' | 'stop'>

export function together(...all: readonly DaemonPrograms[]): DaemonPrograms {
  return {
    start() {
      for (const each of all) each.start()
    },
    async stop() {
      await Promise.all(all.map(each => each.stop()))
    },
  }
}

export class ServicePrograms {
  readonly #options: ServiceProgramsOptions
  readonly #running = new Map<string, RunningProgram>()
  #started = false
  #stopped: Promise<void> | undefined
  #hasTimedOut = false
  /** Resolves the promise that waits until the last program has stopped. */
  #allEnded: () => void = () => {}

  constructor(options: ServiceProgramsOptions) {
    this.#options = options
  }

  get running(): boolean {
    return this.#running.size > 0
  }

  get #stopping(): boolean {
    return this.#stopped !== undefined
  }

  /** Starts the programs when the node is ready. Further calls have no effect. */
  start(): void {
    if (this.#started || this.#stopping) return
    this.#started = true
    const { services, unit, path } = this.#options
    for (const { name, version } of services) {
      const program = STARTED_PROGRAMS.get(name)
      if (program === undefined || version !== 0 || this.#running.has(program)) continue
      if (unit === REQUIRED_UNIT) this.#startUnit(name, program, new ProgramUnit(`${name}.service`, path))
      else this.#startChild(name, program)
    }
  }

  /** Asks all programs once to stop, and resolves when they have stopped or the time limit has passed. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stopAll()
    return this.#stopped
  }

  async #stopAll(): Promise<void> {
    if (!this.running) return
    const { logger, stopMs = PROGRAM_STOP_MS } = this.#options
    const ended = new Promise<void>(resolve => {
      this.#allEnded = resolve
    })
    for (const [program, { identity, stop }] of this.#running) {
      logger.log('notice', 'MAIN', `Stopping ${program} before this node leaves the ring. ${identity}`)
      stop()
    }
    const timer = setTimeout(this.#allEnded, stopMs)
    await ended
    clearTimeout(timer)
    this.#hasTimedOut = this.running
    for (const [program, { identity }] of this.#running) {
      logger.log(
        'error',
        'MAIN',
        `${program} did not stop within ${stopMs} ms; this node leaves the ring without waiting for it. ${identity}`,
      )
    }
  }

  #startUnit(name: string, program: string, unit: ProgramUnit): void {
    const { logger } = this.#options
    const identity = `unit=${unit.name}`
    const requested = unit.start().then(
      () => logger.log('notice', 'MAIN', `systemd starts ${program}. ${identity}`),
      ({ message }) => {
        if (this.#stopping) return
        logger.log('notice', 'MAIN', `Starting ${program} without systemd: ${message}`)
        this.#running.delete(program)
        this.#startChild(name, program)
      },
    )
    const stop = async (): Promise<void> => {
      await requested
      if (this.#hasTimedOut) return
      try {
        await unit.stop()
        this.#ended(program, `has stopped. ${identity}`)
      } catch (error) {
        // The program may still need the ring to stop its resources. The time limit of stop() ends the retries.
        logger.log('error', 'MAIN', `Cannot stop ${unit.name}; retrying: ${(error as Error).message}`)
        setTimeout(stop, STOP_RETRY_MS).unref()
      }
    }
    this.#running.set(program, { identity, stop })
  }

  #startChild(name: string, program: string): void {
    const { logger } = this.#options
    const file = findProgram(program, this.#options.path)
    if (file === undefined) {
      logger.log('error', 'MAIN', `service ${name}: ${program} is not installed on this host and is not started.`)
      return
    }
    // A separate session, so that signals of the terminal reach only the daemon.
    const child = startProcess(file, [], { detached: true, stdio: 'ignore' })
    child.on('error', error => this.#ended(program, `could not be started: ${error.message}`))
    if (child.pid === undefined) return
    this.#running.set(program, { identity: `pid=${child.pid}`, stop: () => child.kill('SIGTERM') })
    logger.log('notice', 'MAIN', `Started ${file}. pid=${child.pid}`)
    child.on('exit', (code, signal) => {
      this.#ended(
        program,
        `exited ${signal === null ? `with status ${code}` : `on signal ${signal}`}. pid=${child.pid}`,
      )
    })
  }

  /** A program that exits is not restarted: an administrator should find the cause. */
  #ended(program: string, how: string): void {
    this.#running.delete(program)
    this.#options.logger.log(this.#stopping ? 'notice' : 'error', 'MAIN', `${program} ${how}`)
    if (!this.running) this.#allEnded()
  }
}

/** `path` has the format of PATH. */
export function findProgram(program: string, path: string): string | undefined {
  return path
    .split(delimiter)
    .map(directory => join(directory, program))
    .find(isExecutable)
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK)
    return true
  } catch {
    return false
  }
}

// Starts and stops a program of a service section through its systemd unit. Distributions enable pacemaker.service, so
// a child of the daemon would be a second pacemakerd. systemd merges all requests for a unit into one start.

export class ProgramUnit {
  readonly name: string
  readonly #path: string

  /** `path` has the directories to search for systemctl. */
  constructor(name: string, path: string) {
    this.name = name
    this.#path = path
  }

  /** Queues the start. Rejects if the unit is missing or masked, or if that would cancel a stop of the daemon. */
  async start(): Promise<void> {
    await this.#systemctl('start', '--no-block', '--job-mode=fail')
  }

  /** When systemd restarts the daemon, the unit has already stopped, and another stop would cancel its next start. */
  async stop(): Promise<void> {
    const state = await this.#systemctl('show', '--property=ActiveState', '--value')
    if (state !== 'inactive' && state !== 'failed') await this.#systemctl('stop')
  }

  #systemctl(...args: string[]): Promise<string> {
    return new Promise((resolve, reject) => {
      execFile('systemctl', [...args, this.name], { env: { PATH: this.#path } }, (error, stdout, stderr) => {
        if (error === null) resolve(stdout.trim())
        else reject(new Error((stderr.trim() || error.message).split('\n')[0], { cause: error }))
      })
    })
  }
}
