// Failover with state. Each node runs the shipped agent and guard, and a hot standby. The active one reads a list, and
// saves it with one more number at each step. At most one is active, unless its host was paused. No acknowledged number
// is lost, and none of a former active process appears after its successor's first read.

import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import type { Server } from 'node:net'
import { ClusterError } from '../../../src/connection/core/errors.js'
import { Guard } from '../../../src/failover/agent/guard/guard.js'
import type { Host as AgentHost } from '../../../src/failover/agent/host/host.js'
import { amfServiceOf } from '../../../src/failover/agent/manager-service.js'
import { CoordinationSocket } from '../../../src/failover/agent/registration/coordination-socket.js'
import { Availability } from '../../../src/failover/api.js'
import { keepReplica } from '../../../src/node/operations/services.js'
import { HostProcess, Kernel, type Machine } from '../availability/hosts/kernel.js'
import { createHost, NODE_PATH } from '../availability/hosts/system-calls.js'
import type { Client } from '../coordination/history/deployment.js'
import type { Act, Stage, Workload } from '../coordination/history/stage.js'
import type { Task } from '../simulation/scheduler.js'
import { type Standby, startStandby } from './standbys.js'

const SERVICE = 'sessions'
const PROGRAM = '/app/server'
const LOOK_MS = 100
const WRITE_PAUSE_MS = 2500
const SWAP_CHANCE = 0.1

// The simulated socket listens from its creation.
CoordinationSocket.prototype.listen = async () => {}

interface Activation {
  readonly number: number
  readonly process: HostProcess
  /** The numbers that it has seen in its first read. */
  first?: ReadonlySet<number>
  /** The state in its memory. */
  numbers?: number[] | undefined
  isOver: boolean
}

/** The agent runs in the process of the application. */
class AgentProcess extends HostProcess {
  readonly #client: Client

  constructor(kernel: Kernel, client: Client) {
    super(kernel, ['application'])
    this.#client = client
  }

  override after(ms: number, act: () => void): Task {
    return this.kernel.scheduler.after(ms, this.#client.process, act)
  }
}

export class FailoverWorkload implements Workload {
  readonly acts: readonly Act[] = [client => this.#swap(client)]
  readonly #stage: Stage
  readonly #handles = new Map<Client, Availability>()
  readonly #activations: Activation[] = []
  /** The activation that has written each number. */
  readonly #writers: number[] = []
  #acknowledged: number[] = []
  readonly #paused = new WeakSet<HostProcess>()

  constructor(stage: Stage) {
    this.#stage = stage
  }

  stoppedAll(): void {
    if (!this.#stage.setup.isDurable) this.#acknowledged = []
  }

  started(client: Client): void {
    const { scheduler, setup } = this.#stage
    const { cluster } = client
    let agentSocket = ''
    const machine = this.#machineOf(client, () => agentSocket)
    const kernel = new Kernel(scheduler, machine, 1000 * (client.number + 1))
    const agent = new AgentProcess(kernel, client)
    const plain = createHost(agent)
    const createServer: AgentHost['createServer'] = accept => {
      const server = plain.createServer(accept)
      const listen = (path: string, listening?: () => void): void => {
        if (path.endsWith('agent.sock')) agentSocket = path
        this.#stage.deployment.sockets.listen(path, client.process, accept as never)
        server.listen(path, listening)
      }
      return Object.assign(new EventEmitter(), server, { listen }) as Server
    }
    amfServiceOf(cluster, { ...plain, createServer })
    client.process.exitListeners.push(() => kernel.halt())
    this.#followPauses(client, kernel, agent)
    const components = [{ name: 'server', run: [PROGRAM], hotStandby: true }]
    const services = [{ name: SERVICE, nodes: setup.nodes.map(node => `n${node}`), components }]
    const model = { fencing: 'none', services } as const
    Availability.open(cluster, { node: machine.name, model }, service => keepReplica(cluster, service)).then(
      handle => this.#handles.set(client, handle),
      error => client.isEnding || scheduler.fail(error),
    )
  }

  #machineOf(client: Client, agentSocket: () => string): Machine {
    const name = `n${client.host.nodeId}`
    const execute = (process: HostProcess): void => {
      if (process.argv[0] === NODE_PATH) new Guard(createHost(process)).run()
      else this.#run(client, process, agentSocket()).catch(this.#stage.scheduler.fail)
    }
    const unused = (): never => assert.fail('these hosts have no address, watchdog or stop notice')
    return {
      ...{ name, execute, hasProgram: () => true, spawnFailed: unused, hasAddress: false },
      ...{ setAddress: unused, deleteAddress: unused, powerOff: unused, sendNotice: unused },
      tell: line => this.#stage.tell(`${name} ${line}`),
    }
  }

  /** A frozen node stands for a paused host, on which the guard cannot stop anything in time. */
  #followPauses(client: Client, kernel: Kernel, agent: HostProcess): void {
    const { scheduler, prng } = this.#stage
    const look = (): void => {
      if (!client.process.isAlive) return
      const isFrozen = client.host.daemon?.isFrozen === true
      for (const process of kernel.processes.values()) {
        if (process === agent || process.isBlocked === isFrozen) continue
        if (isFrozen) {
          this.#paused.add(process)
          scheduler.block(process)
        } else if (process.argv[0] === PROGRAM || prng.chance(0.2)) scheduler.unblock(process, true)
      }
      scheduler.after(LOOK_MS, undefined, look)
    }
    look()
  }

