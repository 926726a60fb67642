// The service's programs on one host, and the truth about what runs there. In: commands that the guard has spawned,
// their outcomes, and an administrator's actions. Out: exit codes, and each start for the checker.

import type { Task } from '../../simulation/scheduler.js'
import { REPORT_MS } from './assumptions.js'
import { type ComponentType, hasKey, LONG_TIMEOUT_MS } from './component-types.js'
import type { Host } from './host.js'
import { HostProcess } from './kernel.js'
import type { Action, Outcome } from './outcomes.js'

export type Resource = 'server' | 'address' | 'db'

const COMMAND_MS = 40
const MONITOR_MS = 5
const EXIT_MS = 20
/** After a stop that returns early, the workload outlives the stop timeout. */
const LINGER_MS = 2500
const NOT_FOUND = 127
const ENGINE = '/app/engine'
const NEIGHBOUR = '/app/db'
const SLOW_NEIGHBOUR = '/app/slow-db'

/** A running instance of a resource, with the facts on which the assumptions depend. */
export class Copy {
  readonly process: HostProcess
  /** `replacement`: restarted by hand on the active node. */
  origin: 'manager' | 'hand' | 'replacement'
  /** The monitor of a busy server fails. Its stop fails too, or with `deaf` exits with 0 and does nothing. */
  health: 'ok' | 'hung' | 'busy' | 'deaf' = 'ok'
  /** Whether a probe has seen it while the node could report that. `confirmed`: it cannot have seen another node. */
  finding: 'none' | 'reported' | 'confirmed' = 'none'
  /** A tracked process that is not the workload: a client, a helper, or the server that it has replaced. */
  companion: HostProcess | undefined
  /** The monitor has succeeded after the tracked processes had exited. */
  isEscaped = false
  /** It has replaced the tracked processes in maintenance mode, where the agent must expect that. */
  isAnnounced = false
  /** The monitor's last run has succeeded. */
  wasHealthy = false
  /** It was moved there in maintenance mode, as the manual allows. */
  isPermitted = false
  /** A stop command has not ended it. */
  hasSurvivedStop = false
  /** The agent under which a stop has ended it, if the monitor could confirm that. */
  stoppedBy: HostProcess | undefined
  hasStopLied = false
  hasSigterm = false
  sigtermAt = 0
  /** Its guard was killed, and has no successor. */
  isUnguarded = false
  /** Its agent and its guard were both dead or frozen. */
  hasUnknownLease = false

  constructor(process: HostProcess, origin: Copy['origin']) {
    this.process = process
    this.origin = origin
  }

  get isTracked(): boolean {
    return this.process.parent !== undefined
  }
}

export class Workload {
  readonly copies = new Map<Resource, Copy>()
  /** The engine cannot run until the faults end. */
  isEngineBroken = false
  /** The manager has ordered a start since the boot. */
  wasStarted = false
  /** A probe has succeeded here, and cannot have reached an active node. */
  hadCertainCopy = false
  /** Its remote monitor has reached a stray copy, or has gone missing. Either looks like a copy on this host. */
  wasMisled = false
  /** The latest copy of the main resource, even if it has ended. */
  lastCopy: Copy | undefined
  readonly #host: Host
  readonly #type: ComponentType
  #expiry: Task | undefined

  constructor(host: Host, type: ComponentType) {
    this.#host = host
    this.#type = type
  }

  outcomeOf(action: Action): Outcome {
    return this.#host.world.outcomes.of(`${this.#host.name} ${action}`)
  }

