// Runs the coordination server as a child of the daemon, for `aisexec`, and restarts it with exponential backoff. The
// daemon's other programs may be its clients, so they start after it and stop before it. In: the node's readiness and
// shutdown. Out: a child process, its log lines. Must not know: the services.

import type { ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { LOG_LEVELS, type LogLevel, SA_SUBSYSTEMS, type Subsystem } from '../base/log-types.js'
import { inheritedNodeFlags } from '../base/sys/jit.js'
import { packageFile } from '../base/sys/package-files.js'
import { startProcess } from '../base/sys/start-process.js'
import type { Logger } from '../runtime/log/logger.js'
import type { DaemonPrograms } from './service-programs.js'

const PROGRAM = packageFile('bin/corosync-services')
/** A line of the server with a level, and a tag if it is about an SA Forum service (cli/services/server-log.ts). */
const TAGGED_LINE = new RegExp(
  `^corosync-services: (${LOG_LEVELS.join('|')}): (?:\\[(${SA_SUBSYSTEMS.join('|')})\\] (.*))?`,
)
const PAUSE_MS = 250
const PAUSE_MAX_MS = 60_000
/** The same stop timeout as under systemd and the init script. */
const STOP_MS = 90_000

export interface ServerProcessOptions {
  readonly logger: Logger
  /** The name prefix of the daemon's IPC sockets. */
  readonly ipcPrefix: string
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly clients: DaemonPrograms
}

/** The arguments of `corosync-services serve`. */
export function serverArguments(environment: ServerProcessOptions['environment']): readonly string[] {
  return environment.SERVICES_OPTIONS?.match(/\S+/g) ?? []
}

export class ServerProcess implements DaemonPrograms {
  readonly #options: ServerProcessOptions
  #state: 'new' | 'started' | 'stopping' = 'new'
  #child: ChildProcess | undefined
  #pauseMs = PAUSE_MS
  #restart: NodeJS.Timeout | undefined

  constructor(options: ServerProcessOptions) {
    this.#options = options
  }

  start(): void {
    if (this.#state !== 'new') return
    this.#state = 'started'
    this.#spawn()
  }

  async stop(): Promise<void> {
    await this.#options.clients.stop()
    this.#state = 'stopping'
    clearTimeout(this.#restart)
    const child = this.#child
    if (child === undefined) return
    child.kill('SIGTERM')
    const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS)
    await new Promise(resolve => child.once('close', resolve))
    clearTimeout(timer)
  }

  #spawn(): void {
    const { logger, ipcPrefix, environment, clients } = this.#options
    const options = serverArguments(environment)
    const begun = performance.now()
    // A separate session, so that signals of the terminal reach only the daemon.
    const child: ChildProcess = startProcess(
      process.execPath,
      [...inheritedNodeFlags(), PROGRAM, 'serve', ...options],
      {
        cwd: '/',
        env: {
          ...environment,
          COROSYNC_IPC_PREFIX: ipcPrefix,
          COROSYNC_LOGGED_BY_DAEMON: '1',
          NOTIFY_SOCKET: undefined,
        },
        detached: true,
        stdio: ['ignore', 'pipe', 'pipe'],
      },
    )
    this.#child = child
    // The server prints one line, when it accepts clients.
    child.stdout?.once('data', () => {
      logger.log('notice', 'MAIN', `Started the coordination server. pid=${child.pid}`)
      clients.start()
    })
    if (child.stderr) createInterface(child.stderr).on('line', line => this.#forward(line))
    child.on('error', error => logger.log('error', 'MAIN', `Cannot start the coordination server: ${error.message}`))
    child.on('close', (code, signal) => {
      if (performance.now() - begun > PAUSE_MAX_MS) this.#pauseMs = PAUSE_MS
      this.#exited(`The coordination server exited ${signal === null ? `with status ${code}` : `on ${signal}`}.`)
    })
  }

  #forward(line: string): void {
    const [, level = 'warning', subsystem = 'MAIN', message = line] = TAGGED_LINE.exec(line) ?? []
    this.#options.logger.log(level as LogLevel, subsystem as Subsystem, message)
  }

  #exited(message: string): void {
    const { logger, clients } = this.#options
    this.#child = undefined
    if (this.#state === 'stopping') {
      logger.log('notice', 'MAIN', message)
      return
    }
    logger.log('error', 'MAIN', `${message} Restarting it in ${this.#pauseMs} ms.`)
    this.#restart = setTimeout(() => this.#spawn(), this.#pauseMs)
    this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MAX_MS)
    // A server that cannot start must not block programs that may not need it.
    clients.start()
  }
}
