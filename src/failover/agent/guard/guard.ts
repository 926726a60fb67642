// The guard: a helper process that starts an agent's components, and stops them when the agent exits or its lease
// expires, even if the agent hangs. In: messages on standard input; as arguments, the agent's process id and the name
// of its systemd scope, if any. Out: reports on descriptor 3, and a stop notice after the agent's exit. It listens on a
// named socket until all components have stopped, so other agents can detect it.

import type { Server } from 'node:net'
import type { Host, HostTimer, LineWriter } from '../host/host.js'
import { delegatedCgroup } from '../processes/process-cgroups.js'
import { GuardCleanups } from './guard-cleanups.js'
import type { GuardMessage, GuardReport, KeeperFacts, StopNotice } from './guard-messages.js'
import { flushOutput, logFromGuard } from './guard-output.js'
import { guardProcessesOf } from './guard-processes.js'
import { GuardWatchdog } from './guard-watchdog.js'
import { killDeadline, type LeaseDeadlines } from './stop-deadlines.js'
import { doubtAboutStop } from './stop-proof.js'
import { openWatchdog } from './watchdog-feeder.js'

/** The clock is read at least this often: timers stall while the host is suspended. */
const CHECK_MS = 250
const FLUSH_MS = 1000

/** Parses a message. Returns undefined for a partial line, which a killed agent may leave. */
function parse(line: string): GuardMessage | undefined {
  try {
    return JSON.parse(line)
  } catch {
    return undefined
  }
}

