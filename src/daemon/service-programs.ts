// Programs that the daemon starts for an old-style file: with `service { name: pacemaker ver: 0 }` pacemaker starts and
// stops together with corosync; with `ver: 1` the host starts it (spec: config 9). In: the file's service sections, the
// times at which the node is ready and at which it shuts down. Out: child processes, log lines. Must not know: the
// cluster.

import { type ChildProcess, spawn } from 'node:child_process'
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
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

export interface ServiceProgramsOptions {
  readonly services: readonly ServiceDeclaration[]
  /** The directories to search for programs, in the format of PATH. */
  readonly path: string
  readonly logger: Logger
  readonly stopMs?: number
}

/** Child processes that start and stop with the daemon. */
export type DaemonPrograms = Pick<ServicePrograms, 'start' | 'stop' | 'running'>

export function together(...all: readonly DaemonPrograms[]): DaemonPrograms {
  return {
    get running() {
      return all.some(({ running }) => running)
    },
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
  readonly #running = new Map<string, ChildProcess>()
  #started = false
  #stopping = false
  /** Resolves the promise that waits until the last program has stopped. */
  #allEnded: () => void = () => {}

  constructor(options: ServiceProgramsOptions) {
    this.#options = options
  }

  get running(): boolean {
    return this.#running.size > 0
  }

  /** Starts the programs when the node is ready. Further calls have no effect. */
  start(): void {
    if (this.#started || this.#stopping) return
    this.#started = true
    const { services, logger } = this.#options
    for (const { name, version } of services) {
      const program = STARTED_PROGRAMS.get(name)
      if (program === undefined || version !== 0) continue
      const file = this.#find(program)
      if (file === undefined) {
        logger.log('error', 'MAIN', `service ${name}: ${program} is not installed on this host and is not started.`)
      } else this.#start(program, file)
    }
  }

  /** Asks all programs to stop, and resolves when they have stopped or the time limit has passed. */
  async stop(): Promise<void> {
    this.#stopping = true
    if (!this.running) return
    const { logger, stopMs = PROGRAM_STOP_MS } = this.#options
    const ended = new Promise<void>(resolve => {
      this.#allEnded = resolve
    })
    for (const [program, child] of this.#running) {
      logger.log('notice', 'MAIN', `Stopping ${program} before this node leaves the ring. pid=${child.pid}`)
      child.kill('SIGTERM')
    }
    const timer = setTimeout(this.#allEnded, stopMs)
    await ended
    clearTimeout(timer)
    for (const [program, child] of this.#running) {
      logger.log(
        'error',
        'MAIN',
        `${program} did not stop within ${stopMs} ms; this node leaves the ring without waiting for it. pid=${child.pid}`,
      )
    }
  }

  #start(program: string, file: string): void {
    const { logger } = this.#options
    // A separate session, so that signals of the terminal reach only the daemon.
    const child = spawn(file, [], { detached: true, stdio: 'ignore' })
    child.on('error', error => this.#ended(program, `could not be started: ${error.message}`))
    if (child.pid === undefined) return
    this.#running.set(program, child)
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

  #find(program: string): string | undefined {
    const directories = this.#options.path.split(delimiter)
    return directories.map(directory => join(directory, program)).find(isExecutable)
  }
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK)
    return true
  } catch {
    return false
  }
}
