// What a node sent, in a form that can be compared with what another one sent in its place: the fields that the
// protocol determines, without sender-local counters and residue.

import {
  createCommitToken,
  createJoin,
  createMcastHeader,
  createOrfToken,
  MessageType,
  type RingId,
  type WireGeneration,
} from '../../../src/base/wire/generation.js'

/** An ordinary multicast; the other kind is a wrapper, which a node makes by itself in RECOVERY. */
const ORDINARY = 2
/** How the key of a leave message ends. */
export const LEAVE = ' leave'

/** What a node sent, by what it is: 'token RING TOKEN_SEQ', 'message RING SEQ', 'commit RING TOKEN_SEQ', 'join'. */
export interface Sent {
  readonly key: string
  readonly text: string
  /** True if the node has sent this message before. */
  readonly repeated: boolean
  /** The payload, present only for the first transmission of an ordinary multicast. */
  readonly payload?: Uint8Array
}

/** Turns datagrams of one node into what can be compared. */
export class SentReader {
  readonly #wire: WireGeneration
  readonly #token = createOrfToken()
  readonly #mcast = createMcastHeader()
  readonly #join = createJoin()
  readonly #commit = createCommitToken()
  readonly #keys = new Set<string>()

  constructor(wire: WireGeneration) {
    this.#wire = wire
  }

  /** Undefined for merge detects, which a node sends whenever its ring is quiet. */
  read(bytes: Uint8Array): Sent | undefined {
    const wire = this.#wire
    const length = bytes.length
    switch (wire.open(bytes, 0, length)) {
      case MessageType.orfToken: {
        const token = this.#token
        if (!wire.readToken(bytes, 0, length, token)) break
        const { seq, aru, aruAddr, fcc, backlog, retransFlag, retransmitCount } = token
        const requests = [...token.retransmitSeqs.subarray(0, retransmitCount)]
        const text = JSON.stringify({ seq, aru, aruAddr, fcc, backlog, retransFlag, requests })
        return this.#sent(`token ${this.#ring(token.ring)} ${token.tokenSeq}`, text)
      }
      case MessageType.mcast: {
        const mcast = this.#mcast
        if (!wire.readMcast(bytes, 0, length, mcast)) break
        const payload = bytes.slice(wire.mcastHeaderLength)
        const key = `message ${this.#ring(mcast.ring)} ${mcast.seq}`
        const sent = this.#sent(key, Buffer.from(payload).toString('hex'))
        return mcast.encapsulated === ORDINARY && !sent.repeated ? { ...sent, payload } : sent
      }
      case MessageType.join: {
        const join = this.#join
        if (!wire.readJoin(bytes, 0, length, join)) break
        const nodes = (list: readonly number[]) => list.map(processor => wire.nodeIdOf(processor)).join(' ')
        const text = `${nodes(join.procList)} | ${nodes(join.failedList)} | ${join.ringSeq}${join.leave ? LEAVE : ''}`
        return this.#sent(`join ${text}`, text)
      }
      case MessageType.commitToken: {
        const commit = this.#commit
        if (!wire.readCommitToken(bytes, 0, length, commit)) break
        const members = commit.members.map(processor => wire.nodeIdOf(processor))
        const entries = commit.entries.map(
          ({ ring, aru, highDelivered, receivedFlag }) => `${this.#ring(ring)} ${aru} ${highDelivered} ${receivedFlag}`,
        )
        const text = JSON.stringify({ members, entries, index: commit.memberIndex, flag: commit.retransFlag })
        return this.#sent(`commit ${this.#ring(commit.ring)} ${commit.tokenSeq}`, text)
      }
      case MessageType.tokenHoldCancel:
        return this.#sent('cancel', '')
      case MessageType.mergeDetect:
        return undefined
    }
    throw new Error(`not a message of this generation: ${Buffer.from(bytes.subarray(0, 16)).toString('hex')}`)
  }

  #sent(key: string, text: string): Sent {
    const repeated = this.#keys.has(key)
    this.#keys.add(key)
    return { key, text, repeated }
  }

  #ring({ rep, seq }: RingId): string {
    return `${this.#wire.nodeIdOf(this.#wire.processorOf(rep))}.${seq}`
  }
}
