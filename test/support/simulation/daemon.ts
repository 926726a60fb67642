// A node of the fake ring as its local processes see it. The library's own `Cluster` runs on it, without mailboxes or
// IPC. A frozen daemon takes no request and passes on no event. In: requests of processes, events of the ring.

import { CsError, type CsErrorCode } from '../../../src/base/cs-errors.js'
import { EXITED_NODES_KEY, JOIN_SAFELY } from '../../../src/base/wire/cpg-safety-ipc.js'
import type { EngineListener } from '../../../src/connection/core/engine-connection.js'
import { ConnectionLostError } from '../../../src/connection/core/errors.js'
import { toMember, toMemberChange } from '../../../src/connection/core/events.js'
import type { ConnectionEvent, MemberConnection } from '../../../src/connection/core/member-connection.js'
import type { CpgListener, CpgMembershipChange } from '../../../src/engine/services/cpg/types.js'
import type { RingIdentity } from '../../../src/engine/totem/types.js'
import { Cluster } from '../../../src/node/cluster/cluster.js'
import type { Prng } from '../../../src/sim/prng.js'
import type { FakeConnection, FakeNode } from '../library/fake-cpg.js'
import type { Scheduler, SimulatedProcess } from './scheduler.js'
import type { Daemon } from './types.js'

/** The share of wake-ups that come a few milliseconds late. */
const LATE_READ = 0.05

export interface DaemonOptions {
  readonly prng: Prng
  readonly scheduler: Scheduler
  readonly nodes: readonly number[]
  /** A C daemon has no safe delivery. */
  readonly isAgreedOnly: boolean
  /** True if the node is embedded in its only process, which stops it at `close`. */
  readonly isEmbedded: boolean
  /** The node has something to send. Returns true if it has the token, and has sent everything. */
  readonly wake: (node: FakeNode, mayHaveToken: boolean) => boolean
}

interface Request {
  readonly attempt: () => CsErrorCode
  readonly resolve: (code: CsErrorCode) => void
}

class Membership implements MemberConnection, CpgListener {
  readonly connection: FakeConnection
  ended = false
  readonly #daemon: SimulatedDaemon
  readonly #wake: () => void
  #isWoken = false
  #requests: Request[] = []
  /** Results and events that the daemon has not passed on yet. */
  readonly #unsent: (ConnectionEvent | (() => void))[] = []
  readonly #answers: (() => void)[] = []
  readonly #events: ConnectionEvent[] = []
  #failure: CsErrorCode | undefined
  #isClosing = false

  constructor(daemon: SimulatedDaemon, wake: () => void) {
    this.#daemon = daemon
    this.#wake = wake
    this.connection = daemon.node.connect(this)
  }

  // Calls of the process.

