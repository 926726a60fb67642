// Supervises this node's availability agent, a child process that starts and stops with the daemon. If the agent exits
// unexpectedly, it is restarted with exponential backoff. In: the node's readiness and shutdown. Out: a child process,
// its log lines, its reports. Must not know: applications.

import type { ChildProcess } from 'node:child_process'
import type { LogLevel } from '../base/log-types.js'
import { inheritedNodeFlags } from '../base/sys/jit.js'
import { packageFile } from '../base/sys/package-files.js'
import { startProcess } from '../base/sys/start-process.js'
import { AGENT_CLOSE_MS } from '../failover/manager/times.js'
import type { StopVerdict } from '../node/health/check/service-findings.js'
import type { NoticeRoute } from '../runtime/executive/death-notice.js'
import type { Logger } from '../runtime/log/logger.js'
import type { ServiceReport } from '../runtime/observe/member-report.js'
import { PROGRAM_STOP_MS } from './service-programs.js'

const PROGRAM = packageFile('bin/corosync-amf')
const PAUSE_MS = 500
/** The timeout for a report, after which the status page says that the agent does not respond. */
const REPORT_MS = 2000
/** Longer than the agent waits for the voters. */
const VERDICTS_MS = 4000
/** The guard process kills a hung agent. If the guard hangs too, the daemon kills the agent this much later. */
const WATCH_MS = 500
const PAUSE_MAX_MS = 60_000
/** Any host can send stop notices, so further ones are dropped while the agent does not read them. */
const QUEUED_NOTICES_MAX = 256
/** The time that the agent gets to stop all components, plus a margin to exit. */
export const AGENT_STOP_MS = AGENT_CLOSE_MS + 10_000

export const REPORT_REQUEST = 'report'

/** A message from the daemon to the agent. */
export type AgentInput =
  | typeof REPORT_REQUEST
  /** A question of the health check: the verdicts on the stop of a node, or else the report on the services. */
  | { readonly question: number; readonly stopOf?: number }
  /** Where the guard sends this node's stop notice. */
  | { readonly routes: readonly NoticeRoute[] }
  /** A stop notice that this node has received, in hexadecimal. */
  | { readonly stopNotice: string }

/** A message from the agent to the daemon. */
export type AgentNotice =
  | { readonly level: LogLevel; readonly message: string }
  /** The answer to a REPORT_REQUEST. */
  | { readonly report: object }
  | { readonly question: number; readonly answer: object }
  /** A heartbeat, with the timeout for the next heartbeat and the time that the components may take to stop. */
  | { readonly hangMs: number; readonly stopMs: number }

export interface AvailabilityAgentOptions {
  readonly logger: Logger
  /** The name prefix of the daemon's IPC sockets. */
  readonly ipcPrefix: string
  /** The path of amf.conf, which defines the applications. */
  readonly file: string
  /** The arguments to Node.js. Defaults to running `corosync-amf agent`. */
  readonly command?: readonly string[]
  readonly pauseMs?: number
}

export class AvailabilityAgent {
  readonly #options: AvailabilityAgentOptions
  #child: ChildProcess | undefined
  #pauseMs: number
  #restart: NodeJS.Timeout | undefined
  /**
   * The time left until the agent counts as hung. It is a countdown, so that a stall of the daemon does not count
   * against the agent.
   */
  #leftMs = Number.POSITIVE_INFINITY
  #stopMs = 0
  #routes: readonly NoticeRoute[] = []
  /** The stop notices that are not yet in the agent's pipe. */
  #queuedNotices = 0
  #isStarted = false
  #isStopping = false
  #ended: () => void = () => {}
  /** The callbacks that wait for the next report. */
  #waiting: ((report: object) => void)[] = []

  readonly #questions = new Map<number, (answer: object) => void>()
  #lastQuestion = 0

  constructor(options: AvailabilityAgentOptions) {
    this.#options = options
    this.#pauseMs = options.pauseMs ?? PAUSE_MS
  }

  get running(): boolean {
    return this.#child !== undefined
  }

