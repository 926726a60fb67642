// Endpoints of knet on a network in memory: what one sends arrives at the others a moment later, in virtual time. Tests
// cut links, lose, copy and change datagrams through `pass`.

import { MessageType } from '../../../src/base/wire/generation.js'
import { KnetEndpoint } from '../../../src/engine/knet/endpoint.js'
import type {
  KnetEndpointOptions,
  KnetLinkParameters,
  KnetPeer,
  KnetSettings,
  PacketCompression,
  PacketSecurity,
  ProbeResult,
} from '../../../src/engine/knet/types.js'

export const LINK: KnetLinkParameters = {
  priority: 1,
  pingIntervalMs: 100,
  pingTimeoutMs: 200,
  pingPrecision: 2048,
  pongCount: 2,
}

export function settings(links: number, more: Partial<KnetSettings> = {}): KnetSettings {
  return {
    links: Array.from({ length: links }, () => LINK),
    pmtudIntervalMs: 30_000,
    manualMtu: 0,
    blockUnlistedIps: true,
    ...more,
  }
}

/** One message of totem, `length` bytes long, as far as knet looks at it. */
export function message(length: number, seed = 1): Uint8Array {
  const bytes = Uint8Array.from({ length }, (_, i) => (i * seed) & 0xff)
  bytes.set([0x70, 0xc0, 3, MessageType.mcast, 0, 0, 0, 0, 0, 0, 0, 0, 0])
  return bytes
}

export interface Datagram {
  readonly from: number
  readonly to: number
  readonly link: number
  readonly bytes: Uint8Array
}

export interface KnetNetOptions {
  readonly nodes: number
  readonly links: number
  readonly mode?: KnetEndpointOptions['linkMode']
  readonly settings?: Partial<KnetSettings>
  readonly security?: (nodeId: number) => PacketSecurity | undefined
  readonly compression?: (nodeId: number) => PacketCompression | undefined
}

/** `10.<link>.0.<node>`, as `path` is 8 node + link. */
export function addressOf(nodeId: number, link: number): string {
  return `10.${link}.0.${nodeId}`
}

const LATENCY_MS = 0.25
const ROOM = 128 * 1024

export class KnetNet {
  now = 1000
  readonly received: { at: number; from: string; bytes: Uint8Array }[] = []
  readonly log: string[] = []
  readonly sent: Datagram[] = []
  /** Return false to drop the datagram. */
  pass: (datagram: Datagram) => boolean = () => true
  /** The time that a datagram takes beyond the normal latency. */
  delayMs: (datagram: Datagram) => number = () => 0
  /** The path MTU that every node's kernel reports. */
  mtu = 1500
  readonly #endpoints = new Map<number, KnetEndpoint>()
  readonly #underWay: { readonly at: number; readonly datagram: Datagram }[] = []
  readonly #options: KnetNetOptions

  constructor(options: KnetNetOptions) {
    this.#options = options
    for (let nodeId = 1; nodeId <= options.nodes; nodeId++) this.restart(nodeId)
  }

  restart(nodeId: number): KnetEndpoint {
    const { links, mode, security, compression } = this.#options
    const bytes = new Uint8Array(ROOM)
    const send = (length: number, path: number) => {
      const datagram = { from: nodeId, to: path >> 3, link: path & 7, bytes: bytes.slice(0, length) }
      this.sent.push(datagram)
      if (!this.pass(datagram)) return
      const at = this.now + LATENCY_MS + this.delayMs(datagram)
      let place = this.#underWay.length
      while (place > 0 && this.#underWay[place - 1]!.at > at) place--
      this.#underWay.splice(place, 0, { at, datagram })
    }
    const endpoint = new KnetEndpoint({
      nodeId,
      linkMode: mode ?? 'passive',
      settings: settings(links, this.#options.settings),
      output: {
        bytes,
        reserve: () => 0,
        send: (length, paths) => {
          for (const path of paths) send(length, path)
        },
        flush() {},
        probe: (length, path): ProbeResult => {
          if (length + 28 > this.mtu) return this.mtu
          send(length, path)
          return 'sent'
        },
      },
      upper: {
        receive: (_now, buf, off, len, from) =>
          this.received.push({ at: nodeId, from, bytes: buf.slice(off, off + len) }),
      },
      log: (level, subsystem, text) => this.log.push(`${nodeId} ${level} ${subsystem} ${text}`),
      security: security?.(nodeId),
      compression: compression?.(nodeId),
    })
    endpoint.setPeers(this.now, this.peersOf(nodeId, links))
    this.#endpoints.set(nodeId, endpoint)
    return endpoint
  }

  peersOf(nodeId: number, links: number): KnetPeer[] {
    const others = Array.from({ length: this.#options.nodes }, (_, i) => i + 1).filter(other => other !== nodeId)
    return others.map(other => ({
      nodeId: other,
      paths: Array.from({ length: links }, (_, link) => ({
        link,
        address: addressOf(other, link),
        family: 4,
        path: other * 8 + link,
      })),
    }))
  }

  endpoint(nodeId: number): KnetEndpoint {
    return this.#endpoints.get(nodeId)!
  }

  stop(nodeId: number): void {
    this.#endpoints.delete(nodeId)
  }

  /** Injects a datagram into the network. */
  inject(datagram: Datagram): void {
    this.#underWay.push({ at: this.now, datagram })
  }

  multicast(from: number, bytes: Uint8Array): void {
    this.endpoint(from).multicast(this.now, bytes, 0, bytes.length)
  }

  run(ms: number): void {
    const until = this.now + ms
    for (;;) {
      const deadlines = [...this.#endpoints.values()].map(endpoint => endpoint.nextDeadline())
      const next = Math.min(this.#underWay[0]?.at ?? Number.POSITIVE_INFINITY, ...deadlines)
      if (next > until) break
      this.now = Math.max(this.now, next)
      while (this.#underWay.length > 0 && this.#underWay[0]!.at <= this.now) {
        const { from, to, link, bytes } = this.#underWay.shift()!.datagram
        this.#endpoints.get(to)?.receive(this.now, bytes.slice(), 0, bytes.length, addressOf(from, link))
      }
      for (const endpoint of this.#endpoints.values()) endpoint.expire(this.now)
    }
    this.now = until
  }

  /** By link: whether this node has it up towards the other. */
  linksUp(nodeId: number, other: number): boolean[] {
    const host = this.endpoint(nodeId)
      .hosts()
      .find(view => view.nodeId === other)
    return (host?.links ?? []).map(link => link.connected)
  }

  /** The lengths of the messages that a node received. */
  lengthsAt(nodeId: number): number[] {
    return this.received.filter(({ at }) => at === nodeId).map(({ bytes }) => bytes.length)
  }
}
