// A simulated host. It runs at most one incarnation of a node, keeps its disk across crashes, has its own clock,
// buffers input while paused or slow, and puts the node's output on the network. Input: datagrams, timers and faults.
// Output: datagrams. Must not depend on anything about a node beyond SimNode.

import type { LogLevel, LogSink, Subsystem } from '../base/log-types.js'
import { isDeathNotice, nodeIdOfDeathNotice } from '../base/wire/death-notice.js'
import { RUN_ID_MIN } from '../base/wire/run-id.js'
import type { NodeOutput } from '../engine/node/types.js'
import type { LifeSigns, TotemObserver, TotemState } from '../engine/totem/types.js'
import { HostClock } from './clock.js'
import { SimDeathNotice, toyHashOf } from './death-notice.js'
import { SimDisk } from './disk.js'
import { HostConfiguration } from './host-configuration.js'
import type { Datagram, Network } from './network.js'
import { type PacketTap, tapped } from './packet-tap.js'
import type { Prng } from './prng.js'
import type { HostLinks, HostServices, SimNode, SimNodeConfig, SimNodeFactory } from './sim-node.js'
import { Worst } from './worst.js'

export type HostState = 'down' | 'running' | 'paused'

/** A paused host's socket buffer takes this many datagrams; what comes later is lost. */
const INPUT_LIMIT = 4096
/**
 * The delay added to a deadline that is already due, so that virtual time advances. A single-node ring, for example,
 * passes its token to itself without delay.
 */
const AT_ONCE_MS = 0.02

/** The events that a host reports to the simulation. */
export interface HostEvents {
  readonly observer: (host: SimHost) => TotemObserver
  tapOf?(host: SimHost): PacketTap | undefined
  log(host: SimHost, level: LogLevel, subsystem: Subsystem, message: string): void
  persisted(host: SimHost, seq: number): void
  shutdownRequested(host: SimHost, reason: string): void
  /** Called when the node has started, before any datagram reaches it. */
  started(host: SimHost): void
  /** The node is about to shut down cleanly, so its clients must close first. */
  leaving(host: SimHost): void
  /** The node has sent a frame along the ring. */
  forwarded?(host: SimHost): void
  paused(host: SimHost): void
  /** The process has resumed, but has not yet received its buffered input. */
  resumed(host: SimHost): void
  /** The incarnation has exited and produces no more events. */
  ended(host: SimHost, how: 'crashed' | 'left'): void
}

export class SimHost {
  readonly index: number
  readonly nodeId: number
  state: HostState = 'down'
  /** The number of incarnations started so far. */
  incarnation = 0
  /** The virtual time at which the node's next timer expires. Infinity while the host is down or paused. */
  deadline = Number.POSITIVE_INFINITY
  /** The checker's process index for the running incarnation. */
  process = -1
  node: SimNode | undefined
  /** The state of the node's Totem state machine. */
  totemState: TotemState = 'gather'
  /** True between `prepareToLeave` and `leave`. */
  isLeaving = false
  /** False from a power failure until the next start. Meanwhile the host sends no refusals or echo replies. */
  hasPower = true
  readonly disk = new SimDisk()
  readonly clock: HostClock
  readonly configuration: HostConfiguration
  /** Virtual time, as the whole simulation sees it. */
  now = 0
  /** The virtual time at which the node last read a datagram of another node. */
  lastInputMs = Number.NEGATIVE_INFINITY

  readonly #config: SimNodeConfig
  readonly #factory: SimNodeFactory
  readonly #network: Network
  readonly #nodeIds: readonly number[]
  /** The address of every host on every link, used as datagram sources and in log lines. */
  readonly #addresses: readonly (readonly string[])[]
  readonly #indexOf: Map<number, number>
  readonly #prng: Prng
  readonly #events: HostEvents
  /** For each host index, whether that host is in this host's member list. */
  readonly #listed: boolean[]
  /** The datagrams in the socket buffer. */
  readonly #input: Datagram[] = []
  #inputBytes = 0
  /** The number of datagrams dropped because the socket buffer was full. */
  #overflows = 0
  /**
   * For each peer, the local time at which its last datagram was read and at which it last answered an echo request.
   */
  readonly #heardAt: Float64Array
  readonly #echoedAt: Float64Array
  /** During an overflow fault, the time needed to read one datagram and the socket buffer size in bytes. */
  readonly #readMs = new Worst(1, 0, Math.max)
  readonly #bufferBytes = new Worst(1, Number.POSITIVE_INFINITY, Math.min)
  /** The time at which the slow host finishes reading its next datagram, or Infinity if none is waiting. */
  #nextReadMs = Number.POSITIVE_INFINITY
  #services: HostServices | undefined
  /**
   * The death notice of the latest incarnation. Undefined for nodes that send none, like C daemons and older releases.
   */
  deathNotice: SimDeathNotice | undefined
  /** Whether the runs that start from now on have an id. Those of C daemons and of release 0.5.0 have none. */
  hasRunIds = true

