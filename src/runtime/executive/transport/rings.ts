// The transport of wires 1.4 and 2.4 on UDP or RDMA: one ring, or two redundant ones (spec: legacy 13 and 14). In: the
// node's packets, datagrams, interface changes. Out: encrypted datagrams on the rings that the redundant ring protocol
// chooses, decrypted packets for the node. The node starts once each ring is up or known to be down.

import type { NativeMemory } from '../../../base/sys/native.js'
import { copyBytes } from '../../../base/wire/copy.js'
import { NO_ADDRESS } from '../../../engine/config/addresses.js'
import { ipFromBytes, parseIp } from '../../../engine/config/ip.js'
import { Refusals } from '../../../engine/knet/refusals.js'
import type { DrivenNode } from '../../../engine/node/types.js'
import { ringPacketKind } from '../../../engine/rrp/packets.js'
import { RedundantRings } from '../../../engine/rrp/redundant-rings.js'
import type { RedundantRingsApi, RingsOutput, RrpEvent } from '../../../engine/rrp/types.js'
import type { LinkStatusSource } from '../../../engine/services/cfg/types.js'
import type { LiveMap } from '../../../engine/services/cmap/live-map.js'
import type { StatsMap } from '../../../engine/services/cmap/stats-map.js'
import type { TotemEvent } from '../../../engine/totem/events.js'
import type { DatagramSecurity } from '../../crypto/datagram-security.js'
import { type SealKey, SealThreads, sealThreadCount } from '../../crypto/seal-thread.js'
import type { LinkStateName } from '../../net/link-state.js'
import { RUN_BYTES_MAX } from '../../net/send-runs.js'
import { TransportStats } from '../../net/stats.js'
import {
  type PlainTransportConfig,
  peersAmong,
  type RingsTransportConfig,
  type TransportMember,
} from '../../net/transport.js'
import { EXPLAIN_RINGS } from '../../observe/keys.js'
import type { RingReading } from '../../observe/snapshot.js'
import { IbaRings, type IbaRingsOptions } from './iba-rings.js'
import { InterfaceWatch } from './interface-watch.js'
import { PlainLink } from './plain-link.js'
import type { RingView } from './plain-status.js'
import { RingEnvelope } from './ring-envelope.js'
import type { RingLink } from './ring-link.js'
import { RingsReport } from './rings-report.js'
import { RingsStatus } from './rings-status.js'
import { SecondAddress } from './second-address.js'
import type { ListedRefusal, RingTransport, TransportEnvironment, TransportTuning } from './transport.js'

/** The parts of this transport's setup that are not plain data. */
export interface RingsParts {
  /** The generation's packet security; undefined if packets are sent in clear text. */
  readonly security: DatagramSecurity | undefined
  /** The key of `security`, for the encryption thread; undefined if packets are not even signed. */
  readonly key?: SealKey | undefined
  /**
   * The address of a node on a ring, in network order, as learned from its messages; undefined while it is unknown. The
   * returned bytes never change.
   */
  readonly addressOf: (nodeId: number, ring: number) => Uint8Array | undefined
  /** Required by `rebind`: changes the address of ring 1 in this node's name. */
  readonly announce?: (address: string) => void
  /** Called with the packets of ring 1 while ring 0 is down, when another host may get this node's address there. */
  readonly watchName?: (buf: Uint8Array, off: number, len: number, from: string) => void
  /** Required by transport iba. `openPort` replaces the RDMA libraries. */
  readonly iba?: Pick<IbaRingsOptions, 'wire' | 'openPort'>
}