  /** Starts the agent once the node is ready. Further calls have no effect. */
  start(): void {
    if (this.#isStarted || this.#isStopping) return
    this.#isStarted = true
    this.#start()
  }

  /** Resolves when the agent has stopped this node's components and exited. */
  async stop(): Promise<void> {
    this.#isStopping = true
    clearTimeout(this.#restart)
    const child = this.#child
    if (child === undefined) return
    const ended = new Promise<void>(resolve => {
      this.#ended = resolve
    })
    this.#log('notice', `Stopping the applications of this node before it leaves the ring. pid=${child.pid}`)
    child.kill('SIGTERM')
    // Allow twice the stop time, because a failed stop is followed by a cleanup.
    const timer = setTimeout(() => child.kill('SIGKILL'), Math.min(AGENT_STOP_MS + 2 * this.#stopMs, PROGRAM_STOP_MS))
    await ended
    clearTimeout(timer)
  }

  /** Requests the agent's view of all applications, for the availability page. */
  report(): Promise<object> {
    return this.#ask(REPORT_REQUEST, REPORT_MS, resolve => this.#waiting.push(resolve))
  }

  serviceReport(): Promise<ServiceReport> {
    return this.#question({}, REPORT_MS)
  }

  /** The agent holds the replicas of this host until a coordination server starts. */
  stopVerdicts(stopOf: number): Promise<readonly StopVerdict[]> {
    return this.#question({ stopOf }, VERDICTS_MS) as Promise<readonly StopVerdict[]>
  }

  #question(about: { readonly stopOf?: number }, limitMs: number): Promise<object> {
    const question = ++this.#lastQuestion
    const answer = this.#ask({ question, ...about }, limitMs, resolve => this.#questions.set(question, resolve))
    return answer.finally(() => this.#questions.delete(question))
  }

  #ask(request: AgentInput, limitMs: number, expect: (resolve: (answer: object) => void) => void): Promise<object> {
    return new Promise((resolve, reject) => {
      if (this.#child?.connected !== true)
        throw new Error('the agent of this node is not running; see the log for the cause')
      const timer = setTimeout(() => reject(new Error('the agent of this node is not responding')), limitMs)
      expect(answer => {
        clearTimeout(timer)
        resolve(answer)
      })
      this.#send(request)
    })
  }

  setNoticeRoutes(routes: readonly NoticeRoute[]): void {
    this.#routes = routes
    this.#send({ routes })
  }

  passStopNotice(datagram: Uint8Array): void {
    if (this.#queuedNotices >= QUEUED_NOTICES_MAX) return
    this.#queuedNotices++
    this.#send({ stopNotice: Buffer.from(datagram).toString('hex') }, () => this.#queuedNotices--)
  }

  #send(message: AgentInput, done: () => void = () => {}): void {
    if (this.#child?.connected) this.#child.send(message, done)
    else done()
  }

  #received(message: AgentNotice): void {
    if ('level' in message) this.#log(message.level, message.message)
    else if ('answer' in message) this.#questions.get(message.question)?.(message.answer)
    else if ('stopMs' in message) {
      this.#leftMs = message.hangMs + WATCH_MS
      this.#stopMs = message.stopMs
    } else for (const resolve of this.#waiting.splice(0)) resolve(message.report)
  }

  #log(level: LogLevel, message: string): void {
    this.#options.logger.log(level, 'AMF', message)
  }

  #start(): void {
    const { command = [PROGRAM, 'agent'], ipcPrefix, file } = this.#options
    const env = { ...process.env, COROSYNC_IPC_PREFIX: ipcPrefix, COROSYNC_AMF_CONFIG_FILE: file }
    const begun = performance.now()
    // A separate session, so that signals of the terminal reach only the daemon.
    const child = startProcess(process.execPath, [...inheritedNodeFlags(), ...command], {
      cwd: '/',
      env,
      detached: true,
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    this.#child = child
    this.#log('notice', `Started the agent of the availability manager. pid=${child.pid}`)
    child.on('message', message => this.#received(message as AgentNotice))
    this.#send({ routes: this.#routes })
    this.#leftMs = Number.POSITIVE_INFINITY
    const watching = setInterval(() => {
      this.#leftMs -= WATCH_MS
      if (this.#leftMs < 0) child.kill('SIGKILL')
    }, WATCH_MS).unref()
    let isOver = false
    const ended = (how: string) => {
      if (isOver) return
      isOver = true
      clearInterval(watching)
      this.#child = undefined
      if (performance.now() - begun > PAUSE_MAX_MS) this.#pauseMs = this.#options.pauseMs ?? PAUSE_MS
      // Its guard may kill it just before this timer would.
      this.#review(this.#leftMs <= WATCH_MS ? `was unresponsive, and ${how}` : how)
    }
    child.on('error', error => ended(`could not be started: ${error.message}`))
    child.on('exit', (code, signal) => ended(signal === null ? `exited with status ${code}` : `exited on ${signal}`))
  }

  #review(how: string): void {
    const words = `The agent of the availability manager ${how}`
    if (this.#isStopping) {
      this.#log('notice', `${words}.`)
      this.#ended()
      return
    }
    this.#log('error', `${words}. Restarting it in ${this.#pauseMs} ms.`)
    this.#restart = setTimeout(() => this.#start(), this.#pauseMs)
    this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MAX_MS)
  }
}