  async #run(client: Client, process: HostProcess, agentSocket: string): Promise<void> {
    const stage = this.#stage
    const { nodeId } = client.host
    const component = `safComp=server,safSu=${SERVICE}-n${nodeId},safSg=${SERVICE},safApp=${SERVICE}`
    let current: Activation | undefined
    const standby = await startStandby(stage, client, process, { component, agentSocket }, isActive => {
      if (current !== undefined) current.isOver = true
      current = isActive ? this.#activated(process, nodeId) : undefined
    })
    while (standby !== undefined) {
      if (current !== undefined) await this.#append(standby, current)
      await stage.scheduler.sleep(stage.prng.int(current === undefined ? LOOK_MS : WRITE_PAUSE_MS))
    }
    process.exit(1)
  }

  #activated(process: HostProcess, nodeId: number): Activation {
    const others = this.#activations.filter(each => !each.isOver && each.process.isAlive)
    const other = others.find(each => !this.#paused.has(each.process))
    assert.ok(other === undefined, `the processes ${other?.process.pid} and ${process.pid} are both active`)
    const activation = { number: this.#activations.length, process, isOver: false }
    this.#activations.push(activation)
    this.#stage.fault('activations', `process ${process.pid} on node ${nodeId} is active`)
    return activation
  }

  /** Only the first write waits for a read that stalls, so that a fault often finds one in flight. */
  async #append(standby: Standby, activation: Activation): Promise<void> {
    const reading = this.#read(standby, activation)
    if (activation.numbers === undefined) activation.numbers = (await reading)?.slice()
    else await Promise.race([reading, this.#stage.scheduler.sleep(LOOK_MS)])
    if (activation.numbers === undefined || activation.isOver) return
    const acknowledged = this.#acknowledged
    const number = this.#writers.push(activation.number) - 1
    activation.numbers.push(number)
    const [isApplied] = await Promise.all([standby.write(activation.numbers), reading])
    if (isApplied) acknowledged.push(number)
    const outcome = isApplied ? 'acknowledged' : 'failed'
    this.#stage.report(`${outcome} steps`, `process ${activation.process.pid} writes ${number}: ${outcome}`)
  }

  async #read(standby: Standby, activation: Activation): Promise<readonly number[] | undefined> {
    const acknowledged = this.#acknowledged
    const expected = acknowledged.slice()
    const numbers = await standby.read()
    if (numbers === undefined || activation.isOver) return undefined
    const present = new Set(numbers)
    const lost = expected.find(number => !present.has(number))
    assert.ok(lost === undefined || acknowledged !== this.#acknowledged, `the acknowledged step ${lost} is lost`)
    activation.first ??= present
    const late = numbers.find(number => this.#writers[number]! < activation.number && !activation.first!.has(number))
    const { pid } = activation.process
    assert.ok(late === undefined, `the step ${late} of a former active process follows the first read of ${pid}`)
    return numbers
  }

  async #swap(client: Client): Promise<void> {
    if (!this.#stage.prng.chance(SWAP_CHANCE)) return
    await this.#handles
      .get(client)
      ?.swap(SERVICE)
      .catch(error => {
        if (!(error instanceof ClusterError)) throw error
      })
  }

  /** The next step reads all acknowledged ones. */
  async finish(): Promise<void> {
    const { length } = this.#acknowledged
    await this.#stage.until(() => this.#acknowledged.length > length + 1, 'no process is active')
  }
}
