// A few single-ring state machines on a lossless network in virtual time, so that Totem unit tests need no upper
// layers. The simulator (src/sim) covers the rest.

import type { WireGeneration } from '../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../src/base/wire/generation3.js'
import type { TotemEvent } from '../../../src/engine/totem/events.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../../../src/engine/totem/parameters.js'
import { SingleRing } from '../../../src/engine/totem/single-ring.js'
import type { ConfigurationChange, LifeSigns, TotemLower, TotemUpper } from '../../../src/engine/totem/types.js'

export const FAST: TotemParameters = {
  ...DEFAULT_TOTEM_PARAMETERS,
  tokenTimeoutMs: 400,
  tokenWarningMs: 300,
  tokenRetransmitMs: 95,
  holdMs: 66,
  consensusMs: 480,
}

interface Datagram {
  readonly at: number
  readonly order: number
  readonly to: number
  readonly bytes: Uint8Array
}

export class Member {
  readonly nodeId: number
  readonly ring: SingleRing
  /** Deliveries and changes in order, as short texts. */
  readonly story: string[] = []
  /** The calls to the upper layer, in order, except deliveries. */
  readonly calls: string[] = []
  readonly events: TotemEvent[] = []
  /** The nodes whose join messages were reported to the transport; 0 stands for a leave message. */
  readonly joins: number[] = []
  readonly changes: ConfigurationChange[] = []
  persisted: number
  up = true
  /** The amount of unread input that the sockets report. */
  waitingInput = 0
  /** Called when a token has come, before anything is sent. */
  onToken: () => void = () => {}
  /** Position up to which every member has the messages. */
  safe = 0
  /** True if this member's messages never change how it sends, so that it can deliver them early. */
  deliversEarly = true
  /** True if a local client waits for safe delivery. */
  awaitsSafe = false
  /** The last completed round. */
  round = 0
  /** The direct messages and queries, as short texts. */
  readonly direct: string[] = []

  constructor(network: RingNetwork, nodeId: number, persisted: number, options: Required<RingNetworkOptions>) {
    const { firstSeq, parameters, strict, wire, signs, answersQueries, run } = options
    this.nodeId = nodeId
    this.persisted = persisted
    const upper: TotemUpper = {
      tokenReceived: () => {
        this.calls.push('tokenReceived')
        this.onToken()
      },
      deliversEarly: () => this.deliversEarly,
      deliveredEarly: () => this.calls.push('deliveredEarly'),
      tokenSent: () => this.calls.push('tokenSent'),
      flushPacking: () => this.calls.push('flushPacking'),
      useTransitionalContexts: () => this.calls.push('useTransitionalContexts'),
      safeReached: position => {
        this.safe = position
      },
      awaitsSafe: () => this.awaitsSafe,
      roundCompleted: id => {
        this.round = id
      },
      deliverDirect: (buf, off, len, origin) => {
        this.direct.push(`${origin}:${Buffer.from(buf.subarray(off, off + len)).toString()}`)
      },
      deliver: (buf, off, len, origin) => {
        this.story.push(`${origin}:${Buffer.from(buf.subarray(off, off + len)).toString()}`)
      },
      configurationChanged: change => {
        this.changes.push(change)
        this.calls.push(change.kind)
        this.story.push(`${change.kind} ${change.ring.nodeId}.${change.ring.seq.toString(16)} [${change.members}]`)
        // No services here, hence nothing to synchronise.
        if (change.kind === 'regular') network.later(() => this.ring.transitionalAck())
      },
    }
    this.ring = new SingleRing({
      nodeId,
      wire: wire(nodeId),
      parameters,
      upper,
      random: () => network.random(),
      event: event => this.events.push(event),
      firstSeq,
      strict,
      queryReceived: answersQueries(nodeId)
        ? (from, bytes) => this.direct.push(`${from}?${Buffer.from(bytes)}`)
        : undefined,
      lower: {
        signs: signs(nodeId),
        ...run(nodeId),
        get cutsAreMutual() {
          return network.cutsAreMutual
        },
        unicast: (to, buf, off, len) => network.send(nodeId, to, buf, off, len),
        query: (to, buf, off, len) => network.send(nodeId, to, buf, off, len),
        multicast: (buf, off, len, loopback) => {
          for (const other of network.members.values()) {
            if (other.nodeId !== nodeId || loopback) network.send(nodeId, other.nodeId, buf, off, len)
          }
        },
        discardInput: () => this.waitingInput,
        persistRingSequence: seq => {
          this.persisted = seq
        },
        joinReceived: from => this.joins.push(from),
      },
    })
  }

