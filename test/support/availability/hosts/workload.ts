// The service's programs on one host, and the truth about what runs there. In: commands that the guard has spawned,
// their outcomes, and an administrator's actions. Out: exit codes, and each start for the checker.

import type { Task } from '../../simulation/scheduler.js'
import { type ComponentType, hasKey } from './component-types.js'
import type { Host } from './host.js'
import { HostProcess } from './kernel.js'

/** A start that fails or hangs has launched the workload. A stop that does so has had no effect. */
export const OUTCOMES = {
  start: ['ok', 'fail', 'hang', 'missing'],
  stop: ['ok', 'fail', 'hang', 'missing', 'early'],
  monitor: ['ok', 'fail', 'hang', 'missing'],
} as const

export type Action = keyof typeof OUTCOMES
export type Outcomes = { -readonly [Key in Action]: (typeof OUTCOMES)[Key][number] }
export type Resource = 'server' | 'address'

export const HEALTHY: Readonly<Outcomes> = { start: 'ok', stop: 'ok', monitor: 'ok' }
const COMMAND_MS = 40
const MONITOR_MS = 5
const EXIT_MS = 20
/** After a stop that returns early, the workload outlives the stop timeout. */
const LINGER_MS = 2500
const NOT_FOUND = 127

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
  /** A stop command has not ended it. */
  hasSurvivedStop = false
  hasStopLied = false
  /** The monitor has failed while it ran. */
  hasMonitorLied = false
  wasMonitorMissing = false
  /** Its guard was killed, and has no successor. */
  isUnguarded = false

  constructor(process: HostProcess, origin: Copy['origin']) {
    this.process = process
    this.origin = origin
  }
}

export class Workload {
  readonly copies = new Map<Resource, Copy>()
  outcomes: Outcomes = { ...HEALTHY }
  isEngineDead = false
  /** The manager has ordered a start since the boot. */
  wasStarted = false
  readonly #host: Host
  readonly #type: ComponentType
  #expiry: Task | undefined

  constructor(host: Host, type: ComponentType) {
    this.#host = host
    this.#type = type
  }

  /** The resource that faults and outcomes affect. */
  get main(): Resource {
    return this.#type.keys.length > 0 ? 'server' : 'address'
  }

  get copy(): Copy | undefined {
    return this.copies.get(this.main)
  }

  get isServing(): boolean {
    return this.copy?.isHung === false && (!this.#type.hasAddress || this.copies.has('address'))
  }

  hasProgram(path: string): boolean {
    // A resource agent is one file.
    if (path.includes('/ocf/')) return !Object.values(this.outcomes).includes('missing')
    return !path.startsWith('/app/') || path === '/app/fence' || this.outcomes[actionOf([path])] !== 'missing'
  }

  spawnFailed(argv: readonly string[]): void {
    const { copy } = this
    if (copy === undefined) return
    copy.hasSurvivedStop ||= actionOf(argv) === 'stop'
    copy.wasMonitorMissing ||= actionOf(argv) === 'monitor'
  }

  startByHand(origin: Copy['origin'] = 'hand'): void {
    if (this.copy === undefined) this.#launch(this.main, origin, new HostProcess(this.#host.kernel, [this.main]))
  }

  #launch(resource: Resource, origin: Copy['origin'], process: HostProcess): Copy {
    const copy = new Copy(process, origin)
    const { world } = this.#host
    this.copies.set(resource, copy)
    world.progress(`${this.#host.name} the ${resource} RUNS (${origin})`)
    process.signalHandlers.set('SIGTERM', () => {
      world.reacted()
      if (!copy.isHung && !copy.hasStopLied) process.after(EXIT_MS, () => process.exit(0))
    })
    process.exitListeners.push(() => {
      this.copies.delete(resource)
      world.progress(`${this.#host.name} the ${resource} has ENDED ${process.signal ?? ''}`)
    })
    return copy
  }

  setAddress(lifetimeSeconds: number): void {
    if (this.main === 'address' && this.outcomes.start !== 'ok') throw new Error('EPERM')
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
    if (this.main === 'address' && this.outcomes.stop !== 'ok') throw new Error('EPERM')
    this.copies.get('address')?.process.kill()
  }

  #starting(resource: Resource): void {
    this.#host.world.reacted(true)
    this.#host.world.checker.starting(this.#host, resource)
  }

  execute(command: HostProcess): void {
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
    const { start } = this.outcomes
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
      if (this.outcomes.monitor === 'ok') this.copy.origin = 'replacement'
    }
    if (start === 'fail') exit(1)
    else if (start === 'ok' && !isForeground) exit(0)
  }

  #attach(client: HostProcess, server: HostProcess): void {
    client.signalHandlers.set('SIGTERM', () => server.receive('SIGTERM'))
    server.exitListeners.push(() => client.after(1, () => client.exit(1)))
  }

  killEngine(): void {
    this.isEngineDead = true
    for (const each of [...this.#host.kernel.processes.values()]) if (each.argv[0] === '/app/run') each.exit(1)
  }

  /** The exit code, or undefined if the command hangs. */
  #stop(): number | undefined {
    const {
      copy,
      outcomes: { stop },
    } = this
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
    const {
      copy,
      outcomes: { monitor },
    } = this
    const { world } = this.#host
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
