// The layer above the single ring: the services, their synchronisation barrier and their messages (spec: totem 11). In:
// the ring's deliveries (TotemUpper). Out: frames to the ring's queue, and calls to the services. It is independent of
// the ring protocol and of the specific services.

import type { LogSink } from '../../base/log-types.js'
import type { WireGeneration } from '../../base/wire/generation.js'
import { type Compatibility, SERVICE_WIRE, serviceWireOf } from '../../base/wire/service-wire.js'
import { Packer } from '../pg/packer.js'
import { Reassembly } from '../pg/reassembly.js'
import { type FrameQueue, GroupBits, type GroupReceiver, type GroupReceivers } from '../pg/types.js'
import { Synchronisation } from '../sync/sync.js'
import type { ConfigurationChange, TotemUpper } from '../totem/types.js'
import { LiveMap } from './cmap/live-map.js'
import type { GatePort } from './gate.js'
import { ClmService } from './openais/clm.js'
import { EvtService } from './openais/evt.js'
import { OpenaisPeers, type OpenaisStore } from './openais/peers.js'
import { ServiceOutbox } from './outbox.js'
import { ServiceTable } from './table.js'
import type { RingPort, Service } from './types.js'
import { Ykd, type YkdOptions } from './ykd/ykd.js'

const NOTHING = new Uint8Array(0)
const IGNORED: GroupReceiver = { receive() {} }
/** The number of send queue slots that never count as free (spec: totem 6.5). */
const QUEUE_SPARE = 2

/** The parts of a WireGeneration that this layer uses. */
export type RingGeneration = Pick<WireGeneration, 'name' | 'behaviour' | 'ringAddressOf'>

export interface ServiceLayerOptions<Ring extends FrameQueue> {
  readonly nodeId: number
  /** Creates the ring. It is a factory because the ring and this layer refer to each other. */
  readonly createRing: (upper: TotemUpper) => Ring
  /** Largest frame that a link carries, in bytes (TotemParameters.netMtu). */
  readonly netMtu: number
  /** The ring's wire protocol version. Defaults to 3.x. */
  readonly generation?: RingGeneration | undefined
  /** The compatibility mode; used on 1.4 rings only. */
  readonly compatibility?: Compatibility | undefined
  /** Where a node of a 1.4 ring publishes and stores the list of openais nodes. */
  readonly map?: LiveMap
  readonly openaisStore?: OpenaisStore | undefined
  readonly log: LogSink
  /** Called after a token visit or a synchronisation, when sends that were rejected with TRY_AGAIN can be retried. */
  readonly ready: () => void
  /** Called when a token arrives, before it is processed. */
  readonly tokenReceived?: () => void
  /** Called when messages were delivered while this node still holds the token. */
  readonly deliveredEarly?: () => void
  /** Called after each regular configuration change, and again when its synchronisation is complete. */
  readonly membershipChanged?: () => void
}

export class ServiceLayer<Ring extends FrameQueue = FrameQueue> implements TotemUpper {
  readonly ring: Ring
  readonly packer: Packer
  readonly reassembly: Reassembly
  readonly sync: Synchronisation
  readonly table: ServiceTable
  readonly #options: ServiceLayerOptions<Ring>
  readonly #outbox: ServiceOutbox
  readonly #receivers: GroupReceivers
  readonly #openais: OpenaisPeers | undefined
  #ykd: Ykd | undefined
  #hasWithdrawn = false
  /** True once a member of the current ring is known to run openais 0.80. */
  hasWhitetankMember = false