export class Guard {
  readonly #host: Host
  readonly #owner: number
  readonly #reports: LineWriter
  readonly #cleanups: GuardCleanups
  readonly #watchdog = new GuardWatchdog(
    line => logFromGuard(this.#host, line),
    (...args) => openWatchdog(this.#host, ...args),
  )
  readonly #server: Server
  readonly #folders = new Set<string>()
  /** The lease deadline of each agent in the parent process. */
  readonly #leases = new Map<string, number>()
  /** Unlike `leases`, these remain after they have expired. */
  readonly #deadlines = new Map<string, LeaseDeadlines>()
  /** Messages that wait until the leases are checked. */
  readonly #inbox: GuardMessage[] = []
  /** A lease has expired, and none has been renewed since. */
  #isOver = false
  /** The deadline for the parent's next heartbeat. The guard kills the parent if it is missed. */
  #awakeUntil = Number.POSITIVE_INFINITY
  #keepers: readonly KeeperFacts[] = []
  #notice: StopNotice | undefined
  #timer: HostTimer | undefined
  #isTurnScheduled = false

  constructor(host: Host) {
    this.#host = host
    this.#owner = Number(host.argv[2])
    this.#reports = host.openOutput(3)
    this.#cleanups = new GuardCleanups(
      host,
      (key, all) => killDeadline(key, all, this.#deadlines.values(), this.#watchdog.isArmed),
      (changed, state) => this.#report({ changed, state }),
    )
    // Any local user can connect, so close every connection immediately.
    this.#server = host.createServer(socket => socket.destroy()).on('error', () => {})
  }

  #receive(message: GuardMessage | undefined): void {
    if (message === undefined) return
    if (message.do === 'awake') this.#awakeUntil = message.until
    else if (message.do !== 'lease') this.#inbox.push(message)
    else if (message.until === null) for (const map of [this.#leases, this.#deadlines]) map.delete(message.key)
    else {
      const stopBy = message.deadlines ?? { node: 0, units: {} }
      this.#deadlines.set(message.key, { until: message.until, stopBy })
      this.#leases.set(message.key, message.until)
      if (message.until > this.#host.uptimeMs()) this.#isOver = false
    }
    this.#scheduleTurn()
  }

  /**
   * Checks deadlines only after pending input is read: if the guard was stalled, lease renewals may be waiting there.
   */
  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return
    this.#isTurnScheduled = true
    this.#host.setImmediate(() => {
      this.#host.setImmediate(() => {
        this.#isTurnScheduled = false
        this.#checkDeadlines()
        for (const message of this.#inbox.splice(0)) this.#perform(message)
      })
    })
  }

  #perform(message: GuardMessage): void {
    switch (message.do) {
      case 'listen':
        this.#server.listen(message.name)
        break
      case 'start':
        this.#start(message)
        break
      case 'terminate':
        this.#cleanups.terminate(message.family)
        this.#report({ id: message.id, outcome: 0 })
        break
      case 'sweep':
        this.#cleanups.sweep(message.key).then(failure => this.#report({ id: message.id, outcome: failure ?? 0 }))
        break
      case 'keep':
        this.#cleanups.keep(message.key, message.cleanup, message.groups)
        break
      case 'step':
        this.#cleanups.step(message.key, message.event)
        break
      case 'hold':
        this.#report({ id: message.id, outcome: this.#cleanups.hold(message.key, message.held) ?? 0 })
        break
      case 'confirm':
        this.#report({ id: message.id, outcome: this.#leases.size > 0 ? 0 : 'the lease of the node has expired' })
        break
      case 'drop':
        this.#cleanups.drop(message.key)
        break
      case 'cleanUp':
        this.#cleanups
          .cleanUp(message.key, message.isInOrder, message.mode)
          .then(({ failure, ...rest }) => this.#report({ id: message.id, outcome: failure ?? 0, ...rest }))
        break
      case 'watchdog': {
        // Disarm only after all components have stopped, even under a valid lease: other nodes may rely on the
        // watchdog.
        const isDisarming = message.setting === undefined && this.#watchdog.isArmed
        this.#report({
          id: message.id,
          outcome: this.#watchdog.use(message.setting, isDisarming ? this.#cleanups.isEmpty : this.#isSafe()),
        })
        this.#scheduleTurn()
        break
      }
      case 'ping':
        this.#report({ pong: true, hasUnitDeadlines: true })
        break
      case 'keepers':
        this.#keepers = message.keepers
        break
      case 'notice':
        this.#notice = message.notice
        break
      case 'secrets':
        guardProcessesOf(this.#host).secrets = message.values
        break
      case 'folder':
        this.#folders.add(message.path)
    }
  }

  /** True if no other node can be waiting for a reset of this host. */
  #isSafe(): boolean {
    return (
      this.#cleanups.isEmpty ||
      (this.#leases.size > 0 &&
        Math.min(...this.#leases.values()) > this.#host.uptimeMs() &&
        !this.#cleanups.hasFailure)
    )
  }

  #removeFolder(path: string): void {
    try {
      this.#host.files.rmSync(path, { recursive: true, force: true })
    } catch (error) {
      logFromGuard(this.#host, `cannot remove ${path}: ${(error as Error).message}`)
    }
  }

  #report(line: GuardReport): void {
    this.#reports.write(`${JSON.stringify(line)}\n`)
  }

  #start({ id, command, isEnding, key }: GuardMessage & { do: 'start' }): void {
    if (this.#isOver && !isEnding) {
      this.#report({ id, outcome: 'the lease of the node has expired' })
      return
    }
    const { family, ended, output } = this.#cleanups.spawn(key, command)
    if (family !== undefined) this.#report({ id, started: family.identity })
    ended.then(outcome => this.#report({ id, outcome, output: output(), family: family?.identity }))
  }

  #checkDeadlines(): void {
    this.#host.clearTimer(this.#timer)
    const now = this.#host.uptimeMs()
    if (Math.min(...this.#leases.values()) <= now) {
      this.#report({ expired: [...this.#leases.keys()] })
      this.#leases.clear()
      this.#isOver = true
      this.#cleanups.runAll()
    }
    // Check the parent pid, because it changes once the agent has exited.
    if (this.#awakeUntil <= now && this.#host.ppid === this.#owner) this.#host.kill(this.#owner, 'SIGKILL')
    this.#watchdog.review(this.#isSafe())
    const next = Math.min(
      this.#awakeUntil,
      ...this.#leases.values(),
      this.#watchdog.isArmed ? now + CHECK_MS : Number.POSITIVE_INFINITY,
    )
    if (next !== Number.POSITIVE_INFINITY)
      this.#timer = this.#host.setTimeout(() => this.#scheduleTurn(), Math.min(Math.max(next - now, 1), CHECK_MS))
  }

  /** Serves the agent until standard input closes, then stops its components and exits. */
  run(): void {
    guardProcessesOf(this.#host).prioritize()
    guardProcessesOf(this.#host).supervisor.start(delegatedCgroup(this.#host, this.#host.argv[3]))
    // A service manager may send these signals to all processes of a service. The guard must exit last.
    for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1'] as const)
      this.#host.onSignal(signal, () => {})
    this.#host
      .readLines(this.#host.stdin)
      .on('line', line => this.#receive(parse(line)))
      .on('close', () => this.#shutDown())
  }

  async #sendNotice({ datagram, routes }: StopNotice): Promise<void> {
    await this.#host
      .sendNotice(Buffer.from(datagram, 'hex'), routes)
      .catch(({ message }: Error) => logFromGuard(this.#host, `cannot send the stop notice: ${message}`))
  }

  async #shutDown(): Promise<void> {
    for (const message of this.#inbox.splice(0)) if (message.do !== 'start') this.#perform(message)
    this.#awakeUntil = Number.POSITIVE_INFINITY
    // Keep the event loop alive, because the cleanup timers are unreferenced.
    this.#host.setInterval(() => {}, CHECK_MS)
    // rule: notice-follows-cleanups
    await this.#cleanups.runAll()
    // Until here, the rest of the lease has kept the watchdog fed, so that components had time to exit.
    this.#leases.clear()
    for (const folder of this.#folders) this.#removeFolder(folder)
    // An exit would feed the watchdog once more, so after a failure the guard stays until the reset.
    while (this.#watchdog.isArmed && this.#watchdog.use(undefined, this.#isSafe()) !== 0) {
      await this.#host.pause(FLUSH_MS)
      await this.#cleanups.runAll()
    }
    const doubt = this.#notice && (await doubtAboutStop(this.#host, this.#owner, this.#cleanups, this.#keepers))
    this.#cleanups.disown()
    this.#server.close()
    if (doubt !== undefined) logFromGuard(this.#host, `sending no stop notice, because ${doubt}`)
    else if (this.#notice !== undefined) await this.#sendNotice(this.#notice)
    await this.#cleanups.relay.finished()
    // If the output cannot be flushed, use SIGKILL, because process.exit() would wait for the blocked write.
    if (!(await flushOutput(this.#host, FLUSH_MS))) this.#host.kill(this.#host.pid, 'SIGKILL')
    this.#host.exit()
  }
}
