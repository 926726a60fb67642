// Runs any simulated node on top of a knet endpoint, whose datagrams travel on the simulated links. It acts as the
// endpoint's driver: it numbers the paths and reports kernel errors for them. Must not depend on the type of the
// wrapped node or on datagram contents.

import { readU32, writeU32 } from '../base/wire/cursor.js'
import { KnetEndpoint } from '../engine/knet/endpoint.js'
import {
  KNET_PACKET_MAX,
  type KnetOutput,
  type KnetPeer,
  type OpenFailure,
  type PacketSecurity,
  type ProbeResult,
} from '../engine/knet/types.js'
import type { TotemParameters } from '../engine/totem/parameters.js'
import { linkReadings } from '../runtime/executive/transport/knet-readings.js'
import type { ListedRefusal, MeasuredLink } from '../runtime/executive/transport/transport.js'
import { hashBytes } from '../runtime/recorder/payload-hash.js'
import type { KeyPhase } from './host-configuration.js'
import { type KnetPlan, plannedKnetSettings } from './knet-plan.js'
import { tapped } from './packet-tap.js'
import type { HostLinks, HostServices, SimNode, SimNodeConfig, SimNodeFactory } from './sim-node.js'

/** The size of the IPv4 and UDP headers. */
const IP_OVERHEAD = 28

interface Path {
  readonly nodeId: number
  readonly link: number
}

export class KnetNode implements SimNode {
  readonly cpg?: NonNullable<SimNode['cpg']>
  readonly ring?: NonNullable<SimNode['ring']>
  readonly layer?: NonNullable<SimNode['layer']>
  sentPackets = 0
  readonly endpoint: KnetEndpoint
  readonly #nodeId: number
  readonly #node: SimNode
  readonly #peers: readonly KnetPeer[]
  readonly #wire: Wire
  readonly #linkCount: number
  readonly #processTime: boolean
  /** The host's time at which the endpoint's clock was zero. */
  #began = 0
  #now = 0
  /** A copy of the received datagram. Decryption works in place, and other receivers share the original. */
  readonly #opened = new Uint8Array(KNET_PACKET_MAX)

