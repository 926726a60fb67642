// The real Totem ring of a simulated embedded node. It decides who is in a ring; the services then run on an idealised
// ring with those members. Input: packets, the size of the node's list, and the time. Output: packets, and rings.

import { createGeneration3 } from '../../../base/wire/generation3.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../../../engine/totem/parameters.js'
import { ringText } from '../../../engine/totem/types.js'
import { RingNode } from '../../ring-node.js'

/** About a third of the defaults of an embedded node, which keeps a history short. */
const TOKEN_MS = 300
const TOKEN_COEFFICIENT_MS = 200

export interface RingPorts {
  readonly nodeId: number
  /** The ring id file. */
  readonly file: { ringSeq: number }
  readonly random: () => number
  /** The nodes with which the transport exchanges packets. */
  peers(): readonly number[]
  send(nodeId: number, bytes: Uint8Array): void
  /** A packet was dropped, because the node is isolated. */
  dropped(): void
}

/** As on a real node, the timeouts grow with the list, so nodes with different lists have different ones. */
function parametersFor(nodes: number): TotemParameters {
  const tokenTimeoutMs = TOKEN_MS + Math.max(0, nodes - 2) * TOKEN_COEFFICIENT_MS
  const tokenRetransmitMs = Math.trunc(tokenTimeoutMs / 4.2)
  return {
    ...DEFAULT_TOTEM_PARAMETERS,
    tokenTimeoutMs,
    tokenWarningMs: 0,
    tokenRetransmitMs,
    holdMs: Math.trunc(0.8 * tokenRetransmitMs),
    consensusMs: 1.2 * tokenTimeoutMs,
    joinMs: 20,
    mergeMs: 70,
    seqnoUnchangedConst: 2,
  }
}

export class MemberRing {
  readonly #ports: RingPorts
  readonly #node: RingNode
  #isIsolated = true
  /** The ring that is installed; undefined while the next one forms. */
  installed: { readonly id: string; readonly members: readonly number[] } | undefined

  constructor(now: number, nodes: number, ports: RingPorts) {
    const { nodeId, file, random } = ports
    this.#ports = ports
    const unicast = (to: number, buf: Uint8Array, off: number, len: number): void => {
      if (!this.#isIsolated) ports.send(to, buf.slice(off, off + len))
    }
    const multicast = (buf: Uint8Array, off: number, len: number): void => {
      for (const to of ports.peers()) unicast(to, buf, off, len)
    }
    const config = { nodeId, memberNodeIds: [], totem: parametersFor(nodes), wire: createGeneration3() }
    this.#node = new RingNode(config, {
      random,
      output: {
        network: { unicast, multicast, discardInput: () => 0 },
        persistRingSequence: seq => {
          file.ringSeq = seq
        },
        shutdownRequested: () => {},
        log: () => {},
      },
      observer: {
        configured: ({ kind, ring, members }) => {
          if (kind === 'regular') this.installed = { id: ringText(ring), members }
        },
        entered: state => {
          if (state !== 'operational') this.installed = undefined
        },
      },
    })
    this.#node.start(now, file.ringSeq)
  }

  /** How often this node has waited in vain for a token or for consensus. */
  get timeouts(): number {
    const { stats } = this.#node.ring
    return stats.consensus_timeouts + stats.operational_token_lost + stats.commit_token_lost + stats.recovery_token_lost
  }

  connect(now: number): void {
    this.#isIsolated = false
    this.#node.ring.announce(now)
  }

  listChanged(now: number, nodes: number): void {
    this.#node.ring.setParameters(now, parametersFor(nodes))
  }

  receive(now: number, bytes: Uint8Array, from: string): void {
    if (this.#isIsolated) this.#ports.dropped()
    else this.#node.receive(now, bytes, 0, bytes.length, from)
  }

  expire(now: number): void {
    if (this.#node.nextDeadline() <= now) this.#node.expire(now)
  }

  leave(now: number): void {
    this.#node.leave(now)
  }
}
