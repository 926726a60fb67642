// One node of the simulated cluster: its power, its network, and the shipped agent, guard and address keeper.

import type { ClusterHandle } from '../../../../src/connection/core/handle.js'
import { runAddressCommand } from '../../../../src/failover/agent/addresses/address-commands.js'
import { AmfAgent } from '../../../../src/failover/agent/agent.js'
import { Guard } from '../../../../src/failover/agent/guard/guard.js'
import { type AmfService, amfServiceOf } from '../../../../src/failover/agent/manager-service.js'
import { Availability } from '../../../../src/failover/api.js'
import { HostProcess, Kernel, type Machine } from './kernel.js'
import { LOG_REPLICATION, NodeHandle } from './ordered-log.js'
import { createHost, NODE_PATH } from './system-calls.js'
import { Workload } from './workload.js'
import type { World } from './world.js'

export type Administration = (availability: Availability, service: AmfService) => Promise<unknown>

const FENCE_AGENT = '/app/fence'
const FENCE_MS = 200
/** Shorter than a lease. */
const PAUSE_MS = 8000
/** A notice goes to all hosts, whatever its routes. */
const ROUTE = { from: '192.0.2.1', port: 5405, to: [] }

function noService(): never {
  throw new Error('the coordination services are not simulated')
}

export class Host implements Machine {
  readonly world: World
  readonly nodeId: number
  readonly name: string
  readonly workload: Workload
  kernel: Kernel
  isOn = true
  offCause: string | undefined
  isPartitioned = false
  isLeaving = false
  /** When the last pause of its agent ends. */
  resumesAt = 0
  #pause: object | undefined
  #handle: NodeHandle | undefined
  #agent: AmfAgent | undefined
  #service: AmfService | undefined
  #availability: Promise<Availability> | undefined

  constructor(world: World, nodeId: number) {
    this.world = world
    this.nodeId = nodeId
    this.name = `n${nodeId}`
    this.kernel = new Kernel(world.scheduler, this)
    this.workload = new Workload(this, world.type)
  }

  /** The agent's process, while it lives. */
  get daemon(): HostProcess | undefined {
    return this.#handle?.process.isAlive ? this.#handle.process : undefined
  }

  get isConnected(): boolean {
    return this.daemon?.isBlocked === false && !this.isPartitioned
  }

  get guards(): readonly HostProcess[] {
    return [...this.kernel.processes.values()].filter(isGuard)
  }

  tell(line: string): void {
    this.world.tell?.(`${this.name} ${line}`)
  }

  /** Powers the host on, connects it, and starts or continues its agent, as far as needed. */
  restore(): void {
    const { scheduler, log } = this.world
    if (!this.isOn) this.kernel = new Kernel(scheduler, this, this.kernel.lastPid)
    this.isOn = true
    this.offCause = undefined
    this.isPartitioned = false
    log.setLink(this.nodeId, 'ring')
    if (this.daemon?.isBlocked === false) return
    for (const copy of this.workload.copies.values()) copy.hasUnknownLease ||= copy.isUnguarded
    if (this.daemon !== undefined) return void scheduler.unblock(this.daemon, true)
    this.isLeaving = false
    this.#availability = undefined
    const daemon = new HostProcess(this.kernel, ['corosync'])
    this.#handle = new NodeHandle(log, this.nodeId, daemon)
    daemon.after(0, () => {
      const service = amfServiceOf(this.#cluster, createHost(daemon), LOG_REPLICATION)
      service.stopNotices.setRoutes([ROUTE])
      this.#service = service
      this.#agent = new AmfAgent(service, this.name, noService)
    })
  }

  get #cluster(): ClusterHandle {
    return this.#handle as unknown as ClusterHandle
  }