  constructor(plan: KnetPlan, factory: SimNodeFactory, config: SimNodeConfig, services: HostServices) {
    const { links, output } = services
    const { signs } = output.network
    const others = config.memberNodeIds.filter(nodeId => nodeId !== config.nodeId)
    this.#nodeId = config.nodeId
    this.#linkCount = plan.priorities.length
    this.#processTime = plan.processTime
    this.#peers = others.map((nodeId, peer) => ({
      nodeId,
      paths: plan.priorities.map((_, link) => ({
        link,
        address: links.address(nodeId, link),
        family: 4,
        path: this.#pathTo(peer, link),
      })),
    }))
    const paths = others.flatMap(nodeId => plan.priorities.map((_, link) => ({ nodeId, link })))
    this.#wire = new Wire(plan, paths, links)
    this.endpoint = new KnetEndpoint({
      nodeId: config.nodeId,
      linkMode: plan.mode,
      settings: plannedKnetSettings(plan, config.totem),
      output: this.#wire,
      upper: {
        receive: (_now, buf, off, len, from) => this.#node.receive(this.#now, buf, off, len, from),
        refused: (_now, nodeId) => this.#node.refused?.(this.#now, nodeId, 0),
      },
      log: output.log,
      security: securityOf(links.key),
    })
    this.#node = factory(config, {
      ...services,
      output: {
        ...output,
        network: tapped(services.tap, {
          ...output.network,
          cutsAreMutual: true,
          signs: signs && {
            ...signs,
            heardAt: (nodeId, only) => this.#heardAt(nodeId, only),
            libknetUpAt: nodeId => this.endpoint.libknetUpAt(nodeId) + this.#began,
            ping: nodeId => this.endpoint.ping(links.now() - this.#began, nodeId),
          },
          joinReceived: nodeId => this.endpoint.joinReceived(nodeId),
          unicast: (nodeId, buf, off, len, isRepeat) => {
            this.sentPackets++
            this.endpoint.unicast(links.now() - this.#began, nodeId, buf, off, len, isRepeat)
          },
          forward: (nodeId, buf, off, len) => {
            this.sentPackets++
            services.forwarded?.()
            this.endpoint.forward(links.now() - this.#began, nodeId, buf, off, len)
          },
          multicast: (buf, off, len) => {
            this.sentPackets += others.length
            this.endpoint.multicast(links.now() - this.#began, buf, off, len)
          },
          // Discarding input also drops the heartbeats in it, as a full socket would. The real daemon discards less.
          discardInput: () => output.network.discardInput(),
        }),
      },
    })
    const { cpg, ring, layer } = this.#node
    if (cpg !== undefined) this.cpg = cpg
    if (ring !== undefined) this.ring = ring
    if (layer !== undefined) this.layer = layer
  }

  get drained(): boolean {
    return this.#node.drained ?? true
  }

  start(now: number, ringSequence: number): void {
    if (this.#processTime) this.#began = now
    this.linksChanged(now)
    this.#node.start(now, ringSequence)
  }

  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    this.#opened.set(buf.subarray(off, off + len))
    this.#now = now
    this.endpoint.receive(now - this.#began, this.#opened, 0, len, from)
  }

  changeKey(now: number, phase: KeyPhase, key: number): void {
    switch (phase) {
      case 'load':
        this.endpoint.loadSecurity(securityOf(key))
        break
      case 'activate':
        this.endpoint.activateSecurity(now - this.#began)
        break
      case 'cleanUp':
        this.endpoint.cleanUpSecurity(now - this.#began)
        break
    }
  }

  linksChanged(now: number): void {
    const { links } = this.#wire
    const peers = this.#peers.map(peer => ({ ...peer, paths: peer.paths.filter(({ link }) => links.has(link)) }))
    this.endpoint.setPeers(now - this.#began, peers)
  }

  refused(now: number, nodeId: number, link: number): void {
    const peer = this.#peers.findIndex(other => other.nodeId === nodeId)
    this.#now = now
    if (peer >= 0) this.endpoint.pathRefused(now - this.#began, this.#pathTo(peer, link))
  }

  deathNotice(now: number, nodeId: number, hash: Uint8Array): void {
    this.#now = now
    this.#node.deathNotice?.(now, nodeId, hash)
  }

  readings(): MeasuredLink[] {
    return linkReadings(this.endpoint, this.#nodeId)
  }

  refusals(): ListedRefusal[] {
    return this.endpoint.refusals.list.map(refusal => ({
      ...refusal,
      last: refusal.last + this.#began,
      listedAs: this.#peers.find(({ paths }) => paths.some(({ address }) => address === refusal.from))?.nodeId,
    }))
  }

  /** The time at which the peer was last heard from, on the host's clock. */
  #heardAt(nodeId: number, only?: 'exceptPings'): number {
    return this.endpoint.heardAt(nodeId, only) + this.#began
  }

  #pathTo(peer: number, link: number): number {
    return peer * this.#linkCount + link
  }

  expire(now: number): void {
    const time = now - this.#began
    this.#wire.report(this.endpoint, time)
    if (this.endpoint.nextDeadline() <= time) this.endpoint.expire(time)
    if (this.#node.nextDeadline() <= now) this.#node.expire(now)
  }

  nextDeadline(): number {
    if (this.#wire.hasNews) return Number.NEGATIVE_INFINITY
    return Math.min(this.endpoint.nextDeadline() + this.#began, this.#node.nextDeadline())
  }

  interfaceChanged(now: number): void {
    this.#node.interfaceChanged(now)
  }

  advance(now: number): void {
    this.#node.advance?.(now)
  }

  setTotemParameters(now: number, parameters: TotemParameters): void {
    this.#node.setTotemParameters?.(now, parameters)
  }

  takeShortcuts(): void {
    this.#node.takeShortcuts?.()
  }

  prepareToLeave(now: number): void {
    this.#node.prepareToLeave?.(now)
  }

  leave(now: number): void {
    this.#node.leave(now)
  }

  sendRaw(buf: Uint8Array, off: number, len: number): boolean {
    return this.#node.sendRaw?.(buf, off, len) ?? false
  }
}

function securityOf(key: number): ToySecurity | undefined {
  return key === 0 ? undefined : new ToySecurity(key)
}

/** The endpoint's output. It has no queue: each datagram is sent before the next is built. */
class Wire implements KnetOutput {
  readonly bytes = new Uint8Array(2 * KNET_PACKET_MAX)
  readonly links: HostLinks
  readonly #plan: KnetPlan
  readonly #paths: readonly Path[]
  /** The paths on which the kernel rejected a datagram as too large. */
  readonly #tooLarge = new Set<number>()

  constructor(plan: KnetPlan, paths: readonly Path[], links: HostLinks) {
    this.#plan = plan
    this.#paths = paths
    this.links = links
  }

  reserve(): number {
    return 0
  }

  send(length: number, paths: readonly number[]): void {
    for (const path of paths) {
      if (length + IP_OVERHEAD > this.#mtuOf(path)) this.#tooLarge.add(path)
      else this.#put(length, path)
    }
  }

  flush(): void {}

  probe(length: number, path: number): ProbeResult {
    const mtu = this.#mtuOf(path)
    if (length + IP_OVERHEAD > mtu) return this.#plan.namesMtu ? mtu : 'too big'
    this.#put(length, path)
    return 'sent'
  }

  get hasNews(): boolean {
    return this.#tooLarge.size > 0
  }

  /** Reports kernel errors for earlier datagrams to the endpoint. */
  report(endpoint: KnetEndpoint, now: number): void {
    for (const path of this.#tooLarge) {
      if (this.#plan.namesMtu) endpoint.pathShrunk(now, path, this.#mtuOf(path))
      else endpoint.sendFailed(path, 'data')
    }
    this.#tooLarge.clear()
  }

  /** The path MTU as known to the kernel. */
  #mtuOf(path: number): number {
    const { nodeId, link } = this.#paths[path]!
    return Math.min(this.#plan.mtu, this.links.knownMtu(nodeId, link) + IP_OVERHEAD)
  }

  #put(length: number, path: number): void {
    const { nodeId, link } = this.#paths[path]!
    this.links.send(nodeId, link, this.bytes, 0, length)
  }
}

// A cheap, deterministic stand-in for packet encryption, with no real security. It has the wire overhead of a 16-byte
// block cipher with a short hash, and rejects packets that are truncated, already decrypted or encrypted with another
// key. Only the start of a packet is scrambled and checked.

const BLOCK = 16
const SALT = 4
const DIGEST = 4
const LITTLE = true
/** The number of bytes scrambled and checked, enough for the knet and Totem headers. */
const COVERED = 64

class ToySecurity implements PacketSecurity {
  readonly name: string
  readonly headroom = SALT
  readonly block = BLOCK
  readonly digest = DIGEST
  readonly opened = { off: 0, length: 0 }
  readonly #key: number
  #salt = 0

  constructor(key: number) {
    this.name = `toy/${key}`
    this.#key = Math.imul(key + 1, 0x9e3779b1) >>> 0
  }

  seal(bytes: Uint8Array, off: number, length: number): number {
    this.#salt = (this.#salt + 1) >>> 0
    writeU32(bytes, off, this.#salt, LITTLE)
    const body = off + SALT
    const padding = BLOCK - (length % BLOCK)
    const end = body + length + padding
    bytes.fill(padding, body + length, end)
    this.#flip(bytes, body, end)
    writeU32(bytes, end, this.#digestOf(bytes, off, end), LITTLE)
    return end + DIGEST - off
  }

  open(bytes: Uint8Array, off: number, length: number): OpenFailure | undefined {
    if (length <= DIGEST) return 'size'
    const end = off + length - DIGEST
    if (readU32(bytes, end, LITTLE) !== this.#digestOf(bytes, off, end)) return 'digest'
    if (length <= SALT + DIGEST) return 'short'
    const body = off + SALT
    this.#flip(bytes, body, end)
    const padding = bytes[end - 1]!
    if (padding > BLOCK || padding > end - body) return 'padding'
    this.opened.off = body
    this.opened.length = end - body - padding
    return undefined
  }

  #digestOf(bytes: Uint8Array, off: number, end: number): number {
    return (hashBytes(bytes, off, Math.min(end - off, COVERED)) ^ this.#key ^ (end - off)) >>> 0
  }

  /** Scrambles the bytes with XOR. Applying it twice restores them. */
  #flip(bytes: Uint8Array, from: number, to: number): void {
    const mask = (this.#key & 0xff) | 1
    const end = Math.min(to, from + COVERED)
    for (let i = from; i < end; i++) bytes[i]! ^= mask
  }
}
