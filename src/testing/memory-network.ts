// The network between the engines of a test cluster, and their clock. In: datagrams, partitions, time to pass. Out:
// calls of the engines. Datagrams take no time. Only a partition, a stopped node or a node list loses them.

import { Fifo } from '../base/fifo.js'
import type { ClusterNode } from '../engine/node/node.js'
import type { DrivenNode, NodeNetwork } from '../engine/node/types.js'
import type { PeerListener, PeerTransport } from '../runtime/net/peer-transport.js'
import type { TransportMember } from '../runtime/net/transport.js'

/** The maximum number of rounds per turn, so that a busy ring cannot starve the event loop. */
const ROUNDS_PER_TURN = 10_000

export interface AttachedEngine {
  readonly node: ClusterNode
  readonly driven: DrivenNode
}

interface Port extends AttachedEngine {
  readonly inbox: Fifo<{ readonly bytes: Uint8Array; readonly from: string }>
}

/** The peers of a node, as its latest run knows them. */
interface PeerTable {
  /** The address of each listed node, including this one. */
  addresses: ReadonlyMap<number, string>
  listener: PeerListener | undefined
}

export class MemoryNetwork {
  /** A counter that increases whenever an engine has work, or the library calls one. */
  activity = 0
  #nowMs = 0
  readonly #ports = new Map<number, Port>()
  readonly #tables = new Map<number, PeerTable>()
  /** The side of the partition that each node is on. All unlisted nodes form one more side. */
  #sides: ReadonlyMap<number, number> = new Map()
  #isAwake = false

  get nowMs(): number {
    return this.#nowMs
  }

  attach(engine: AttachedEngine): void {
    this.#ports.set(engine.node.nodeId, { node: engine.node, driven: engine.driven, inbox: new Fifo() })
    this.wake()
  }

  detach(nodeId: number): void {
    this.#ports.delete(nodeId)
  }

  /** Partitions the network into these groups. With no groups, all nodes reach each other. */
  split(groups: readonly (readonly number[])[]): void {
    this.#sides = new Map(groups.flatMap((group, side) => group.map(nodeId => [nodeId, side])))
  }

  interfaceOf(nodeId: number): NodeNetwork {
    const from = `node ${nodeId}`
    const send = (to: number, bytes: Uint8Array): void => {
      if (to !== nodeId && this.#reaches(nodeId, to)) this.#ports.get(to)?.inbox.push({ bytes, from })
    }
    return {
      unicast: (to, buf, off, len) => send(to, buf.slice(off, off + len)),
      multicast: (buf, off, len) => {
        const bytes = buf.slice(off, off + len)
        for (const to of this.#ports.keys()) send(to, bytes)
      },
      discardInput: () => {
        const inbox = this.#ports.get(nodeId)?.inbox
        let count = 0
        while (inbox?.shift() !== undefined) count++
        return count
      },
    }
  }

  /** The transport of a node that starts with these members. All nodes use the same UDP `port`. */
  transportOf(nodeId: number, members: readonly TransportMember[], port: number): PeerTransport {
    const table: PeerTable = { addresses: addressesOf(members), listener: undefined }
    this.#tables.set(nodeId, table)
    return {
      setMembers: changed => {
        table.addresses = addressesOf(changed)
      },
      watchPeers: listener => {
        table.listener = listener
      },
      sendSide: (address, toPort, bytes) => {
        const to = [...this.#ports.keys()].find(other => this.#addressOf(other, other) === address)
        if (to === undefined || toPort !== port || this.#sides.get(nodeId) !== this.#sides.get(to)) return
        this.#tables.get(to)?.listener?.sideDatagram(this.#nowMs, bytes, table.addresses.get(nodeId) ?? '', port)
      },
    }
  }

  /** True if every running node is in a working ring with exactly the nodes that it reaches. */
  get isStable(): boolean {
    const nodeIds = [...this.#ports.keys()]
    return [...this.#ports.values()].every(({ node }) => {
      const { members, synchronised } = node.membership
      const reached = nodeIds.filter(other => this.#reaches(node.nodeId, other))
      const isComplete = members.length === reached.length && reached.every(other => members.includes(other))
      return node.ring.state === 'operational' && synchronised && isComplete
    })
  }

  /** The time until the next deadline of an engine. */
  get dueInMs(): number {
    let dueMs = Number.POSITIVE_INFINITY
    for (const { driven } of this.#ports.values()) dueMs = Math.min(dueMs, driven.nextDeadline())
    return Math.max(0, Math.ceil(dueMs - this.#nowMs))
  }

  /**
   * Advances the time, but not past the next deadline, so no engine is ever late. An idle ring thus skips most token
   * rotations.
   */
  pass(ms: number): void {
    this.#nowMs += Math.min(ms, this.dueInMs)
    this.#run()
  }

  /** Schedules a run of the engines after an outside call, which may have created work. */
  wake(): void {
    this.activity++
    if (this.#isAwake) return
    this.#isAwake = true
    setImmediate(() => {
      this.#isAwake = false
      this.activity++
      this.#run()
    })
  }

  #run(): void {
    for (let rounds = 0; rounds < ROUNDS_PER_TURN; rounds++) if (!this.#round()) return
    this.wake()
  }

  /** Gives each engine at most one call. False if none had work. */
  #round(): boolean {
    let hasWorked = false
    for (const { inbox, driven } of this.#ports.values()) {
      // A node receives its own datagrams in `expire`. If the token overtook them, the ring could go idle with work
      // pending.
      if (driven.nextDeadline() <= this.#nowMs) driven.expire(this.#nowMs)
      else {
        const next = inbox.shift()
        if (next === undefined) continue
        driven.receive(this.#nowMs, next.bytes, 0, next.bytes.length, next.from)
      }
      hasWorked = true
    }
    return hasWorked
  }

  #reaches(a: number, b: number): boolean {
    return this.#sides.get(a) === this.#sides.get(b) && this.#knows(a, b) && this.#knows(b, a)
  }

  #knows(nodeId: number, other: number): boolean {
    return this.#addressOf(nodeId, other) === this.#addressOf(other, other)
  }

  /** The address that `nodeId` has for `other`. */
  #addressOf(nodeId: number, other: number): string | undefined {
    return this.#tables.get(nodeId)?.addresses.get(other)
  }
}

function addressesOf(members: readonly TransportMember[]): ReadonlyMap<number, string> {
  return new Map(members.map(({ nodeId, addresses }) => [nodeId, addresses[0] ?? '']))
}
