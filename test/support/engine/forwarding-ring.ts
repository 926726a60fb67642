// A ring on slow uplinks whose members offer forwarding, with a record of the routes that its frames take.

import { createMcastHeader, createOrfToken, MessageType } from '../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../src/base/wire/generation3.js'
import type { ForwardingVerdict } from '../../../src/engine/totem/events.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../../../src/engine/totem/parameters.js'
import type { Member } from './ring-network.js'
import { FAST_PORT, type Port, SlowPorts } from './slow-ports.js'

export interface Hop {
  readonly from: number
  readonly to: number
  readonly origin: number
  readonly seq: number
  readonly isForwarded: boolean
  readonly bytes: Uint8Array
}

export interface ForwardingRingOptions {
  readonly nodes?: number
  readonly netMtu?: number
  readonly portOf?: (nodeId: number) => Partial<Port>
  readonly changesOf?: (nodeId: number) => Partial<TotemParameters>
}

export const UPLINK_MBIT = 2
/** More than one visit, and little enough to drain within seconds. */
const BACKLOG = 100

export class ForwardingRing extends SlowPorts {
  /** The multicast datagrams that were sent. */
  hops: Hop[] = []
  /** For each token that was sent, its fcc and the number of new frames in its visit. */
  visits: { readonly fcc: number; readonly frames: number; readonly isRecovery: boolean }[] = []
  loses: (hop: Hop) => boolean = () => false

  constructor({ nodes = 4, netMtu, portOf, changesOf }: ForwardingRingOptions = {}) {
    super(
      Array(nodes).fill(0),
      nodeId => ({ ...FAST_PORT, uplinkMbit: UPLINK_MBIT, ...portOf?.(nodeId) }),
      netMtu,
      nodeId => ({ forwardsBulk: true, ...changesOf?.(nodeId) }),
    )
    const [wire, mcast, token] = [createGeneration3(), createMcastHeader(), createOrfToken()]
    this.network.pass = (from, to, bytes) => {
      const type = wire.open(bytes, 0, bytes.length)
      if (type === MessageType.orfToken) {
        const before = token.seq
        wire.readToken(bytes, 0, bytes.length, token)
        const isRecovery = this.member(from).ring.state === 'recovery'
        this.visits.push({ fcc: token.fcc, frames: token.seq - before, isRecovery })
      }
      if (type !== MessageType.mcast) return true
      wire.readMcast(bytes, 0, bytes.length, mcast)
      const hop = { from, to, origin: mcast.nodeId, seq: mcast.seq, isForwarded: mcast.targetNodeId !== 0, bytes }
      this.hops.push(hop)
      return !this.loses(hop)
    }
  }

  member(nodeId: number): Member {
    return this.network.members.get(nodeId)!
  }

  get forwarded(): Hop[] {
    return this.hops.filter(hop => hop.isForwarded)
  }

  get verdicts(): ForwardingVerdict[] {
    return this.member(1).events.flatMap(event => (event.kind === 'forwarding' ? [event.verdict] : []))
  }

  /** Floods until the condition holds, and then clears the records. */
  floodUntil(isDone: () => boolean, flooders = 1): this {
    for (const end = this.network.now + 20_000; !isDone(); this.network.run(20)) {
      if (this.network.now > end) throw new Error(`still waiting, after the verdicts [${this.verdicts}]`)
      this.fill(flooders, BACKLOG)
    }
    for (const { story } of this.network.members.values()) story.length = 0
    this.hops = []
    this.visits = []
    return this
  }

  floodUntilFaster(flooders = 1): this {
    return this.floodUntil(() => this.verdicts.includes('faster'), flooders)
  }

  reload(nodeId: number, forwardsBulk: boolean): void {
    this.member(nodeId).ring.setParameters(this.network.now, { ...DEFAULT_TOTEM_PARAMETERS, forwardsBulk })
  }
}
