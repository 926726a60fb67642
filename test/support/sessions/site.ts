// The servers and clients of a session history. In: a seed. Out: embedded nodes that serve calls, and clients of
// corosync-ts/client, each in a process of its own. TLS and the check of credentials are left out.

import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { parseServerAddress, type ServerAddress } from '../../../src/client/addresses.js'
import { ClusterClient } from '../../../src/client/client.js'
import { ClientConnection } from '../../../src/client/client-connection.js'
import { serveRenewals } from '../../../src/client/lease-renewer.js'
import { LeaseThread, type StartThread } from '../../../src/client/lease-thread.js'
import type { ClientSettings } from '../../../src/client/settings.js'
import { FrameReader } from '../../../src/connection/call-protocol/frame-reader.js'
import type { Credential } from '../../../src/connection/call-protocol/session.js'
import { ClusterError, WaitTimeoutError } from '../../../src/connection/core/errors.js'
import { SYSTEM_TIMERS } from '../../../src/connection/core/timers.js'
import { COORDINATION_CALLS } from '../../../src/coordination/calls/table.js'
import { CoordinationServer } from '../../../src/coordination/server/server.js'
import { announceSessions } from '../../../src/coordination/sessions/session-terms.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { keepReplica } from '../../../src/node/operations/services.js'
import { Prng } from '../../../src/sim/prng.js'
import type { FaultName, Focus } from '../coordination/history/setup.js'
import { Stage, type Tell } from '../coordination/history/stage.js'
import { SimulatedProcess } from '../simulation/scheduler.js'
import { TcpNetwork } from '../simulation/tcp.js'

const CREDENTIAL: Credential = { id: 'id', name: 'workers', role: 'write', prefix: '' }
const SERVICES = ['locks', 'maps', 'queues'] as const
const SINGLE_FAULTS: readonly FaultName[] = ['block', 'freeze', 'kill', 'rollingRestart']
const LEAVE_MS = 1000
const THREAD_CLOCK_LEAD_MS = 50_000
const HANDSHAKE_FRAMES = 2

export interface Worker {
  readonly name: string
  readonly client: ClusterClient
  readonly process: SimulatedProcess
  /** The service of each `sessionExpired` event. */
  readonly expiries: string[]
  readonly learnsServers: boolean
  isClosing: boolean
}

export interface SessionWorkload {
  /** Each client repeats each of these. */
  readonly acts: readonly ((worker: Worker) => Promise<void>)[]
  /** Runs on a node before the first client. */
  prepare?(cluster: Cluster): Promise<void>
  /** Runs on every node, when the clients are idle and only running ones have a session. */
  verify(cluster: Cluster): Promise<void>
}

export class Site {
  readonly stage: Stage
  readonly network: TcpNetwork
  /** One server fails at a time, and clients have the default settings. No call may fail, and nothing may be lost. */
  readonly isTolerable: boolean
  /** An administrator ends a session beside each fault. */
  readonly endsSessions: boolean
  readonly maxLeaseMs: number
  readonly transfers: Focus['transfers']
  readonly workers: Worker[] = []
  /** The client of each session that the cluster has expired, or an administrator has ended. */
  readonly expired = new Map<number, string>()
  /** The latest process of each address. */
  readonly #processes = new Map<string, SimulatedProcess>()
  readonly #listeners = new Map<SimulatedProcess, (socket: Socket) => void>()
  readonly #hasRecoveries: boolean
  #lastPid = 0