  constructor(options: ServiceLayerOptions<Ring>) {
    const { nodeId, netMtu, log, ready, generation } = options
    const wire = generation === undefined ? SERVICE_WIRE : serviceWireOf(generation.name, options.compatibility)
    const ring = options.createRing(this)
    const { littleEndian } = ring
    this.#options = options
    this.ring = ring
    this.table = new ServiceTable(log, wire)
    this.packer = new Packer(ring, netMtu, generation?.behaviour.headersPerFrame)
    this.#outbox = new ServiceOutbox({ nodeId, wire, ring, packer: this.packer, table: this.table, ready })
    this.sync = new Synchronisation({
      littleEndian,
      scheme: wire.sync,
      ringAddressOf: nodeId => generation?.ringAddressOf(nodeId),
      send: (buf, off, len, v2) => {
        const isSent = this.packer.send(v2 ? GroupBits.syncV2 : GroupBits.sync, buf, off, len, NOTHING, 0, 0)
        // Openais 0.80 discards the packet that interrupts a fragmented message. That must not be the first barrier's.
        if (v2 && wire.sync.first !== undefined) this.packer.flush()
        return isSent
      },
      requestToken: () => ring.requestToken(),
      completed: () => this.#synchronised(),
      whitetankMember: member => {
        this.hasWhitetankMember = true
        this.reassembly.useOneBuffer(member)
        this.#openais?.whitetankMember(member)
      },
      listed: (member, services) => this.#openais?.listed(member, services),
      log,
    })
    const syncV2: GroupReceiver = {
      receive: (buf, off, len, origin, little) => this.sync.receiveV2(buf, off, len, origin, little),
    }
    const send = (bytes: Uint8Array): boolean =>
      this.packer.send(GroupBits.services, bytes, 0, bytes.length, NOTHING, 0, 0)
    const { map = new LiveMap(), openaisStore: store } = options
    const openais = wire.openais ? new OpenaisPeers({ port: this.port, map, log, store, send }) : undefined
    this.#openais = openais
    const inspected: GroupReceiver | undefined = openais && {
      receive: (buf, off, len, origin, little) => {
        openais.receive(buf, off, len, origin, little)
        this.table.receive(buf, off, len, origin, little)
      },
    }
    this.#receivers = {
      services: inspected ?? this.table,
      sync: this.sync,
      ykd: undefined,
      syncV2: wire.sync.ownGroup ? syncV2 : undefined,
    }
    this.reassembly = new Reassembly(littleEndian, this.#receivers)
    if (wire.sync.ownGroup) {
      const mode = wire.sync.first === undefined ? ['none', 'V2'] : ['whitetank', 'V1 and V2']
      log('notice', 'MAIN', `Compatibility mode set to ${mode[0]}.  Using ${mode[1]} of the synchronization engine.`)
    }
    if (openais !== undefined) {
      this.register(
        new ClmService(
          this.port,
          () => generation?.ringAddressOf(nodeId),
          () => openais.announce(),
        ),
      )
      this.register(new EvtService(this.port))
    }
  }

  /** The interface through which services send, and which decides whether a client request can be handled now. */
  get port(): RingPort & GatePort {
    return this.#outbox
  }

  /** Adds a service. All services must be added before the first ring forms. */
  register(service: Service): void {
    this.table.register(service)
    const { id, name, sync } = service
    const { wire } = this.#outbox
    if (sync !== null) this.sync.register({ id: wire.numberOf(id), name, sync, listed: wire.synchronises(id) })
  }