  send(text: string): void {
    this.queue(text)
    this.ring.requestToken()
  }

  /** Queues a frame as if it had been packed before the token was held. */
  queue(text: string): void {
    const bytes = Buffer.from(text)
    const frame = this.ring.pool.take()
    frame.buf.set(bytes, frame.off + this.ring.headerLength)
    frame.len = this.ring.headerLength + bytes.length
    this.ring.queue(frame)
  }
}

export interface RingNetworkOptions {
  readonly firstSeq?: number
  readonly parameters?: TotemParameters
  /** Whether broken invariants throw. */
  readonly strict?: boolean
  /** Each node's wire format. Defaults to 3.x. */
  readonly wire?: (nodeId: number) => WireGeneration
  /** The liveness information from each node's transport. Defaults to none. */
  readonly signs?: (nodeId: number) => LifeSigns | undefined
  /** Defaults to none. */
  readonly answersQueries?: (nodeId: number) => boolean
  /** Called at each start of a node. Defaults to neither an id nor a notice. */
  readonly run?: (nodeId: number) => Pick<TotemLower, 'runId' | 'deathNotice'>
}

export class RingNetwork {
  /** Whether the members may assume that link failures are symmetric. */
  cutsAreMutual = false
  readonly members = new Map<number, Member>()
  now = 0
  /** Return false to lose the datagram. */
  pass: (from: number, to: number, bytes: Uint8Array) => boolean = () => true
  /** How long a datagram travels, in ms; Infinity loses it. */
  transitMs: (from: number, to: number, length: number) => number = () => 0.1
  random: () => number = () => 0.5
  readonly #options: Required<RingNetworkOptions>
  #flying: Datagram[] = []
  #order = 0
  #calls: (() => void)[] = []

  constructor(options: RingNetworkOptions = {}) {
    this.#options = {
      firstSeq: 0,
      parameters: FAST,
      strict: true,
      wire: () => createGeneration3(),
      signs: () => undefined,
      answersQueries: () => false,
      run: () => ({}),
      ...options,
    }
  }

  start(nodeId: number, ringSequence = 0): Member {
    const member = new Member(this, nodeId, ringSequence, this.#options)
    this.members.set(nodeId, member)
    member.ring.start(this.now, ringSequence)
    return member
  }

  kill(nodeId: number): void {
    this.members.delete(nodeId)
  }

  /** Injects a datagram for one member, or for all if `to` is 0. */
  inject(bytes: Uint8Array, to = 0, delayMs = 0): void {
    for (const member of this.members.values()) {
      if (to === 0 || member.nodeId === to)
        this.#flying.push({ at: this.now + delayMs, order: this.#order++, to: member.nodeId, bytes })
    }
  }

  later(call: () => void): void {
    this.#calls.push(call)
  }

  send(from: number, to: number, buf: Uint8Array, off: number, len: number): void {
    const bytes = buf.slice(off, off + len)
    if (!this.pass(from, to, bytes)) return
    const at = this.now + this.transitMs(from, to, len)
    if (at !== Number.POSITIVE_INFINITY) this.#flying.push({ at, order: this.#order++, to, bytes })
  }

  /** Lets virtual time pass. */
  run(ms: number): void {
    const end = this.now + ms
    for (;;) {
      for (const call of this.#calls.splice(0)) call()
      let next = Number.POSITIVE_INFINITY
      for (const datagram of this.#flying) next = Math.min(next, datagram.at)
      for (const member of this.members.values()) next = Math.min(next, member.ring.nextDeadline())
      if (next > end) break
      this.now = Math.max(this.now, next)
      const due = this.#flying.filter(datagram => datagram.at <= this.now).sort((a, b) => a.order - b.order)
      this.#flying = this.#flying.filter(datagram => datagram.at > this.now)
      for (const datagram of due) {
        this.members.get(datagram.to)?.ring.receive(this.now, datagram.bytes, 0, datagram.bytes.length, 'test')
      }
      for (const member of this.members.values()) member.ring.expire(this.now)
    }
    this.now = end
  }
}
