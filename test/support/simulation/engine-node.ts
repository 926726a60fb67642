// One run of an embedded node on the real engine, built as in src/testing/test-node.ts. The engine runs on a host of
// the ring simulator, and continues while the application's event loop is blocked, like the native engine's thread.
// In: calls of the library. Out: a `Cluster`, whose events are tasks of its process, and the protocol events.

import type { EngineConnection, EngineListener } from '../../../src/connection/core/engine-connection.js'
import type { MemberConnection } from '../../../src/connection/core/member-connection.js'
import { createInlineNode, type InlineNode } from '../../../src/connection/embedded/inline-node.js'
import { Cluster } from '../../../src/node/cluster/cluster.js'
import { decodeGroupMessage, GroupMessage, versionOf } from '../../../src/replication/consensus/messages.js'
import { PauseRecord } from '../../../src/runtime/executive/pause-record.js'
import type { ExecutiveSetup } from '../../../src/runtime/executive/setup.js'
import type { SimHost } from '../../../src/sim/host.js'
import type { HostServices, SimNode } from '../../../src/sim/sim-node.js'
import type { Scheduler, SimulatedProcess } from './scheduler.js'
import type { Daemon, ProtocolEvent } from './types.js'

/** How long a leaving node waits for the final messages of its services, and its polling interval. */
const DRAIN_MS = 1000
const DRAIN_LOOK_MS = 5
/** A heartbeat is only a number. Every other message is longer. */
const HEARTBEAT_BYTES = 8
/** The engine records that it runs at most this often. */
const MARK_MS = 50

export interface EngineNodeOptions {
  readonly scheduler: Scheduler
  readonly setup: ExecutiveSetup
  readonly host: SimHost
  /** The deadline of the host may have changed, or it has sent datagrams. */
  readonly touched: () => void
  /** The services of a new ring are synchronising, or have finished. */
  readonly synchronised: () => void
  readonly occurred: (event: ProtocolEvent | 'elections' | 'snapshots' | 'transfers' | 'departures') => void
}

export class EngineNode implements Daemon {
  readonly host: SimHost
  /** The run of each member of its ring. A node that has restarted is another one. */
  peers: readonly EngineNode[] = []
  process: SimulatedProcess | undefined
  /** True if its last ring has completed the synchronisation of the services. */
  isSynchronised = false
  /** The delay of the replies and events of its services other than groups, such as quorum decisions. */
  replyMs = 0
  readonly #options: EngineNodeOptions
  readonly #pauses: PauseRecord
  #markedAt = Number.NEGATIVE_INFINITY
  #listener: EngineListener | undefined
  #engine: InlineNode | undefined

  constructor(options: EngineNodeOptions) {
    this.#options = options
    this.host = options.host
    this.#pauses = new PauseRecord(options.setup.totem.tokenTimeoutMs)
  }

  get isRunning(): boolean {
    return this.#engine !== undefined && this.host.node === this.#engine.driven
  }

  get isFrozen(): boolean {
    return this.isRunning && this.host.state === 'paused'
  }

  get ringMembers(): readonly number[] {
    return this.#engine?.node.ring.members ?? []
  }

  get isOperational(): boolean {
    return this.isRunning && this.host.totemState === 'operational' && this.#engine!.node.membership.synchronised
  }

  connect(): Cluster {
    const { scheduler, touched } = this.#options
    this.process = scheduler.current!
    const cluster = new Cluster(listener => {
      this.#listener = listener
      this.host.start(scheduler.now)
      return this.#engine!.connection
    })
    cluster.context.nodePauses = this.#pauses
    touched()
    return cluster
  }

  overflow(): never {
    throw new Error('the real engine overflows only by itself')
  }

  /** To be called in its process, before the engine handles a datagram or a timer. */
  mark(): void {
    const { now } = this.#options.scheduler
    if (now < this.#markedAt + MARK_MS) return
    this.#markedAt = now
    this.#pauses.mark()
  }

  /** Called by the host when it starts. */
  createEngine({ output, observer }: HostServices): SimNode {
    const { scheduler, setup, touched, synchronised } = this.#options
    const { host } = this
    const listener: EngineListener = {
      ringChanged: (ring, members) => this.#post(() => this.#listener!.ringChanged(ring, members)),
      ended: error => this.#listener!.ended(error),
    }
    const engine = createInlineNode(setup, listener, {
      output,
      observer,
      transport: { setMembers: () => {}, watchPeers: () => {}, sendSide: () => {} },
      lookUp: name => scheduler.fail(new Error(`no name server knows ${name}`)),
      now: () => {
        host.now = scheduler.now
        return host.clock.local(scheduler.now)
      },
      wake: () => {
        host.now = scheduler.now
        host.touched()
        touched()
      },
      isOver: () => !this.isRunning,
      fail: scheduler.fail,
      stop: () => this.#leave(),
    })
    this.#engine = engine
    engine.node.onMembership(membership => {
      this.isSynchronised = membership.synchronised
      synchronised()
    })
    this.#separateThreads(engine)
    this.#observeMessages(engine.connection)
    return Object.assign(engine.driven, {
      refused: (now: number, nodeId: number) => engine.node.refused(now, nodeId),
      prepareToLeave: (now: number) => engine.node.prepareToLeave(now),
    })
  }

  #post(act: () => void, ms = 0): void {
    this.#options.scheduler.after(ms, this.process, act)
  }

  /** Groups already get their events in tasks of the process. This does the same for the other services. */
  #separateThreads({ connection: { services, peers } }: InlineNode): void {
    const [takeResponse, takePeers] = [services.take.bind(services), peers!.take.bind(peers)]
    services.take = message => this.#post(() => takeResponse(message), this.replyMs)
    peers!.take = message => this.#post(() => takePeers(message))
  }

  #observeMessages(connection: EngineConnection): void {
    const open = connection.open.bind(connection)
    connection.open = (rung): MemberConnection => {
      const member = open(rung)
      const [mcast, mcastSafely] = [member.mcast.bind(member), member.mcastSafely.bind(member)]
      member.mcast = (bytes, ...rest) => mcast(this.#sends(bytes), ...rest)
      member.mcastSafely = bytes => mcastSafely(this.#sends(bytes))
      return member
    }
  }

  #sends(bytes: Uint8Array): Uint8Array {
    const { occurred } = this.#options
    const type = versionOf(bytes) === 2 ? bytes[3] : undefined
    if (type === GroupMessage.STATUS) occurred('election reports')
    else if (type === GroupMessage.OPEN) occurred('elections')
    else if (type === GroupMessage.MARKER) occurred('snapshots')
    else if (type === GroupMessage.LEAVE) occurred('departures')
    else if (type === GroupMessage.CHUNK) {
      const chunk = decodeGroupMessage(bytes)
      if (chunk?.type === GroupMessage.CHUNK && chunk.offset === 0) occurred('transfers')
      occurred('chunks')
    } else if (type === undefined && bytes.length === HEARTBEAT_BYTES) occurred('heartbeats')
    return bytes
  }

  async #leave(): Promise<void> {
    const { scheduler, touched } = this.#options
    const { node, connection } = this.#engine!
    this.host.prepareToLeave(scheduler.now)
    touched()
    for (const until = scheduler.now + DRAIN_MS; !node.drained && scheduler.now < until; ) {
      await scheduler.sleep(DRAIN_LOOK_MS)
    }
    this.host.leave(scheduler.now)
    touched()
    this.#listener!.ended(undefined)
    connection.ended()
  }
}