  /**
   * Enables the ykd quorum provider, which uses its own group and does not take part in synchronisation. It sends
   * nothing while `mustWait` is true.
   */
  useYkd(options: Omit<YkdOptions, 'send' | 'requestToken' | 'littleEndian'>, mustWait?: () => boolean): void {
    this.#ykd = new Ykd({
      ...options,
      littleEndian: this.ring.littleEndian,
      send: (buf, off, len) => !mustWait?.() && this.packer.send(GroupBits.ykd, buf, off, len, NOTHING, 0, 0),
      requestToken: () => this.ring.requestToken(),
    })
    this.#receivers.ykd = this.#ykd
  }

  /** Lets services send their final messages before a clean shutdown. The node should leave once `drained` is true. */
  exit(): void {
    this.table.exit()
  }

  /**
   * Stops the services at once, because the node has been refused or killed. Until the driver stops it, the node
   * synchronises, delivers and queues nothing. Otherwise a refused node 2 would still vote, which ends
   * `wait_for_all` on node 1 and leaves that node quorate alone.
   */
  withdraw(): void {
    this.#hasWithdrawn = true
    this.sync.halt()
    this.#outbox.end()
    this.#ykd = undefined
    this.#receivers.ykd = undefined
    // rule: withdrawn-node-delivers-nothing
    this.#receivers.services = IGNORED
  }

  get hasWithdrawn(): boolean {
    return this.#hasWithdrawn
  }

  /** Whether all queued messages have been sent, and the services' final messages have been delivered locally. */
  get drained(): boolean {
    return this.#hasWithdrawn || (this.sent && this.table.exited())
  }

  /** Whether all queued messages have been sent. */
  get sent(): boolean {
    const waiting = this.ring.queueSize - QUEUE_SPARE - this.ring.available()
    return waiting <= 0 && !this.packer.open && this.#outbox.heldMessages === 0
  }

  tokenReceived(): void {
    this.#options.tokenReceived?.()
    // rule: flush-on-token
    this.packer.flush()
  }

  deliversEarly(): boolean {
    return this.#ykd === undefined && this.#outbox.isForGroupsOnly
  }

  deliveredEarly(): void {
    this.#options.deliveredEarly?.()
  }

  tokenSent(): void {
    this.#ykd?.tokenSent()
    this.sync.tokenSent()
    this.#openais?.tokenSent()
    if (this.sent) this.#outbox.allSent()
    this.#outbox.tokenSent()
  }

  flushPacking(): void {
    this.packer.flush()
  }

  useTransitionalContexts(): void {
    this.reassembly.useTransitional()
  }

  deliver(buf: Uint8Array, off: number, len: number, originNodeId: number, foreign: boolean): void {
    this.reassembly.receive(buf, off, len, originNodeId, foreign)
    // The last fragment of a message is alone in its packet.
    if (this.#outbox.lateJoiners.length > 0 && !this.#isWithinOwnMessage) this.#outbox.lateJoiners = []
  }

  get #isWithinOwnMessage(): boolean {
    return this.reassembly.isWithinMessage(this.#options.nodeId)
  }

  deliverDirect(buf: Uint8Array, off: number, len: number, originNodeId: number, foreign: boolean): void {
    this.table.receiveDirect(buf, off, len, originNodeId, foreign !== this.ring.littleEndian)
  }

  roundCompleted(round: number): void {
    this.table.roundCompleted(round)
  }

  safeReached(position: number): void {
    this.table.safeReached(position)
  }

  awaitsSafe(): boolean {
    return this.table.awaitsSafe()
  }

  configurationChanged(change: ConfigurationChange): void {
    // rule: withdrawn-node-starts-no-sync
    if (this.#hasWithdrawn) return
    this.reassembly.drop(change.left)
    // rule: no-sends-during-sync
    this.#outbox.close()
    this.table.configurationChanged(change)
    if (change.kind === 'transitional') {
      this.sync.transitional(change.members)
      return
    }
    // rule: late-joiner-lacks-first-frames
    if (this.#isWithinOwnMessage)
      this.#outbox.lateJoiners = [...new Set([...this.#outbox.lateJoiners, ...change.joined])]
    this.hasWhitetankMember = false
    this.#openais?.ringChanged(change.members)
    this.sync.regular(change.members, change.ring)
    this.#ykd?.configurationChanged(change.members, change.ring)
    this.#options.membershipChanged?.()
  }

  /**
   * Resumes normal operation and sends the held messages, once all members are at the same point in the total order.
   */
  #synchronised(): void {
    this.#openais?.synchronised()
    this.packer.flush()
    this.reassembly.useNormal()
    this.ring.transitionalAck()
    this.#outbox.open()
    this.#options.membershipChanged?.()
  }
}
