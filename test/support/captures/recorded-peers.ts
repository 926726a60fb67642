// The nodes of a capture as peers of one of ours, in virtual time. Ours takes the place of one recorded node: it gets
// the datagrams that the others sent, when they sent them, and has the messages to send that the recorded node had.
// What the protocol leaves open (when a join is repeated, how long a token is held) may differ. What it determines must
// not: each token that comes in has to leave with the same fields, and each message with the same number.

import { createCommitToken, createJoin, MessageType, type WireGeneration } from '../../../src/base/wire/generation.js'
import { Loopback } from '../../../src/engine/node/loopback.js'
import type { TotemParameters } from '../../../src/engine/totem/parameters.js'
import { SingleRing } from '../../../src/engine/totem/single-ring.js'
import type { Capture, Datagram } from './pcap.js'
import { LEAVE, type Sent, SentReader } from './sent-messages.js'

/** Room for the largest recorded frame and a wrapper around it. */
const FRAME_ROOM = 2000

export interface RecordedRing {
  /** The capture, with the version-specific envelope removed from each message. */
  readonly capture: Capture
  /** Creates the wire codec that the replaced node used. */
  readonly createWire: () => WireGeneration
  readonly parameters: TotemParameters
  /** The node that ours replaces. Its start has to be in the capture. */
  readonly nodeId: number
  readonly address: string
}

export interface Comparison {
  /** Messages of the recorded node by kind, and how many of them ours sent with the same content. */
  readonly equal: Readonly<Record<string, number>>
  /** The messages that our node sent differently or not at all, in capture order. */
  readonly differences: readonly string[]
}

/** Our node: a bare ring with a loopback for its own messages. */
class StandIn {
  readonly ring: SingleRing
  now = 0
  readonly #loopback = new Loopback()

  constructor({ nodeId, createWire, parameters }: RecordedRing, send: (bytes: Uint8Array) => void) {
    this.ring = new SingleRing({
      nodeId,
      wire: createWire(),
      parameters: { ...parameters, netMtu: FRAME_ROOM },
      random: () => 0.5,
      event() {},
      strict: true,
      lower: {
        unicast: (to, buf, off, len) => {
          if (to === nodeId) this.#loopback.push(buf, off, len)
          else send(buf.slice(off, off + len))
        },
        multicast: (buf, off, len, loopback) => {
          if (loopback) this.#loopback.push(buf, off, len)
          send(buf.slice(off, off + len))
        },
        discardInput: () => 0,
        persistRingSequence() {},
      },
      upper: {
        tokenReceived() {},
        tokenSent() {},
        deliver() {},
        flushPacking() {},
        useTransitionalContexts() {},
        configurationChanged() {},
      },
    })
  }

  /** Reads what the node has sent to itself, until it is quiet. */
  readOwn(): void {
    while (this.#loopback.pending) {
      this.#loopback.drain((buf, len) => this.ring.receive(this.now, buf, 0, len, 'itself'))
    }
  }

  receive({ payload, from }: Datagram): void {
    this.ring.receive(this.now, payload, 0, payload.length, from)
    this.readOwn()
  }

  queue(payload: Uint8Array): void {
    const frame = this.ring.pool.take()
    frame.buf.set(payload, frame.off + this.ring.headerLength)
    frame.len = this.ring.headerLength + payload.length
    this.ring.queue(frame)
    this.requestToken()
  }

  requestToken(): void {
    this.ring.requestToken()
    this.readOwn()
  }

  runUntil(time: number): void {
    for (let due = this.ring.nextDeadline(); due <= time; due = this.ring.nextDeadline()) {
      this.now = Math.max(this.now, due)
      this.ring.expire(this.now)
      this.readOwn()
    }
    this.now = time
  }
}