  join(name: Uint8Array, pid: number, flags: number): Promise<CsErrorCode> {
    return this.#request(() => {
      if ((flags & JOIN_SAFELY) !== 0) {
        if (this.#daemon.options.isAgreedOnly) return CsError.NOT_SUPPORTED
        this.connection.deliverSafely()
      }
      return this.connection.join(name, pid, flags)
    })
  }

  leave(name: Uint8Array, pid: number): Promise<CsErrorCode> {
    return this.#request(() => this.connection.leave(name, pid))
  }

  mcast(bytes: Uint8Array, _isQuiet?: boolean, placed?: () => void): Promise<CsErrorCode> {
    return this.#request(() => this.connection.mcast(bytes, 0, bytes.length), placed)
  }

  /** Like a C daemon, the fake ring has neither a safe send nor a fast path. */
  async mcastSafely(): Promise<CsErrorCode> {
    return CsError.NOT_SUPPORTED
  }

  #request(attempt: () => CsErrorCode, placed?: () => void): Promise<CsErrorCode> {
    if (this.#failure !== undefined) return Promise.resolve(this.#failure)
    const { isRunning, node, options } = this.#daemon
    const code = isRunning && this.#requests.length === 0 ? attempt() : CsError.TRY_AGAIN
    if (options.wake(node, code === CsError.OK && placed !== undefined)) placed?.()
    if (code !== CsError.TRY_AGAIN) return Promise.resolve(code)
    return new Promise(resolve => this.#requests.push({ attempt, resolve }))
  }

  next(): ConnectionEvent | undefined {
    return this.#events.shift()
  }

  service(): void {
    for (const answer of this.#answers.splice(0)) answer()
  }

  refuse(failure: CsErrorCode): void {
    this.#failure ??= failure
    for (const { resolve } of this.#requests.splice(0)) resolve(failure)
  }

  close(failure: CsErrorCode): void {
    this.refuse(failure)
    this.disconnect()
  }

  /** The daemon notices this when it runs. */
  disconnect(): void {
    this.#requests = []
    this.#isClosing = true
    this.#daemon.options.wake(this.#daemon.node, false)
  }

  // The side of the daemon.

  takeRequests(): void {
    if (this.#isClosing && this.connection.state !== 'closed') this.connection.close()
    while (this.#requests.length > 0) {
      const { attempt, resolve } = this.#requests[0]!
      const code = attempt()
      if (code === CsError.TRY_AGAIN) return
      this.#requests.shift()
      this.#unsent.push(() => resolve(code))
    }
  }

  /** Each group has a connection of its own, so a process may read one before another. */
  publish(process: SimulatedProcess): void {
    if (this.#unsent.length === 0) return
    for (const item of this.#unsent.splice(0)) {
      if (typeof item === 'function') this.#answers.push(item)
      else this.#events.push(item)
    }
    if (this.#isWoken) return
    this.#isWoken = true
    const { scheduler, prng } = this.#daemon.options
    scheduler.after(prng.chance(LATE_READ) ? 4 : 0, process, () => {
      this.#isWoken = false
      this.#wake()
    })
  }

  /** The others have counted it as a receiver of the events that are dropped. */
  overflow(): void {
    this.#events.length = 0
    this.connection.close()
    this.ended = true
    this.#unsent.push({ type: 'end', reason: 'slow' })
  }

  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    // Each member owns its event, and may reuse the bytes.
    this.#unsent.push({ type: 'message', nodeId, pid, data: new Uint8Array(buf.subarray(off, off + len)) })
  }

  deliverPartial(): never {
    throw new Error('the simulated daemon has no fragments')
  }

  membershipChanged({ members, left, joined }: CpgMembershipChange): void {
    const changes = { left: left.map(toMemberChange), joined: joined.map(toMemberChange) }
    this.#unsent.push({ type: 'membership', members: members.map(toMember), ...changes })
    const { node, pid, state } = this.connection
    if (state !== 'leaving' || !left.some(member => member.nodeId === node.id && member.pid === pid)) return
    this.connection.close()
    this.ended = true
  }

  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    this.#unsent.push({ type: 'ring', ring, members })
  }

  uncertain(nodes: readonly number[]): void {
    this.#unsent.push({ type: 'uncertain', nodes, torn: false })
  }

  torn(): void {
    this.#unsent.push({ type: 'uncertain', nodes: [], torn: true })
  }
}

interface Client {
  readonly process: SimulatedProcess
  readonly listener: EngineListener
  readonly memberships: Membership[]
  ring: RingIdentity | undefined
}

export class SimulatedDaemon implements Daemon {
  readonly node: FakeNode
  readonly options: DaemonOptions
  isFrozen = false
  /** True while the daemon has not noticed that its ring has changed. */
  isLagging = false
  /** The absent nodes from which it has had a leave message or a death notice. */
  readonly exited = new Set<number>()
  readonly #clients = new Set<Client>()

  constructor(node: FakeNode, options: DaemonOptions) {
    this.node = node
    this.options = options
  }

  get isRunning(): boolean {
    return this.node.alive && !this.isFrozen && !this.isLagging
  }

  get ringMembers(): readonly number[] {
    return this.node.ringMembers
  }

  connect(): Cluster {
    const { scheduler, nodes, isEmbedded } = this.options
    const process = scheduler.current!
    const memberships: Membership[] = []
    const disconnect = (): void => {
      for (const membership of memberships) membership.disconnect()
    }
    process.exitListeners.push(disconnect)
    const cluster = new Cluster(listener => {
      const client: Client = { process, listener, memberships, ring: undefined }
      this.#clients.add(client)
      this.options.wake(this.node, false)
      return {
        engine: isEmbedded ? 'native' : 'daemon',
        nodeId: this.node.id,
        configuredNodeIds: nodes,
        services: { timeoutMs: 0, connect: name => Promise.reject(new ConnectionLostError(`no ${name} is simulated`)) },
        open: wake => memberships[memberships.push(new Membership(this, wake)) - 1]!,
        stop: async () => {
          disconnect()
          listener.ended(undefined)
        },
      }
    })
    const get = async (key: string) =>
      key === EXITED_NODES_KEY && !this.options.isAgreedOnly
        ? { type: 'str', value: [...this.exited].join(' ') }
        : undefined
    cluster.cpg.groups = async () => [...new Set(this.node.records.map(({ group }) => group))]
    const stats = { value: { get, close: () => {} } }
    return Object.defineProperties(cluster, { stats, replicaStats: stats })
  }

  takeRequests(): void {
    if (!this.isRunning) return
    for (const { memberships } of this.#clients) for (const membership of memberships) membership.takeRequests()
  }

  /** Passes on what the ring has delivered. */
  publish(): void {
    if (!this.isRunning) return
    const { scheduler } = this.options
    const { ring, ringMembers } = this.node
    for (const client of this.#clients) {
      const { process, listener } = client
      if (client.ring !== ring) scheduler.after(0, process, () => listener.ringChanged(ring, ringMembers))
      client.ring = ring
      for (const membership of client.memberships) membership.publish(process)
    }
  }

  overflow(process: SimulatedProcess): void {
    for (const client of this.#clients) {
      if (client.process !== process) continue
      for (const membership of client.memberships) {
        const { state, group } = membership.connection
        if (state === 'joined' && !group.startsWith('replicas of')) membership.overflow()
      }
    }
    this.options.wake(this.node, false)
  }

  /** Its clients notice at once, because their sockets close. */
  kill(): void {
    this.node.alive = false
    for (const { process, listener } of this.#clients) {
      this.options.scheduler.after(0, process, () => listener.ended(new ConnectionLostError('the daemon has exited')))
    }
    this.#clients.clear()
  }
}
