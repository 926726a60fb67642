// Three nodes on a fake ring, with a virtual clock. A test can block the event loop of a process, or freeze its daemon.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Timers } from '../../../src/connection/core/timers.js'
import { CoordinationServer } from '../../../src/coordination/server/server.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { SERVER_CALLS } from '../../../src/node/operations/server-calls.js'
import { keepReplica } from '../../../src/node/operations/services.js'
import { VirtualClock } from '../../../src/testing/virtual-clock.js'
import { type FakeCluster, fakeCluster, quiesce, settled } from '../library/fake-cluster.js'
import { FakeCpg } from '../library/fake-cpg.js'
import { peerCredentials } from './peer-credentials.js'

const EPOCH_MS = Date.UTC(2026, 0, 1)

export class ClockedNodes {
  readonly cpg = new FakeCpg()
  readonly log: string[] = []
  readonly #clock = new VirtualClock()
  readonly #nodes: readonly FakeCluster[]
  readonly #folder = mkdtempSync(join(tmpdir(), 'corosync-clocked-'))
  /** The pending callbacks of each node's blocked process. */
  readonly #backlogs = new Map<number, Set<() => void>>()
  readonly #frozen = new Set<number>()
  readonly #clients: Cluster[] = []
  readonly #servers: CoordinationServer[] = []

  /** A relay that carries the client connections. */
  readonly #relay = createServer(client => {
    const server = connect(join(this.#folder, 'server'))
    for (const socket of [client, server]) socket.on('error', () => {})
    this.#pipes.push([client, server], [server, client])
    client.pipe(server).pipe(client)
  })
  readonly #pipes: (readonly [from: Socket, to: Socket])[] = []

  static async start(t: TestContext, options: { readonly maxQueuedBytes?: number } = {}): Promise<ClockedNodes> {
    const nodes = new ClockedNodes(options)
    t.after(() => nodes.#close())
    nodes.cpg.reconfigure([[1, 2, 3]])
    await nodes.run(Promise.all(nodes.#nodes.flatMap(({ cluster }) => [cluster.locks(), cluster.map('m').has('k')])))
    return nodes
  }

  private constructor(options: { readonly maxQueuedBytes?: number }) {
    this.#nodes = [1, 2, 3].map(nodeId => {
      const node = fakeCluster(this.cpg, nodeId, {
        ...options,
        whenRunning: act => this.#frozen.has(nodeId) || this.#whenRunning(nodeId, act),
      })
      node.cluster.context.timers = this.#timersOf(nodeId)
      node.cluster.context.logger = ({ message }) => /fallen behind/.test(message) && this.log.push(message)
      return node
    })
  }

  #timersOf(nodeId: number): Timers {
    const clock = this.#clock
    return {
      now: () => clock.nowMs,
      timeOfDay: () => EPOCH_MS + clock.nowMs,
      after: (ms, act) => clock.after(ms, () => this.#whenRunning(nodeId, act)),
      pause: ms => new Promise(resolve => clock.after(ms, resolve)),
    }
  }

  #whenRunning(nodeId: number, act: () => void): void {
    const backlog = this.#backlogs.get(nodeId)
    if (backlog === undefined) act()
    else backlog.add(act)
  }

  get now(): number {
    return this.#clock.nowMs
  }

  cluster(nodeId: number): Cluster {
    return this.#nodes[nodeId - 1]!.cluster
  }

  /** Makes the process of that node a coordination server, and returns a client of it. */
  async client(nodeId: number): Promise<Cluster> {
    const path = join(this.#folder, 'server')
    const replicaOf = (service: string) => keepReplica(this.cluster(nodeId), service)
    const calls = { cluster: this.cluster(nodeId), table: SERVER_CALLS }
    const server = new CoordinationServer({
      path,
      mode: 0o600,
      replicaOf,
      calls,
      unreadBytesMax: 100_000,
      log: assert.fail,
      ...peerCredentials(),
    })
    this.#servers.push(server)
    await server.listen()
    this.#relay.listen(this.socketPath)
    const own = new FakeCpg()
    const { cluster } = fakeCluster(own, nodeId)
    own.reconfigure([[nodeId]])
    Object.assign(cluster.context, { serverSocket: this.socketPath, timers: this.#timersOf(0) })
    this.#clients.push(cluster)
    return cluster
  }

  get socketPath(): string {
    return join(this.#folder, 'relay')
  }

  /** While the sockets are paused, the server and its clients read nothing from each other. */
  pauseSockets(isPaused: boolean): void {
    for (const [from, to] of this.#pipes) {
      if (isPaused) from.unpipe(to)
      else from.pipe(to)
    }
  }

  /** Blocks the node's process: it gets no events or timers, but the node stays in the ring. */
  block(nodeId: number): void {
    this.#backlogs.set(nodeId, new Set())
  }

  resume(nodeId: number): void {
    const backlog = this.#backlogs.get(nodeId)!
    this.#backlogs.delete(nodeId)
    for (const act of backlog) act()
  }

  /** Freezes the node's daemon: the process keeps running, but receives nothing. */
  freezeDaemon(nodeId: number): void {
    this.#frozen.add(nodeId)
  }

  /** Waits for a promise while the ring works. No time passes. */
  run<T>(promise: Promise<T>): Promise<T> {
    return settled(this.cpg, promise)
  }

  async advance(ms: number): Promise<void> {
    const until = this.now + ms
    for (await this.#quiesce(); this.now < until; await this.#quiesce()) {
      this.#clock.moveTo(Math.min(until, this.#clock.nextDueMs))
    }
  }

  /** Local sockets and the node's other services take turns of the event loop in which the ring is idle. */
  async #quiesce(): Promise<void> {
    for (let i = 0; i < 4; i++) await quiesce(this.cpg)
  }

  async #close(): Promise<void> {
    await this.run(Promise.all(this.#clients.map(client => client.close())))
    await Promise.all(this.#servers.map(server => server.close()))
    this.#relay.close()
    rmSync(this.#folder, { recursive: true })
  }
}