  /** What the planned outcome, the engine and the server's health make of a stop. */
  get #stopFault(): Outcome | 'ignored' {
    const planned = this.outcomeOf('stop')
    const health = this.copy?.health
    if (planned === 'missing') return planned
    if (planned === 'fail' || this.isEngineDead || health === 'busy') return 'fail'
    if (planned === 'hang' || (health === 'hung' && !this.#type.hasEngine)) return 'hang'
    return health === 'deaf' ? 'ignored' : planned
  }

  get #monitorFault(): Outcome {
    const planned = this.outcomeOf('monitor')
    const health = this.copy?.health ?? 'ok'
    if (planned !== 'ok') return planned
    if (this.isEngineDead) return 'fail'
    if (health === 'ok' || hasKey(this.#type, 'systemd')) return 'ok'
    return health === 'hung' ? 'hang' : 'fail'
  }

  #isMissing(action: Action): boolean {
    if (this.outcomeOf(action) !== 'missing') return false
    return action === 'start' || this.#host.world.assumptions[action](this.#host, 'missing') === 'missing'
  }

  get isEngineDead(): boolean {
    return this.isEngineBroken || (this.#type.managesEngine === true && this.#processesOf(ENGINE).length === 0)
  }

  #processesOf(...programs: readonly string[]): readonly HostProcess[] {
    return [...this.#host.kernel.processes.values()].filter(({ argv }) => programs.includes(argv[0]!))
  }

  /** The resource that faults and outcomes affect. */
  get main(): Resource {
    return this.#type.keys.length > 0 ? 'server' : 'address'
  }

  get copy(): Copy | undefined {
    return this.copies.get(this.main)
  }

  get isServing(): boolean {
    if (this.copy?.health !== 'ok') return false
    return this.copies.has('address') || this.#host.world.presenceOn(this.#host, 'address') === undefined
  }

  hasProgram(path: string): boolean {
    // A resource agent is one file.
    if (path.includes('/ocf/'))
      return !this.#isMissing('monitor') || this.#host.world.assumptions.stop(this.#host, 'missing') === 'ok'
    return !/^\/app\/(run|start|stop|monitor)$/.test(path) || !this.#isMissing(actionOf([path]))
  }

  spawnFailed(argv: readonly string[]): void {
    const { copy } = this
    this.wasMisled ||= this.#type.monitor === 'remote' && actionOf(argv) === 'monitor'
    if (copy === undefined) return
    copy.hasSurvivedStop ||= actionOf(argv) === 'stop'
    copy.wasHealthy &&= actionOf(argv) !== 'monitor'
  }

  startByHand(resource: Resource = this.main): void {
    if (!this.copies.has(resource)) this.#launch(resource, 'hand', new HostProcess(this.#host.kernel, [resource]))
  }

  restartByHand(): void {
    const old = this.copy!
    old.process.kill()
    const copy = this.#launch(this.main, 'replacement', new HostProcess(this.#host.kernel, [this.main]))
    Object.assign(copy, { companion: old.companion, isEscaped: old.isEscaped, wasHealthy: old.wasHealthy })
    if (old.isTracked) copy.companion = old.process
    copy.isAnnounced = this.#host.world.maintenance === 'on' && !this.#type.hasHelper
  }

  /** A monitor or the address keeper has found the copy. */
  seen(copy: Copy): void {
    const host = this.#host
    const { world, daemon } = host
    // The exit of a foreground program is a failure, so only the monitor after its cleanup counts.
    const isWatched = world.maintenance === undefined && (copy.hasSurvivedStop || !hasKey(this.#type, 'run'))
    copy.isEscaped ||= isWatched && copy.companion?.isAlive === false
    if (copy.origin !== 'hand' || copy.finding === 'confirmed') return
    const isAlone = world.hosts.every(each => each === host || world.isIdleOn(each))
    const isCertain = isAlone || this.#type.stoppedCode !== undefined || copy !== this.copies.get('server')
    this.hadCertainCopy ||= isCertain
    if (!world.canReport(host)) return
    copy.process.after(REPORT_MS, () => {
      if (daemon?.isAlive && world.canReport(host) && copy.finding !== 'confirmed')
        copy.finding = isCertain ? 'confirmed' : 'reported'
    })
  }

  #launch(resource: Resource, origin: Copy['origin'], process: HostProcess): Copy {
    const copy = new Copy(process, origin)
    const { world } = this.#host
    const isOnly = world.hosts.every(({ workload }) => !workload.copies.has(resource))
    copy.isPermitted = isOnly && world.maintenance === 'on'
    this.copies.set(resource, copy)
    if (resource === this.main) this.lastCopy = copy
    world.progress(`${this.#host.name} the ${resource} RUNS (${origin})`)
    process.signalHandlers.set('SIGTERM', () => {
      world.reacted()
      world.checker.terminating(this.#host, copy)
      if (resource === 'server' && this.#type.ignoresSigterm) return
      if (copy.health === 'ok' && !copy.hasStopLied) process.after(EXIT_MS, () => process.exit(0))
    })
    process.exitListeners.push(() => {
      this.copies.delete(resource)
      if (process.signal === 'SIGKILL') world.checker.killed(this.#host, copy)
      world.progress(`${this.#host.name} the ${resource} has ENDED ${process.signal ?? ''}`)
    })
    return copy
  }

  setAddress(lifetimeSeconds: number): void {
    if (this.main === 'address' && this.outcomeOf('start') !== 'ok') throw new Error('EPERM')
    let copy = this.copies.get('address')
    if (copy === undefined) {
      const { world } = this.#host
      // The refresh of the active node is no start, even if the address was deleted meanwhile.
      const isRefresh =
        this.main === 'address' && world.presenceOn(this.#host) === 'instantiated' && world.maintenance === undefined
      if (isRefresh) world.checker.note('deleted address refreshed')
      else this.#starting('address')
      copy = this.#launch('address', 'manager', new HostProcess(this.#host.kernel, ['address']))
    }
    const { process } = Object.assign(copy, { origin: 'manager' })
    if (this.#expiry !== undefined) this.#expiry.isCancelled = true
    // Linux looks for expired addresses once a second.
    if (Number.isFinite(lifetimeSeconds))
      this.#expiry = process.after(1000 * (lifetimeSeconds + 1), () => process.kill())
  }

  deleteAddress(): void {
    this.#host.world.reacted()
    if (this.main === 'address' && this.outcomeOf('stop') !== 'ok') throw new Error('EPERM')
    this.copies.get('address')?.process.kill()
  }

  #starting(resource: Resource): void {
    this.#host.world.reacted(true)
    this.#host.world.checker.starting(this.#host, resource)
  }

  execute(command: HostProcess): void {
    if (command.argv[0] === ENGINE) this.#runEngine(command)
    else if (command.argv[0] === SLOW_NEIGHBOUR) this.#runSlowNeighbour(command)
    else if (command.argv[0] === NEIGHBOUR) {
      this.#starting('db')
      this.#launch('db', 'manager', command)
    } else this.#runCommand(command)
  }

  /** Its stop command takes most of its timeout, and the server runs until then. */
  #runSlowNeighbour(command: HostProcess): void {
    const action = actionOf(command.argv)
    const copy = this.copies.get('db')
    if (action === 'start' && copy === undefined) {
      this.#starting('db')
      this.#launch('db', 'manager', new HostProcess(command.kernel, ['db'], command))
    }
    const isSlow = action === 'stop' && copy !== undefined
    command.after(isSlow ? LONG_TIMEOUT_MS - 1000 : MONITOR_MS, () => {
      if (isSlow) copy.process.exit(0)
      command.exit(action === 'monitor' && !this.copies.has('db') ? 1 : 0)
    })
  }

  #runEngine(engine: HostProcess): void {
    this.#host.world.progress(`${this.#host.name} the engine starts`)
    engine.exitListeners.push(() => this.#host.world.progress(`${this.#host.name} the engine has exited`))
    if (this.isEngineBroken) engine.after(1, () => engine.exit(1))
  }

  #runCommand(command: HostProcess): void {
    const action = actionOf(command.argv)
    command.exitListeners.push(() => this.#host.tell(`${action}: ${command.signal ?? command.exitCode}`))
    if (action !== 'monitor') this.#host.world.reacted(action === 'start')
    if (action === 'stop') this.#host.world.checker.stopping(this.#host)
    if (action === 'start') this.#start(command)
    else {
      command.after(action === 'stop' ? COMMAND_MS : MONITOR_MS, () => {
        const code = action === 'stop' ? this.#stop() : this.#monitor()
        if (code !== undefined) command.exit(code)
      })
    }
  }

  #start(command: HostProcess): void {
    const start = this.outcomeOf('start')
    const { hasEngine, monitor } = this.#type
    const isForeground = hasKey(this.#type, 'run')
    const exit = (code: number): void => void command.after(COMMAND_MS, () => command.exit(code))

    if (this.isEngineDead || start === 'missing' || start === 'refuse' || (isForeground && this.copy !== undefined))
      return void exit(1)
    // A script that finds a server starts no second one.
    if (this.copy === undefined) {
      this.#starting('server')
      const isOwn = isForeground && !hasEngine
      const server = isOwn ? command : new HostProcess(command.kernel, ['server'], hasEngine ? undefined : command)
      // Without a monitor, only the exit of a process in the script's group is noticed.
      if (monitor === 'none') server.group = command.group
      const copy = this.#launch('server', 'manager', server)
      if (isForeground && start === 'hang') copy.health = 'hung'
      if (isForeground && hasEngine) this.#attach(command, copy)
      if (this.#type.hasHelper) copy.companion = new HostProcess(command.kernel, ['helper'], command)
    } else if (this.copy.origin === 'hand') {
      this.#host.world.checker.note('start over a local copy')
      // Only the success of the monitor makes it the manager's own.
      if (this.outcomeOf('monitor') === 'ok') this.copy.origin = 'replacement'
    }
    if (start === 'fail') exit(1)
    else if (start === 'ok' && !isForeground) exit(0)
  }

  #attach(client: HostProcess, copy: Copy): void {
    const server = copy.process
    copy.companion = client
    client.signalHandlers.set('SIGTERM', () => server.receive('SIGTERM'))
    server.exitListeners.push(() => client.after(1, () => client.exit(1)))
  }

  killEngine(): void {
    for (const each of this.#processesOf('/app/run', ENGINE)) each.exit(1)
  }

  /** The exit code, or undefined if the command hangs. */
  #stop(): number | undefined {
    const { copy } = this
    const stop = this.#host.world.assumptions.stop(this.#host, this.#stopFault)
    if (copy !== undefined) copy.hasSurvivedStop = true
    if (stop === 'missing') return NOT_FOUND
    if (stop === 'fail') return 1
    if (stop === 'hang') return undefined
    if (copy === undefined) return this.#type.isStopStrict ? 1 : 0
    if (stop === 'ok' && this.outcomeOf('monitor') === 'ok') copy.stoppedBy = this.#host.daemon
    if (stop === 'ok') copy.process.exit(0)
    else if (stop === 'early') {
      copy.hasStopLied = true
      copy.process.after(LINGER_MS, () => copy.process.exit(0))
    }
    return 0
  }

  #monitor(): number | undefined {
    const { copy } = this
    const { world } = this.#host
    const { failureCode = 1, stoppedCode = failureCode } = this.#type
    const monitor = world.assumptions.monitor(this.#host, this.#monitorFault)
    if (copy !== undefined) copy.wasHealthy = monitor === 'ok'
    if (monitor !== 'ok') return monitor === 'hang' ? undefined : failureCode
    if (copy !== undefined) this.seen(copy)
    const isRemote = this.#type.monitor === 'remote' && !this.#host.isPartitioned
    if (copy !== undefined) return 0
    const reached = world.hosts.filter(each => isRemote && !each.isPartitioned && each.workload.isServing)
    this.wasMisled ||= reached.some(each => world.isIdleOn(each))
    if (reached.length === 0) return stoppedCode
    this.hadCertainCopy ||= world.hosts.every(each => world.isIdleOn(each))
    return 0
  }
}

function actionOf(argv: readonly string[]): Action {
  const text = argv.join(' ')
  if (/monitor$|ActiveState/.test(text)) return 'monitor'
  return /\bstop\b/.test(text) ? 'stop' : 'start'
}