  constructor(seed: number, tell?: Tell, focus: Focus = {}) {
    const prng = new Prng(seed, 'sessions')
    this.transfers = focus.transfers
    this.#hasRecoveries = focus.hasRecoveries === true
    this.isTolerable = focus.isTolerable ?? prng.chance(0.35)
    this.maxLeaseMs = this.isTolerable ? 20_000 : prng.pick([3000, 6000, 12_000])
    const { services = prng.chance(0.1) ? SERVICES : [prng.pick([...SERVICES, 'locks', 'maps'] as const)] } = focus
    const isDurable = prng.chance(0.3)
    const faults = [...SINGLE_FAULTS]
    if (!this.isTolerable) faults.push('partition', 'partition', 'blockInRestart', 'overflow')
    if (!this.isTolerable && (isDurable || `${services}` === 'locks')) faults.push('stopAll', 'stopAll', 'stopMajority')
    const nodes = prng.chance(0.9) ? [1, 2, 3] : [1, 2, 3, 4, 5]
    this.endsSessions = !this.isTolerable && !prng.chance(0.6)
    const setup: Focus = { kind: 'embedded', nodes, services, isDurable, faults, changesVoters: false, ...focus }
    this.stage = new Stage(seed, ({ cluster }) => this.#serve(cluster), tell, setup)
    this.network = new TcpNetwork(this.stage.scheduler, this.stage.prng)
  }

  get running(): readonly Worker[] {
    return this.workers.filter(({ process, isClosing }) => process.isAlive && !isClosing)
  }

  /** Runs `main` in a new process, once it has connected. */
  spawn(main: (worker: Worker) => void, maxBlockedMs = 0): Promise<void> {
    const { stage, isTolerable, maxLeaseMs } = this
    const { prng } = stage
    const clocks = { clockStartMs: Date.UTC(2026, 0, prng.int(3)), wallRate: 1, monotonicRate: prng.pick([1, 0.9999]) }
    const process = new SimulatedProcess(++this.#lastPid, { ...clocks, socketPath: '' }, stage.now)
    const name = `client ${process.pid}`
    const settings: ClientSettings = {
      servers: [...this.#processes.keys()].map(parseServerAddress),
      ...(this.#hasRecoveries && { learnServers: prng.chance(0.7) }),
      label: name,
      maxBlockedMs,
      leaseMs: isTolerable ? undefined : maxLeaseMs / prng.pick([1, 1, 2]),
      timeoutMs: isTolerable ? 30_000 : prng.pick([2000, 8000, 30_000]),
      log: ({ message }) => stage.tell(`${name} logs: ${message}`),
    }
    stage.tell(`${name} starts with leaseMs ${settings.leaseMs} and timeoutMs ${settings.timeoutMs}`)
    return stage.deployment.runIn(process, async () => {
      const environment = { timers: SYSTEM_TIMERS, random: prng.float, dial: this.#dial }
      const connection = new ClientConnection(
        settings,
        environment,
        new LeaseThread(SYSTEM_TIMERS, this.#threadOf(process)),
      )
      try {
        await connection.open()
      } catch (error) {
        if (isTolerable || !(error instanceof WaitTimeoutError)) throw error
        return
      }
      const worker: Worker = {
        name,
        client: new ClusterClient(connection),
        process,
        expiries: [],
        learnsServers: settings.learnServers === true,
        isClosing: false,
      }
      worker.client.on('reconnect', () => stage.count('moves'))
      worker.client.on('disconnect', ({ message }) => /balance/.test(message) && stage.count('moves by choice'))
      worker.client.on('stateLost', ({ message }) => {
        // No simulated disk goes back in time, so no position is ever lost.
        this.check(!isTolerable && !/has seen/.test(message), `${name} is notified of a lost state: ${message}`)
      })
      worker.client.on('sessionExpired', ({ service }) => {
        this.check(!isTolerable, `the session of ${name} expires in a tolerable fault`)
        // Sessions of locks also end with their state.
        const hasEnded = service === 'locks' || this.#hasRecoveries || [...this.expired.values()].includes(name)
        this.check(hasEnded, `${name} gives up a session that has not expired`)
        stage.count('expiries that clients saw')
        worker.expiries.push(service)
      })
      this.workers.push(worker)
      main(worker)
    })
  }

  /** It runs while the process is blocked, and its clock has another origin. */
  #threadOf(process: SimulatedProcess): StartThread {
    const { scheduler, prng } = this.stage
    const environment = { timers: SYSTEM_TIMERS, random: prng.float, dial: this.#dial }
    return reported => {
      const thread = new SimulatedProcess(process.pid, process.host, this.stage.now - THREAD_CLOCK_LEAD_MS)
      const terminate = (): void => thread.kill()
      process.exitListeners.push(terminate)
      let receive: ReturnType<typeof serveRenewals>
      scheduler.after(0, thread, () => {
        receive = serveRenewals(environment, report => scheduler.after(0, process, () => reported(report)))
      })
      return { postMessage: order => scheduler.after(0, thread, () => receive(order)), terminate }
    }
  }

  /** An assertion for callbacks of the library, which must not throw. */
  check(isMet: boolean, message: string): void {
    if (!isMet) this.stage.scheduler.fail(new assert.AssertionError({ message }))
  }

  /** Throws unless a call may fail with this error. Returns whether it may have been applied. */
  failed({ name, isClosing }: Worker, error: unknown): 'no' | 'unknown' {
    if (!(error instanceof ClusterError)) throw error
    const line = `${name} gets ${error.name}: ${error.message}`
    this.stage.report(error.name, line)
    // Pending writes end with a time to live that passes while the client changes its server.
    const isRequested = error instanceof WaitTimeoutError || isClosing || error.message.includes('held for longer than')
    assert.ok(!this.isTolerable || isRequested, `in a tolerable fault, ${line}`)
    return error.applied === 'no' ? 'no' : 'unknown'
  }

  async #serve(cluster: Cluster): Promise<void> {
    const process = this.stage.scheduler.current!
    this.#processes.set(`node${cluster.nodeId}`, process)
    const sessions = await announceSessions(cluster, { maxLeaseMs: this.maxLeaseMs, hasNetwork: true })
    const servers = this.stage.setup.nodes.map(nodeId => ({ nodeId, address: `node${nodeId}` }))
    const directory = this.#hasRecoveries ? { ringSeq: 1, servers } : undefined
    const terms = { table: COORDINATION_CALLS, credential: CREDENTIAL, sessions, directory }
    const server = new CoordinationServer({
      path: undefined,
      mode: 0,
      replicaOf: service => keepReplica(cluster, service),
      calls: { cluster, ...terms },
      heldBytesMax: Number.POSITIVE_INFINITY,
      log: line => this.check(false, line),
    })
    this.#listeners.set(process, socket => server.adopt(socket, terms, new Uint8Array()))
    cluster.on('ring', () => this.stage.prng.chance(0.1) && this.stage.burst())
    cluster.context.departure.dismissClients = async () => {
      // Calls are in flight when the server stops.
      this.stage.burst()
      await this.stage.scheduler.sleep(10)
      this.#listeners.delete(process)
      return server.close(LEAVE_MS)
    }
  }

  readonly #dial = ({ text }: ServerAddress, _ca: unknown, onReady: () => void): Socket => {
    const process = this.#processes.get(text)!
    const socket = this.network.connect(process)
    const frames = new FrameReader(1024)
    let count = 0
    socket.peer.on('data', chunk => {
      count += [...frames.take(chunk)].length
      if (count < HANDSHAKE_FRAMES) return
      const accept = this.#listeners.get(process)
      socket.peer.removeAllListeners('data')
      if (accept === undefined) socket.peer.destroy()
      else accept(socket.peer as unknown as Socket)
    })
    queueMicrotask(onReady)
    return socket as unknown as Socket
  }
}
