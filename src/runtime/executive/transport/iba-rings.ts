// What the rings of transport iba share (spec: iba 5 to 7): the size of frames, the limit on nodes, and the successor.
// In: Totem's state changes. Out: lookups on every ring, and a TransportError if this node cannot take part.

import { RateLimitedLog } from '../../../base/log-rate-limit.js'
import type { InterfaceAddress } from '../../../base/sys/netlink.js'
import { RdmaPort } from '../../../base/sys/rdma-port.js'
import { MessageType } from '../../../base/wire/generation.js'
import { legacyJoinCandidates } from '../../../base/wire/generation-legacy.js'
import type { IbaActions } from '../../../engine/iba/connection.js'
import { IBA_ASSUMED_MTU, ibaFrameMtu, ringSizeProblem } from '../../../engine/iba/sizes.js'
import type { TotemEvent } from '../../../engine/totem/events.js'
import { TransportError } from '../../net/driver.js'
import type { RingsTransportConfig } from '../../net/transport.js'
import { IbaLink, type IbaLinkOptions } from './iba-link.js'

const REPEAT_MS = 60_000

export interface IbaRingsOptions extends Pick<IbaLinkOptions, 'wire' | 'host' | 'stats'> {
  readonly config: RingsTransportConfig
  readonly openPort?: IbaLinkOptions['openPort']
  readonly report: IbaActions['report']
}

export class IbaRings {
  readonly links: readonly IbaLink[]
  /** Set to make all nodes look up their successors again, which they do only for a new membership. */
  needsMembership = false
  readonly #options: IbaRingsOptions
  readonly #errors: RateLimitedLog
  #hasCommitted = false
  #hasHadPeers = false
  #refusal: string | undefined

  constructor(options: IbaRingsOptions) {
    const { config, host, openPort = addresses => new RdmaPort(addresses) } = options
    this.#options = options
    this.#errors = new RateLimitedLog(host.log, 'error', 'TOTEM', REPEAT_MS)
    this.links = config.rings.map(
      ring =>
        new IbaLink({
          ...options,
          config: ring,
          isRedundant: config.rings.length > 1,
          openPort,
        }),
    )
  }

  /** Opens the ports, and returns Totem's `netMtu`. Throws, unless a ring works or its interface is down. */
  open(interfaces: readonly InterfaceAddress[], netMtu: number): number {
    const { config, host, wire } = this.#options
    for (const link of this.links) link.update(host.clock(), interfaces)
    const isHopeless = this.links.every(link => link.state.problem !== undefined && link.hasInterface)
    const refusal = isHopeless
      ? `transport iba: ${this.links[0]!.state.problem}`
      : this.sizeProblem(config.members.length)
    if (refusal !== undefined) {
      this.close()
      throw new TransportError(refusal)
    }
    const bytes = Math.min(netMtu, ...this.links.map(({ mtu }) => (Number.isFinite(mtu) ? mtu : IBA_ASSUMED_MTU)))
    for (const link of this.links) link.neededMtu = bytes
    host.log('notice', 'TOTEM', `Initializing transport (Infiniband/IP). max_frame_bytes=${bytes}`)
    return ibaFrameMtu(wire, bytes)
  }

  sizeProblem(nodes: number): string | undefined {
    const working = this.links.filter(link => link.state.problem === undefined)
    return ringSizeProblem(this.#options.wire, Math.min(...working.map(({ mtu }) => mtu)), nodes)
  }

  totemEvent(now: number, { kind }: TotemEvent): void {
    if (kind === 'gatherEntered') for (const link of this.links) link.state.setSuccessor(now, undefined)
    if (kind === 'commitEntered') this.#hasCommitted = true
  }

  /** The first token after COMMIT names the successor. It may use one ring only, but all rings need a lookup. */
  beforeUnicast(nodeId: number): void {
    if (!this.#hasCommitted) return
    const { host, wire } = this.#options
    this.#hasCommitted = false
    this.#hasHadPeers = true
    for (const [ring, link] of this.links.entries())
      link.state.setSuccessor(host.clock(), wire.addressOf(wire.processorOfNode(nodeId), ring === 0 ? 0 : 1))
  }

  /** A node that would make a ring too large exits, so that the running nodes can continue without it. */
  beforeMulticast(buf: Uint8Array, off: number): void {
    if (buf[off] !== MessageType.join) return
    const problem = this.sizeProblem(legacyJoinCandidates(this.#options.wire, buf, off))
    const now = this.#options.host.clock()
    if (!this.#hasHadPeers) this.#refusal ??= problem
    else if (problem !== undefined && this.#errors.ready(now)) this.#errors.write(now, `Stop a node: ${problem}`)
  }

  close(): void {
    for (const link of this.links) link.close()
  }

  get isDue(): boolean {
    return this.needsMembership || this.#refusal !== undefined || this.links.some(link => link.failure !== undefined)
  }

  /** Acts on what was noticed while the node was running. Returns true if it has to form a new membership. */
  expire(now: number): boolean {
    if (this.#refusal !== undefined) throw new TransportError(this.#refusal)
    for (const { failure, state } of this.links) if (failure !== undefined) state.fail(now, failure)
    const { needsMembership } = this
    this.needsMembership = false
    return needsMembership
  }
}
