// The service's programs on one host, and the truth about what runs there. In: commands that the guard has spawned,
// their outcomes, and an administrator's actions. Out: exit codes, and each start for the checker.

import type { Task } from '../../simulation/scheduler.js'
import { GATE_LEVEL } from './checker.js'
import { type ComponentType, hasKey } from './component-types.js'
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

/** A running instance of a resource, with the facts on which the assumptions depend. */
export class Copy {
  readonly process: HostProcess
  /** `replacement`: restarted by hand in maintenance mode, on the active node. */
  origin: 'manager' | 'hand' | 'replacement'
  isHung = false
  /** A monitor or the address keeper has seen it, and the node could report that. */
  isReported = false
  /** That has happened while no other node had the service, which the monitor might have reached. */
  isReportedAlone = false
  /** It ran before an occasion at which its node must probe. */
  isProbeOwed = false
  /** It was moved there in maintenance mode, as the manual allows. */
  isPermitted = false
  /** A stop command has not ended it. */
  hasSurvivedStop = false
  hasStopLied = false
  hasSigterm = false
  /** The monitor has failed while it ran. */
  hasMonitorLied = false
  hasMonitorHung = false
  wasMonitorMissing = false
  /** Its guard was killed, and has no successor. */
  isUnguarded = false
  /** Its agent and its guard were both dead or frozen. */
  hasUnknownLease = false

  constructor(process: HostProcess, origin: Copy['origin']) {
    this.process = process
    this.origin = origin
  }
}

export class Workload {
  readonly copies = new Map<Resource, Copy>()
  /** The engine cannot run until the faults end. */
  isEngineBroken = false
  /** The manager has ordered a start since the boot. */
  wasStarted = false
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
    if (this.copy?.isHung !== false) return false
    return this.copies.has('address') || this.#host.world.presenceOn(this.#host, 'address') === undefined
  }

  hasProgram(path: string): boolean {
    // A resource agent is one file.
    if (path.includes('/ocf/')) return this.outcomeOf('monitor') !== 'missing'
    return !/^\/app\/(run|start|stop|monitor)$/.test(path) || this.outcomeOf(actionOf([path])) !== 'missing'
  }

  spawnFailed(argv: readonly string[]): void {
    const { copy } = this
    if (copy === undefined) return
    copy.hasSurvivedStop ||= actionOf(argv) === 'stop'
    copy.wasMonitorMissing ||= actionOf(argv) === 'monitor'
  }

  startByHand(origin: Copy['origin'] = 'hand', resource = this.main): void {
    if (!this.copies.has(resource)) this.#launch(resource, origin, new HostProcess(this.#host.kernel, [resource]))
  }

  #launch(resource: Resource, origin: Copy['origin'], process: HostProcess): Copy {
    const copy = new Copy(process, origin)
    const { world } = this.#host
    const isOnly = world.hosts.every(({ workload }) => !workload.copies.has(resource))
    copy.isPermitted = isOnly && world.maintenance === 'on' && world.log.level >= GATE_LEVEL
    this.copies.set(resource, copy)
    world.progress(`${this.#host.name} the ${resource} RUNS (${origin})`)
    process.signalHandlers.set('SIGTERM', () => {
      world.reacted()
      world.checker.terminating(this.#host, copy)
      if (!copy.isHung && !copy.hasStopLied) process.after(EXIT_MS, () => process.exit(0))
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
      if (isRefresh) world.checker.notes.add('deleted address refreshed')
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
    else if (command.argv[0] === NEIGHBOUR) {
      this.#starting('db')
      this.#launch('db', 'manager', command)
    } else this.#runCommand(command)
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

    if (this.isEngineDead || start === 'missing' || (isForeground && this.copy !== undefined)) return void exit(1)
    // A script that finds a server starts no second one.
    if (this.copy === undefined) {
      this.#starting('server')
      const isOwn = isForeground && !hasEngine
      const server = isOwn ? command : new HostProcess(command.kernel, ['server'], hasEngine ? undefined : command)
      // Without a monitor, only the exit of a process in the script's group is noticed.
      if (monitor === 'none') server.group = command.group
      this.#launch('server', 'manager', server).isHung = isForeground && start === 'hang'
      if (isForeground && hasEngine) this.#attach(command, server)
    } else if (this.copy.origin === 'hand') {
      this.#host.world.checker.notes.add('start over a local copy')
      // Only the success of the monitor makes it the manager's own.
      if (this.outcomeOf('monitor') === 'ok') this.copy.origin = 'replacement'
    }
    if (start === 'fail') exit(1)
    else if (start === 'ok' && !isForeground) exit(0)
  }

  #attach(client: HostProcess, server: HostProcess): void {
    client.signalHandlers.set('SIGTERM', () => server.receive('SIGTERM'))
    server.exitListeners.push(() => client.after(1, () => client.exit(1)))
  }

  killEngine(): void {
    for (const each of this.#processesOf('/app/run', ENGINE)) each.exit(1)
  }

  /** The exit code, or undefined if the command hangs. */
  #stop(): number | undefined {
    const { copy } = this
    const stop = this.outcomeOf('stop')
    if (copy !== undefined) copy.hasSurvivedStop = true
    if (stop === 'missing') return NOT_FOUND
    if (stop === 'fail' || this.isEngineDead) return 1
    if (stop === 'hang' || (copy?.isHung && !this.#type.hasEngine)) return undefined
    if (copy === undefined) return this.#type.isStopStrict ? 1 : 0
    if (stop === 'ok') copy.process.exit(0)
    else {
      copy.hasStopLied = true
      copy.process.after(LINGER_MS, () => copy.process.exit(0))
    }
    return 0
  }

  #monitor(): number | undefined {
    const { copy } = this
    const monitor = this.outcomeOf('monitor')
    const { world } = this.#host
    if (monitor === 'hang' && copy !== undefined) copy.hasMonitorHung = true
    if (monitor === 'hang') return undefined
    if (monitor !== 'ok' || this.isEngineDead) {
      if (copy !== undefined) copy.hasMonitorLied = true
      return 1
    }
    if (copy?.isHung && !hasKey(this.#type, 'systemd')) return undefined
    if (copy !== undefined) world.checker.seen(this.#host, copy)
    const isRemote = this.#type.monitor === 'remote' && !this.#host.isPartitioned
    const isFound =
      copy !== undefined || (isRemote && world.hosts.some(each => !each.isPartitioned && each.workload.isServing))
    return isFound ? 0 : (this.#type.stoppedCode ?? 1)
  }
}

function actionOf(argv: readonly string[]): Action {
  const text = argv.join(' ')
  if (/monitor$|ActiveState/.test(text)) return 'monitor'
  return /\bstop\b/.test(text) ? 'stop' : 'start'
}
