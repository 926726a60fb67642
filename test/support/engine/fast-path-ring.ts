// An idle ring with the fast path, in virtual time. One message delay is 1 ms.

import assert from 'node:assert/strict'
import { MessageType, Probe } from '../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../src/base/wire/generation3.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../../../src/engine/totem/parameters.js'
import { type Member, RingNetwork } from './ring-network.js'

export const FAST_PATH: TotemParameters = {
  ...DEFAULT_TOTEM_PARAMETERS,
  repeatsEarly: true,
  parksToken: true,
  usesFastPath: true,
}

/** The fallback's timeout on rings of up to six nodes. */
export const TIMEOUT_MS = 20

export type PacketKind = keyof typeof MessageType | keyof typeof Probe

export interface Packet {
  readonly kind: PacketKind
  readonly from: number
  readonly to: number
  readonly at: number
  readonly bytes: Uint8Array
}

function kindOf(bytes: Uint8Array): PacketKind {
  const isProbe = bytes[3] === MessageType.mergeDetect && bytes[4] !== 0
  const entries = Object.entries(isProbe ? Probe : MessageType)
  return entries.find(([, value]) => value === bytes[isProbe ? 4 : 3])![0] as PacketKind
}

export class FastPathRing {
  readonly network: RingNetwork
  readonly ids: readonly number[]
  /** The packets between different nodes since the token was parked, lost ones included. */
  packets: Packet[] = []
  /** The packets that `lose` has taken. */
  readonly lost: Packet[] = []
  #loses: (packet: Packet) => boolean = () => false

  constructor(size: number, changes: Partial<TotemParameters> = {}, firstSeq = 0) {
    const network = new RingNetwork({ parameters: { ...FAST_PATH, ...changes }, firstSeq })
    this.network = network
    this.ids = Array.from({ length: size }, (_, i) => i + 1)
    network.transitMs = (from, to) => (from === to ? 0 : 1)
    network.pass = (from, to, bytes) => {
      if (from === to) return true
      const packet = { kind: kindOf(bytes), from, to, at: network.now, bytes }
      this.packets.push(packet)
      if (!this.#loses(packet)) return true
      this.lost.push(packet)
      return false
    }
    for (const id of this.ids) network.start(id)
    network.run(2000)
    this.until(() => this.node(1).ring.isFastPathOn)
    this.park()
  }

  node(id: number): Member {
    const member = this.network.members.get(id)!
    member.ring.advance(this.network.now)
    return member
  }

  /** Runs until the representative has just begun to hold the token. */
  park(): void {
    const { events } = this.node(1)
    events.length = 0
    this.until(() => events.some(({ kind }) => kind === 'tokenHeld'))
    this.packets = []
  }

  /** Loses the packets that match, until the next call. */
  lose(matches: (packet: Packet) => boolean = () => false): void {
    this.#loses = matches
  }

  /** Lets a lost packet arrive now. */
  replay({ bytes, to }: Packet): void {
    this.network.inject(bytes, to)
    this.network.run(0)
  }

  /** Lets a probe arrive that `from` has not sent. */
  forge(
    from: number,
    to: number,
    kind: keyof typeof Probe,
    values: number[],
    ringSeq = this.node(to).ring.ring.seq,
  ): void {
    const bytes = new Uint8Array(2000)
    const message = { nodeId: from, targetNodeId: 0, systemFrom: from, ring: { rep: 1, seq: ringSeq }, values }
    const length = createGeneration3().writeMergeDetect({ ...message, probe: Probe[kind] }, bytes, 0)
    this.network.inject(bytes.slice(0, length), to)
    this.network.run(0)
  }

  /** Checks that all nodes have delivered these messages in this order, once they are safe. */
  assertOrder(texts: readonly string[]): void {
    this.network.run(300)
    for (const id of this.ids) {
      assert.deepEqual(this.delivered(id), texts)
      assert.ok(this.isSafe(id, texts.at(-1)!))
    }
  }

  /** Submits a message as the packer does. */
  submit(id: number, text: string): void {
    this.node(id).ring.requestToken(text.length)
    this.node(id).queue(text)
  }

  /** Returns the time until the condition holds, in steps of half a message delay. */
  until(condition: () => boolean, limitMs = 20_000): number {
    const start = this.network.now
    while (!condition()) {
      assert.ok(this.network.now - start < limitMs, `the condition does not hold within ${limitMs} ms`)
      this.network.run(0.5)
    }
    return this.network.now - start
  }

  /** The messages that a node has delivered, without their senders. */
  delivered(id: number): string[] {
    return this.node(id).story.flatMap(line => /^\d+:(.*)/.exec(line)?.[1] ?? [])
  }

  isSafe(id: number, text: string): boolean {
    const { safe, ring } = this.node(id)
    return this.delivered(id).includes(text) && safe === ring.position
  }

  /** Returns the time until a message is safe on all nodes. */
  untilSafe(text: string): number {
    return this.until(() => this.ids.every(id => this.isSafe(id, text)))
  }

  count(kind: PacketKind): number {
    return this.packets.filter(packet => packet.kind === kind).length
  }
}
