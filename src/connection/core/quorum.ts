// The client of the quorum service: whether this partition has quorum, and which nodes belong to it (spec: services 3).
// In: calls. Out: promises and events.

import { CsError } from '../../base/cs-errors.js'
import { HOST_LITTLE_ENDIAN, readS32 } from '../../base/wire/cursor.js'
import {
  QUORUM_MODEL_0,
  QUORUM_MODEL_1,
  QuorumEvent,
  QuorumRequest,
  quorumRequest,
  quorumValueRequest,
  readQuorumAnswer,
  readQuorumNotification,
  readQuorumV1NodeList,
  readQuorumV1Quorum,
  TrackFlag,
} from '../../base/wire/quorum-ipc.js'
import { type ClusterError, callError } from './errors.js'
import type { DisposableTracking } from './event-stream.js'
import { type ServiceAccess, ServiceClient } from './service-client.js'
import { Trackings } from './trackings.js'
import { checkWord } from './validation/arguments.js'
import { LENIENT, type Strictness } from './validation/ignored-input.js'
import { checkOptions, unchecked } from './validation/options.js'

/** Identifies a ring, which is one membership of nodes, by its representative and its sequence number. */
export interface RingId {
  /** The node id of the ring's representative; 0 if the daemon does not report it (model 0). */
  readonly nodeId: number
  readonly seq: number
}

/** The decision of the quorum provider. */
export interface QuorumDecision {
  readonly type: 'quorum'
  readonly quorate: boolean
  /** If there is no quorum provider, the ring is 0.0 and has no members. */
  readonly ring: RingId
  readonly members: readonly number[]
}

/** The members of the ring. This event comes before the quorum decision about them. Model 1 only. */
export interface QuorumMembership {
  readonly type: 'nodes'
  readonly ring: RingId
  readonly members: readonly number[]
  /** The nodes that joined and left since the previous membership; empty in the first event. */
  readonly joined: readonly number[]
  readonly left: readonly number[]
}

/** An event of `cluster.quorum.track()`. Switch on its `type`: `quorum` or `nodes`. */
export type QuorumTrackEvent = QuorumDecision | QuorumMembership

/** The options of `cluster.quorum.track()`. */
export interface QuorumTrackOptions {
  /** 1 (default) also reports nodes that joined and left; 0, for older clients, reports quorum decisions only. */
  readonly model?: 0 | 1
  /** Whether the first events report the current state. The default is true. */
  readonly current?: boolean
}

const TRACK_CHECKS = { model: (name: string, value: unknown) => checkWord(name, value, [0, 1]), current: unchecked }

const WITHOUT_QUORUM: QuorumDecision = { type: 'quorum', quorate: false, ring: { nodeId: 0, seq: 0 }, members: [] }

/**
 * `cluster.quorum`: whether this node's partition has quorum, as in libquorum.
 *
 * @example
 * ```ts
 * for await (const event of await cluster.quorum.track()) {
 *   if (event.type === 'quorum') console.log(event.quorate, event.members)
 * }
 * ```
 */
export class Quorum {
  readonly #client: ServiceClient
  readonly #strictness: Strictness
  readonly #trackings: Trackings<QuorumTrackEvent>

  /** Created by `connect`. */
  constructor(access: ServiceAccess, strictness = LENIENT) {
    this.#strictness = strictness
    this.#client = new ServiceClient('quorum', access)
    this.#trackings = new Trackings('quorum', access, readEvent, WITHOUT_QUORUM)
  }

  /** Connects now instead of at the first call. Rejects with ConnectionError. */
  connect(): Promise<void> {
    return this.#client.open()
  }

  /** Whether this partition has quorum. Without a quorum provider, every partition does. */
  async isQuorate(): Promise<boolean> {
    return (await this.#value(QuorumRequest.getQuorate, 'reading the quorum state')) !== 0
  }

  /** Whether there is a quorum provider. */
  async hasProvider(): Promise<boolean> {
    return (await this.#value(QuorumRequest.getType, 'reading the quorum provider type')) !== 0
  }

  /** Follows quorum decisions and memberships. */
  async track(options: QuorumTrackOptions = {}): Promise<DisposableTracking<QuorumTrackEvent>> {
    checkOptions(options, TRACK_CHECKS, 'quorum.track', this.#strictness)
    const { model = 1, current = true } = options
    return this.#trackings.start('tracking quorum', async (call, isResuming) => {
      const number = model === 1 ? QUORUM_MODEL_1 : QUORUM_MODEL_0
      await call('selecting the quorum model', quorumValueRequest(QuorumRequest.modelGetType, number))
      const flags = TrackFlag.CHANGES | (current || isResuming ? TrackFlag.CURRENT : TrackFlag.CHANGES_ONLY)
      await call('tracking quorum', quorumValueRequest(QuorumRequest.trackStart, flags))
    })
  }

  /**
   * Makes further calls fail. Trackings continue until `close`, because replicas may need them during their handover.
   * @internal
   */
  refuse(): void {
    this.#client.close()
  }

  /**
   * Closes this client for all users of the cluster handle.
   * @internal
   */
  close(error?: ClusterError): void {
    this.#trackings.close(error)
    this.#client.close(error)
  }

  async #value(id: number, what: string): Promise<number> {
    const value = readQuorumAnswer(await this.#client.call(what, quorumRequest(id)))
    if (value === undefined) throw callError(CsError.MESSAGE_ERROR, what)
    return value
  }
}

/** Returns undefined for unknown or malformed events. */
function readEvent(buf: Uint8Array, off: number, len: number): QuorumTrackEvent | undefined {
  switch (readS32(buf, off, HOST_LITTLE_ENDIAN)) {
    case QuorumEvent.notification:
      return decision(readQuorumNotification(buf, off, len))
    case QuorumEvent.quorum:
      return decision(readQuorumV1Quorum(buf, off, len))
    case QuorumEvent.nodeList: {
      const list = readQuorumV1NodeList(buf, off, len)
      return list === undefined ? undefined : { type: 'nodes', ...list }
    }
    default:
      return undefined
  }
}

function decision(view: ReturnType<typeof readQuorumV1Quorum>): QuorumDecision | undefined {
  return view === undefined ? undefined : { type: 'quorum', ...view }
}