/** Plays the capture from the replaced node's first datagram on, and compares what that node and ours send. */
export function playRecordedPeers(recording: RecordedRing): Comparison {
  const { capture, address, createWire } = recording
  const hosts = new Set(capture.datagrams.map(({ from }) => from))
  const datagrams = capture.datagrams.slice(capture.datagrams.findIndex(({ from }) => from === address))
  const reader = new SentReader(createWire())
  const recorded = datagrams.map(({ from, payload }) => (from === address ? reader.read(payload) : undefined))

  const ours = new SentReader(createWire())
  const sent = new Map<string, string>()
  const node = new StandIn(recording, bytes => {
    const message = ours.read(bytes)
    if (message !== undefined && !sent.has(message.key)) sent.set(message.key, message.text)
  })
  const queued = new Set<Sent>()
  const queue = (message: Sent | undefined) => {
    if (message?.payload === undefined || queued.has(message)) return
    queued.add(message)
    node.queue(message.payload)
  }

  const { ringSeq, alone } = startOf(recording, datagrams)
  node.now = datagrams[0]!.timeMs
  // Joins have the number of the next ring.
  node.ring.start(node.now, ringSeq - 1)
  if (alone !== undefined) {
    node.readOwn()
    for (let seq = 1; seq <= alone.messages; seq++) {
      const message = recorded.find(other => other?.key === `message ${alone.ring} ${seq}`)
      if (message === undefined) node.queue(Uint8Array.of(seq))
      else queue(message)
    }
  }

  const wire = createWire()
  for (const [i, datagram] of datagrams.entries()) {
    node.runUntil(datagram.timeMs)
    if (datagram.from === address) {
      const message = recorded[i]
      if (message?.key.endsWith(LEAVE)) node.ring.leave(node.now)
      else if (message?.key === 'cancel') node.requestToken()
      else queue(message)
      continue
    }
    // A group or broadcast address is no host's own.
    if (datagram.to !== address && hosts.has(datagram.to)) continue
    // What the recorded node sent in this visit of the token was waiting for it. Only another token ends the visit.
    if (wire.open(datagram.payload, 0, datagram.payload.length) === MessageType.orfToken) {
      for (let next = i + 1; next < datagrams.length; next++) {
        const answer = recorded[next]
        if (answer !== undefined && !answer.repeated && !/^(message|cancel)/.test(answer.key)) break
        queue(answer)
      }
    }
    node.receive(datagram)
  }
  return compare(datagrams, recorded, sent)
}

interface Start {
  /** The ring sequence number in the node's first join message. */
  readonly ringSeq: number
  /**
   * The ring that the node formed alone before it read what others sent, and the number of messages it had there; these
   * are not always in the capture. Undefined when it read the joins of others first.
   */
  readonly alone?: { readonly ring: string; readonly messages: number }
}

/** How the node began, by its first join and by its own entry in the first commit token that it sent. */
function startOf({ createWire, address, nodeId }: RecordedRing, datagrams: readonly Datagram[]): Start {
  const wire = createWire()
  const join = createJoin()
  const { payload } = datagrams[0]!
  if (wire.open(payload, 0, payload.length) !== MessageType.join || !wire.readJoin(payload, 0, payload.length, join))
    throw new Error(`the start of node ${nodeId} is not in the capture`)
  const { ringSeq } = join
  const commit = createCommitToken()
  for (const { from, payload } of datagrams) {
    if (from !== address || wire.open(payload, 0, payload.length) !== MessageType.commitToken) continue
    if (!wire.readCommitToken(payload, 0, payload.length, commit)) throw new Error('a commit token is broken')
    const entry = commit.entries[commit.members.findIndex(member => wire.nodeIdOf(member) === nodeId)]!
    if (entry.ring.seq === ringSeq) return { ringSeq }
    return { ringSeq, alone: { ring: `${nodeId}.${entry.ring.seq}`, messages: entry.aru } }
  }
  return { ringSeq }
}

function compare(
  datagrams: readonly Datagram[],
  recorded: readonly (Sent | undefined)[],
  sent: ReadonlyMap<string, string>,
): Comparison {
  const equal: Record<string, number> = {}
  const differences: string[] = []
  for (const [i, message] of recorded.entries()) {
    if (message === undefined) continue
    const { key, text } = message
    const kind = key.split(' ', 1)[0]!
    const own = sent.get(key)
    if (own === text) equal[kind] = (equal[kind] ?? 0) + 1
    else differences.push(`frame ${datagrams[i]!.frame}: ${key}: recorded ${text}, ours ${own ?? 'nothing'}`)
  }
  return { equal, differences }
}