export class RingsTransport implements RingTransport, RingsOutput {
  readonly stats = new TransportStats()
  readonly #config: RingsTransportConfig & { readonly rings: PlainTransportConfig[] }
  readonly #parts: RingsParts
  readonly #host: TransportEnvironment
  readonly #interfaces: InterfaceWatch
  readonly #links: readonly RingLink[]
  readonly #iba: IbaRings | undefined
  readonly #rings: RedundantRingsApi
  readonly #envelope: RingEnvelope
  /** Encrypts multicasts if totem.threads is set. Its destinations are bit masks of rings. */
  readonly #thread: SealThreads<number> | undefined
  readonly #report: RingsReport
  readonly #refusals = new Refusals()
  readonly #second: SecondAddress
  #node: DrivenNode | undefined
  #ringSequence = 0
  #isStarted = false
  /** True while the rings' pending messages are being read, before a token is processed. */
  #draining = false
  #discardings = 0
  #unflushedBytes = 0

  constructor(config: RingsTransportConfig, parts: RingsParts, host: TransportEnvironment) {
    const { wire, rings, nodeId, redundancy } = config
    this.#config = { ...config, rings: [...rings] }
    this.#second = new SecondAddress(rings[1]?.bindAddress ?? NO_ADDRESS, id => this.addressesOf(id)[1])
    this.#parts = parts
    this.#host = host
    this.#envelope = new RingEnvelope({
      wire,
      isBare: config.usesRdma === true,
      security: parts.security,
      refusals: this.#refusals,
      log: host.log,
    })
    this.#rings = new RedundantRings({
      mode: redundancy.mode,
      rings: rings.length,
      parameters: redundancy.parameters,
      activatorId: nodeId,
      tellsEveryRecovery: wire === '1.4',
      output: this,
    })
    this.#report = new RingsReport({ config: this.#config, statusOf: ring => this.#rings.status(ring), log: host.log })
    if (config.usesRdma) {
      this.#iba = new IbaRings({ ...parts.iba!, config, host, stats: this.stats, report: this.#ibaChanged.bind(this) })
    }
    this.#links = rings.map((ring, number) => {
      const link =
        this.#iba?.links[number] ??
        new PlainLink({
          config: ring,
          host,
          stats: this.stats,
          refusals: this.#refusals,
          mayStartDown: true,
          learn: false,
          keepsErrors: false,
          started: now => this.#ringStarted(now),
          changed: now => this.#ringChanged(now, number),
        })
      link.attach({ receive: (now, buf, off, len, from) => this.#receive(now, number, buf, off, len, from) })
      return link
    })
    this.#interfaces = new InterfaceWatch(host)
    if (parts.key === undefined || parts.security === undefined) return
    const count = sealThreadCount(config.threads, host.log)
    if (count > 0) {
      this.#thread = new SealThreads(parts.key, parts.security, this.#multicastQueued.bind(this), host.log, count)
    }
  }

  fitFrames(netMtu: number): number {
    return this.#iba?.open(this.#interfaces.list(), netMtu) ?? netMtu
  }

  sizeProblem(nodes: number): string | undefined {
    return this.#iba?.sizeProblem(nodes)
  }

  totemEvent(now: number, event: TotemEvent): void {
    this.#iba?.totemEvent(now, event)
    this.#second.totemEvent(now, event)
  }

  attach(node: DrivenNode, ringSequence: number): void {
    this.#node = node
    this.#ringSequence = ringSequence
  }

  /** The link state is 'up' if any ring is up. */
  get linkState(): LinkStateName {
    const states = this.#links.map(link => link.state.state)
    return states.find(state => state === 'up') ?? states[0]!
  }

  get arenas(): readonly NativeMemory[] {
    return this.#links.flatMap(link => link.arenas)
  }

  // ---- sending ---------------------------------------------------------------------------------------------------

  multicast(buf: Uint8Array, off: number, len: number): void {
    this.#iba?.beforeMulticast(buf, off)
    const rings = this.#usable(this.#rings.multicastRings())
    const queue = this.#thread?.queue
    if (queue !== undefined) {
      copyBytes(buf, off, queue.bytes, queue.next, len)
      queue.add(len, rings)
      return
    }
    const envelope = this.#envelope
    envelope.seal(buf, off, len)
    this.#multicastSealed(envelope.bytes, envelope.off, envelope.length, rings)
  }

  #multicastQueued(buf: Uint8Array, off: number, len: number, rings: number): void {
    if (this.#unflushedBytes + len > RUN_BYTES_MAX) {
      // Send each full run at once, while the encryption thread works on the next.
      for (const link of this.#links) link.transmitter.flush()
      this.#unflushedBytes = 0
    }
    this.#unflushedBytes += len
    this.#multicastSealed(buf, off, len, rings)
  }

  #drainQueue(): void {
    this.#thread?.queue.drain()
    this.#unflushedBytes = 0
  }

  #multicastSealed(buf: Uint8Array, off: number, len: number, rings: number): void {
    for (let ring = 0; ring < this.#links.length; ring++) {
      if ((rings & (1 << ring)) === 0) continue
      this.#links[ring]!.transmitter.multicast(buf, off, len)
    }
  }

  /** Sends a unicast after flushing all earlier multicasts, on every ring. */
  unicast(nodeId: number, buf: Uint8Array, off: number, len: number): void {
    this.#drainQueue()
    this.#iba?.beforeUnicast(nodeId)
    const rings = this.#usable(this.#rings.tokenRings(nodeId))
    for (let ring = 0; ring < this.#links.length; ring++) {
      if ((rings & (1 << ring)) === 0) this.#links[ring]!.transmitter.flush()
    }
    this.#envelope.seal(buf, off, len)
    for (let ring = 0; ring < this.#links.length; ring++) {
      if ((rings & (1 << ring)) !== 0) this.#sendTo(ring, nodeId)
    }
  }

  /** Sends on every ring. The redundant ring layer must not see it: it would send its ring tests to that node. */
  query(nodeId: number, buf: Uint8Array, off: number, len: number): void {
    this.#drainQueue()
    this.#envelope.seal(buf, off, len)
    const rings = this.#usable((1 << this.#links.length) - 1)
    for (let ring = 0; ring < this.#links.length; ring++) if ((rings & (1 << ring)) !== 0) this.#sendTo(ring, nodeId)
  }

  get reachesOnlySuccessor(): boolean {
    return this.#iba !== undefined
  }

  sendTest(ring: number, nodeId: number, buf: Uint8Array, off: number, len: number): void {
    this.#drainQueue()
    this.#envelope.seal(buf, off, len)
    this.#sendTo(ring, nodeId)
  }

  flush(): void {
    this.#drainQueue()
    for (let ring = 0; ring < this.#links.length; ring++) this.#links[ring]!.transmitter.flush()
  }

  /** Sends the most recently sealed packet to a node. */
  #sendTo(ring: number, nodeId: number): void {
    const address = this.#parts.addressOf(nodeId, ring)
    if (address === undefined) {
      this.#host.log('debug', 'TOTEM', `No address known for node ${nodeId} on ring ${ring}, token not sent`)
      return
    }
    this.#links[ring]!.sendTo(address, this.#envelope.bytes, this.#envelope.off, this.#envelope.length)
  }

  /**
   * Filters a bit mask of rings: a ring whose local interface is down would lose every packet, so another one replaces
   * it.
   */
  #usable(rings: number): number {
    let up = 0
    for (let ring = 0; ring < this.#links.length; ring++) if (this.#links[ring]!.state.state === 'up') up |= 1 << ring
    const usable = rings & up
    if (usable !== 0) return usable
    return up === 0 ? rings : up
  }

  // ---- receiving -------------------------------------------------------------------------------------------------

  #receive(now: number, ring: number, buf: Uint8Array, off: number, len: number, from: string): void {
    const { opened } = this.#envelope
    if (!this.#isStarted || !this.#envelope.open(now, buf, off, len, from)) return
    const at = opened.off
    const length = opened.length
    if (ring === 1 && this.#links[0]!.state.state === 'down') this.#parts.watchName?.(buf, at, length, from)
    if (this.#links.length > 1 && !this.#draining && ringPacketKind(buf, at, length) === 'token') {
      const discardings = this.#discardings
      this.#drain(ring)
      if (discardings !== this.#discardings) return
    }
    this.#rings.receive(now, ring, buf, at, length, from)
  }

  /**
   * Drains the rings before a token is processed, because earlier messages may wait on the other ring. `except`: the
   * ring being read.
   */
  #drain(except = -1): void {
    this.#draining = true
    for (let ring = 0; ring < this.#links.length; ring++) {
      if (ring !== except) this.#links[ring]!.receiver.drain()
    }
    this.#draining = false
  }

  deliver(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    this.#node!.receive(now, buf, off, len, from)
  }

  discardInput(): number {
    this.#discardings++
    let count = 0
    for (const link of this.#links) count += link.receiver.discard()
    return count
  }

  lossReported(): void {
    for (const link of this.#links) link.transmitter.lossReported()
  }

  receiveRoom(): number {
    return Math.min(...this.#links.map(link => link.receiveRoom))
  }

  droppedInput(): number {
    return this.#links.reduce((sum, link) => sum + link.dropped, 0)
  }

  // ---- interfaces and timers -------------------------------------------------------------------------------------

  rebind(address: string): void {
    this.#second.want(address)
  }

  /** The other nodes learn the address from this node's joins. */
  #moveSecondRing(now: number): void {
    const address = this.#second.take()
    const link = this.#links[1]
    if (address === undefined || !(link instanceof PlainLink)) return
    if (address === NO_ADDRESS)
      this.#host.log('warning', 'TOTEM', 'Ring 1 stays down while another member announces its new address.')
    const before = this.#config.rings[1]!
    this.#config.rings[1] = movedTo(address, before)
    this.#parts.announce?.(address)
    link.state.rebind(parseIp(address)!)
    if (before.transport === 'udpu') link.setMembers(this.#config.rings[1].members)
    this.#node!.interfaceChanged(now)
  }

  expire(now: number): void {
    if (this.#second.dueAt <= now) this.#moveSecondRing(now)
    if (this.#interfaces.changed || this.#nextCheck() <= now) {
      const interfaces = this.#interfaces.list()
      for (const link of this.#links) link.update(now, interfaces)
    }
    if (!this.#isStarted) this.#ringStarted(now)
    if (this.#iba?.expire(now) && this.#isStarted) this.#node!.interfaceChanged(now)
    if (this.#rings.nextDeadline() > now) return
    // An expiring timer may release a held token, so read earlier messages first.
    this.#drain()
    this.#rings.expire(now)
  }

  nextDeadline(): number {
    if (this.#interfaces.changed || this.#iba?.isDue) return Number.NEGATIVE_INFINITY
    let next = Math.min(this.#nextCheck(), this.#rings.nextDeadline(), this.#second.dueAt)
    for (const link of this.#links) next = Math.min(next, link.transmitter.retryAt)
    return next
  }

  #nextCheck(): number {
    let next = Number.POSITIVE_INFINITY
    for (const link of this.#links) next = Math.min(next, link.state.nextCheck())
    return next
  }

  #ringStarted(now: number): void {
    if (this.#node === undefined || this.#links.some(link => link.state.state === 'starting')) return
    this.#isStarted = true
    this.#node.start(now, this.#ringSequence)
  }

  #ibaChanged(now: number, change: 'started' | 'down' | 'reopened'): void {
    if (!this.#isStarted) this.#ringStarted(now)
    else if (change !== 'down') this.#iba!.needsMembership = true
  }

  /** A new address makes the node form a new ring only if no other redundant ring is up. */
  #ringChanged(now: number, ring: number): void {
    const others = this.#links.filter((_, number) => number !== ring)
    if (others.every(link => link.state.state !== 'up')) this.#node!.interfaceChanged(now)
  }

  ringFormed(members: number): void {
    if (members !== 1) return
    this.#rings.alone()
    for (const link of this.#iba?.links ?? []) link.state.alone()
  }

  event(_now: number, event: RrpEvent): void {
    this.#report.event(event)
  }

  // ---- configuration and administrators --------------------------------------------------------------------------

  /** Updates the members. With wire 1.4, the member list is fixed at startup. */
  setMembers(members: readonly TransportMember[]): void {
    const { wire, nodeId: own } = this.#config
    if (wire === '1.4') return
    const others = members.filter(({ nodeId }) => nodeId !== own)
    for (const [ring, link] of this.#links.entries()) {
      link.setMembers(others.map(({ nodeId, addresses }) => ({ nodeId, addresses: [addresses[ring] ?? ''] })))
    }
  }

  tune({ blockUnlistedIps, totem }: TransportTuning): void {
    const { wire, rings } = this.#config
    for (const [ring, link] of this.#links.entries()) {
      link.receiver.blockUnlisted(wire !== '1.4' && rings[ring]!.transport === 'udpu' && blockUnlistedIps)
      link.state.setDowncheck(totem.downcheckMs)
    }
  }

  holdInput(): void {}
  releaseInput(): void {}
  loadSecurity(): void {}
  activateSecurity(): void {}
  cleanUpSecurity(): void {}

  addressesOf(nodeId: number): string[] {
    const { nodeId: own, members, rings } = this.#config
    if (nodeId === own) return rings.map(ring => ring.bindAddress)
    const listed = members.find(member => member.nodeId === nodeId)?.addresses ?? []
    const known = rings.map((_, ring) => {
      const address = this.#parts.addressOf(nodeId, ring)
      return address === undefined ? (listed[ring] ?? '') : ipFromBytes(address).text
    })
    return known.some(text => text !== '') ? known : []
  }

  linkStatus(ring: () => RingView): LinkStatusSource {
    const addressesOf = (nodeId: number) => this.addressesOf(nodeId)
    const reenable = (): void => {
      // A C daemon does not repeat a lookup that failed while the ring was broken.
      if (this.#iba !== undefined && this.rings().some(({ faulty }) => faulty)) this.#iba.needsMembership = true
      this.#rings.enableAll(this.#host.clock())
    }
    return new RingsStatus({ rings: () => this.rings(), addressesOf, ring, reenable })
  }

  rings(): RingReading[] {
    return this.#report.readings().map(ring => {
      const fault = this.#iba?.links[ring.number]?.state.fault
      const status = `Marking ringid ${ring.number} interface ${ring.address} FAULTY: ${fault}`
      return fault === undefined ? ring : { ...ring, faulty: true, status }
    })
  }

  readings(): [] {
    return []
  }

  refusals(): ListedRefusal[] {
    const { members } = this.#config
    return this.#refusals.list.map(refusal => ({
      ...refusal,
      listedAs: members.find(member => member.addresses.includes(refusal.from))?.nodeId,
    }))
  }

  foreign(now: number, from: string): void {
    this.#refusals.note(now, 'version', from, 0)
  }

  defineStats(stats: StatsMap): void {
    this.#envelope.defineStats(stats)
    if (this.#iba !== undefined)
      stats.define(EXPLAIN_RINGS, () => ({ type: 'str', value: JSON.stringify(this.rings()) }))
  }

  publish(map: LiveMap): void {
    this.#report.publish(map)
  }

  abort(): void {
    this.#iba?.close()
  }

  close(): void {
    this.#thread?.close()
    for (const link of this.#links) link.close()
    this.#interfaces.close()
  }
}

/** With udpu, the old address becomes that of a peer, because another node may get it. */
function movedTo(address: string, ring: PlainTransportConfig): PlainTransportConfig {
  const listed = [...ring.members.flatMap(({ addresses }) => addresses), ring.bindAddress]
  return { ...ring, bindAddress: address, members: peersAmong(listed, address, ring.nodeId) }
}