  /** Runs a command of the public API on this node. The manager may refuse it. */
  administer(act: Administration): void {
    const { scheduler } = this.world
    this.daemon?.after(0, () => {
      this.#availability ??= Availability.open(this.#cluster, {}, noService)
      this.#availability
        .then(availability => act(availability, amfServiceOf(this.#cluster)))
        .catch(error => ('number' in error ? this.tell(`refused: ${error.message}`) : scheduler.fail(error)))
    })
  }

  leave(): void {
    const { daemon } = this
    if (this.isLeaving) return
    this.isLeaving = true
    daemon?.after(0, async () => {
      await this.#agent!.close()
      this.world.assumptions.shutDown(this)
      daemon.exit(0)
      this.world.progress(`${this.name} corosync has stopped`)
      this.world.log.setLink(this.nodeId, 'down', false)
    })
  }

  partition(): void {
    this.isPartitioned = true
    this.world.log.setLink(this.nodeId, this.daemon?.isBlocked === false ? 'alone' : 'down')
  }

  /** Pauses only the agent, so the other nodes keep committing. */
  pause(): void {
    const { daemon, world } = this
    if (!this.isConnected) return
    world.scheduler.block(daemon!)
    world.log.fallBehind(this.nodeId)
    const pause = world.scheduler.after(PAUSE_MS, undefined, () => {
      if (this.#pause !== pause || !daemon!.isAlive || !daemon!.isBlocked) return
      world.progress(`${this.name} resumes`)
      world.scheduler.unblock(daemon!, true)
    })
    this.#pause = pause
    this.resumesAt = world.scheduler.now + PAUSE_MS
  }

  freeze(): void {
    this.#pause = undefined
    if (this.daemon !== undefined) this.world.scheduler.block(this.daemon)
    this.world.log.setLink(this.nodeId, 'down')
  }

  powerOff(cause: string): void {
    this.world.progress(`${this.name} is powered off by ${cause}`)
    if (cause === 'its watchdog') {
      // No decision causes the reset of a host on which no process can feed the watchdog.
      const isUnfed = this.guards.some(guard => guard.isBlocked) || (this.guards.length === 0 && !this.daemon)
      if (!isUnfed && !this.workload.wasStarted) this.world.checker.resetting(this)
      this.world.checker.fencing(this, !isUnfed)
    }
    this.isOn = false
    this.offCause = cause
    this.world.log.setLink(this.nodeId, 'down')
    this.kernel.halt()
    Object.assign(this.workload, { isEngineBroken: false, wasStarted: false })
  }

  sendNotice(datagram: Uint8Array): void {
    const { world } = this
    world.progress(`${this.name} sends its stop notice`)
    world.notices.push(datagram)
    if (!this.isPartitioned && !world.losesNotices) for (const host of world.hosts) host.receiveNotice(datagram)
  }

  receiveNotice(datagram: Uint8Array): void {
    if (!this.isPartitioned) this.daemon?.after(1, () => this.#service!.stopNotices.received(datagram))
  }

  hasProgram(path: string): boolean {
    return path === FENCE_AGENT ? this.world.outcomes.of('fence') !== 'missing' : this.workload.hasProgram(path)
  }

  spawnFailed(argv: readonly string[]): void {
    this.tell(`${argv[0]} is missing`)
    if (argv[0] !== FENCE_AGENT) this.workload.spawnFailed(argv)
  }

  execute(process: HostProcess): void {
    const { argv } = process
    if (isGuard(process)) {
      for (const copy of this.workload.copies.values()) copy.isUnguarded = false
      new Guard(createHost(process)).run()
    } else if (argv[0] === NODE_PATH) {
      runAddressCommand(createHost(process))
      if (!argv.includes('keep')) process.after(1, () => process.kill())
    } else if (argv[0] === FENCE_AGENT) {
      this.world.reacted()
      process.stdin.on('line', (input: string) => this.#fence(process, input))
    } else this.workload.execute(process)
  }

  #fence(agent: HostProcess, input: string): void {
    const { hosts, outcomes, checker } = this.world
    const target = hosts.find(({ name }) => input.includes(`plug=${name}`))!
    checker.resetting(target)
    const wasAnswering = checker.isAnswering(target)
    agent.after(FENCE_MS, () => {
      const outcome = outcomes.of('fence')
      if (outcome === 'ok') {
        checker.fencing(target, wasAnswering)
        target.powerOff('a fence')
      }
      if (outcome !== 'hang') agent.exit(outcome === 'ok' ? 0 : 1)
    })
  }

  get hasAddress(): boolean {
    const copy = this.workload.copies.get('address')
    if (copy !== undefined) this.workload.seen(copy)
    return copy !== undefined
  }

  setAddress(lifetimeSeconds: number): void {
    this.workload.setAddress(lifetimeSeconds)
  }

  deleteAddress(): void {
    this.workload.deleteAddress()
  }
}

function isGuard({ argv }: HostProcess): boolean {
  return argv.some(word => word.includes('guard-program'))
}