  constructor(
    index: number,
    nodeIds: readonly number[],
    config: SimNodeConfig,
    factory: SimNodeFactory,
    network: Network,
    prng: Prng,
    events: HostEvents,
    clockRate = 1,
  ) {
    this.index = index
    this.nodeId = nodeIds[index]!
    this.#nodeIds = nodeIds
    this.#addresses = nodeIds.map(nodeId =>
      Array.from({ length: network.linksPerPair }, (_, link) =>
        link === 0 ? `host${nodeId}` : `host${nodeId}.${link}`,
      ),
    )
    this.#indexOf = new Map(nodeIds.map((nodeId, place) => [nodeId, place]))
    this.#config = config
    this.#factory = factory
    this.#network = network
    this.#prng = prng
    this.#events = events
    this.#listed = nodeIds.map(nodeId => config.memberNodeIds.includes(nodeId))
    this.#heardAt = new Float64Array(nodeIds.length)
    this.#echoedAt = new Float64Array(nodeIds.length)
    this.configuration = new HostConfiguration(network.linksPerPair, config.totem)
    // Every host gets a random clock offset.
    this.clock = new HostClock(prng.int(1_000_000), clockRate)
  }

  start(now: number): void {
    if (this.state !== 'down') return
    this.now = now
    this.state = 'running'
    this.hasPower = true
    this.#heardAt.fill(Number.NEGATIVE_INFINITY)
    this.#echoedAt.fill(Number.NEGATIVE_INFINITY)
    this.incarnation++
    this.totemState = 'gather'
    this.configuration.restart()
    if (this.#config.totem.usesDeathNotices) this.deathNotice = new SimDeathNotice(this.nodeId, this.incarnation)
    const tap = this.#events.tapOf?.(this)
    const output = this.#output()
    this.#services = {
      tap,
      output: { ...output, network: tapped(tap, output.network) },
      random: this.#prng.float,
      observer: this.#events.observer(this),
      links: this.#links(),
      forwarded: () => this.#events.forwarded?.(this),
    }
    this.node = this.#factory({ ...this.#config, totem: this.configuration.totem }, this.#services)
    this.#events.started(this)
    this.node.start(this.clock.local(now), this.disk.read())
    this.touched()
  }

  /** Kills the process abruptly. The disk is preserved. */
  crash(): void {
    if (this.state === 'down') return
    this.#end('crashed')
  }

  /** Sends one copy of a crashed incarnation's death notice to each recipient on every link. */
  sendDeathNotice(now: number, { datagram, recipients }: SimDeathNotice): void {
    if (!this.hasPower) return
    for (const nodeId of recipients) {
      for (let link = 0; link < this.#network.linksPerPair; link++) {
        this.#network.unicast(now, this.index, this.#indexOf.get(nodeId)!, datagram, 0, datagram.length, link)
      }
    }
  }

  /** Starts a clean shutdown, which `leave` completes. */
  prepareToLeave(now: number): void {
    if (this.state === 'down' || this.isLeaving) return
    this.isLeaving = true
    if (this.state === 'paused') this.resume(now, true)
    this.now = now
    this.#events.leaving(this)
    this.node?.prepareToLeave?.(this.clock.local(now))
    this.touched()
  }

  get drained(): boolean {
    return this.node?.drained ?? true
  }

  leave(now: number): void {
    if (this.state === 'down') return
    if (this.state === 'paused') this.resume(now, true)
    this.now = now
    this.node?.leave(this.clock.local(now))
    this.#end('left')
  }

  pause(): void {
    if (this.state !== 'running') return
    this.state = 'paused'
    this.deadline = Number.POSITIVE_INFINITY
    this.#nextReadMs = Number.POSITIVE_INFINITY
    this.#events.paused(this)
  }

  /** Slows the host to `readMs` per datagram. Datagrams that do not fit in the socket buffer are dropped. */
  beginOverflow(readMs: number, bufferBytes: number): void {
    this.#readMs.begin(0, readMs)
    this.#bufferBytes.begin(0, bufferBytes)
  }

  endOverflow(now: number, readMs: number, bufferBytes: number): void {
    this.#readMs.end(0, readMs)
    this.#bufferBytes.end(0, bufferBytes)
    if (this.#readMs.inForce === 0) this.#catchUp(now)
  }

  /** Applies pending configuration changes to a running node. */
  reload(now: number): void {
    if (this.state !== 'running' || !this.configuration.hasNews) return
    this.now = now
    this.configuration.tell(this.clock.local(now), this.node!)
    this.touched()
  }

  /** Restores the host's normal speed, socket buffer size and configuration. */
  heal(now: number): void {
    this.configuration.settle()
    this.reload(now)
    this.#readMs.endAll()
    this.#bufferBytes.endAll()
    this.#catchUp(now)
  }

  /**
   * Resumes a paused process. `inputFirst` selects whether it handles its buffered input or its expired timers first.
   */
  resume(now: number, inputFirst: boolean): void {
    if (this.state !== 'paused') return
    this.now = now
    this.state = 'running'
    this.#events.resumed(this)
    const node = this.node!
    this.configuration.tell(this.clock.local(now), node)
    if (!inputFirst) this.#expireIfDue(now)
    this.#readAll(now, node)
    if (this.node === node && inputFirst) this.#expireIfDue(now)
    this.touched()
  }

  receive(now: number, datagram: Datagram): void {
    const { from, link, icmp } = datagram
    const network = this.#network
    if (!this.#listed[from] || !this.hasPower) return
    if (icmp === 'echo') {
      network.icmp(now, this.index, from, link, 'echoReply')
    } else if (icmp === undefined && network.rejected.current[network.way(from, this.index, link)] !== 0) {
      network.refuse(now, this.index, datagram)
    } else if (this.state === 'running' && this.#readMs.inForce === 0) {
      this.now = now
      this.#handIn(now, datagram)
      this.touched()
    } else if (this.state !== 'down') {
      this.#buffer(now, datagram)
    } else {
      network.refuse(now, this.index, datagram)
    }
  }

  #handIn(now: number, datagram: Datagram): void {
    const { buf, len, from, link, icmp } = datagram
    const node = this.node!
    const local = this.clock.local(now)
    if (icmp === 'refusal') node.refused?.(local, this.#nodeIds[from]!, link)
    else if (icmp === 'echoReply') this.#echoedAt[from] = local
    else if (isDeathNotice(buf, 0, len)) node.deathNotice?.(local, nodeIdOfDeathNotice(buf, 0), toyHashOf(buf))
    else {
      this.#heardAt[from] = local
      this.lastInputMs = now
      node.receive(local, buf, 0, len, this.#addresses[from]![link]!)
    }
  }

  expire(now: number): void {
    if (this.state !== 'running') return
    this.now = now
    if (now >= this.#nextReadMs) this.#readOne(now)
    else this.node!.expire(this.clock.local(now))
    this.touched()
  }

  interfaceChanged(now: number): void {
    if (this.state !== 'running') return
    this.now = now
    this.node!.interfaceChanged(this.clock.local(now))
    this.touched()
  }

  /** To be called before a client calls the node. */
  advance(now: number): void {
    this.now = now
    // Only the fast path needs the time of a call. Other runs leave it out, so that their seeds keep their histories.
    if (this.state === 'running' && this.#advancesNode) this.node!.advance?.(this.clock.local(now))
  }

  get #advancesNode(): boolean {
    return this.#services?.tap !== undefined || this.configuration.totem.usesFastPath
  }

  /** To be called whenever something may have changed the node's next deadline. */
  touched(): void {
    if (this.state !== 'running') {
      this.deadline = Number.POSITIVE_INFINITY
      return
    }
    const deadline = this.clock.virtual(this.node!.nextDeadline())
    this.deadline = Math.min(deadline <= this.now ? this.now + AT_ONCE_MS : deadline, this.#nextReadMs)
  }

  #buffer(now: number, datagram: Datagram): void {
    if (this.#input.length >= INPUT_LIMIT || this.#inputBytes + datagram.len > this.#bufferBytes.current[0]!) {
      this.#network.dropped++
      this.#overflows++
      return
    }
    datagram.holders++
    this.#input.push(datagram)
    this.#inputBytes += datagram.len
    if (this.state !== 'running' || this.#nextReadMs !== Number.POSITIVE_INFINITY) return
    this.#nextReadMs = now + this.#readMs.current[0]!
    this.deadline = Math.min(this.deadline, this.#nextReadMs)
  }

  #readOne(now: number): void {
    const datagram = this.#input.shift()
    if (datagram !== undefined) {
      this.#inputBytes -= datagram.len
      this.#handIn(now, datagram)
      this.#network.release(datagram)
    }
    this.#nextReadMs = this.#input.length > 0 ? now + this.#readMs.current[0]! : Number.POSITIVE_INFINITY
  }

  /** Reads all buffered datagrams at once, stopping if the node exits. */
  #readAll(now: number, node: SimNode): void {
    while (this.#input.length > 0 && this.node === node) this.#readOne(now)
    this.#nextReadMs = Number.POSITIVE_INFINITY
  }

  #catchUp(now: number): void {
    if (this.state !== 'running' || this.#nextReadMs === Number.POSITIVE_INFINITY) return
    this.now = now
    this.#readAll(now, this.node!)
    this.touched()
  }

  #expireIfDue(now: number): void {
    const node = this.node!
    if (node.nextDeadline() <= this.clock.local(now)) node.expire(this.clock.local(now))
  }

  #end(how: 'crashed' | 'left'): void {
    this.state = 'down'
    this.isLeaving = false
    this.deadline = Number.POSITIVE_INFINITY
    this.#nextReadMs = Number.POSITIVE_INFINITY
    this.node = undefined
    this.#services = undefined
    this.#discard()
    this.#events.ended(this, how)
  }

  #discard(): number {
    const count = this.#input.length
    for (const datagram of this.#input) this.#network.release(datagram)
    this.#input.length = 0
    this.#inputBytes = 0
    return count
  }

  /**
   * Returns a function that reports whether the current incarnation is still running, so that a dead one's output is
   * dropped.
   */
  #lives(): () => boolean {
    const incarnation = this.incarnation
    return () => this.incarnation === incarnation && this.state !== 'down'
  }

  /** Creates the link interface for the current incarnation. */
  #links(): HostLinks {
    const alive = this.#lives()
    const network = this.#network
    const indexOf = (nodeId: number) => this.#indexOf.get(nodeId)!
    return {
      key: this.configuration.key,
      has: link => this.configuration.has(link),
      now: () => this.clock.local(this.now),
      address: (nodeId, link) => this.#addresses[indexOf(nodeId)]![link]!,
      send: (nodeId, link, buf, off, len) => {
        const to = indexOf(nodeId)
        if (this.#listed[to] && alive()) network.unicast(this.now, this.index, to, buf, off, len, link)
      },
      knownMtu: (nodeId, link) => network.knownMtu.current[network.way(this.index, indexOf(nodeId), link)]!,
    }
  }

  /** Creates the liveness information that the udp and udpu transports provide. */
  #signs(): LifeSigns {
    const timeOf = (times: Float64Array, nodeId: number) =>
      times[this.#indexOf.get(nodeId) ?? -1] ?? Number.NEGATIVE_INFINITY
    return {
      heardAt: nodeId => timeOf(this.#heardAt, nodeId),
      hostAnsweredAt: nodeId => timeOf(this.#echoedAt, nodeId),
      hasUnread: () => this.#input.length > 0,
      askHost: nodeId => {
        const to = this.#indexOf.get(nodeId)
        if (to === undefined || !this.#listed[to]) return
        for (let link = 0; link < this.#network.linksPerPair; link++) {
          this.#network.icmp(this.now, this.index, to, link, 'echo')
        }
      },
    }
  }

  /** Creates the output interface for the current incarnation. */
  #output(): NodeOutput {
    const alive = this.#lives()
    const log: LogSink = (level, subsystem, message) => this.#events.log(this, level, subsystem, message)
    const unicast: NodeOutput['network']['unicast'] = (nodeId, buf, off, len) => {
      const to = this.#indexOf.get(nodeId)
      if (to === undefined || !this.#listed[to] || !alive()) return
      this.#network.unicast(this.now, this.index, to, buf, off, len)
    }
    return {
      network: {
        unicast,
        forward: (nodeId, buf, off, len) => {
          this.#events.forwarded?.(this)
          unicast(nodeId, buf, off, len)
        },
        multicast: (buf, off, len) => {
          if (alive()) this.#network.multicast(this.now, this.index, this.#listed, buf, off, len)
        },
        discardInput: () => this.#discard(),
        droppedInput: () => this.#overflows,
        signs: this.#config.wire.name === '3' ? this.#signs() : undefined,
      },
      runId: this.hasRunIds ? RUN_ID_MIN + this.incarnation : undefined,
      deathNotice: this.deathNotice,
      persistRingSequence: seq => {
        this.disk.write(seq)
        this.#events.persisted(this, seq)
      },
      shutdownRequested: reason => this.#events.shutdownRequested(this, reason),
      log,
    }
  }
}
